"""The output formats of reports, such as text, JSON and HTML.

Each module or folder is one format. Begin with `json.py` for the machine-readable output, or with
`text/card.py` for what a terminal shows. `brief.py` and `statements` are the format for AI agents.

Renderers only lay out the text that a report provides. They have no knowledge of scheduler plugins.
"""
