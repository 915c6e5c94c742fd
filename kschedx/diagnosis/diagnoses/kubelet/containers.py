"""Diagnoses for a pod that has a node, but is Pending because of one of its containers.

Such a pod shows as ImagePullBackOff, CreateContainerConfigError or Init:0/1, for example. Each
class is one explanation, and its `of` returns None if that explanation does not apply.

`of` reads a `StartProgress`, which sums up the pod's status and events. Its `symptom` is the error
of a container, or else the event about a volume or the sandbox. kschedx looks for known phrases in
that message, and each phrase has a `Meaning`, such as `RATE_LIMITED`. The progress's `container` is
the one that fails, or else the init container that runs. A pod `is_starting_normally` if it got its
node only recently, and nothing shows a problem.
"""

from collections.abc import Iterator
from typing import Final, Self

from kschedx.diagnosis.diagnoses.kubelet.placed import (
    PlacedDiagnosis,
    failure_clause,
    main_error_phrase,
    progress_of,
    reported_row,
    symptom_of,
    time_on_node_rows,
)
from kschedx.diagnosis.diagnoses.nodes.labels import required_expressions
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Container, Pod
from kschedx.model.api.quantity import MEMORY, scheduler_amount
from kschedx.model.cluster.startup.start_progress import StartProgress, was_initialized
from kschedx.model.cluster.status.events import ReportedMessage, latest_event
from kschedx.model.cluster.status.health import fault_of
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.kubelet import (
    IMAGE_ERRORS,
    RUNTIME_FAILURES,
    TINY_MEMORY_LIMIT,
    VOLUME_EVENTS,
    likely_intended_memory,
)
from kschedx.model.ecosystem.start_failures import (
    PERMANENT_ERRORS,
    PULL_ADVICE,
)
from kschedx.rows.row import Label, Row


def _pull_error(progress: StartProgress) -> ReportedMessage | None:
    """Return the failing container's error if it is about the image; otherwise None."""
    error = progress.error
    return error if error and error.reason in IMAGE_ERRORS else None


def _short_image_name(image: str) -> str:
    """Return an image's name without the defaults that a container runtime adds to it."""
    return image.removeprefix("docker.io/").removeprefix("library/").removesuffix(":latest")


def missing_pull_secret(evidence: Evidence) -> str | None:
    """Return the name of the image pull secret that the kubelet reports as missing.

    Return "" if the kubelet's event does not name the secret, and None if there is no such event.
    """
    event = latest_event(evidence.snapshot, evidence.pod, "FailedToRetrieveImagePullSecret")
    if event is None:
        return None
    phrase = event.find_phrase(Meaning.MISSING_SECRET)
    return "".join(phrase.object_names) if phrase else ""


