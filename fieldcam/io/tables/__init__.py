"""Reading of hand-made spreadsheets: CSV with any separator, Excel and OpenDocument."""
