"""The statements of each report for AI agents: its card first, and then further facts."""
