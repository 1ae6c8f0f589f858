"""The camera against calipers: the bias, the limits of agreement and their plot."""
