"""The card of each report: the answer as people read it, in any format."""
