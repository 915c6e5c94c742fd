"""The fixes for a pod that has a node."""

from collections.abc import Iterator
from typing import Any, Final

from kschedx.advice.edits.corrections import CorrectValue
from kschedx.advice.edits.edit import KUBELET, Edits
from kschedx.advice.edits.manual import NO_FIX, ManualStep, no_fix_step, reading_step
from kschedx.advice.edits.placement import AddNodeSelector, DropNodeName
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import Diff, diff_of, field_diff
from kschedx.advice.remedies.diagnosis_steps.common_steps import (
    edit_step,
    events_step,
    recreate_step,
)
from kschedx.advice.remedies.diagnosis_steps.own_spec import container_field, spec_check, spec_diff
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.diagnosis_steps.scheduler.usual_steps import save_step
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import capitalized
from kschedx.diagnosis.explain.diagnoses.kubelet.containers import (
    WINDOWS,
    ContainerNotCreated,
    ImageNotPulled,
    InitContainerUnfinished,
    MemoryLimitTooLow,
    MissingConfiguration,
    WrongPlatform,
    missing_pull_secret,
    selects,
)
from kschedx.diagnosis.explain.diagnoses.kubelet.no_error import (
    KubeletSilent,
    NotStarted,
    OwnNodeDown,
    is_export,
    why_kubelet_missed_pod,
)
from kschedx.diagnosis.explain.diagnoses.kubelet.not_pending import (
    SCHEDULER_CHECKS,
    BeingDeleted,
    HasANode,
    RejectedByKubelet,
)
from kschedx.diagnosis.explain.diagnoses.kubelet.placed import progress_of, symptom_of
from kschedx.diagnosis.explain.diagnoses.kubelet.sandbox import (
    NoIpAddress,
    SandboxNotCreated,
    VolumeNotMounted,
    failed_plugin,
    may_be_plugin,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import MEMORY, scheduler_amount
from kschedx.model.cluster.claims import bound_volumes, claim_name
from kschedx.model.cluster.events import Reported, latest_event
from kschedx.model.cluster.health import fault_of
from kschedx.model.cluster.needs import RETRY_SECONDS
from kschedx.model.cluster.node_kinds import is_one_computer
from kschedx.model.cluster.ownership import is_one_per_node, pods_in_namespace
from kschedx.model.cluster.printed_commands import kubectl, log_command
from kschedx.model.cluster.start_progress import RepeatedClaim
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.kubelet import TINY_MEMORY_LIMIT, likely_intended_memory
from kschedx.model.ecosystem.start_failures import (
    ADDRESS_PLUGINS,
    CONTAINER_ADVICE,
    IN_POD,
    MOUNT_ADVICE,
    PULL_ADVICE,
    SANDBOX_ADVICE,
    Advice,
    AdviceTable,
    Shows,
    SpecCorrection,
)
from kschedx.model.snapshot.admission.requirements import requirements_of

# The shared steps for Pending pods that have a node.

SANDBOX_CREATED: Final = "the kubelet creates the sandbox at its next try"


CONTAINER_STARTS: Final = "the container starts"


def step_for(
    evidence: Evidence, action: str, check: Check, *notes: Row, **fields: Any
) -> ManualStep:
    """Return advice with its check. If the card cuts an unknown error short, that comes first."""
    symptom = symptom_of(evidence)
    if not (
        symptom.is_whole or symptom.meaning or evidence.snapshot.unknown_fields_of(evidence.pod)
    ):
        check = checks.described(evidence.pod, "the whole error message")
    return ManualStep(action, notes, **fields).with_check(check)


def advice_step(
    table: AdviceTable, evidence: Evidence, result: str, plugin: str = ""
) -> ManualStep:
    """Return the advice for the pod's error: by its reason, or else by its phrases."""
    symptom = symptom_of(evidence)
    keys = symptom.reason, *(phrase.meaning for phrase in symptom.phrases), None
    key = next(key for key in keys if key in table)
    advice = table[key]
    remedy = RemedyKind.CORRECT_VALUE if key in IN_POD else RemedyKind.REPAIR_COMPONENT
    action = advice.action.format(plugin=plugin)
    rows = Row(Label.HARM, advice.harm), Row(Label.NOTE, advice.note)
    notes = [row for row in rows if row.text]
    check = advice_check(advice, evidence)
    notes += [NO_FIX] if advice.is_no_fix else []
    result = "" if advice.is_no_fix else result
    step = step_for(evidence, action, check, *notes, result=result, changes=False, remedy=remedy)
    if advice.change:
        return replace(step, diff=change_diff(advice.change, evidence), in_template=True)
    return replace(step, result="").with_check(check) if advice.shows is Shows.NODE_PODS else step


# The check or the edit for each kind of error of a pod that has a node.


def advice_check(advice: Advice, evidence: Evidence) -> Check:
    """Return the check of the advice for the pod's error."""
    pod = evidence.pod
    node = evidence.pod.spec.node_name
    look_for = advice.look_for
    if advice.on_node:
        return checks.on_node(node, advice.on_node, look_for)
    if not look_for:
        return Check("", "")
    accounts = kubectl("describe", "serviceaccounts", "-n", pod.namespace)
    return {
        Shows.KUBELET_LOG: checks.kubelet_log(node, look_for),
        Shows.KUBELET_SETTINGS: checks.kubelet_settings(node, look_for),
        Shows.NODE_PODS: checks.node_pods(node, look_for),
        Shows.IMAGE: image_check(evidence, look_for),
        Shows.PULL_SECRETS: Check(accounts, look_for),
        Shows.CLAIM_USERS: checks.claim_users(pod.namespace, look_for),
        Shows.VOLUME: _volume_check(evidence, look_for),
        Shows.NETWORKS: checks.get(
            "network-attachment-definitions", checks.EVERYWHERE, look_for=look_for
        ),
    }[advice.shows]


def change_diff(change: SpecCorrection, evidence: Evidence) -> Diff:
    """Return the edit of the advice, for the container that fails."""
    container = evidence.progress.container if evidence.progress else None
    name, image = (container.name, container.image) if container else ("CONTAINER", "")
    place, _, key = change.field.rpartition(".")
    before, after = (
        {} if value is None else {key: value.format(image=image or "IMAGE")}
        for value in (change.before, change.after)
    )
    place = place.format(container=container_field(evidence.pod, name))
    return spec_diff(evidence, before, after, place)


def image_check(evidence: Evidence, look_for: str) -> Check:
    """Return the check that asks the registry for the image of the container that fails."""
    container = evidence.progress.container if evidence.progress else None
    image = container.image if container is not None and container.image else "IMAGE"
    return Check(kubectl("manifest", "inspect", image, program="docker"), look_for)


def _volume_check(evidence: Evidence, look_for: str) -> Check:
    names = [volume.name for _, volume in bound_volumes(evidence.pod, evidence.snapshot)]
    if not names:
        return spec_check(evidence, "volumes", look_for)
    return checks.get("pv", *names, "-o", "yaml", look_for=look_for)


# The fixes for a pod whose volumes, sandbox or network the kubelet cannot set up.


def volume_not_mounted_steps(found: VolumeNotMounted, evidence: Evidence) -> Iterator[ManualStep]:
    mounted = "the kubelet mounts the volume"
    if repeated := progress_of(evidence).repeated:
        action = f"Keep one volume for claim {repeated.claim}, and name it in all these mounts"
        diff = _one_volume_diff(repeated, evidence)
        yield ManualStep(
            action, result=mounted, in_template=True, diff=diff, remedy=RemedyKind.CORRECT_VALUE
        )
    elif symptom_of(evidence).meaning is Meaning.ATTACHED_ELSEWHERE and _is_only_user(evidence):
        yield reading_step(
            "Check for a stale attachment of the volume, as no other pod uses its claim",
            kubectl("get", "volumeattachments"),
            Row(Label.NOTE, "if the disk is already detached, restart kube-controller-manager"),
            look_for=f"the volume on another node than {found.node}",
        )
    else:
        yield advice_step(MOUNT_ADVICE, evidence, mounted)


def _one_volume_diff(repeated: RepeatedClaim, evidence: Evidence) -> Diff:
    """Return the edit that keeps the first volume. Snapshots do not say who mounts the others."""
    kept, *others = repeated.volumes
    source = {"persistentVolumeClaim": {"claimName": repeated.claim}}
    volumes = [{"name": name, **source} for name in repeated.volumes]
    diff = spec_diff(evidence, {"volumes": volumes}, {"volumes": volumes[:1]})
    mounts = (line for name in others for line in (f"- - name: {name}", f"+ - name: {kept}"))
    return replace(diff, lines=(*diff.lines, "  containers[*].volumeMounts:", *mounts))


def _is_only_user(evidence: Evidence) -> bool:
    """Return whether the pod has claims, and a complete list shows no other pod with any."""
    pod = evidence.pod
    snapshot = evidence.snapshot
    claims = {claim_name(pod, volume) for volume in pod.spec.volumes} - {None}
    users = {
        other.name
        for other in pods_in_namespace(snapshot, pod.namespace)
        if any(claim_name(other, volume) in claims for volume in other.spec.volumes)
    }
    return snapshot.complete and snapshot.read(Pod, pod.namespace) and users == {pod.name}


def no_ip_address_steps(found: NoIpAddress, evidence: Evidence) -> Iterator[ManualStep]:
    result = "the pod gets an address"
    if found.may_be_stale:
        risk = Row(Label.HARM, "if a running pod's address is released, two pods may get it")
        in_use = checks.node_pods(found.node, "the addresses in use, which must stay")
        yield step_for(evidence, ADDRESS_PLUGINS[found.phrase].release, in_use, risk, result=result)
        action = "Widen the range, if running pods hold all addresses"
        yield ManualStep(action, result=result, remedy=RemedyKind.RAISE_LIMIT).with_check(
            checks.columns("nodes", RANGES=".spec.podCIDRs", look_for="the size of the ranges")
        )
        return
    yield step_for(
        evidence,
        "Add addresses, if the node's subnet or pod range is full",
        checks.node_pods(found.node, "the pod of the network plugin, and the addresses in use"),
        Row(Label.NOTE, "the log of the network plugin on the node says which limit is reached"),
        result=result,
        remedy=RemedyKind.RAISE_LIMIT,
    )
    yield ManualStep(
        "Lower maxPods of the node's pool, if a node has fewer addresses than that",
        (
            Row(
                Label.HARM,
                "usually replaces the nodes, and the same pods may need more of them",
            ),
        ),
        result="a node gets no more pods than it has addresses",
        remedy=RemedyKind.NEW_POOL,
        diff=field_diff(f"{KUBELET} of the pool", "maxPods", None, "NUMBER_OF_ADDRESSES"),
    )


def sandbox_not_created_steps(found: SandboxNotCreated, evidence: Evidence) -> Iterator[ManualStep]:
    event = symptom_of(evidence)
    if may_be_plugin(evidence):
        yield step_for(
            evidence,
            f"Remove {failed_plugin(event)} from /etc/cni/net.d on "
            f"{found.node} and restart its "
            "kubelet, if this pod sets up that plugin and so waits for itself",
            checks.on_node(found.node, "ls -l /etc/cni/net.d", "the file of that plugin"),
            Row(Label.HARM, "new pods there lack the plugin, so cordon the node first"),
            result=SANDBOX_CREATED,
        )
        return
    # Only a network plugin's "unauthorized" is about its token.
    is_token = event.phrase(Meaning.NETWORK_FAILED) and "unauthorized" in event.text.lower()
    table = {k: each for k, each in SANDBOX_ADVICE.items() if is_token or k != Meaning.DENIED}
    plugin = f"the network plugin {failed_plugin(event)}".rstrip()
    yield advice_step(table, evidence, SANDBOX_CREATED, plugin)


# The fixes for a container that lacks its image, cannot be created, or does not finish.


def _correction(action: str, check: Check, evidence: Evidence) -> ManualStep:
    """Return the advice to change a container in the pod's template."""
    step = step_for(evidence, action, check, result=CONTAINER_STARTS, in_template=True)
    return replace(step, remedy=RemedyKind.CORRECT_VALUE)


def _with_pull_secret(step: ManualStep, evidence: Evidence) -> ManualStep:
    """Add the command that creates the pull secret, and the edit that names a new one."""
    missing = missing_pull_secret(evidence)
    name = missing or "NEW_SECRET"
    place = ("-n", evidence.pod.namespace)
    source = "--from-file=.dockerconfigjson=DOCKER_CONFIG"  # no password in the shell's history
    command = kubectl("create", "secret", "docker-registry", name, *place, source)
    diff = None if missing else spec_diff(evidence, {}, {"imagePullSecrets": [{"name": name}]})
    note = Row(Label.NOTE, "DOCKER_CONFIG is a config.json with only the login for that registry")
    return replace(step, command=command, diff=diff, in_template=not missing, notes=(note,))


def image_not_pulled_steps(found: ImageNotPulled, evidence: Evidence) -> Iterator[ManualStep]:
    check = advice_step(PULL_ADVICE, evidence, "the node gets the image")
    meaning = symptom_of(evidence).meaning
    if meaning is Meaning.DENIED or (
        meaning is Meaning.ABSENT_OR_DENIED and missing_pull_secret(evidence)
    ):
        check = _with_pull_secret(check, evidence)
    if found.node_has_image(evidence):  # snapshots do not keep the policy
        # That a laptop is offline is no fault.
        is_offline = meaning is Meaning.UNREACHABLE and is_one_computer(evidence.cluster)
        check = replace(check, is_guess=is_offline)
        yield ManualStep(
            f"Set imagePullPolicy of {found.container} to IfNotPresent, if it is Always",
            (Row(Label.NOTE, "that copy may be older than the registry's"),),
            result="the node uses its own copy",
            in_template=True,
            remedy=RemedyKind.CORRECT_VALUE,
            is_guess=not is_offline,
            diff=spec_diff(
                evidence,
                {"imagePullPolicy": "Always"},
                {"imagePullPolicy": "IfNotPresent"},
                f"containers[{found.container}]",
            ),
        )
    yield check


def wrong_platform_steps(found: WrongPlatform, evidence: Evidence) -> Iterator[ManualStep]:
    key = found.platform_label()
    platform = found.os if found.os == WINDOWS else found.architecture
    values = [node.labels.get(key, platform) for node in evidence.snapshot.all(Node).values()]
    others = [value for value in values if value != platform]
    if platform and others and not selects(evidence.pod, key):
        value = max(sorted(set(others)), key=others.count)
        unless = "" if found.reported else ", unless the image is for Windows"
        yield ManualStep(
            f"Add the nodeSelector {key}: {value} to {evidence.own_workload}{unless}",
            result=f"new pods only get {value} nodes",
            edits=(AddNodeSelector(key, value),),
            in_template=True,
            remedy=RemedyKind.CORRECT_VALUE,
        )
    else:
        action = "Use an image that is built for this node's platform"
        step = _correction(action, image_check(evidence, "the platforms that it has"), evidence)
        change = SpecCorrection("{container}.image", "{image}", "IMAGE_FOR_THIS_PLATFORM")
        yield replace(step, diff=change_diff(change, evidence))


def missing_configuration_steps(
    found: MissingConfiguration, evidence: Evidence
) -> Iterator[ManualStep]:
    what = f"{found.kind} {found.name}" if found.name else f"the {found.kind}"
    create = f"Add the key to {what}" if found.lacks_key else f"Create {what}"
    action = f"{create}, or correct the name in {evidence.own_workload}"
    if found.for_driver:
        action = f"{create}, or correct the reference to it in the volume"
    namespace, _, name = found.name.rpartition("/")
    place = "-n", namespace or evidence.pod.namespace
    check = checks.get(f"{found.kind.lower()}s", *place, look_for="a similar name")
    if found.lacks_key and name:  # describe shows no value of a Secret
        check = Check(kubectl("describe", found.kind.lower(), name, *place), "a similar key")
    step = step_for(
        evidence, action, check, result="the pod starts", remedy=RemedyKind.CREATE_MISSING
    )
    if found.lacks_key:
        field = "stringData" if found.kind == "Secret" else "data"
        entry = {found.key or "KEY": "VALUE"}
        yield replace(step, diff=diff_of(capitalized(what), {}, entry, field))
        return
    kind = ("secret", "generic") if found.kind == "Secret" else ("configmap",)
    required = requirements_of(evidence.template_owner or evidence.pod, evidence.snapshot)
    keys = [r.key for r in required or () if r.key and (r.kind, r.name) == (found.kind, name)]
    files = (f"--from-file={key}=FILE" for key in keys or ["KEY"])
    note = "FILE has the key's value" if keys else "give --from-file once for each needed key"
    command = kubectl("create", *kind, name or "NAME", *place, *files)
    yield replace(step, command=command, notes=(Row(Label.NOTE, note),))


def memory_limit_too_low_steps(
    found: MemoryLimitTooLow, evidence: Evidence
) -> Iterator[ManualStep]:
    if meant := likely_intended_memory(found.limit):
        place = "resources/(limits|requests)/memory"  # the request defaults to the limit
        edit = CorrectValue("memory limit", found.limit, meant.amount, place)
        yield edit_step(edit, evidence, result=CONTAINER_STARTS)
        return
    whose = evidence.own_workload
    if found.container:
        whose = f"container {found.container} in {whose}"
    is_tiny = scheduler_amount(MEMORY, found.limit) < TINY_MEMORY_LIMIT
    limits = {MEMORY: found.limit}, {MEMORY: "64Mi" if is_tiny else "HIGHER_LIMIT"}
    place = f"{container_field(evidence.pod, found.container)}." if found.container else ""
    yield ManualStep(
        f"Raise the memory limit of {whose}{', for example to 64Mi' if is_tiny else ''}",
        diff=spec_diff(evidence, *limits, f"{place}resources.limits"),
        result=CONTAINER_STARTS,
        in_template=True,
        remedy=RemedyKind.CORRECT_VALUE,
    )


def init_container_unfinished_steps(
    found: InitContainerUnfinished, evidence: Evidence
) -> Iterator[ManualStep]:
    question = "why it fails" if found.fails else "the service or file that it waits for"
    action = f"Read the log of {found.container}"
    log = log_command(evidence.pod, found.container)
    yield ManualStep(action, confirm=log, look_for=question, changes=False, always=True)


def container_not_created_steps(
    found: ContainerNotCreated, evidence: Evidence
) -> Iterator[ManualStep]:
    step = advice_step(CONTAINER_ADVICE, evidence, CONTAINER_STARTS)
    yield replace(step, remedy=RemedyKind.CORRECT_VALUE)


# The fixes for a pod that has a node and does not start, although it reports no error.


class OwnNodeDownProposer(Proposer):
    diagnosis: OwnNodeDown

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        found = self.diagnosis
        yield from super().edits(evidence)
        if found.pinned:
            yield (DropNodeName(found.node),)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        if found.ready == "Gone" and not found.pinned:
            yield ManualStep(
                "Remove spec.nodeName and create the pod again, if it sets that field itself",
                (
                    Row(
                        Label.NOTE,
                        "if the pod stays for long, check that kube-controller-manager runs",
                    ),
                ),
                result="the scheduler chooses a node",
                remedy=RemedyKind.CORRECT_VALUE,
                diff=spec_diff(evidence, {"nodeName": found.node}, {}),
            )
        elif found.ready != "Gone":
            yield ManualStep(
                f"Repair or replace {found.node}, beginning with the log of its kubelet",
                confirm=kubectl("describe", "node", found.node),
                look_for="its failing conditions and its events",
                result="the pod starts once the node is Ready",
                remedy=RemedyKind.OPEN_NODE,
            )
            if found.ready == "Unknown" and is_one_per_node(evidence.pod):
                yield ManualStep(
                    f"Delete node {found.node}, if the machine is gone for good",
                    (
                        Row(
                            Label.HARM, "removes all pods of that node, so make sure that it is off"
                        ),
                        Row(Label.NOTE, "deleting only the pod does not help: it is recreated"),
                    ),
                    kubectl("delete", "node", found.node),
                    until=f"until the machine of {found.node} is powered off",
                    result="the pod is removed, and not recreated",
                    remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
                )


def not_started_steps(found: NotStarted, evidence: Evidence) -> Iterator[ManualStep]:
    # Without any event of the pod, an error that a new pod would meet too may be unseen.
    informed = found.interrupted or latest_event(evidence.snapshot, evidence.pod) is not None
    read = _kubelet_log_step(evidence)
    if not (informed or evidence.has_no_events):
        action = f"Read the pod's events, and then the kubelet's log on {found.node}"
        read = replace(events_step(evidence, action), look_for="a Warning")
    stuck = progress_of(evidence).seconds is not None and not found.pulling
    delete = deletion_steps(evidence) if stuck else ()
    yield from (replace(step, is_guess=not informed) for step in delete)
    yield read


def _kubelet_log_step(evidence: Evidence, *notes: Row) -> ManualStep:
    pod = evidence.pod
    action = f"Read the kubelet's log on {pod.spec.node_name}"
    lines = f"lines about {pod.name}"
    return reading_step(action, "journalctl -u kubelet", *notes, look_for=lines)


def deletion_steps(evidence: Evidence) -> tuple[ManualStep, ...]:
    """Return advice to recreate the pod, unless it is static or the input may hide the cause."""
    owner = evidence.pod.metadata.controller
    if (owner is not None and owner.kind == "Node") or evidence.snapshot.unknown:
        return ()
    risk = Row(Label.UNSURE, "the new pod may get stuck in the same way")
    if evidence.pod.runs_its_containers:
        risk = Row(Label.HARM, "stops its running containers")
    return (recreate_step(evidence, risk),)


def kubelet_silent_steps(found: KubeletSilent, evidence: Evidence) -> Iterator[ManualStep]:
    if is_export(evidence):
        yield save_step(evidence.snapshot, "pods")
        return
    if why_kubelet_missed_pod(evidence):
        yield from deletion_steps(evidence)
    restart = "if the log lacks the pod, restart the kubelet: containers keep running"
    yield _kubelet_log_step(evidence, Row(Label.NOTE, restart))


# The fixes for a pod that runs, has ended or is being deleted.


def _bypassed(found: RejectedByKubelet, evidence: Evidence) -> bool:
    """Return whether the pod probably skipped the scheduler by setting spec.nodeName."""
    bare = evidence.pod.metadata.controller is None
    return found.error.startswith(SCHEDULER_CHECKS) and (bare or bool(found.named_by_hand))


def rejected_by_kubelet_steps(found: RejectedByKubelet, evidence: Evidence) -> Iterator[ManualStep]:
    if _bypassed(found, evidence):
        if_set = "" if found.named_by_hand else ", if it names its node"
        yield ManualStep(
            f"Remove spec.nodeName where the pod is created{if_set}",
            (Row(Label.NOTE, "if it needs this node, use a node affinity"),),
            result="the scheduler keeps the next pod Pending until it fits",
            in_template=True,
            remedy=RemedyKind.CORRECT_VALUE,
            diff=spec_diff(evidence, {"nodeName": found.node}, {}),
        )
    elif found.error.startswith(SCHEDULER_CHECKS):
        yield reading_step(
            f"Check what else starts pods on {found.node}, if this happens again",
            kubectl("describe", "node", found.node),
            look_for="a restart of the kubelet, a static pod, or pods of a second scheduler",
        )
    else:
        is_whole = Reported.of(found.error, evidence.pod.status.message).is_whole
        check = checks.kubelet_log(found.node, found.error)
        if not is_whole:
            check = checks.described(evidence.pod, "the whole message")
        yield no_fix_step("Read more on why the kubelet rejected it", check)


def being_deleted_steps(found: BeingDeleted, evidence: Evidence) -> Iterator[ManualStep]:
    if (evidence.seconds_since(found.deadline) or 0) > RETRY_SECONDS:
        step = events_step(evidence, "Find out what holds the pod: a finalizer, or its node")
        yield replace(step, look_for="a Warning, such as FailedKillPod")


def has_a_node_steps(found: HasANode, evidence: Evidence) -> Iterator[ManualStep]:
    if fault := fault_of(evidence.pod, evidence.cluster):
        log = log_command(evidence.pod, fault.container)
        yield reading_step(
            "Read the log of the container that fails", log, look_for="its last error"
        )
