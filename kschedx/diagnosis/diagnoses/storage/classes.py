"""Diagnoses for a pod whose claim gets no volume because of its StorageClass.

The claim has no class and there is no default, the class does not exist, its allowedTopologies
exclude the usable nodes, or it has no provisioner and no existing volume matches.

`evidence` holds the result of replaying the scheduler for the pod, and each `recognize` returns
None unless its diagnosis applies. `reason` is the clause for the headline, and `shared_reason` is a
more general one, by which the list of all Pending pods groups its pods. *Remarks* are extra facts
for `--details`, which are collected even if the pod gets another diagnosis.
"""

from collections.abc import Iterator
from typing import Final, Self

from kschedx.base.similar import nearest_first
from kschedx.base.words import inflect, join_few_names, join_names
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.storage.claims import (
    ClaimDiagnosis,
    claims_of,
    decisive_volume_problems,
    describe_wanted_volume,
    next_obstacle_rows,
    other_node_rows,
    other_rejection_groups,
    unbound_claims,
    volume_needs_row,
)
from kschedx.diagnosis.diagnoses.storage.matching import (
    first_volume_difference,
    labels_to_add,
    nearest_volume_rows,
    nearest_volumes,
)
from kschedx.diagnosis.diagnoses.storage.provisioners import bindable_volume_name
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import (
    STAYS,
    Outlook,
    controller_need,
    default_outlook,
    waiting_outlook,
)
from kschedx.diagnosis.rejections.funnel import FunnelStage
from kschedx.diagnosis.rejections.node_rows import name_or_count_nodes
from kschedx.diagnosis.remark import Remark, make_remark
from kschedx.model.api.storage import (
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
)
from kschedx.model.cluster.clock import format_roughly
from kschedx.model.cluster.status.needs import Need
from kschedx.model.cluster.storage.claims import storage_class_name, volume_class
from kschedx.model.cluster.storage.storage_classes import (
    disabled_default_class,
    driver_of,
    is_static,
    lacks_driver,
    usable_classes,
)
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.claims import ClaimNotBound, NoVolumeToBind, TopologyNotAllowed
from kschedx.rows.row import Label, Row


class ClassDiagnosis(ClaimDiagnosis):
    """Base class of the diagnoses whose fix is to give a claim one of the existing classes."""

    usable_classes: tuple[str, ...]
    """The StorageClasses whose provisioner is probably installed."""

    def class_rows(self, snapshot: Snapshot, wanted: str = "") -> Iterator[Row]:
        """Yield the classes that exist, the most similar to `wanted` first, and why none works."""
        names = nearest_first(wanted, snapshot.all(StorageClass))
        if names:
            noun = inflect(len(names), "only StorageClass", "StorageClasses")
            yield Row(Label.FOUND, f"{noun} {join_names(names)}")
        else:
            yield Row(Label.FOUND, "no StorageClass at all")
        if broken := self.class_without_driver(snapshot):
            driver = driver_of(broken, snapshot)
            yield Row(Label.FOUND, f"no node has registered {driver}, the driver of {broken.name}")

    def class_without_driver(self, snapshot: Snapshot) -> StorageClass | None:
        """Return a class whose CSI driver no node has registered, if there is no usable class."""
        if self.usable_classes:
            return None
        for _, storage_class in sorted(snapshot.all(StorageClass).items()):
            if lacks_driver(storage_class, snapshot):
                return storage_class
        return None


def list_classes(snapshot: Snapshot) -> str:
    """Return a clause such as "StorageClasses found: gp2 and gp3"."""
    return f"StorageClasses found: {join_names(sorted(snapshot.all(StorageClass))) or 'none'}"


