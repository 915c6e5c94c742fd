"""The fixes for a claim that gets no volume."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from kschedx.advice.edits.claims import CorrectSelector, LabelVolume, ProvideClaim
from kschedx.advice.edits.cloud_pools import with_cloud_commands
from kschedx.advice.edits.corrections import CorrectStorageClass
from kschedx.advice.edits.edit import Edits, Wording
from kschedx.advice.edits.manual import NO_FIX, ManualStep, reading_step
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import Diff, diff_of, field_diff
from kschedx.advice.kubectl.recreation import copy_class_command
from kschedx.advice.remedies.diagnosis_steps.common_steps import with_command
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.diagnosis_steps.storage.claims import (
    REMOVAL_LOSES_DATA,
    ClaimProposer,
    class_step,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.similar import near_names, nearest_first
from kschedx.base.words import capitalized, join_few_names, noun_and_names
from kschedx.diagnosis.explain.diagnoses.nodes.labels import correction_of, unmet_labels
from kschedx.diagnosis.explain.diagnoses.nodes.near_labels import label_values
from kschedx.diagnosis.explain.diagnoses.storage.claims import (
    GETS_VOLUME,
    claims_of,
    decisive_volume_problems,
    is_from_template,
    wanted_volume,
)
from kschedx.diagnosis.explain.diagnoses.storage.classes import (
    ClassDiagnosis,
    ClassMissing,
    ClassTopology,
    NoDefaultClass,
    NoMatchingVolume,
)
from kschedx.diagnosis.explain.diagnoses.storage.matching import (
    labels_to_add,
    mismatch,
    nearest_volumes,
)
from kschedx.diagnosis.explain.diagnoses.storage.provisioners import (
    ProvisionerAbsent,
    ProvisioningFailed,
    VolumeNotCreated,
    free_volume,
    is_installed,
    provisioning_failure,
    zone_without_node,
    zones_with_nodes,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.event import Event
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import (
    WAIT_FOR_FIRST_CONSUMER,
    CSIDriver,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
)
from kschedx.model.cluster.claims import (
    satisfies_volume_affinity,
    storage_class_name,
    volume_class,
    volume_node_affinity,
)
from kschedx.model.cluster.names import topology_word
from kschedx.model.cluster.needs import NeedKind
from kschedx.model.cluster.placement import HOSTNAME
from kschedx.model.cluster.printed_commands import create_command, kubectl
from kschedx.model.cluster.storage_classes import (
    can_be_provisioned,
    class_in_place_of,
    classes_by_use,
    default_turned_off,
    driver_of,
    is_registered,
    is_static,
)
from kschedx.model.ecosystem.actors import known_actor
from kschedx.model.ecosystem.clouds import DRIVER_ADD_ONS, cloud_of
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.node_kinds import MANAGED_LABELS
from kschedx.model.ecosystem.start_failures import PROVISIONING_ADVICE
from kschedx.model.ecosystem.storage_drivers import BUILT_IN_SUCCESSORS
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.engine.causes.claims import NoVolumeToBind, TopologyNotAllowed

# The fixes for a StorageClass that is missing, creates no volume, or excludes the nodes.


class ClassProposer(ClaimProposer):
    diagnosis: ClassDiagnosis

    def allows(self, edits: Edits) -> bool:
        classes = (e.storage_class for e in edits if isinstance(e, ProvideClaim) and not e.volume)
        return super().allows(edits) and all(
            name in self.diagnosis.usable_classes for name in classes
        )

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        return label_existing_volume(self.diagnosis.item(evidence), evidence)

    def unreplayed_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        """Yield the edits as steps, if the pod only stands in for a claim that no pod uses."""
        pod = evidence.pod
        cluster = evidence.cluster
        if evidence.planned or pod.key in evidence.snapshot.all(Pod):
            return
        for edit, *_ in self.edits(evidence):
            action = capitalized(edit.describe(Wording(cluster, pod.namespace, pod)))
            command = edit.step(pod, cluster).command
            yield ManualStep(
                action, (), command, result=GETS_VOLUME, remedy=RemedyKind.CORRECT_VALUE
            )

    def provide_storage(self, evidence: Evidence) -> Iterator[ManualStep]:
        """Yield advice to install the CSI driver of an existing class, if no class is usable."""
        if absent := self.diagnosis.without_driver(evidence.snapshot):
            step = install_driver(driver_of(absent, evidence.snapshot), evidence)
            yield replace(step, result="the cluster can create volumes") if step.changes else step

    def is_replayable(self, snapshot: Snapshot) -> bool:
        """Return whether kschedx can simulate giving the claim an existing StorageClass."""
        classes = (snapshot.all(StorageClass)[name] for name in self.diagnosis.usable_classes)
        return any(
            storage_class.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER
            for storage_class in classes
        )


_DEFAULT: Final = "storageclass.kubernetes.io/is-default-class"


class NoDefaultClassProposer(ClassProposer):
    diagnosis: NoDefaultClass

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        snapshot = evidence.snapshot
        if found.default_class:
            return
        yield from use_existing_volume(found.item(evidence), evidence)
        if not can_be_provisioned(found.item(evidence)):
            yield volume_for_selector(found.item(evidence))
            return
        drivers = list(self.provide_storage(evidence))
        yield from drivers
        dynamic = [c.name for c in classes_by_use(snapshot) if not is_static(c)]
        if names := found.usable_classes or dynamic:
            yield ManualStep(
                f"Mark StorageClass {names[0]} as the default",
                command=kubectl("annotate", "sc", names[0], f"{_DEFAULT}=true", "--overwrite"),
                result="this claim gets that class, as do all others that name none",
                remedy=RemedyKind.CREATE_MISSING,
                follows=bool(drivers),
            )
            return
        action = "Install a storage provisioner, and mark its StorageClass as the default"
        # Where volumes are made by hand, nobody has forgotten a provisioner.
        is_guess = bool(snapshot.all(PersistentVolume))
        install = ManualStep(action, result=GETS_VOLUME, is_guess=is_guess)
        yield install.with_check(checks.storage_drivers())
        yield create_volume(found.item(evidence))


class ClassMissingProposer(ClassProposer):
    diagnosis: ClassMissing

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        yield from super().edits(evidence)
        if not can_be_provisioned(self.diagnosis.item(evidence)):
            return
        if other := class_in_place_of(self.diagnosis.storage_class, evidence.snapshot):
            yield (ProvideClaim.of(self.diagnosis.claim, other, evidence.cluster),)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        yield from use_existing_volume(found.item(evidence), evidence)
        yield from self.unreplayed_steps(evidence)
        if not can_be_provisioned(found.item(evidence)):
            yield volume_for_selector(found.item(evidence))
            return
        if other := class_in_place_of(found.storage_class, evidence.snapshot):
            action = f"Create StorageClass {found.storage_class} as a copy of {other}"
            command = copy_class_command(other, found.storage_class)
            yield ManualStep(
                action, command=command, result=GETS_VOLUME, remedy=RemedyKind.CREATE_MISSING
            )
            return
        drivers = list(self.provide_storage(evidence))
        yield from drivers
        manifest = {"apiVersion": "storage.k8s.io/v1", "kind": StorageClass.kind_name}
        own = {"metadata": {"name": found.storage_class}, "provisioner": "PROVISIONER"}
        yield ManualStep(
            f"Create StorageClass {found.storage_class} with a provisioner that "
            "runs in the cluster",
            command=create_command(manifest | own | {"volumeBindingMode": "WaitForFirstConsumer"}),
            result=GETS_VOLUME,
            remedy=RemedyKind.CREATE_MISSING,
            follows=bool(drivers),
        ).with_check(checks.storage_drivers("PROVISIONER: the name of a driver"))
        yield create_volume(found.item(evidence))


class ClassTopologyProposer(Proposer):
    diagnosis: ClassTopology

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        item = evidence.snapshot.get(StorageClass, self.diagnosis.storage_class)
        terms = item.allowed_topologies if item is not None else ()
        for rule in (rule for term in terms for rule in term.match_label_expressions):
            found = label_values(rule.key, evidence)
            noun = topology_word(rule.key)
            if not found.isdisjoint(rule.values):
                continue
            for wrong in rule.values:
                for right in near_names(wrong, found)[:1]:
                    yield (CorrectStorageClass(self.diagnosis.storage_class, noun, wrong, right),)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if any(self.edits(evidence)):
            return
        excluded = decisive_volume_problems(evidence, TopologyNotAllowed).values()
        pairs = (label.partition("=") for label in next(iter(excluded)).has)
        rules = [{"key": key, "values": [value]} for key, _, value in pairs if value]
        term = {"matchLabelExpressions": rules or [{"key": "LABEL", "values": ["VALUE"]}]}
        owner = f"StorageClass {self.diagnosis.storage_class}"
        yield ManualStep(
            (
                f"Recreate StorageClass {self.diagnosis.storage_class} with allowedTopologies "
                "that include a usable node"
            ),
            result=f"{GETS_VOLUME}, and existing volumes stay as they are",
            remedy=RemedyKind.RELAX_RULE,
            diff=diff_of(owner, {"allowedTopologies": []}, {"allowedTopologies": [term]}),
        )


class NoMatchingVolumeProposer(ClassProposer):
    diagnosis: NoMatchingVolume

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        claim = found.item(evidence)
        snapshot = evidence.snapshot
        if found.binds_soon(evidence) or not snapshot.read(PersistentVolume):
            yield self.claim_events_step("Read the claim's events, if it stays unbound")
            return
        yield from (*self.unreplayed_steps(evidence), *use_existing_volume(claim, evidence))
        if named := claim.spec.volume_name:
            verb = "Create" if snapshot.get(PersistentVolume, named) is None else "Correct"
            yield ManualStep(
                f"{verb} PersistentVolume {named}, or recreate the claim without volumeName",
                (Row(Label.HARM, f"without volumeName, the pod lacks the data of {named}"),),
                confirm=self.describe,
                look_for="why the binding fails",
                diff=field_diff(
                    f"PersistentVolumeClaim {found.name}", "spec.volumeName", named, None
                ),
                result=GETS_VOLUME,
                remedy=RemedyKind.CREATE_MISSING,
            )
            return
        alone = nodes_lacking_only_a_volume(evidence) if evidence.attempt.traces else []
        create = create_volume(claim, alone)
        if others := self._other_claims(evidence):
            also = Row(Label.NOTE, f"do the same for its {noun_and_names('claim', others)}")
            create = replace(create, notes=(also,))
        is_mistake = bool(default_turned_off(claim, snapshot))
        # One volume would serve only one replica.
        if not (is_mistake and is_from_template(found.claim, evidence)):
            yield replace(create, is_guess=is_mistake)
        has_class = snapshot.get(StorageClass, found.storage_class) is not None
        if can_be_provisioned(claim) and (has_class or not self.is_replayable(snapshot)):
            for name in found.usable_classes[:1]:
                action = f"Recreate the claim with StorageClass {name}, which has a provisioner"
                yield class_step(action, found.claim, name, evidence)

    def _other_claims(self, evidence: Evidence) -> list[str]:
        """Return the names of the pod's other claims of this class that find no volume either."""
        snapshot = evidence.snapshot
        return [
            claim.name
            for _, claim in claims_of(evidence.pod, snapshot)
            if key_of(claim) != self.diagnosis.claim
            and storage_class_name(claim) == self.diagnosis.storage_class
            and not claim.spec.volume_name
            and not free_volume(claim, snapshot)
        ]


