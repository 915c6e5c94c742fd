"""The fixes that have neither a command nor an exact edit. Any other fix must have one."""

import re

from tests.screens import Screen

REASONS = {
    "the objects do not show what makes the nodes": (
        r"add (a|\d+) (worker )?nodes?\b|add nodes|use nodes with|give the machine|join \S+ to"
        r"|find out why no worker|make room for|use at most \d+ volumes|change NodePool"
    ),
    "it is done on a machine, in a network or in a storage system": (
        r"add addresses|widen the range|release any addresses|blacklist|bring \S+ back|free disk"
        r"|give \S+ at least|reserve huge pages|restart the (leading )?scheduler|find the instance"
        r"|remove \S+ from /etc|raise the storage quota|create an EFS volume"
    ),
    "the fault is in a log, which the Check shows": (
        r"repair |check |find out whether|get the pod of|create (\d+ more|the missing) pod"
    ),
    "it depends on the product that the user chooses or runs": (
        r"install |copy the data|change the webhook or policy|make the pod template"
        r"|create a PodSecurityPolicy|remove .* through its owner"
    ),
    "the input lacks the object or the value": (
        r"stop (Job|pod) |free (cpu|a pod slot) on|pass the scheduler's|start the workload"
        r"|recreate PersistentVolume \S+ for the same disk|run it on EC2 nodes"
    ),
    "a pasted command must lose no data": r"delete the claim|.*create the claim again",
    "there is nothing to do": r"wait|create no new pods|keep the old value",
}
_BEFORE = "or, for a lasting fix, |or |also "
_KNOWN = re.compile(f"({_BEFORE})?({'|'.join(REASONS.values())})", re.IGNORECASE)


def lacking_command(text):
    """Return the fixes of a screen that promise a result, and should say how to get it."""
    return [
        fix.action
        for fix in Screen.of(text).fixes
        if "Result" in fix.rows
        and not (fix.commands or fix.has_diff or fix.is_shortened or _KNOWN.match(fix.action))
    ]
