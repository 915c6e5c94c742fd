"""The pods that operators' custom resources ask for, and the fields that hold their settings."""
