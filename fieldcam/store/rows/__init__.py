"""The row types of the database, one dataclass per table."""
