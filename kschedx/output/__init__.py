"""What an answer looks like: the types of the reports, their cards, and the output formats.

A report, in `reports`, is the result of a command. A card, in `reports/cards`, is a report as
people read it: a verdict, labelled rows and fixes. `render` turns both into text, JSON, HTML and so
on. Begin with `reports/cards/card.py`.

Code belongs here if it publishes or lays out a result. It decides nothing about a cluster.
"""
