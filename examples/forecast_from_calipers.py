"""Predict fruit set from a caliper table, and plot the growth rates."""

import matplotlib.pyplot as plt

import fieldcam

calipers = fieldcam.read_calipers("gala.csv")
forecast = calipers.forecast(bloom_clusters=70, target=110, sprayed=[])  # No thinner so far.
print(forecast)
print(forecast.recommendation.reason)

rates = [row["rate_mm_per_day"] for row in forecast.to_records()]
plt.hist([rate for rate in rates if rate is not None], bins=30)
plt.axvline(forecast.to_dict()["cutoff_mm_per_day"], color="black", label="cutoff")
plt.xlabel("Growth rate (mm/day)")
plt.ylabel("Fruitlets")
plt.legend()
plt.savefig("growth.png")
