"""The diagnoses for nodes that lack cpu, memory, pod slots or another countable resource."""
