"""The data folder: the journal and the images on disk, the tables for SQL, and recovery."""
