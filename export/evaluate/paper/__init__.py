"""The paper's tables and plots of sizes, association and forecasts (Tables 2 and 4)."""
