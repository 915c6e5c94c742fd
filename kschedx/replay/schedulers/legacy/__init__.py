"""A model of kube-scheduler 1.11, which filters with predicates and scores with priorities."""
