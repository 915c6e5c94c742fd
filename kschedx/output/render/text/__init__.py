"""Renders reports as text for the terminal, with one module for each report.

Begin with `card.py`, which lays out the short answer that most commands print, and `details.py`,
which lays out what --details adds. `page.py` has the buffer that wraps and colours the text.
"""
