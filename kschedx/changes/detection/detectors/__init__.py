"""The detectors. Each finds one kind of risk, or the doubts, in the result of any change."""