class NoDefaultClass(ClassDiagnosis):
    """The pod's claim has no StorageClass, not even a default, so nothing creates its volume."""

    code = "no-default-class"
    helps = (
        "Mark a StorageClass as the default: waiting claims then get it. A cluster without classes "
        "needs a provisioner, or PersistentVolumes that are created by hand."
    )

    default_class: str
    """The cluster's default StorageClass if it is not yet assigned to the claim; usually empty."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        snapshot = evidence.snapshot
        for claim in unbound_claims(evidence):
            needs_default = claim.uses_default_class and not claim.spec.volume_name
            # A claim without a class can still bind to an existing volume that has none either.
            if needs_default and not bindable_volume_name(claim, snapshot):
                classes = snapshot.all(StorageClass).values()
                defaults = [
                    storage_class.name for storage_class in classes if storage_class.is_default
                ]
                return cls(key_of(claim), usable_classes(snapshot), min(defaults, default=""))
        return None

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        snapshot = evidence.snapshot
        classes = snapshot.all(StorageClass).values()
        for cause in dict.fromkeys(evidence.causes.all(ClaimNotBound)):
            if not cause.storage_class and not cause.volume:  # the claim names neither
                defaults = sorted(
                    storage_class.name for storage_class in classes if storage_class.is_default
                )
                names = join_names(defaults)
                default = f"the default is {names}" if defaults else "none is the default"
                yield make_remark(
                    "default-class",
                    f"{list_classes(snapshot)}; {default}",
                    snapshot.get(PersistentVolumeClaim, cause.claim),
                    *classes,
                    claim=cause.claim,
                    class_count=len(classes),
                    default_classes=defaults,
                )

    def reason(self, evidence: Evidence) -> str:
        if self.default_class:
            return f"its claim {self.claim_name} has not got the default StorageClass yet"
        return f"its claim {self.claim_name} names no StorageClass, and there is no default"

    def shared_reason(self, evidence: Evidence) -> str:
        if self.default_class:
            return "its claim has not got the default StorageClass yet"
        return "there is no default StorageClass"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        claim = self.claim_object(evidence)
        yield Row(Label.NEEDS, f"a volume {describe_wanted_volume(claim, 'of the default class')}")
        if self.default_class:
            yield Row(Label.FOUND, f"the default StorageClass {self.default_class}")
        else:
            yield from self.class_rows(evidence.snapshot)
        yield from nearest_volume_rows(claim, evidence)
        yield from next_obstacle_rows(evidence)

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        """Yield the need for the controller manager, which assigns the default class."""
        if default := evidence.snapshot.get(StorageClass, self.default_class):
            yield controller_need(evidence, self.claim_object(evidence), default)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return waiting_outlook("Kubernetes assigns the class") if self.default_class else STAYS


class ClassMissing(ClassDiagnosis):
    """The pod's claim names a StorageClass that the cluster does not have."""

    code = "class-missing"
    helps = (
        "Create the class, or recreate the claim with one that exists. The class of a claim cannot "
        "be changed."
    )
    fixed_reason = "its claim {claim_name} needs StorageClass {storage_class}, which does not exist"
    fixed_shared_reason = "its claim needs StorageClass {storage_class}, which does not exist"

    storage_class: str

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        snapshot = evidence.snapshot
        for claim in unbound_claims(evidence):
            name = storage_class_name(claim)
            if not name or claim.spec.volume_name or snapshot.get(StorageClass, name) is not None:
                continue
            # Volumes that are created by hand need only the name of a class, not the object.
            volumes = snapshot.all(PersistentVolume).values()
            unbound_volumes = (volume for volume in volumes if volume.status.phase != "Bound")
            if not any(volume_class(volume) == name for volume in unbound_volumes):
                return cls(key_of(claim), usable_classes(snapshot), name)
        return None

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        snapshot = evidence.snapshot
        for cause in dict.fromkeys(evidence.causes.all(ClaimNotBound)):
            if cause.storage_class and not cause.class_exists:
                message = list_classes(snapshot)
                if _reports_unbound_claim(evidence.attempt):
                    message += (
                        "; the scheduler treats a missing class as Immediate, "
                        'hence "immediate" in its message'
                    )
                yield make_remark(
                    "class-unknown",
                    message,
                    snapshot.get(PersistentVolumeClaim, cause.claim),
                    *snapshot.all(StorageClass).values(),
                    claim=cause.claim,
                    storage_class=cause.storage_class,
                    class_count=len(snapshot.all(StorageClass)),
                )

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield volume_needs_row(self.claim_object(evidence))
        yield from self.class_rows(evidence.snapshot, self.storage_class)
        yield from next_obstacle_rows(evidence)


def _reports_unbound_claim(attempt: Attempt) -> bool:
    """Return whether the scheduler's message would mention an unbound volume claim.

    The scheduler stops at the first problem that it finds, so another problem can hide the claim.
    """
    verdicts = (
        attempt.prefilter_rejection,
        *(trace.reported_verdict for trace in attempt.traces.values()),
    )
    for verdict in filter(None, verdicts):
        # The outcomes above NOT_CHECKED are definite rejections.
        certain_causes = (
            cause for cause in verdict.causes if cause.outcome > FilterResult.NOT_CHECKED
        )
        if isinstance(next(certain_causes, None), ClaimNotBound):
            return True
    return False


