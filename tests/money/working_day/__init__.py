"""A simulated working day on small budgets. `__main__.py` describes the method."""
