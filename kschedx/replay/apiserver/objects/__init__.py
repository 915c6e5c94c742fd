"""The objects that the simulated API server holds, as far as the input shows them."""
