"""The fixes for a PersistentVolumeClaim that gets no volume because of its StorageClass.

For example, the claim's class does not exist, or has no provisioner while no existing volume
matches the claim. Each `Proposer` class serves one type of diagnosis. It suggests edits, which a
simulation then tests, and manual steps, which cannot be simulated. Words in capitals in commands
and diffs are placeholders for the user to fill in.
"""

from collections.abc import Iterator, Sequence

from kschedx.advice.edits.claims import CorrectSelector, LabelVolume, ProvideClaim
from kschedx.advice.edits.corrections import CorrectStorageClass
from kschedx.advice.edits.edit import Edits, FixScope
from kschedx.advice.edits.ephemeral_volumes import where_claim_is_defined
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.storage_classes import CopyStorageClass, MarkDefaultClass
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.diffs import diff_of, field_diff
from kschedx.advice.remedies.diagnosis_steps.common_steps import with_command_of_edit
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.diagnosis_steps.storage.claims import (
    ClaimProposer,
    change_class_step,
)
from kschedx.advice.remedies.diagnosis_steps.storage.provisioners import install_driver_step
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.similar import typos_and_variants
from kschedx.base.words import capitalized, join_few_names, noun_and_names
from kschedx.diagnosis.diagnoses.nodes.labels import find_label_correction, unmet_labels
from kschedx.diagnosis.diagnoses.nodes.near_labels import label_values
from kschedx.diagnosis.diagnoses.storage.claims import (
    CLAIM_GETS_VOLUME,
    claims_of,
    decisive_volume_problems,
    describe_wanted_volume,
    is_from_template,
)
from kschedx.diagnosis.diagnoses.storage.classes import (
    ClassDiagnosis,
    ClassMissing,
    ClassTopology,
    NoDefaultClass,
    NoMatchingVolume,
)
from kschedx.diagnosis.diagnoses.storage.matching import (
    first_volume_difference,
    labels_to_add,
    nearest_volumes,
)
from kschedx.diagnosis.diagnoses.storage.provisioners import (
    bindable_volume_name,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import (
    WAIT_FOR_FIRST_CONSUMER,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
)
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from kschedx.model.cluster.storage.claims import (
    ephemeral_volume_for,
    satisfies_volume_affinity,
    storage_class_name,
    volume_class,
    volume_node_affinity,
)
from kschedx.model.cluster.storage.storage_classes import (
    can_be_provisioned,
    class_in_place_of,
    classes_by_use,
    disabled_default_class,
    driver_of,
    is_static,
)
from kschedx.model.cluster.wording.names import topology_word
from kschedx.model.cluster.wording.printed_commands import create_command, kubectl
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.engine.causes.claims import NoVolumeToBind, TopologyNotAllowed
from kschedx.rows.row import Label, Row

# The fixes for a StorageClass that is missing, creates no volume, or excludes the nodes.


class ClassProposer(ClaimProposer):
    """The base class for diagnoses whose usual fix is to give a claim an existing StorageClass."""

    diagnosis: ClassDiagnosis

    def allows(self, edits: Edits) -> bool:
        """Also veto having a volume created by a class whose provisioner is not installed."""
        # An edit with a `volume` binds to an existing one, and so needs no provisioner.
        classes = (e.storage_class for e in edits if isinstance(e, ProvideClaim) and not e.volume)
        are_usable = all(name in self.diagnosis.usable_classes for name in classes)
        return super().allows(edits) and are_usable

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        return volume_label_edits(self.diagnosis.claim_object(evidence), evidence)

    def steps_for_unused_claim(self, evidence: Evidence) -> Iterator[ManualStep]:
        """Yield the edits as manual steps, if the user asks about a claim that no pod uses.

        kschedx diagnoses such a claim with a made-up pod, and simulates no edits for that pod.
        """
        pod = evidence.pod
        cluster = evidence.cluster
        if evidence.is_from_unapplied_manifest or pod.key in evidence.snapshot.all(Pod):
            return
        for edit, *_ in self.edits(evidence):
            action = capitalized(edit.describe(FixScope(cluster, pod.namespace, pod)))
            command = edit.step(pod, cluster).command
            yield ManualStep(
                action,
                (),
                command,
                expected_result=CLAIM_GETS_VOLUME,
                remedy=RemedyKind.CORRECT_VALUE,
            )

    def install_driver_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        """Yield advice to install the CSI driver of an existing class, if no class is usable."""
        if storage_class := self.diagnosis.class_without_driver(evidence.snapshot):
            step = install_driver_step(driver_of(storage_class, evidence.snapshot), evidence)
            yield (
                replace(step, expected_result="the cluster can create volumes")
                if step.makes_change
                else step
            )

    def can_simulate_class_change(self, snapshot: Snapshot) -> bool:
        """Return whether kschedx can simulate giving the claim an existing StorageClass.

        That needs a class with WaitForFirstConsumer. With Immediate binding, the scheduler rejects
        the pod until the provisioner has created the volume.
        """
        classes = (snapshot.all(StorageClass)[name] for name in self.diagnosis.usable_classes)
        return any(
            storage_class.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER
            for storage_class in classes
        )


class NoDefaultClassProposer(ClassProposer):
    """The fixes for a claim that names no StorageClass, in a cluster without a default class."""

    diagnosis: NoDefaultClass

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        snapshot = evidence.snapshot
        if self.diagnosis.default_class:
            return  # there is a default by now, which is only not assigned to the claim yet
        claim = self.diagnosis.claim_object(evidence)
        yield from steps_for_existing_volume(claim, evidence)
        if not can_be_provisioned(claim):
            yield selector_volume_step(claim)
            return

        driver_steps = list(self.install_driver_steps(evidence))
        yield from driver_steps
        dynamic_classes = [c.name for c in classes_by_use(snapshot) if not is_static(c)]
        if names := self.diagnosis.usable_classes or dynamic_classes:
            mark_default = MarkDefaultClass(names[0])
            yield ManualStep(
                capitalized(mark_default.message),
                command=mark_default.command,
                edits=(mark_default,),
                expected_result="this claim gets that class, as do all others that name none",
                remedy=RemedyKind.CREATE_MISSING,
                is_follow_up=bool(driver_steps),  # it is needed as well as the driver
            )
            return
        action = "Install a storage provisioner, and mark its StorageClass as the default"
        # If volumes exist without any provisioner, the cluster may make them by hand on purpose.
        is_guess = bool(snapshot.all(PersistentVolume))
        install = ManualStep(action, expected_result=CLAIM_GETS_VOLUME, is_guess=is_guess)
        yield install.with_check(checks.storage_drivers())
        yield create_volume_step(claim)


class ClassMissingProposer(ClassProposer):
    """The fixes for a claim that names a StorageClass which does not exist."""

    diagnosis: ClassMissing

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        yield from super().edits(evidence)
        if not can_be_provisioned(self.diagnosis.claim_object(evidence)):
            return
        if substitute := class_in_place_of(self.diagnosis.storage_class, evidence.snapshot):
            edit = ProvideClaim.of(self.diagnosis.claim, substitute, evidence.cluster)
            yield (where_claim_is_defined(edit, evidence.pod),)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        claim = self.diagnosis.claim_object(evidence)
        missing_class = self.diagnosis.storage_class
        yield from steps_for_existing_volume(claim, evidence)
        yield from self.steps_for_unused_claim(evidence)
        if not can_be_provisioned(claim):
            yield selector_volume_step(claim)
            return
        if substitute := class_in_place_of(missing_class, evidence.snapshot):
            copy = CopyStorageClass(substitute, missing_class)
            yield ManualStep(
                capitalized(copy.message),
                command=copy.command,
                edits=(copy,),
                expected_result=CLAIM_GETS_VOLUME,
                remedy=RemedyKind.CREATE_MISSING,
            )
            return

        # No existing class is usable.
        driver_steps = list(self.install_driver_steps(evidence))
        yield from driver_steps
        manifest = {
            "apiVersion": "storage.k8s.io/v1",
            "kind": StorageClass.kind_name,
            "metadata": {"name": missing_class},
            "provisioner": "PROVISIONER",
            "volumeBindingMode": "WaitForFirstConsumer",
        }
        yield ManualStep(
            f"Create StorageClass {missing_class} with a provisioner that runs in the cluster",
            command=create_command(manifest),
            expected_result=CLAIM_GETS_VOLUME,
            remedy=RemedyKind.CREATE_MISSING,
            is_follow_up=bool(driver_steps),  # it is needed as well as the driver
        ).with_check(checks.storage_drivers("PROVISIONER: the name of a driver"), "PROVISIONER")
        yield create_volume_step(claim)


class ClassTopologyProposer(Proposer):
    """The fixes for a StorageClass whose allowedTopologies exclude the nodes that suit the pod."""

    diagnosis: ClassTopology

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        """Propose correcting a value of allowedTopologies, such as a zone, that no node has."""
        class_name = self.diagnosis.storage_class
        storage_class = evidence.snapshot.get(StorageClass, class_name)
        if storage_class is None:
            return
        for term in storage_class.allowed_topologies:
            for rule in term.match_label_expressions:
                node_values = label_values(rule.key, evidence)
                if not node_values.isdisjoint(rule.values):
                    continue
                noun = topology_word(rule.key)
                for wrong in rule.values:
                    if similar := typos_and_variants(wrong, node_values):
                        yield (CorrectStorageClass(class_name, noun, wrong, similar[0]),)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if any(self.edits(evidence)):
            return
        # Suggest a term that allows the first excluded node. `has` lists its labels as "key=value".
        causes = decisive_volume_problems(evidence, TopologyNotAllowed).values()
        rules = []
        for label in next(iter(causes)).has:
            key, _, value = label.partition("=")
            if value:
                rules.append({"key": key, "values": [value]})
        term = {"matchLabelExpressions": rules or [{"key": "LABEL", "values": ["VALUE"]}]}
        title = f"StorageClass {self.diagnosis.storage_class}"
        yield ManualStep(
            f"Recreate {title} with allowedTopologies that include a usable node",
            expected_result=f"{CLAIM_GETS_VOLUME}, and existing volumes stay as they are",
            remedy=RemedyKind.RELAX_RULE,
            diff=diff_of(title, {"allowedTopologies": []}, {"allowedTopologies": [term]}),
        )


class NoMatchingVolumeProposer(ClassProposer):
    """The fixes for a claim that no provisioner serves, and that no existing volume matches."""

    diagnosis: NoMatchingVolume

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        diagnosis = self.diagnosis
        claim = diagnosis.claim_object(evidence)
        snapshot = evidence.snapshot
        if diagnosis.binds_soon(evidence) or not snapshot.was_read(PersistentVolume):
            yield self.claim_events_step("Read the claim's events, if it stays unbound")
            return
        yield from self.steps_for_unused_claim(evidence)
        yield from steps_for_existing_volume(claim, evidence)
        if claim.spec.volume_name:
            yield self._named_volume_step(claim.spec.volume_name, snapshot)
            return

        # There are no traces if the scheduler rejects the pod before it looks at any node.
        nodes = nodes_lacking_only_a_volume(evidence) if evidence.attempt.traces else []
        create_step = create_volume_step(claim, nodes)
        if other_claims := self._other_claims(evidence):
            note = Row(Label.NOTE, f"do the same for its {noun_and_names('claim', other_claims)}")
            create_step = replace(create_step, notes=(note,))
        # `storageClassName: ""` turns the default class off, which is often a mistake. If it is in
        # a StatefulSet's volumeClaimTemplates, one new volume would serve only one replica.
        is_mistake = bool(disabled_default_class(claim, snapshot))
        if not (is_mistake and is_from_template(diagnosis.claim, evidence)):
            yield replace(create_step, is_guess=is_mistake)

        has_class = snapshot.get(StorageClass, diagnosis.storage_class) is not None
        suggests_class = can_be_provisioned(claim) and (
            has_class or not self.can_simulate_class_change(snapshot)
        )
        if suggests_class and diagnosis.usable_classes:
            name = diagnosis.usable_classes[0]
            action = f"Recreate the claim with StorageClass {name}, which has a provisioner"
            yield change_class_step(action, diagnosis.claim, name, evidence)

    def _named_volume_step(self, volume: str, snapshot: Snapshot) -> ManualStep:
        """Return the advice for a claim that asks for one particular volume in spec.volumeName."""
        verb = "Create" if snapshot.get(PersistentVolume, volume) is None else "Correct"
        claim_title = f"PersistentVolumeClaim {self.diagnosis.claim_name}"
        return ManualStep(
            f"{verb} PersistentVolume {volume}, or recreate the claim without volumeName",
            (Row(Label.HARM, f"without volumeName, the pod lacks the data of {volume}"),),
            confirm_command=self.describe_claim_command,
            look_for="why the binding fails",
            diff=field_diff(claim_title, "spec.volumeName", volume, None),
            expected_result=CLAIM_GETS_VOLUME,
            remedy=RemedyKind.CREATE_MISSING,
        )

    def _other_claims(self, evidence: Evidence) -> list[str]:
        """Return the names of the pod's other claims of this class that find no volume either."""
        snapshot = evidence.snapshot
        names = []
        for _, claim in claims_of(evidence.pod, snapshot):
            if key_of(claim) == self.diagnosis.claim or claim.spec.volume_name:
                continue
            has_same_class = storage_class_name(claim) == self.diagnosis.storage_class
            if has_same_class and not bindable_volume_name(claim, snapshot):
                names.append(claim.name)
        return names


# The fixes that give a claim an existing volume, or a new one made by hand.


def find_almost_matching_volume(
    claim: PersistentVolumeClaim, evidence: Evidence
) -> PersistentVolume | None:
    """Return an unused volume that almost matches the claim; None if there is none.

    The volume must have exactly one problem: it lacks labels, has another StorageClass, or is
    Released. It must be in reach of a node that could take the pod, and match no other claim that
    waits.
    """
    snapshot = evidence.snapshot
    usable_nodes = [evidence.cluster.nodes[name] for name in nodes_lacking_only_a_volume(evidence)]
    all_claims = snapshot.all(PersistentVolumeClaim).values()
    unbound_claims = [other for other in all_claims if other.status.phase != "Bound"]
    for volume, differences in nearest_volumes(claim, snapshot):
        if claim.spec.volume_name not in ("", volume.name) or volume.status.phase == "Bound":
            continue
        if len(differences) != 1:
            continue
        terms = volume_node_affinity(volume)
        if not any(satisfies_volume_affinity(terms, node.labels) for node in usable_nodes):
            continue
        competitors = (c for c in unbound_claims if c.spec.volume_name in ("", volume.name))
        if any(not first_volume_difference(competitor, volume) for competitor in competitors):
            continue  # a waiting claim matches the volume as it is, and will get it
        is_of_other_class = volume_class(volume) != storage_class_name(claim)
        if labels_to_add(claim, volume) or volume.status.phase == "Released" or is_of_other_class:
            return volume
    return None


def volume_label_edits(claim: PersistentVolumeClaim, evidence: Evidence) -> Iterator[Edits]:
    """Yield the edit that makes an unused volume match, if only its labels do not.

    The edit usually labels the volume. It corrects the claim's selector instead if the typo seems
    to be there: several volumes spell the label as this volume does, and none as the claim does.
    """
    volume = find_almost_matching_volume(claim, evidence)
    if volume is None or not (labels := labels_to_add(claim, volume)):
        return
    edit = LabelVolume(key_of(claim), volume.name, labels)

    selector = claim.spec.selector
    unmet, *further_unmet = unmet_labels(selector, volume.labels)
    volumes = evidence.snapshot.all(PersistentVolume).values()
    typo = find_label_correction(unmet, [volume]) and find_label_correction(unmet, volumes)
    if typo and not further_unmet and selector and unmet.key in selector.match_labels:
        value = typo.value or unmet.values[0]  # the typo has no value if only the key is wrong
        with_label = [other for other in volumes if other.labels.get(typo.key) == value]
        can_be_replaced = not ephemeral_volume_for(edit.claim, evidence.pod)
        if volume in with_label and len(with_label) > 1 and can_be_replaced:
            edit = CorrectSelector(edit.claim, volume.name, (f"{typo.key}={value}",), unmet.key)
    yield (edit,)


def steps_for_existing_volume(
    claim: PersistentVolumeClaim, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield advice on how to bind the claim to a volume that is Released or of another class."""
    volume = find_almost_matching_volume(claim, evidence)
    if volume is not None and volume.status.phase == "Released":
        yield reuse_released_volume_step(volume)
    elif volume is not None and (name := volume_class(volume)) != storage_class_name(claim):
        value = name or '""'
        change = f"Recreate the claim with storageClassName {value}"
        if ephemeral := ephemeral_volume_for(key_of(claim), evidence.pod):
            change = f"Set storageClassName {value} on ephemeral volume {ephemeral}"
        action = f"{change}, to use volume {volume.name}"
        of_claim = ProvideClaim.of(key_of(claim), name, evidence.cluster)
        edit = where_claim_is_defined(replace(of_claim, volume=volume.name), evidence.pod)
        step = ManualStep(
            action,
            expected_result=CLAIM_GETS_VOLUME,
            remedy=RemedyKind.CORRECT_VALUE,
            edits=(edit,),
        )
        yield with_command_of_edit(step, edit, evidence)


def reuse_released_volume_step(volume: PersistentVolume) -> ManualStep:
    """Return the advice to make a Released volume available again."""
    return ManualStep(
        f"Remove the claimRef of PersistentVolume {volume.name}",
        (Row(Label.HARM, "the pod sees the data of the former claim, and can change it"),),
        kubectl("patch", "pv", volume.name, "-p", '{"spec":{"claimRef":null}}'),
        expected_result="the claim binds to that volume",
        remedy=RemedyKind.CORRECT_VALUE,
    )


def nodes_lacking_only_a_volume(evidence: Evidence) -> list[str]:
    """Return the nodes that have no known objection to the pod, once its claim has a volume."""
    if evidence.attempt.traces:  # the scheduler has looked at each node
        nodes = list(evidence.attempt.feasible_nodes)
        for node, causes in evidence.causes.by_node.items():
            if all(isinstance(cause, NoVolumeToBind) for cause in causes):
                nodes.append(node)
        return list(dict.fromkeys(nodes))
    # The scheduler rejects the pod before it looks at any node. `further_blockers` says what else
    # would keep the pod off the nodes.
    blockers = evidence.further_blockers.blockers if evidence.further_blockers else ()
    refusing_nodes = {node for blocker in blockers if blocker.checked for node in blocker.nodes}
    return [name for name in evidence.cluster.nodes if name not in refusing_nodes]


def create_volume_step(claim: PersistentVolumeClaim, nodes: Sequence[str] = ()) -> ManualStep:
    """Return the advice to create a PersistentVolume by hand, with a manifest that fits the claim.

    With `nodes`, the example is a local volume on the first of them. Otherwise it is an NFS volume.
    """
    spec: dict[str, object] = {}
    if class_name := storage_class_name(claim):
        spec["storageClassName"] = class_name
    spec["capacity"] = {"storage": claim.spec.resources.requests.get("storage", "SIZE")}
    spec["accessModes"] = list(claim.spec.access_modes) or ["ACCESS_MODE"]
    if claim.spec.volume_mode == "Block":
        spec["volumeMode"] = "Block"
    if nodes:
        rule = {"key": HOSTNAME, "operator": "In", "values": [nodes[0]]}
        spec["local"] = {"path": "PATH"}
        spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": [{"matchExpressions": [rule]}]}}
    else:
        spec["nfs"] = {"server": "SERVER", "path": "PATH"}

    labels = dict(claim.spec.selector.match_labels) if claim.spec.selector else {}
    if labels:
        diff = diff_of("A new PersistentVolume", {}, {"metadata": {"labels": labels}, "spec": spec})
    else:
        diff = diff_of("A new PersistentVolume", {}, spec, "spec")
    on_nodes = f", on {join_few_names(nodes, 'or')}" if nodes else ""
    return ManualStep(
        f"Create a PersistentVolume {describe_wanted_volume(claim)}{on_nodes}",
        () if nodes else (Row(Label.NOTE, "nfs is an example: give the source of your storage"),),
        expected_result="the claim binds to it",
        remedy=RemedyKind.CREATE_MISSING,
        diff=diff,
    )


def selector_volume_step(claim: PersistentVolumeClaim) -> ManualStep:
    """Return the advice for a claim with a selector, which no StorageClass would help."""
    step = create_volume_step(claim)
    note = Row(Label.NOTE, "a StorageClass creates no volume for a claim that has a selector")
    return replace(step, notes=(note, *step.notes))
