"""Fix: a set of edits that was replayed and works, and how to make them."""

from __future__ import annotations

from collections.abc import Sequence

from kschedx.api.errors import KschedxError
from kschedx.api.pod import Pod
from kschedx.api.published import Hidden, NodeNames, published
from kschedx.api.record import Record
from kschedx.api.words import counted, listed
from kschedx.cluster.ownership import replaces_waiting_pods, template_owner
from kschedx.cluster.views import ClusterView
from kschedx.fixes.edits.deletions import RecreatePods
from kschedx.fixes.edits.edit import Cost, Edit, PodEdit, Step


class Fix(Record):
    """Edits that work together, and what the replay showed."""

    edits: Hidden[tuple[Edit, ...]]
    result: str = ""
    """What happens then, such as "fits n1"."""
    nodes: NodeNames = ()
    """The node that the pod gets; several if the scheduler may choose any of them."""
    evicts: tuple[str, ...] = ()
    """Pods that are evicted first ("namespace/name")."""
    waiting_count: int | None = None
    """Waiting pods of the same controller, this one included; null if they were not replayed."""
    placed_count: int | None = None
    """How many of those get a node."""
    complete: bool = True
    """False if it helps only in part, or was checked only in part: the result says how far."""
    harm: str = ""
    """Why not to do it; empty if it does no harm."""
    steps: tuple[Step, ...] = ()
    """How to make the edits, in order; none if it does harm."""
    extra: Hidden[bool] = False
    """Only a search for all fixes has found it."""

    @published
    def cost(self) -> Cost:
        """What the edits disturb at most."""
        return max((edit.cost for edit in self.edits), default=Cost.REPAIRED)

    @published
    def message(self) -> str:
        """What to do."""
        return " and ".join(edit.message for edit in self.edits)

    @published
    def ask(self) -> str:
        """Who has to agree, such as "whoever runs the nodes"; empty if the pod's owner decides."""
        asks = {edit.ask for edit in self.edits}
        if self.evicts:
            asks.add(f"the owner of {listed(self.evicts)}")
        # "whoever runs the nodes" says less than "whoever runs the nodes whether ...".
        return listed(sorted(a for a in asks if not any(b != a and b.startswith(a) for b in asks)))

    @property
    def codes(self) -> tuple[str, ...]:
        """Codes of the edits, in order. Fixes with equal codes are of the same kind."""
        return tuple(edit.code for edit in self.edits)

    @property
    def summary(self) -> str:
        """Whom to ask first, what to do, and what happens then."""
        ask = f"ask {self.ask}, then " if self.ask else ""
        return f"{ask}{self.message} -> {self.result}"

    @property
    def commands(self) -> tuple[str, ...]:
        """All commands, each once, in order."""
        commands = (line for step in self.steps for line in (step.prerequisite, step.command))
        return tuple(dict.fromkeys(filter(None, commands)))


class Fixes(Record):
    """The fixes that a search found, in the order in which to try them."""

    items: tuple[Fix, ...] = ()
    avoid: tuple[Fix, ...] = ()
    """What would work as well, but does harm."""
    replays: int = 0
    """How many sets of edits were replayed."""
    limit_hit: bool = False
    """The search stopped early: there may be other fixes."""

    @published
    def message(self) -> str:
        """Whether there are any."""
        if self.items:
            return "What would help"
        if self.avoid:
            return "What would help: no safe fix found"
        if self.replays:
            return "What would help: nothing that was tried"
        return "What would help: no fix is known for these causes"


def numbered(fixes: Sequence[Fix], number: int) -> Fix:
    """The fix with this number, from 1 on. Raises KschedxError if there is none."""
    if number > len(fixes):
        found = counted(len(fixes), "fix").replace("fixs", "fixes")
        raise KschedxError("no-such-fix", f"there is no fix {number}, only {found}")
    return fixes[number - 1]


def steps(edits: Sequence[Edit], pod: Pod, cluster: ClusterView) -> tuple[Step, ...]:
    """How to make the edits, in order: each patch applies to what the ones before it leave."""
    made, waiting = [], pod
    for edit in edits:
        made.append(edit.step(pod, cluster))
        if isinstance(edit, PodEdit):
            workload = template_owner(pod, cluster.snapshot)
            if workload is not None:
                cluster = cluster.with_objects([edit.in_workload(workload)])
            pod = edit.changed(pod)
    workload = template_owner(waiting, cluster.snapshot)
    patched = any(step.command and step.patch for step in made)
    if (
        patched
        and workload
        and not replaces_waiting_pods(workload)
        and waiting.key in cluster.waiting
    ):
        made.append(RecreatePods((waiting.key,)).step(waiting, cluster))
    return tuple(made)
