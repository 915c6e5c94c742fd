"""The reasons for which the API server refuses to create a pod, such as a quota or a webhook."""
