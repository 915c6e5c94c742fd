"""What an answer looks like: the types of the reports, their cards, and the formats.

Code belongs here if it publishes or lays out a result. It decides nothing about a cluster.
"""
