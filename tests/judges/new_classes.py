"""Compares recorded commands with today's, apart from the name and value of a new PriorityClass."""

import re

_NEW_CLASS = re.compile(r"\bpriority-\d+\b|\b[a-z0-9-]+-priority\b(?= --value|\\?\")")
_VALUE = re.compile(r"(create priorityclass \S+ --value=)\d+")


def with_any_new_class(command: str) -> str:
    """Return a command without the name and the value that kschedx has chosen for a new class.

    Any value between the same two priorities of the cluster has the same effect. A value that is
    too high or too low gives another promise, which the recorded end then contradicts.
    """
    return _VALUE.sub(r"\1VALUE", _NEW_CLASS.sub("NEW_CLASS", command))
