"""Tools that train, convert and evaluate the networks. fieldcam never imports them."""
