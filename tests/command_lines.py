"""A short way to write a `CommandLine` in a test."""

import shlex

from kschedx.model.cluster.wording.command_line import CommandLine, join_commands


def command_line(*calls: str) -> CommandLine:
    """Return these calls, such as "kubectl get pods", joined by &&."""
    return join_commands(CommandLine.of(*shlex.split(call)) for call in calls)
