"""The published form of each internal type that JSON and YAML reports contain.

The fields of these records are promised to users, and their docstrings are the descriptions in the
JSON schemas. So an internal type can gain, lose or rename a field, and only the `convert` method of
its published form follows. A field here may have an internal type, which is converted in its turn.
Begin with `forms.py`.
"""
