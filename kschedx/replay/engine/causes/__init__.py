"""The causes that can keep a pod from being scheduled, shared by all schedulers."""
