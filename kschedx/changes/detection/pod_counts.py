"""Formats the phrases that say how many pods of a workload have a problem, such as "2 of 5"."""

from kschedx.base.words import inflect
from kschedx.model.cluster.wording.references import ObjectName


def format_part_of_total(count: int, total: int, noun: str) -> str:
    """Format a part of a total, such as "2 of 5 pods", or "its only pod" if the total is 1."""
    return inflect(total, f"its only {noun}", f"{count} of {total} {noun}s")


def format_pods_would_not(
    count: int, total: int, name: ObjectName, verb: str, noun: str = "pod"
) -> str:
    """Format a clause such as "2 of the 5 pods of Deployment prod/web would not start".

    `name` is the workload or the bare pod, and `count` of its `total` pods would not do `verb`.
    """
    if name.kind == "Pod":
        return f"{name} would not {verb}"
    if total == 1:
        return f"the only {noun} of {name} would not {verb}"
    if count == total:
        return f"none of the {total} {noun}s of {name} would {verb}"
    return f"{count} of the {total} {noun}s of {name} would not {verb}"