# The fixes that give a claim an existing volume, or a new one made by hand.


def almost_matching(claim: PersistentVolumeClaim, evidence: Evidence) -> PersistentVolume | None:
    """Return an unused volume that almost matches the claim.

    The volume must have exactly one problem: it lacks labels, has another StorageClass, or is
    Released. It must be in reach of a node that could take the pod, and match no other claim that
    waits.
    """
    snapshot = evidence.snapshot
    nodes = evidence.cluster.nodes
    usable = [nodes[name] for name in nodes_lacking_only_a_volume(evidence)]
    waiting = [c for c in snapshot.all(PersistentVolumeClaim).values() if c.status.phase != "Bound"]
    for volume, found in nearest_volumes(claim, snapshot):
        if claim.spec.volume_name not in ("", volume.name) or volume.status.phase == "Bound":
            continue
        terms = volume_node_affinity(volume)
        if len(found) != 1 or not any(
            satisfies_volume_affinity(terms, node.labels) for node in usable
        ):
            continue
        competitors = (other for other in waiting if other.spec.volume_name in ("", volume.name))
        if any(not mismatch(competitor, volume) for competitor in competitors):
            continue
        is_of_other_class = volume_class(volume) != storage_class_name(claim)
        if labels_to_add(claim, volume) or volume.status.phase == "Released" or is_of_other_class:
            return volume
    return None