class ImageNotPulled(PlacedDiagnosis):
    """The pod has a node, but the node cannot pull one of its images."""

    code = "image-not-pulled"
    helps = (
        "Correct the image's name or tag, add a pull secret, or repair the access to the registry."
    )
    permanent_errors = PERMANENT_ERRORS | {Meaning.NOT_FOUND}

    container: str
    image: str
    error: str
    """The kubelet's reason, such as "ImagePullBackOff"."""
    phrase: str
    """The error phrase that kschedx recognized in the kubelet's message; empty if there is none."""

    @classmethod
    def of(cls, progress: StartProgress, evidence: Evidence) -> Self | None:
        error = _pull_error(progress)
        container = progress.container
        if error is None or container is None:
            return None
        node = evidence.pod.spec.node_name
        return cls(node, container.name, container.image, error.reason, main_error_phrase(error))

    def node_has_image(self, evidence: Evidence) -> bool:
        """Return whether the node's status lists the image, so that the pull may be needless.

        Always return False for an error whose reason names the fault, such as InvalidImageName.
        """
        node = evidence.cluster.nodes.get(evidence.pod.spec.node_name)
        if node is None or self.error in PULL_ADVICE:
            return False
        return _short_image_name(self.image) in map(_short_image_name, node.image_names)

    def reason(self, evidence: Evidence) -> str:
        return failure_clause("its image cannot be pulled", evidence)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if self.image:
            yield Row(Label.NEEDS, f"image {self.image}, for container {self.container}")
        if self.node_has_image(evidence):
            yield Row(Label.FOUND, "a copy of that image on the node")
        yield reported_row(evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        if symptom_of(evidence).meaning is Meaning.RATE_LIMITED:
            return waiting_outlook("the registry allows another pull")
        return super().outlook(evidence)

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        if (name := missing_pull_secret(evidence)) is not None:
            yield Need.of_object("Secret", name)


_OS_LABEL: Final = "kubernetes.io/os"
_ARCH_LABEL: Final = "kubernetes.io/arch"
WINDOWS: Final = "windows"


class WrongPlatform(PlacedDiagnosis):
    """The pod's image does not exist for the operating system or architecture of its node.

    The scheduler does not check an image's platform. So a Linux pod without a nodeSelector can be
    placed on a Windows node.
    """

    code = "wrong-platform"
    helps = (
        "Select nodes by kubernetes.io/os or kubernetes.io/arch, "
        "or build the image for the platform."
    )

    image: str
    os: str
    architecture: str
    reported: bool
    """Whether the runtime reported the mismatch.

    If not, it is inferred, as the node runs Windows.
    """

    @classmethod
    def of(cls, progress: StartProgress, evidence: Evidence) -> Self | None:
        error = _pull_error(progress)
        pod = evidence.pod
        if error is None or progress.container is None:
            return None
        node = evidence.snapshot.get(Node, pod.spec.node_name)
        labels = node.labels if node is not None else {}
        node_os = labels.get(_OS_LABEL, "")
        is_reported = error.meaning is Meaning.WRONG_PLATFORM
        if not is_reported:
            # Guess a Linux image if a pull fails for no known reason on a Windows node that the
            # pod has not asked for.
            is_failed_pull = error.reason in ("ErrImagePull", "ImagePullBackOff")
            is_unexplained = is_failed_pull and error.meaning is None
            if not is_unexplained or node_os != WINDOWS or selects_node_label(pod, _OS_LABEL):
                return None
        architecture = labels.get(_ARCH_LABEL, "")
        return cls(pod.spec.node_name, progress.container.image, node_os, architecture, is_reported)

    def platform_label(self) -> str:
        """Return the key of the node label by which the pod could avoid the wrong platform."""
        return _OS_LABEL if self.os == WINDOWS else _ARCH_LABEL

    def reason(self, evidence: Evidence) -> str:
        if not self.reported:
            return "its image cannot be pulled, and the node runs Windows"
        if self.os == WINDOWS:
            # A pod that asks for Windows presumably has a Windows image, but for another version.
            version = "the version of " if selects_node_label(evidence.pod, _OS_LABEL) else ""
            return f"its image does not exist for {version}Windows, which the node runs"
        platform = "/".join(filter(None, (self.os, self.architecture)))
        suffix = f" {platform}" if platform else ""
        return f"its image does not exist for the node's platform{suffix}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if self.image:
            yield Row(Label.NEEDS, f"image {self.image}")
        yield reported_row(evidence)
        key = self.platform_label()
        if not selects_node_label(evidence.pod, key):
            yield Row(Label.WHY, f"the pod does not select {key}, and the scheduler ignores images")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return STAYS if self.reported else None


def selects_node_label(pod: Pod, key: str) -> bool:
    """Return whether the pod's nodeSelector or required node affinity uses this label key.

    The deprecated form of the key, such as beta.kubernetes.io/os, counts too.
    """
    selected_keys = set(pod.spec.node_selector)
    selected_keys.update(requirement.key for requirement in required_expressions(pod.spec))
    return key in selected_keys or f"beta.{key}" in selected_keys


_MISSING_OBJECT_REASONS: Final = ("CreateContainerConfigError", *VOLUME_EVENTS)
"""The kubelet's reasons under which a missing ConfigMap, Secret or key is reported."""
_MISSING_OBJECT_MEANINGS: Final = (
    Meaning.MISSING_KEY,
    Meaning.MISSING_SECRET,
    Meaning.MISSING_CONFIG_MAP,
)


class MissingConfiguration(PlacedDiagnosis):
    """The pod has a node, but a ConfigMap or Secret that it uses is missing, or lacks a key."""

    code = "missing-configuration"
    helps = "Create the object or key, or correct its name in the pod's template."

    kind: str
    name: str
    """The name of the ConfigMap or Secret; empty if it is not known."""
    lacks_key: bool
    key: str
    container: str
    """The container whose environment needs the ConfigMap or Secret; empty if a volume needs it."""
    for_driver: bool = False
    """Whether a volume names the Secret for its CSI driver. It may be in another namespace."""

    @classmethod
    def of(cls, progress: StartProgress, evidence: Evidence) -> Self | None:
        symptom = progress.symptom
        if symptom is None or symptom.reason not in _MISSING_OBJECT_REASONS:
            return None
        phrase = symptom.find_phrase(*_MISSING_OBJECT_MEANINGS)
        if phrase is None or progress.is_starting_normally:
            return None
        # A phrase names nothing, or the object, or a key and then the object.
        name = phrase.object_names[-1] if phrase.object_names else ""
        key = phrase.object_names[-2] if len(phrase.object_names) > 1 else ""
        if "/" in name and not key:
            # No ConfigMap or Secret has a slash in its name, so this is about an external store.
            return None
        driver_secret = symptom.find_phrase(Meaning.VOLUME_SECRET)
        if driver_secret:
            # This phrase names the Secret and then its namespace. Make it "namespace/name".
            name = "/".join(reversed(driver_secret.object_names))
        return cls(
            node=evidence.pod.spec.node_name,
            kind="Secret" if "secret" in phrase.template.lower() else "ConfigMap",
            name=evidence.relative_name(name),
            lacks_key=phrase.meaning is Meaning.MISSING_KEY,
            key=key,
            container=progress.container.name if progress.container is not None else "",
            for_driver=driver_secret is not None,
        )

    def _describe_object(self) -> str:
        return f"{self.kind} {self.name}" if self.name else f"a {self.kind} that it uses"

    def reason(self, evidence: Evidence) -> str:
        if symptom_of(evidence).is_stale(evidence.cluster.calendar):
            # The object may exist by now, so report only the old error and its age.
            return failure_clause(failure="", evidence=evidence)
        if self.lacks_key:
            key = f"the key {self.key}" if self.key else "a key"
            return f"{self._describe_object()} lacks {key}"
        return f"{self._describe_object()} does not exist"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        # If the headline names both the object and the key, the kubelet's words add nothing.
        is_current = not symptom_of(evidence).is_stale(evidence.cluster.calendar)
        repeats_headline = is_current and bool(self.name and self.key)
        for row in super().rows(evidence):
            yield row.as_detail() if repeats_headline else row

    def outlook(self, evidence: Evidence) -> Outlook | None:
        if symptom_of(evidence).is_stale(evidence.cluster.calendar):
            return None
        return waiting_outlook(f"that {'key' if self.lacks_key else self.kind} exists")

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        if "/" in self.name:
            return  # the object is in another namespace
        if self.lacks_key:
            yield Need.of_object("key", self.key)
        else:
            yield Need.of_object(self.kind, self.name)


_VAGUE_MEANINGS: Final = {Meaning.UNREACHABLE, Meaning.TIMED_OUT}
"""Meanings that do not rule out a memory limit as the cause.

If the runtime's first process is killed, its error can read like a lost connection or a timeout.
"""


class MemoryLimitTooLow(PlacedDiagnosis):
    """The runtime fails to start the pod's sandbox or a container, and the memory limit is tiny.

    The runtime's own start-up counts against the limit. A limit such as 128m is less than one byte.
    """

    code = "memory-limit-too-low"
    helps = "Raise the memory limit, or correct its unit."

    container: str
    """The container that has the limit; empty for a limit of the whole pod."""
    limit: str
    """The limit as it is written, such as "5Mi"."""

    @classmethod
    def of(cls, progress: StartProgress, evidence: Evidence) -> Self | None:
        failure = progress.symptom
        if failure is None or failure.reason not in RUNTIME_FAILURES:
            return None
        if progress.is_starting_normally:
            return None

        meanings = {phrase.meaning for phrase in failure.known_phrases}
        error_blames_limit = Meaning.MEMORY_LIMIT in meanings
        if not error_blames_limit and not meanings <= _VAGUE_MEANINGS:
            return None  # the error names another cause

        failing_container = progress.container if progress.error else None
        containers = _limiting_containers(evidence.pod, failing_container)
        if not containers:
            return None
        if not error_blames_limit and sum(map(_memory_limit, containers)) >= TINY_MEMORY_LIMIT:
            return None

        lowest = min(containers, key=_memory_limit)
        limit = str(lowest.resources.limits[MEMORY])
        if not meanings and not likely_intended_memory(limit):
            # If the error has no known phrase, blame only a limit that is a typo, such as 128m.
            return None
        return cls(evidence.pod.spec.node_name, lowest.name, limit)

    def reason(self, evidence: Evidence) -> str:
        failing_part = "its sandbox" if progress_of(evidence).error is None else "a container"
        return f"{failing_part} does not start, and its memory limit is only {self.limit}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield reported_row(evidence)
        if correction := likely_intended_memory(self.limit):
            yield Row(Label.WHY, f"for memory, {correction.explanation}")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return STAYS


def _memory_limit(container: Container) -> int:
    """Return a container's memory limit in bytes; 0 if it has none."""
    return scheduler_amount(MEMORY, container.resources.limits.get(MEMORY, 0))


def _limiting_containers(pod: Pod, failing: Container | None) -> tuple[Container, ...]:
    """Return the containers whose memory limits add up to the limit that applies; empty if none.

    `failing` is the container that does not start, or None if the sandbox does not. Its own limit
    applies if it has one, and otherwise the limit of the pod's cgroup. A pod-level limit is
    returned as a container without a name.
    """
    if failing is not None and _memory_limit(failing):
        return (failing,)
    if pod.spec.resources is not None:
        whole_pod = Container(resources=pod.spec.resources)
        if _memory_limit(whole_pod):
            return (whole_pod,)
    init_containers = pod.spec.init_containers
    containers = pod.spec.containers
    if not all(map(_memory_limit, (*init_containers, *containers))):
        return ()  # the pod's cgroup has a limit only if every container has one
    # The main containers run together, and each init container alone. The largest phase counts.
    phases: list[tuple[Container, ...]] = [containers]
    phases.extend((container,) for container in init_containers)
    return max(phases, key=lambda phase: sum(map(_memory_limit, phase)))


_RUNS_AGAIN_TEXT: Final = (
    "the pod had started before. Init containers run again after a restart of its node or sandbox"
)


def _runs_again(pod: Pod, name: str) -> bool:
    """Return whether the init container was restarted with its pod, and has not failed since."""
    status = next(status for status in pod.status.init_container_statuses if status.name == name)
    last_exit = status.state.terminated or status.last_state.terminated
    has_failed = last_exit is not None and last_exit.exit_code != 0 and not last_exit.is_unobserved
    return was_initialized(pod) and not has_failed


class InitContainerUnfinished(PlacedDiagnosis):
    """The pod has a node, but one of its init containers keeps failing or does not finish."""

    code = "init-container-unfinished"
    helps = "Read the init container's log. It often waits for another service."

    container: str
    restarts: int
    fails: bool
    sidecar: bool
    waits_for: str = ""
    """A workload with Pending or crashing pods that the container may wait for; empty if none."""

    @classmethod
    def of(cls, progress: StartProgress, evidence: Evidence) -> Self | None:
        container = progress.container
        error = progress.error
        pod = evidence.pod
        if progress.is_starting_normally:
            return None
        if container is None or container not in pod.spec.init_containers:
            return None
        if error is not None and error.reason != "CrashLoopBackOff":
            return None  # the container cannot be started, which `ContainerNotCreated` explains
        fails = error is not None or (
            progress.restarts > 0 and not _runs_again(pod, container.name)
        )
        node = pod.spec.node_name
        # Init containers often wait for another service. Look for a broken one that may be meant.
        service = evidence.find_actor(Need(NeedKind.SERVICE, container.name, (node,)))
        waits_for = evidence.workload_of(service.pod) if service.is_broken and service.pod else ""
        return cls(node, container.name, progress.restarts, fails, container.restartable, waits_for)

    def reason(self, evidence: Evidence) -> str:
        if self.fails:
            problem = "keeps failing"
        elif self.sidecar:
            # A sidecar never finishes. The kubelet goes on once the sidecar counts as started.
            problem = "has not passed its startup probe"
        elif self.restarts:
            problem = "runs again, and has not finished"
        else:
            problem = "has not finished"
        return f"its init container {self.container} {problem}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        fault = fault_of(evidence.pod, evidence.cluster) if self.restarts else None
        if self.restarts and not self.fails:
            yield Row(Label.FOUND, _RUNS_AGAIN_TEXT)
        elif fault is not None and fault.container:
            yield Row.of(Label.REPORTED, fault.clause(fault.container))
        else:
            yield from time_on_node_rows(progress_of(evidence))

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        yield self.need_on_node(NeedKind.SERVICE, self.container)


class ContainerNotCreated(PlacedDiagnosis):
    """The pod has a node, but the kubelet cannot create or start one of its containers.

    For example, the pod sets runAsNonRoot, and its image would run as root.
    """

    code = "container-not-created"
    helps = "Correct the setting of the container that the kubelet's message names."

    container: str
    error: str
    """The kubelet's reason, such as "CreateContainerError"."""
    may_be_root: bool

    @classmethod
    def of(cls, progress: StartProgress, evidence: Evidence) -> Self | None:
        error = progress.error
        container = progress.container
        if error is None or container is None:
            return None
        may_be_root = error.meaning is Meaning.RUNS_AS_ROOT
        return cls(evidence.pod.spec.node_name, container.name, error.reason, may_be_root)

    def reason(self, evidence: Evidence) -> str:
        return failure_clause(f"the kubelet cannot start its container {self.container}", evidence)
