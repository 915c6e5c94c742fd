"""What operators do about their pods and disruption budgets while a node is drained."""
