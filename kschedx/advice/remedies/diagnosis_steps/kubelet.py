"""The fixes for a pod that already has a node, so that its problem lies with the kubelet.

For example, the pod's image cannot be pulled, or one of its volumes cannot be mounted. Each
`*_steps` function takes one type of diagnosis, with the `Evidence` (all that is known about the
pod), and yields manual steps: advice that kschedx cannot test in a simulation. A step's "check" is
a read-only command that confirms the cause. Words in capitals in commands and diffs are
placeholders for the user to fill in.

The pod's "symptom" is the error that the kubelet reports, and its `meaning` is the known kind of
that error. A step that `is_guess` does not count as repairing the cause, and so is listed later.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.corrections import CorrectValue
from kschedx.advice.edits.edit import KUBELET, Edits
from kschedx.advice.edits.manual import ManualStep, no_fix_step, reading_step
from kschedx.advice.edits.placement import AddNodeSelector, DropNodeName
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import Diff, diff_of, field_diff
from kschedx.advice.remedies.diagnosis_steps.common_steps import (
    edit_step,
    events_step,
    recreate_step,
)
from kschedx.advice.remedies.diagnosis_steps.kubelet_errors import (
    image_check,
    spec_correction_diff,
    step_for_error,
    step_from_advice_table,
)
from kschedx.advice.remedies.diagnosis_steps.own_spec import container_path, spec_diff
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.diagnosis_steps.scheduler.usual_steps import save_objects_step
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import capitalized
from kschedx.diagnosis.diagnoses.kubelet.containers import (
    WINDOWS,
    ContainerNotCreated,
    ImageNotPulled,
    InitContainerUnfinished,
    MemoryLimitTooLow,
    MissingConfiguration,
    WrongPlatform,
    missing_pull_secret,
    selects_node_label,
)
from kschedx.diagnosis.diagnoses.kubelet.no_error import (
    KubeletSilent,
    NotStarted,
    OwnNodeDown,
    comes_from_manifest,
    why_kubelet_missed_pod,
)
from kschedx.diagnosis.diagnoses.kubelet.not_pending import (
    REASONS_SCHEDULER_CHECKS,
    BeingDeleted,
    HasANode,
    RejectedByKubelet,
)
from kschedx.diagnosis.diagnoses.kubelet.placed import progress_of, symptom_of
from kschedx.diagnosis.diagnoses.kubelet.sandbox import (
    NoIpAddress,
    SandboxNotCreated,
    VolumeNotMounted,
    failed_plugin,
    may_be_pod_of_failed_plugin,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import MEMORY, scheduler_amount
from kschedx.model.cluster.nodes.node_kinds import is_one_computer
from kschedx.model.cluster.startup.start_progress import RepeatedClaim
from kschedx.model.cluster.status.events import ReportedMessage, latest_event
from kschedx.model.cluster.status.health import fault_of
from kschedx.model.cluster.status.needs import RETRY_SECONDS
from kschedx.model.cluster.storage.claims import claim_name
from kschedx.model.cluster.wording.printed_commands import kubectl, log_command
from kschedx.model.cluster.workloads.ownership import is_one_per_node, pods_in_namespace
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.kubelet import TINY_MEMORY_LIMIT, likely_intended_memory
from kschedx.model.ecosystem.start_failures import (
    ADDRESS_PLUGINS,
    CONTAINER_ADVICE,
    MOUNT_ADVICE,
    PULL_ADVICE,
    SANDBOX_ADVICE,
    SpecCorrection,
)
from kschedx.model.snapshot.admission.requirements import requirements_of
from kschedx.rows.row import Label, Row

# The results that several steps promise.
SANDBOX_CREATED: Final = "the kubelet creates the sandbox at its next try"
CONTAINER_STARTS: Final = "the container starts"


# The fixes for a pod whose volumes, sandbox or network the kubelet cannot set up.


def volume_not_mounted_steps(
    diagnosis: VolumeNotMounted, evidence: Evidence
) -> Iterator[ManualStep]:
    result = "the kubelet mounts the volume"
    if repeated := progress_of(evidence).repeated_claim:
        # The pod lists one claim under several volume names, and the kubelet mounts only one.
        action = f"Keep one volume for claim {repeated.claim}, and name it in all these mounts"
        diff = _one_volume_diff(repeated, evidence)
        yield ManualStep(
            action,
            expected_result=result,
            changes_template=True,
            diff=diff,
            remedy=RemedyKind.CORRECT_VALUE,
        )
        return
    is_attached_elsewhere = symptom_of(evidence).meaning is Meaning.ATTACHED_ELSEWHERE
    if is_attached_elsewhere and _is_only_user_of_claims(evidence):
        yield reading_step(
            "Check for a stale attachment of the volume, as no other pod uses its claim",
            kubectl("get", "volumeattachments"),
            Row(Label.NOTE, "if the disk is already detached, restart kube-controller-manager"),
            look_for=f"the volume on another node than {diagnosis.node}",
        )
    else:
        yield step_from_advice_table(MOUNT_ADVICE, evidence, result)


def _one_volume_diff(repeated: RepeatedClaim, evidence: Evidence) -> Diff:
    """Return the diff that keeps the first volume of a repeated claim, and renames the mounts."""
    kept_name, *dropped_names = repeated.volumes
    source = {"persistentVolumeClaim": {"claimName": repeated.claim}}
    volumes = [{"name": name, **source} for name in repeated.volumes]
    diff = spec_diff(evidence, {"volumes": volumes}, {"volumes": volumes[:1]})
    # Snapshots do not say which containers mount the volumes, so the diff names no container.
    mount_lines = ["  containers[*].volumeMounts:"]
    for name in dropped_names:
        mount_lines += [f"- - name: {name}", f"+ - name: {kept_name}"]
    return replace(diff, lines=(*diff.lines, *mount_lines))


def _is_only_user_of_claims(evidence: Evidence) -> bool:
    """Return whether the pod has claims, and it is certain that no other pod uses any of them."""
    pod = evidence.pod
    snapshot = evidence.snapshot
    claims = {claim_name(pod, volume) for volume in pod.spec.volumes} - {None}
    users = set()
    for other in pods_in_namespace(snapshot, pod.namespace):
        if any(claim_name(other, volume) in claims for volume in other.spec.volumes):
            users.add(other.name)
    return snapshot.coverage.has_all(Pod.kind_name) and users == {pod.name}


def no_ip_address_steps(diagnosis: NoIpAddress, evidence: Evidence) -> Iterator[ManualStep]:
    result = "the pod gets an address"
    if diagnosis.may_be_stale:  # the network plugin may still hold the addresses of deleted pods
        risk = Row(Label.HARM, "if a running pod's address is released, two pods may get it")
        list_addresses = checks.node_pods(diagnosis.node, "the addresses in use, which must stay")
        how_to_release = ADDRESS_PLUGINS[diagnosis.phrase].release
        yield step_for_error(evidence, how_to_release, list_addresses, risk, expected_result=result)
        action = "Widen the range, if running pods hold all addresses"
        yield ManualStep(action, expected_result=result, remedy=RemedyKind.RAISE_LIMIT).with_check(
            checks.columns("nodes", RANGES=".spec.podCIDRs", look_for="the size of the ranges")
        )
        return
    yield step_for_error(
        evidence,
        "Add addresses, if the node's subnet or pod range is full",
        checks.node_pods(diagnosis.node, "the pod of the network plugin, and the addresses in use"),
        Row(Label.NOTE, "the log of the network plugin on the node says which limit is reached"),
        expected_result=result,
        remedy=RemedyKind.RAISE_LIMIT,
    )
    # The scheduler checks only maxPods, and knows nothing about addresses.
    yield ManualStep(
        "Lower maxPods of the node's pool, if a node has fewer addresses than that",
        (Row(Label.HARM, "usually replaces the nodes, and the same pods may need more of them"),),
        expected_result="a node gets no more pods than it has addresses",
        remedy=RemedyKind.NEW_POOL,
        diff=field_diff(f"{KUBELET} of the pool", "maxPods", None, "NUMBER_OF_ADDRESSES"),
    )


def sandbox_not_created_steps(
    diagnosis: SandboxNotCreated, evidence: Evidence
) -> Iterator[ManualStep]:
    event = symptom_of(evidence)
    if may_be_pod_of_failed_plugin(evidence):
        # The pod has the name of the CNI plugin that fails for it.
        yield step_for_error(
            evidence,
            f"Remove {failed_plugin(event)} from /etc/cni/net.d on {diagnosis.node} and restart "
            "its kubelet, if this pod sets up that plugin and so waits for itself",
            checks.on_node(diagnosis.node, "ls -l /etc/cni/net.d", "the file of that plugin"),
            Row(Label.HARM, "new pods there lack the plugin, so cordon the node first"),
            expected_result=SANDBOX_CREATED,
        )
        return
    # The table's advice for DENIED is about an expired token of the network plugin. It fits only
    # if that plugin reports "unauthorized".
    is_about_token = (
        event.find_phrase(Meaning.NETWORK_FAILED) and "unauthorized" in event.text.lower()
    )
    table = dict(SANDBOX_ADVICE)
    if not is_about_token:
        del table[Meaning.DENIED]
    plugin = f"the network plugin {failed_plugin(event)}".rstrip()
    yield step_from_advice_table(table, evidence, SANDBOX_CREATED, plugin)


# The fixes for a container that lacks its image, cannot be created, or does not finish.


def _correct_container_step(action: str, check: Check, evidence: Evidence) -> ManualStep:
    """Return the advice to change a container in the pod's template."""
    step = step_for_error(
        evidence, action, check, expected_result=CONTAINER_STARTS, changes_template=True
    )
    return replace(step, remedy=RemedyKind.CORRECT_VALUE)


