"""The tests of an audit, which looks for the faults that wait in a cluster that nobody changes."""
