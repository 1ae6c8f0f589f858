"""Many stored pairs at once, in processes of this machine or of others."""
