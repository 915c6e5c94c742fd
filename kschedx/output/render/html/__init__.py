"""Renders a report as one self-contained HTML page, which is readable without JavaScript.

This is the output of `-o html`. Begin with `report.py`, which selects the module for each type of
report. `markup.py` builds escaped HTML, and `page.py` has the document that all pages share.
"""
