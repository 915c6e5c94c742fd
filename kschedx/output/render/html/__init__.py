"""Renders a report as one self-contained HTML page, which is readable without JavaScript."""
