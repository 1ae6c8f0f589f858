"""The read-only monitor in a browser. Only this package imports aiohttp and textual-serve."""
