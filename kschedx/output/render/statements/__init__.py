"""Turns each type of report into a list of short statements, for an AI agent that uses MCP.

A statement is one fact with a stable code, such as "fix", and a pointer to its evidence in the JSON
report. The statements first cover the report's "card", which is the short answer that a terminal
shows, and then further facts. Begin with `statement.py`. `render/brief.py` writes them as JSON.
"""
