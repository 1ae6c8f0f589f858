"""Detection and repair of damage to a data folder from crashes, full disks and corruption."""