def _with_pull_secret(step: ManualStep, evidence: Evidence) -> ManualStep:
    """Return the step with a command that creates an image pull secret.

    If the kubelet names no missing secret, the step also gets a diff that adds the new secret to
    the pod's `imagePullSecrets`.
    """
    missing_name = missing_pull_secret(evidence)
    name = missing_name or "NEW_SECRET"
    in_namespace = ("-n", evidence.pod.namespace)
    source = "--from-file=.dockerconfigjson=DOCKER_CONFIG"  # no password in the shell's history
    command = kubectl("create", "secret", "docker-registry", name, *in_namespace, source)
    diff = None if missing_name else spec_diff(evidence, {}, {"imagePullSecrets": [{"name": name}]})
    note = Row(Label.NOTE, "DOCKER_CONFIG is a config.json with only the login for that registry")
    return replace(
        step, command=command, diff=diff, changes_template=not missing_name, notes=(note,)
    )


def image_not_pulled_steps(diagnosis: ImageNotPulled, evidence: Evidence) -> Iterator[ManualStep]:
    pull_step = step_from_advice_table(PULL_ADVICE, evidence, "the node gets the image")
    meaning = symptom_of(evidence).meaning
    lacks_credentials = meaning is Meaning.DENIED or (
        meaning is Meaning.ABSENT_OR_DENIED and missing_pull_secret(evidence)
    )
    if lacks_credentials:
        pull_step = _with_pull_secret(pull_step, evidence)
    if diagnosis.node_has_image(evidence):
        # There are two ways out: repair the pull, or use the node's copy. One of them is marked as
        # a guess. That is the copy, except on a laptop, for which being offline is no fault.
        is_offline_laptop = meaning is Meaning.UNREACHABLE and is_one_computer(evidence.cluster)
        pull_step = replace(pull_step, is_guess=is_offline_laptop)
        # Snapshots do not keep imagePullPolicy, so this step has to say "if it is Always".
        yield ManualStep(
            f"Set imagePullPolicy of {diagnosis.container} to IfNotPresent, if it is Always",
            (Row(Label.NOTE, "that copy may be older than the registry's"),),
            expected_result="the node uses its own copy",
            changes_template=True,
            remedy=RemedyKind.CORRECT_VALUE,
            is_guess=not is_offline_laptop,
            diff=spec_diff(
                evidence,
                {"imagePullPolicy": "Always"},
                {"imagePullPolicy": "IfNotPresent"},
                f"containers[{diagnosis.container}]",
            ),
        )
    yield pull_step


