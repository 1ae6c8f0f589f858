"""Output formatting: text, JSON, HTML reports, plots, overlays and printable sheets."""
