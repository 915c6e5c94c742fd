"""Facts about a workload: its pods, owners, revisions, budgets, autoscalers and real usage."""
