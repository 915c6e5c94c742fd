"""The answers about Pending pods: `why`, `watch`, `score`, `queues` and `verify`."""
