"""The report types: the result of each command, from which every output format is rendered.

Most modules are named after a command, such as `why.py` or `check.py`. Start with `report.py`,
which has the base classes. The folder `cards/` turns a report into the form that people read.

A report's fields and its `@published` properties are the JSON output, and their docstrings are the
descriptions in the JSON schemas. Fields that are marked `Hidden` are left out of both.
"""
