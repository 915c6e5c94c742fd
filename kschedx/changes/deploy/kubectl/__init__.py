"""The commands of kubectl: their flags, and what each edits, generates or prints."""
