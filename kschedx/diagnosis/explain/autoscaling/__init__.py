"""What the autoscalers do about a pod, in words: their forecasts, events and failures."""
