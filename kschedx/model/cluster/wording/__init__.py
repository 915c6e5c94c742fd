"""How answers write names, amounts, statements and shell commands."""
