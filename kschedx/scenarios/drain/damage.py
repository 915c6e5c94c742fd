"""The sentences on the harm that a drain does, and on the price of a fix for it."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Final

from kschedx.api.words import agree, few_names, format_count
from kschedx.cluster.clock import format_duration, grace_period
from kschedx.cluster.readiness import WorkloadReadiness
from kschedx.scenarios import story
from kschedx.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.scenarios.drain.report import DrainRun

_LONG_GRACE_SECONDS: Final = 600


class DrainDamage:
    """Writes the sentences on the harm of one simulated drain or node upgrade."""

    def __init__(self, simulated: SimulatedMaintenance, run: DrainRun) -> None:
        self._simulated = simulated
        self._run = run
        self._world = simulated.world
        self._plan = simulated.maintenance

    def price(
        self, beyond: DrainDamage, usual: DrainRun | None = None, told: Collection[str] = ()
    ) -> tuple[str, ...]:
        """Return sentences about the extra harm that a fix causes, such as downtime.

        `self` describes the drain with the fix, and `beyond` the drain without it. Harm that occurs
        in both is left out. So are the drops that the `usual` run has too, unless they are to zero,
        and the emptyDir data of the pods that are `told` of elsewhere.
        """
        known, sentences = set(beyond._sentences()), self._sentences(beyond._run, usual, told)
        return tuple(sentence for sentence in sentences if sentence not in known)

    def _sentences(
        self,
        shown: DrainRun | None = None,
        usual: DrainRun | None = None,
        told: Collection[str] = (),
    ) -> Iterator[str]:
        """Yield sentences about the drain's harm: lost pods or data, preemption and downtime.

        A temporary drop in a workload's Ready pods is mentioned too. If another run `shown` is
        given, the drop is mentioned only if it is deeper than in that run.
        """
        losing, known = self._run.losing, shown.losing if shown else ()
        left = {each.workload: each.after for each in known}
        if worse := [each for each in losing if each.after < left.get(each.workload, each.before)]:
            meanwhile = self._meanwhile() if all(each.pending for each in worse) else ""
            yield f"But {describe_loss(worse)}{meanwhile}."
        owned = [each for each in self._run.unknown if each.kind == "Pod"]
        yield from (f"{each.reason}, but that is not checked." for each in owned[:1])
        # A replica that was Pending has got a node, so the numbers hide that another one waits.
        for each in [w for w in self._run.workloads if w.pending and w.after >= w.before][:1]:
            yield f"But an evicted pod of {each.workload} would stay Pending{self._meanwhile()}."
        lowest = {each.workload: each.lowest for each in shown.workloads} if shown else {}
        dips = [
            each
            for each in self._run.workloads
            if each.lowest < lowest.get(each.workload, each.before)
            if each not in (*losing, *owned[:1])
        ]
        if down := [each.workload for each in dips if not each.lowest]:
            yield f"Meanwhile, {few_names(down)} {agree(len(down), 'is', 'are')} down."
        lowest = {each.workload: each.lowest for each in usual.workloads} if usual else {}
        if fewer := [w for w in dips if 0 < w.lowest < lowest.get(w.workload, w.before)]:
            first, names = fewer[0], few_names([each.workload for each in fewer])
            how = agree(len(fewer), f"drops from {first.before} to {first.lowest}", "have fewer")
            yield f"For a while, {names} {how} Ready pods."
        yield from story.preemption_warnings(self._simulated.own_events, self._world)
        yield from self.lost_data(told)

    def _meanwhile(self) -> str:
        """Return words such as " while n1 is cordoned"; empty if the nodes are back by the end."""
        nodes = self._plan.nodes
        cordoned = agree(len(nodes), f"{nodes[0]} is cordoned", "the nodes are cordoned")
        return "" if self._plan.replacement else f" while {cordoned}"

    def lost_data(self, told: Collection[str] = ()) -> Iterator[str]:
        pods = [
            event.pod
            for event in self._simulated.own_events
            if event.code == "deleted"
            and event.node
            and not event.pod.terminal
            and self._simulated.operators.has_local_data(event.pod)
        ]
        if pods := [live for live in pods if live.key not in told]:
            yield f"The emptyDir data of {story.name_pods(pods, self._world)} is lost."
        if claims := self._run.lost_claims:
            whose = f"{agree(len(claims), 'claim', 'claims')} {few_names(claims)}"
            nodes = agree(
                len(claims), "an old node, and is lost with it", "old nodes, and is lost with them"
            )
            yield f"The data of {whose} is on the disks of {nodes}."

    def long_grace_period(self, least_seconds: int = _LONG_GRACE_SECONDS) -> Iterator[str]:
        """Yield a sentence if the duration is mostly a grace period, which a pod may not use up."""
        if self._plan.timing.stop_seconds is None and not self._plan.options.grace_period_seconds:
            pods = (event.pod for event in self._world.events if event.code == "deleted")
            live = max(pods, key=lambda each: grace_period(each.pod), default=None)
            if live and least_seconds <= grace_period(live.pod) <= self._run.seconds:
                length = format_duration(grace_period(live.pod))
                yield (
                    f"It is faster if {story.name_pods([live], self._world)} stops before its "
                    f"grace period of {length} ends."
                )


def describe_loss(losing: Sequence[WorkloadReadiness]) -> str:
    """Describe the loss of Ready pods, such as "Deployment prod/web would stay down"."""
    first = losing[0]
    if len(losing) > 1:
        return (
            f"{first.workload} and {format_count(len(losing) - 1, 'other workload')} "
            "would lose Ready pods"
        )
    if first.kind == "Pod":
        return f"pod {first.key} would be gone for good"
    if not first.after:
        return f"{first.workload} would stay down"
    lost = first.before - first.after
    pods = f"{agree(lost, 'a pod', f'{lost} pods')} of {first.workload}"
    fate = "not be created again" if first.is_refused else "not become Ready"
    return f"{pods} would {'stay Pending' if first.pending else fate}"