class ClassTopology(Diagnosis):
    """The claim's StorageClass only creates volumes for nodes that cannot take the pod."""

    code = "class-topology"
    helps = (
        "Add a node within the allowedTopologies, or recreate the class with others. That does not "
        "affect existing volumes."
    )
    fixed_reason = "StorageClass {storage_class} creates no volume for a node that could take it"

    claim: str
    """The PersistentVolumeClaim, as "namespace/name"."""
    storage_class: str
    allowed: tuple[str, ...]
    """The terms of the class's allowedTopologies."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        cause = next(iter(decisive_volume_problems(evidence, TopologyNotAllowed).values()), None)
        return None if cause is None else cls(cause.claim, cause.storage_class, cause.wanted)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        allowed = join_few_names(self.allowed, "or") or "of no node"
        yield Row(Label.NEEDS, f"a new volume for claim {evidence.relative_name(self.claim)}")
        yield Row(Label.FOUND, f"the class has the allowedTopologies {allowed}")
        excluded = decisive_volume_problems(evidence, TopologyNotAllowed)
        # Show the values that the excluded nodes have for the class's topology labels.
        labels = sorted({label for cause in excluded.values() for label in cause.has})
        if labels:
            nodes = name_or_count_nodes(list(excluded), evidence)
            verb = inflect(len(excluded), "has", "have")
            yield Row(Label.NODES, f"{nodes} {verb} {join_few_names(labels, 'or')}")
        yield from other_node_rows(evidence, excluded)


_MAX_VOLUMES: Final = 3
"""The number of almost matching volumes that get a remark, for each claim."""
_TURNS_OFF_DEFAULT: Final = 'has storageClassName "", which turns off the default StorageClass'


class NoMatchingVolume(ClassDiagnosis):
    """The pod's claim needs an existing volume, as no provisioner creates one, but none matches."""

    code = "no-matching-volume"
    helps = (
        "Create a PersistentVolume that matches the claim, on a node that can take the pod. A "
        "Released volume is only used again once its claimRef is removed. An empty "
        "storageClassName turns the default class off: recreate the claim with a class."
    )

    storage_class: str
    nodes_with_volume: int = 0
    """The number of nodes that have a matching volume, but reject the pod for another reason."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        snapshot = evidence.snapshot
        for claim in unbound_claims(evidence):
            storage_class = snapshot.get(StorageClass, storage_class_name(claim))
            # No provisioner acts if the claim names its volume, or its class is absent or has none.
            if claim.spec.volume_name or storage_class is None or is_static(storage_class):
                return cls(key_of(claim), usable_classes(snapshot), storage_class_name(claim))
        # With WaitForFirstConsumer, the scheduler looks for a matching volume on each node.
        if causes := decisive_volume_problems(evidence, NoVolumeToBind):
            cause = next(iter(causes.values()))
            nodes_with_volume = len(evidence.causes.by_node) - len(causes)
            return cls(
                cause.claim, usable_classes(snapshot), cause.storage_class, nodes_with_volume
            )
        return None

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        for key in dict.fromkeys(cause.claim for cause in evidence.causes.all(NoVolumeToBind)):
            claim = evidence.snapshot.all(PersistentVolumeClaim)[key]
            for volume, differences in nearest_volumes(claim, evidence.snapshot)[:_MAX_VOLUMES]:
                # Each difference from the claim is a phrase, with the facts behind it.
                phrases = [phrase for phrase, _ in differences]
                all_facts = {
                    name: value for _, facts in differences for name, value in facts.items()
                }
                yield make_remark(
                    "nearest-volume",
                    f"PersistentVolume {volume.name} {join_names(phrases)}",
                    volume,
                    claim,
                    volume=volume.name,
                    claim=key,
                    **all_facts,
                )

    def reason(self, evidence: Evidence) -> str:
        if self.nodes_with_volume:
            return f"no node that could take it has a volume for its claim {self.claim_name}"
        if self.binds_soon(evidence) or not evidence.snapshot.was_read(PersistentVolume):
            return f"its claim {self.claim_name} is not bound to a volume yet"
        claim = self.claim_object(evidence)
        if volume_name := claim.spec.volume_name:
            return f"its claim {self.claim_name} cannot bind to PersistentVolume {volume_name}"
        if default := disabled_default_class(claim, evidence.snapshot):
            return f"its claim {self.claim_name} {_TURNS_OFF_DEFAULT} {default}"
        if nearest := nearest_volumes(claim, evidence.snapshot):
            volume, _ = nearest[0]
            labels = labels_to_add(claim, volume)
            if labels and not bindable_volume_name(claim, evidence.snapshot):
                return (
                    f"volume {volume.name} lacks {inflect(len(labels), 'a label', 'labels')} "
                    "that its claim selects"
                )
        return f"no PersistentVolume is available for its claim {self.claim_name}"

    def shared_reason(self, evidence: Evidence) -> str:
        of_class = f"of class {self.storage_class}" if self.storage_class else "without a class"
        if self.nodes_with_volume:
            groups = other_rejection_groups(
                evidence, decisive_volume_problems(evidence, NoVolumeToBind)
            )
            is_full = all(group.stage is FunnelStage.CAPACITY for group in groups)
            obstacle = "are too full" if is_full else "cannot take it"
            return f"the nodes with a free volume {of_class} {obstacle}"
        if default := disabled_default_class(self.claim_object(evidence), evidence.snapshot):
            return f"its claim {_TURNS_OFF_DEFAULT} {default}"
        return f"its claim waits for a PersistentVolume {of_class}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        claim = self.claim_object(evidence)
        yield volume_needs_row(claim)
        if not evidence.snapshot.was_read(PersistentVolume):
            yield Row(Label.UNSURE, "the PersistentVolumes were not read, so one may match")
        elif claim.spec.volume_name:
            yield self._named_volume_row(evidence)
        else:
            yield from self._existing_volume_rows(evidence)
        if self.storage_class and not claim.spec.volume_name:
            yield Row(Label.FOUND, f"no provisioner for class {self.storage_class}")
        for need in self.needs(evidence):
            if need.is_overdue and need.waited_seconds:
                waited = format_roughly(need.waited_seconds)
                yield Row(Label.WHY, f"it has waited for {waited}, although binding takes seconds")
        yield from next_obstacle_rows(evidence)

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        if self.binds_soon(evidence):
            volumes = evidence.snapshot.all(PersistentVolume).values()
            free = (volume for volume in volumes if volume.status.phase != "Bound")
            # The controller manager does the binding. Its time runs since all these objects exist.
            yield controller_need(evidence, self.claim_object(evidence), *free)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        if self.binds_soon(evidence):
            is_late = any(need.is_overdue for need in self.needs(evidence))
            return None if is_late else waiting_outlook("Kubernetes binds the claim to that volume")
        if self.nodes_with_volume:
            return default_outlook(evidence)
        return STAYS if evidence.snapshot.was_read(PersistentVolume) else None

    def binds_soon(self, evidence: Evidence) -> bool:
        """Return whether a volume matches, so that Kubernetes should bind the claim by itself.

        This is False for a claim that waits for the scheduler to choose a node first.
        """
        claim = self.claim_object(evidence)
        if claim not in unbound_claims(evidence):
            return False
        if claim.spec.volume_name:
            volume = evidence.snapshot.get(PersistentVolume, claim.spec.volume_name)
            return volume is not None and not first_volume_difference(claim, volume)
        return bool(bindable_volume_name(claim, evidence.snapshot))

    def _named_volume_row(self, evidence: Evidence) -> Row:
        """Return the row on the volume that the claim asks for in its volumeName."""
        claim = self.claim_object(evidence)
        volume = evidence.snapshot.get(PersistentVolume, claim.spec.volume_name)
        state = (
            "does not exist"
            if volume is None
            else (first_volume_difference(claim, volume) or "matches")
        )
        return Row(Label.FOUND, f"volume {claim.spec.volume_name}, the claim's volumeName, {state}")

    def _existing_volume_rows(self, evidence: Evidence) -> Iterator[Row]:
        """Yield rows on the volumes that match the claim, or else on the one that comes closest."""
        claim = self.claim_object(evidence)
        snapshot = evidence.snapshot
        if self.nodes_with_volume:
            without_volume = decisive_volume_problems(evidence, NoVolumeToBind)
            nodes = [node for node in evidence.causes.by_node if node not in without_volume]
            yield Row(Label.FOUND, f"such a volume only on {name_or_count_nodes(nodes, evidence)}")
            yield from other_node_rows(evidence, without_volume)
            return

        volume = bindable_volume_name(claim, snapshot)
        if not volume:
            yield from list(nearest_volume_rows(claim, evidence)) or [
                Row(Label.FOUND, "no such volume")
            ]
            return
        if self.binds_soon(evidence):
            yield Row(Label.FOUND, f"volume {volume}, which matches")
            return
        # With several unbound claims, another one may need this volume. So blame the volume's node
        # affinity only if there is no other.
        claims = claims_of(evidence.pod, snapshot)
        unbound_count = sum(not pod_claim.spec.volume_name for _, pod_claim in claims)
        if unbound_count <= 1:
            text = f"volume {volume} matches, but its node affinity allows none of the pod's nodes"
            yield Row(Label.FOUND, text)
