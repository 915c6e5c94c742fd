"""The output formats of reports, such as text, JSON and HTML.

Renderers only lay out the text that a report provides. They have no knowledge of scheduler plugins.
"""
