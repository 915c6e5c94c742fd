"""Turns each report into a "card": the answer as people read it, in any output format.

A card has an opening verdict, labelled facts, and numbered fixes. These modules choose its content,
and `output/render/` lays it out. Start with `card.py`, which defines the parts. Most other modules
are named after their report.
"""
