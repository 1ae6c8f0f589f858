"""Database queries for the session, screens and reports."""