def wrong_platform_steps(diagnosis: WrongPlatform, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice to select nodes of another OS or architecture, or to use another image."""
    key = diagnosis.platform_label()
    platform = diagnosis.os if diagnosis.os == WINDOWS else diagnosis.architecture
    values = [node.labels.get(key, platform) for node in evidence.snapshot.all(Node).values()]
    other_platforms = [value for value in values if value != platform]
    if platform and other_platforms and not selects_node_label(evidence.pod, key):
        most_common = max(sorted(set(other_platforms)), key=other_platforms.count)
        # Without a report by the runtime, the mismatch is only inferred from the node's OS.
        proviso = "" if diagnosis.reported else ", unless the image is for Windows"
        yield ManualStep(
            f"Add the nodeSelector {key}: {most_common} to {evidence.own_workload}{proviso}",
            expected_result=f"new pods only get {most_common} nodes",
            edits=(AddNodeSelector(key, most_common),),
            changes_template=True,
            remedy=RemedyKind.CORRECT_VALUE,
        )
    else:
        action = "Use an image that is built for this node's platform"
        step = _correct_container_step(
            action, image_check(evidence, "the platforms that it has"), evidence
        )
        change = SpecCorrection("{container}.image", "{image}", "IMAGE_FOR_THIS_PLATFORM")
        yield replace(step, diff=spec_correction_diff(change, evidence))


def missing_configuration_steps(
    diagnosis: MissingConfiguration, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the step that creates a missing ConfigMap or Secret, or adds a missing key to it."""
    kind = diagnosis.kind
    title = f"{kind} {diagnosis.name}" if diagnosis.name else f"the {kind}"
    action = f"Add the key to {title}" if diagnosis.lacks_key else f"Create {title}"
    if diagnosis.for_driver:
        action += ", or correct the reference to it in the volume"
    else:
        action += f", or correct the name in {evidence.own_workload}"

    # The Secret that a volume names for its CSI driver may be in another namespace.
    namespace, _, name = diagnosis.name.rpartition("/")
    in_namespace = "-n", namespace or evidence.pod.namespace
    check = checks.get(f"{kind.lower()}s", *in_namespace, look_for="a similar name")
    if diagnosis.lacks_key and name:  # `describe` shows the keys of a Secret, but no value
        check = Check(kubectl("describe", kind.lower(), name, *in_namespace), "a similar key")
    step = step_for_error(
        evidence, action, check, expected_result="the pod starts", remedy=RemedyKind.CREATE_MISSING
    )
    if diagnosis.lacks_key:
        field = "stringData" if kind == "Secret" else "data"
        entry = {diagnosis.key or "KEY": "VALUE"}
        yield replace(step, diff=diff_of(capitalized(title), {}, entry, field))
        return

    subcommand = ("secret", "generic") if kind == "Secret" else ("configmap",)
    references = requirements_of(evidence.template_owner or evidence.pod, evidence.snapshot) or ()
    keys = [ref.key for ref in references if ref.key and (ref.kind, ref.name) == (kind, name)]
    file_options = (f"--from-file={key}=FILE" for key in keys or ["KEY"])
    note = "FILE has the key's value" if keys else "give --from-file once for each needed key"
    command = kubectl("create", *subcommand, name or "NAME", *in_namespace, *file_options)
    yield replace(step, command=command, notes=(Row(Label.NOTE, note),))


def memory_limit_too_low_steps(
    diagnosis: MemoryLimitTooLow, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the step that corrects a mistyped memory limit, such as "512m", or raises the limit."""
    if intended := likely_intended_memory(diagnosis.limit):
        path_pattern = "resources/(limits|requests)/memory"  # the request defaults to the limit
        edit = CorrectValue("memory limit", diagnosis.limit, intended.amount, path_pattern)
        yield edit_step(edit, evidence, result=CONTAINER_STARTS)
        return
    target = evidence.own_workload
    path = "resources.limits"
    if diagnosis.container:  # otherwise the limit is that of the whole pod
        target = f"container {diagnosis.container} in {target}"
        path = f"{container_path(evidence.pod, diagnosis.container)}.{path}"
    is_tiny = scheduler_amount(MEMORY, diagnosis.limit) < TINY_MEMORY_LIMIT
    new_limit = "64Mi" if is_tiny else "HIGHER_LIMIT"
    yield ManualStep(
        f"Raise the memory limit of {target}{', for example to 64Mi' if is_tiny else ''}",
        diff=spec_diff(evidence, {MEMORY: diagnosis.limit}, {MEMORY: new_limit}, path),
        expected_result=CONTAINER_STARTS,
        changes_template=True,
        remedy=RemedyKind.CORRECT_VALUE,
    )


def init_container_unfinished_steps(
    diagnosis: InitContainerUnfinished, evidence: Evidence
) -> Iterator[ManualStep]:
    look_for = "why it fails" if diagnosis.fails else "the service or file that it waits for"
    action = f"Read the log of {diagnosis.container}"
    log = log_command(evidence.pod, diagnosis.container, may_have_crashed=diagnosis.fails)
    yield ManualStep(
        action, confirm_command=log, look_for=look_for, makes_change=False, is_always_shown=True
    )


def container_not_created_steps(
    diagnosis: ContainerNotCreated, evidence: Evidence
) -> Iterator[ManualStep]:
    step = step_from_advice_table(CONTAINER_ADVICE, evidence, CONTAINER_STARTS)
    yield replace(step, remedy=RemedyKind.CORRECT_VALUE)


# The fixes for a pod that has a node and does not start, although it reports no error.


class OwnNodeDownProposer(Proposer):
    """The fixes for a pod that is assigned to a deleted, unreachable or not Ready node."""

    diagnosis: OwnNodeDown

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        yield from super().edits(evidence)
        if self.diagnosis.pinned:  # the workload's template sets spec.nodeName
            yield (DropNodeName(self.diagnosis.node),)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        node = self.diagnosis.node
        # `ready` is the status of the node's Ready condition, or "Gone" if the node is deleted.
        if self.diagnosis.ready == "Gone":
            if not self.diagnosis.pinned:
                # kube-controller-manager deletes the pods of a node that no longer exists.
                note = "if the pod stays for long, check that kube-controller-manager runs"
                yield ManualStep(
                    "Remove spec.nodeName and create the pod again, if it sets that field itself",
                    (Row(Label.NOTE, note),),
                    expected_result="the scheduler chooses a node",
                    remedy=RemedyKind.CORRECT_VALUE,
                    diff=spec_diff(evidence, {"nodeName": node}, {}),
                )
            return

        yield ManualStep(
            f"Repair or replace {node}, beginning with the log of its kubelet",
            confirm_command=kubectl("describe", "node", node),
            look_for="its failing conditions and its events",
            expected_result="the pod starts once the node is Ready",
            remedy=RemedyKind.OPEN_NODE,
        )
        if self.diagnosis.ready == "Unknown" and is_one_per_node(evidence.pod):
            yield ManualStep(
                f"Delete node {node}, if the machine is gone for good",
                (
                    Row(Label.HARM, "removes all pods of that node, so make sure that it is off"),
                    Row(Label.NOTE, "deleting only the pod does not help: it is recreated"),
                ),
                kubectl("delete", "node", node),
                until_clause=f"until the machine of {node} is powered off",
                expected_result="the pod is removed, and not recreated",
                remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
            )


def not_started_steps(diagnosis: NotStarted, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice to recreate a pod whose containers are not created, and to read the log."""
    # Without any event of the pod, there may be an unseen error that a new pod would meet too.
    has_clue = diagnosis.interrupted or latest_event(evidence.snapshot, evidence.pod) is not None
    if has_clue or evidence.has_no_events:
        read_step = _kubelet_log_step(evidence)
    else:  # the events were not read
        action = f"Read the pod's events, and then the kubelet's log on {diagnosis.node}"
        read_step = replace(events_step(evidence, action), look_for="a Warning")

    is_stuck = progress_of(evidence).seconds_on_node is not None and not diagnosis.pulling
    if is_stuck:
        for step in recreate_stuck_pod_steps(evidence):
            yield replace(step, is_guess=not has_clue)
    yield read_step


def _kubelet_log_step(evidence: Evidence, *notes: Row) -> ManualStep:
    pod = evidence.pod
    action = f"Read the kubelet's log on {pod.spec.node_name}"
    lines = f"lines about {pod.name}"
    return reading_step(action, checks.KUBELET_LOG_COMMAND, *notes, look_for=lines)


def recreate_stuck_pod_steps(evidence: Evidence) -> tuple[ManualStep, ...]:
    """Return the advice to recreate the pod, as a tuple of one step.

    The tuple is empty for a static pod, and if the input omits fields and so may hide the cause.
    """
    owner = evidence.pod.metadata.controller
    if (owner is not None and owner.kind == "Node") or evidence.snapshot.coverage.has_excerpts:
        return ()
    risk = Row(Label.UNSURE, "the new pod may get stuck in the same way")
    if evidence.pod.all_containers_running:
        risk = Row(Label.HARM, "stops its running containers")
    return (recreate_step(evidence, risk),)


def kubelet_silent_steps(diagnosis: KubeletSilent, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice for a pod whose kubelet has reported no status for its containers."""
    if comes_from_manifest(evidence):  # a manifest never has a status, so the real pod is needed
        yield save_objects_step(evidence.snapshot, "pods")
        return
    if why_kubelet_missed_pod(evidence):
        yield from recreate_stuck_pod_steps(evidence)
    note = "if the log lacks the pod, restart the kubelet: containers keep running"
    yield _kubelet_log_step(evidence, Row(Label.NOTE, note))


# The fixes for a pod that runs, has ended or is being deleted.


def _bypassed_scheduler(diagnosis: RejectedByKubelet, evidence: Evidence) -> bool:
    """Return whether the pod probably skipped the scheduler by setting spec.nodeName."""
    is_bare_pod = evidence.pod.metadata.controller is None
    return diagnosis.error.startswith(REASONS_SCHEDULER_CHECKS) and (
        is_bare_pod or bool(diagnosis.named_by_hand)
    )


def rejected_by_kubelet_steps(
    diagnosis: RejectedByKubelet, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the advice for a pod that the kubelet has rejected, for example with OutOfcpu."""
    if _bypassed_scheduler(diagnosis, evidence):
        proviso = "" if diagnosis.named_by_hand else ", if it names its node"
        yield ManualStep(
            f"Remove spec.nodeName where the pod is created{proviso}",
            (Row(Label.NOTE, "if it needs this node, use a node affinity"),),
            expected_result="the scheduler keeps the next pod Pending until it fits",
            changes_template=True,
            remedy=RemedyKind.CORRECT_VALUE,
            diff=spec_diff(evidence, {"nodeName": diagnosis.node}, {}),
        )
    elif diagnosis.error.startswith(REASONS_SCHEDULER_CHECKS):
        # The scheduler makes the same check, so it must have seen the node in another state.
        yield reading_step(
            f"Check what else starts pods on {diagnosis.node}, if this happens again",
            kubectl("describe", "node", diagnosis.node),
            look_for="a restart of the kubelet, a static pod, or pods of a second scheduler",
        )
    else:
        is_whole = ReportedMessage.of(diagnosis.error, evidence.pod.status.message).is_fully_quoted
        check = checks.kubelet_log(diagnosis.node, diagnosis.error)
        if not is_whole:
            check = checks.describe_object(evidence.pod, "the whole message")
        yield no_fix_step("Read more on why the kubelet rejected it", check)


def being_deleted_steps(diagnosis: BeingDeleted, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield advice only if the pod still exists long after the end of its grace period."""
    if (evidence.seconds_since(diagnosis.deadline) or 0) > RETRY_SECONDS:
        step = events_step(evidence, "Find out what holds the pod: a finalizer, or its node")
        yield replace(step, look_for="a Warning, such as FailedKillPod")


def has_a_node_steps(diagnosis: HasANode, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice to read the log, if a pod that is not Pending has a fault."""
    if fault := fault_of(evidence.pod, evidence.cluster):
        log = log_command(evidence.pod, fault.container)
        yield reading_step(
            "Read the log of the container that fails", log, look_for="its last error"
        )
