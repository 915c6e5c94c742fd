"""Builders of the pieces of kubectl's output that people paste."""

from typing import NamedTuple

PODS = "NAME   READY   STATUS    RESTARTS   AGE\n"


NO_VOLUME = "2 node(s) didn't find available persistent volumes to bind"


def row(reason, message, source="kubelet", kind="Warning"):
    return f"  {kind}  {reason}  9m  {source}  {message}\n"


def rejects(reasons, nodes=2):
    message = f"0/{nodes} nodes are available: {reasons}."
    return "Events:\n" + row("FailedScheduling", message, "default-scheduler")


class Case(NamedTuple):
    text: str
    headline: str
    """Its start."""
    has: tuple[str, ...] = ()
    never: tuple[str, ...] = ()
