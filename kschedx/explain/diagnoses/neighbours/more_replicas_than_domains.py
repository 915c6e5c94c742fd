"""The diagnosis for a workload whose anti-affinity needs more nodes or zones than there are."""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar, Self

from kschedx.api.words import agree, format_count
from kschedx.api.workloads.workload import ROLLOUT_HASH_LABEL
from kschedx.cluster.ownership import template_owner
from kschedx.engine.causes.neighbours import PodToBeApartFrom
from kschedx.explain.diagnoses.diagnosis import Diagnosis
from kschedx.explain.diagnoses.neighbours.scope import (
    domain_noun,
    every,
    is_sibling,
    on_all_available,
    placed,
    pods_named,
)
from kschedx.explain.evidence import Evidence
from kschedx.fixes.edits.edit import Edits
from kschedx.fixes.edits.manual import ManualStep
from kschedx.fixes.edits.placement import DropPodAffinity


class MoreReplicasThanDomains(Diagnosis):
    """The workload's anti-affinity allows one replica per node or zone, and all of them are taken."""

    code: ClassVar[str] = "more-replicas-than-domains"
    helps: ClassVar[str] = (
        "Run fewer replicas, make the anti-affinity a preference, or add a node or zone."
    )

    topology_key: str
    pods: tuple[str, ...]
    """One pod of the workload for each node or zone."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        causes = on_all_available(PodToBeApartFrom, evidence).values()
        keys = {cause.topology_key for cause in causes}
        pods = pods_named((cause.pod for cause in causes), evidence)
        if len(keys) != 1 or not all(is_sibling(pod, evidence) for pod in pods):
            return None
        if any(cause.selector.startswith(ROLLOUT_HASH_LABEL) for cause in causes):
            return None  # that term avoids another revision, and allows many replicas per node
        return cls(keys.pop(), tuple(pod.key for pod in pods))

    def reason(self, evidence: Evidence) -> str:
        word, each = domain_noun(self.topology_key), every(evidence, self.topology_key)
        return f"its anti-affinity allows one replica per {word}, and {each} has one"

    def shared_reason(self, evidence: Evidence) -> str:
        return f"has more replicas than {domain_noun(self.topology_key)}s for its anti-affinity"

    def story(self, evidence: Evidence) -> Iterator[str]:
        count, word = len(self.pods), domain_noun(self.topology_key)
        owner = template_owner(evidence.pod, evidence.snapshot)
        if owner is not None and not owner.one_per_node and owner.replicas > count:
            domains = format_count(count, word)
            yield f"{evidence.workload_of(evidence.pod)} wants {owner.replicas} replicas, and can use only {domains}."
            return
        pods = placed(pods_named(self.pods, evidence), evidence)
        yield f"The {agree(count, 'one', 'ones')} in its way {agree(count, 'is', 'are')} {pods}."

    def last_steps(self, evidence: Evidence, offered: Edits) -> Iterator[ManualStep]:
        """Advise a preferred rule. Its replay fails, because the running replicas repel new pods."""
        scale_up = evidence.scale_up
        if (scale_up and scale_up.adds) or any(isinstance(e, DropPodAffinity) for e in offered):
            return
        word = domain_noun(self.topology_key)
        yield ManualStep(
            f"Make the anti-affinity preferred, if replicas may share a {word} and fail together.",
            ("Running replicas keep the old rule, so they may have to be deleted one at a time.",),
            corrects=True,
            in_template=True,
            prefers_anti_affinity=True,
        )