def label_existing_volume(claim: PersistentVolumeClaim, evidence: Evidence) -> Iterator[Edits]:
    """Yield the edit that makes an unused volume match, if only its labels do not.

    The claim is at fault if other volumes have this one's spelling, and none has the claim's.
    """
    volume = almost_matching(claim, evidence)
    if volume is None or not (labels := labels_to_add(claim, volume)):
        return
    edit = LabelVolume(key_of(claim), volume.name, labels)
    first, *more = unmet_labels(claim.spec.selector, volume.labels)
    volumes = evidence.snapshot.all(PersistentVolume).values()
    meant = correction_of(first, [volume]) and correction_of(first, volumes)
    if meant and not more and claim.spec.selector and first.key in claim.spec.selector.match_labels:
        value = meant.value or first.values[0]
        has = [candidate for candidate in volumes if candidate.labels.get(meant.key) == value]
        if volume in has and has[1:]:
            edit = CorrectSelector(edit.claim, volume.name, (f"{meant.key}={value}",), first.key)
    yield (edit,)


def use_existing_volume(claim: PersistentVolumeClaim, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield advice on how to bind the claim to a volume that is Released or of another class."""
    volume = almost_matching(claim, evidence)
    if volume is not None and volume.status.phase == "Released":
        yield release_volume(volume)
    elif volume is not None and (name := volume_class(volume)) != storage_class_name(claim):
        value = name or '""'
        action = f"Recreate the claim with storageClassName {value}, to use volume {volume.name}"
        edit = replace(ProvideClaim.of(key_of(claim), name, evidence.cluster), volume=volume.name)
        step = ManualStep(
            action, result=GETS_VOLUME, remedy=RemedyKind.CORRECT_VALUE, edits=(edit,)
        )
        yield with_command(step, edit, evidence)


def release_volume(volume: PersistentVolume) -> ManualStep:
    """Return the advice to make a Released volume available again."""
    return ManualStep(
        f"Remove the claimRef of PersistentVolume {volume.name}",
        (Row(Label.HARM, "the pod sees the data of the former claim, and can change it"),),
        kubectl("patch", "pv", volume.name, "-p", '{"spec":{"claimRef":null}}'),
        result="the claim binds to that volume",
        remedy=RemedyKind.CORRECT_VALUE,
    )


def nodes_lacking_only_a_volume(evidence: Evidence) -> list[str]:
    """Return the nodes that have no known objection to the pod, once its claim has a volume."""
    if evidence.attempt.traces:
        by_node = evidence.causes.by_node.items()
        lacking = (n for n, causes in by_node if all(isinstance(c, NoVolumeToBind) for c in causes))
        return list(dict.fromkeys((*evidence.attempt.feasible, *lacking)))
    blockers = evidence.also_blocked.blockers if evidence.also_blocked else ()
    refusing = {node for blocker in blockers if blocker.checked for node in blocker.nodes}
    return [name for name in evidence.cluster.nodes if name not in refusing]


def create_volume(claim: PersistentVolumeClaim, nodes: Sequence[str] = ()) -> ManualStep:
    """Return the advice to create a matching PersistentVolume by hand, on one of these nodes."""
    where = f", on {join_few_names(nodes, 'or')}" if nodes else ""
    fields = {
        "storageClassName": storage_class_name(claim),
        "capacity": {"storage": claim.spec.resources.requests.get("storage", "SIZE")},
        "accessModes": list(claim.spec.access_modes) or ["ACCESS_MODE"],
        "volumeMode": claim.spec.volume_mode == "Block" and "Block",
    }
    spec: dict[str, object] = {key: value for key, value in fields.items() if value}
    rule = {"key": HOSTNAME, "operator": "In", "values": list(nodes[:1])}
    on_node = {"required": {"nodeSelectorTerms": [{"matchExpressions": [rule]}]}}
    if nodes:
        spec |= {"local": {"path": "PATH"}, "nodeAffinity": on_node}
    else:
        spec["nfs"] = {"server": "SERVER", "path": "PATH"}
    labels = dict(claim.spec.selector.match_labels) if claim.spec.selector else {}
    volume = {"metadata": {"labels": labels}, "spec": spec} if labels else spec
    return ManualStep(
        f"Create a PersistentVolume {wanted_volume(claim)}{where}",
        () if nodes else (Row(Label.NOTE, "nfs is an example: give the source of your storage"),),
        result="the claim binds to it",
        remedy=RemedyKind.CREATE_MISSING,
        diff=diff_of("A new PersistentVolume", {}, volume, "" if labels else "spec"),
    )


def volume_for_selector(claim: PersistentVolumeClaim) -> ManualStep:
    """Return the advice for a claim with a selector, which no StorageClass would help."""
    step = create_volume(claim)
    note = Row(Label.NOTE, "a StorageClass creates no volume for a claim that has a selector")
    return replace(step, notes=(note, *step.notes))


# The fixes for a claim that waits for its provisioner.


def install_driver(driver: str, evidence: Evidence, confirm: str = "") -> ManualStep:
    """Return advice for a CSI driver that no node has registered, usually to install it."""
    snapshot = evidence.snapshot
    step = ManualStep(
        f"Install the driver {driver}, if the cluster lacks it",
        confirm=confirm,
        look_for="an event that says what the claim waits for",
        result=GETS_VOLUME,
    )
    step = step if confirm else step.with_check(checks.storage_drivers("that driver"))
    successor = BUILT_IN_SUCCESSORS.get(driver, "")
    if successor and (snapshot.get(CSIDriver, successor) or is_registered(successor, snapshot)):
        action = (
            f"Create a StorageClass with the provisioner {successor}, "
            "and recreate the claim with it"
        )
        instead = Row(Label.NOTE, f"this cluster has that driver instead of {driver}")
        return replace(step, action=action, notes=(instead,), remedy=RemedyKind.CORRECT_VALUE)
    if is_installed(driver, evidence):
        return provisioner_step(f"Find out why the pods of the driver {driver} do not run")
    cloud, add_on = DRIVER_ADD_ONS.get(driver, (None, ""))
    managed = (n.node for n in evidence.cluster.nodes.values() if n.labels.keys() & MANAGED_LABELS)
    if cloud is not None and cloud in map(cloud_of, managed):
        return with_cloud_commands(step, cloud, (add_on,), evidence.cluster)
    hint = known_actor(NeedKind.VOLUME, driver).check
    return replace(step, notes=(Row(Label.NOTE, hint),)) if hint else step


def provisioner_step(action: str) -> ManualStep:
    """Return advice that changes nothing, with the command that lists the provisioner's pods."""
    look_for = "a pod of the provisioner that is missing or not Ready"
    return reading_step(action, kubectl("get", "pods", "--all-namespaces"), look_for=look_for)


_UNUSED: Final = checks.get("pv", look_for="Released volumes, which still take up space")


_PARAMETERS: Final = Check(kubectl("describe", "storageclasses"), "the parameters of its class")


_PROVISIONING_KINDS: Final[Mapping[Meaning | None, RemedyKind]] = {
    **dict.fromkeys(
        (Meaning.MISSING_CLASS, Meaning.NO_CLASS, Meaning.MISSING_SECRET), RemedyKind.CREATE_MISSING
    ),
    **dict.fromkeys((Meaning.NO_NODE_IN_ZONE, Meaning.UNSUPPORTED), RemedyKind.CORRECT_VALUE),
    **dict.fromkeys((Meaning.QUOTA, Meaning.NO_SPACE, Meaning.EXHAUSTED), RemedyKind.RAISE_LIMIT),
}


_PROVISIONING_CHECKS: Final[Mapping[Meaning | None, Check]] = {
    **dict.fromkeys((Meaning.QUOTA, Meaning.NO_SPACE, Meaning.EXHAUSTED), _UNUSED),
    **dict.fromkeys(
        (
            Meaning.MISSING_SECRET,
            Meaning.UNSUPPORTED,
            Meaning.OUT_OF_STOCK,
            Meaning.NO_NODE_IN_ZONE,
        ),
        _PARAMETERS,
    ),
    **dict.fromkeys(
        (Meaning.MISSING_CLASS, Meaning.NO_CLASS), checks.storage_drivers("a class to use")
    ),
}
"""What shows more about an error. For the others, that is the provisioner itself."""


class ProvisioningFailedProposer(ClaimProposer):
    diagnosis: ProvisioningFailed

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        failure = provisioning_failure(self.diagnosis.item(evidence), evidence)
        action = PROVISIONING_ADVICE.get(
            failure.meaning if failure else None, PROVISIONING_ADVICE[None]
        )
        meaning = failure.meaning if failure else None
        step = reading_step(action, self.describe, look_for="the whole error message")
        if failure and failure.is_whole:
            check = _PROVISIONING_CHECKS.get(meaning)
            step = step.with_check(check) if check else provisioner_step(action)
        if action == PROVISIONING_ADVICE[None]:
            yield replace(step, notes=(NO_FIX,))
        else:
            notes = (REMOVAL_LOSES_DATA,) if meaning is Meaning.QUOTA else ()
            zone = zone_without_node(failure, evidence)
            diff = (
                _zone_diff(storage_class_name(self.diagnosis.item(evidence)), zone, evidence)
                if zone
                else None
            )
            kind = _PROVISIONING_KINDS.get(meaning, RemedyKind.REPAIR_COMPONENT)
            yield replace(step, notes=notes, result=GETS_VOLUME, diff=diff, remedy=kind)


def _zone_diff(name: str, zone: str, evidence: Evidence) -> Diff:
    """Return the change of a class to the nearest zone with nodes."""
    other = next(iter(nearest_first(zone, zones_with_nodes(evidence))), "ZONE")
    item = evidence.snapshot.get(StorageClass, name)
    owner = f"StorageClass {name}"
    if item is not None and item.allowed_topologies:
        path = "allowedTopologies[*].matchLabelExpressions[*].values"
        return field_diff(owner, path, [zone], [other])
    original = (item and evidence.snapshot.original(item)) or {}
    key = "zones" if value_at(original, "parameters.zones") == zone else "zone"
    return field_diff(owner, f"parameters.{key}", zone, other)


class ProvisionerAbsentProposer(ClaimProposer):
    diagnosis: ProvisionerAbsent

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        return _corrected_provisioner(self.diagnosis, evidence)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if not self.diagnosis.meant_provisioner(evidence):
            yield install_driver(self.diagnosis.driver, evidence, self.describe)


def _corrected_provisioner(
    found: ProvisionerAbsent | VolumeNotCreated, evidence: Evidence
) -> Iterator[Edits]:
    if meant := found.meant_provisioner(evidence):
        name = evidence.snapshot.all(StorageClass)[found.storage_class].provisioner
        yield (CorrectStorageClass(found.storage_class, "provisioner", name, meant),)


class VolumeNotCreatedProposer(ClaimProposer):
    diagnosis: VolumeNotCreated

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        return _corrected_provisioner(self.diagnosis, evidence)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if self.diagnosis.meant_provisioner(evidence):
            return
        if_late = "" if self.diagnosis.overdue else ", if this lasts"
        action = (
            f"Check that the controller of {self.diagnosis.driver} runs, and read its log{if_late}"
        )
        is_read = evidence.snapshot.read(Event, evidence.pod.namespace)
        yield provisioner_step(action) if is_read else self.claim_events_step(action)
