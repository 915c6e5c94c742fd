"""The functions that answer the commands. Only this package combines the layers below it."""
