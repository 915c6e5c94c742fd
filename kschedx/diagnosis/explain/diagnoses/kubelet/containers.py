"""The diagnoses for a container that lacks its image, cannot be created, or does not finish."""

from collections.abc import Iterator
from typing import Final, Self

from kschedx.diagnosis.explain.diagnoses.kubelet.placed import (
    PlacedDiagnosis,
    failure_clause,
    phrase_of,
    progress_of,
    reported_row,
    symptom_of,
    time_on_node_rows,
)
from kschedx.diagnosis.explain.diagnoses.nodes.labels import required_expressions
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Container, Pod
from kschedx.model.api.quantity import MEMORY, scheduler_amount
from kschedx.model.cluster.events import Reported, latest_event
from kschedx.model.cluster.health import fault_of
from kschedx.model.cluster.needs import Need, NeedKind
from kschedx.model.cluster.start_progress import StartProgress
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.kubelet import (
    IMAGE_ERRORS,
    RUNTIME_FAILURES,
    TINY_MEMORY_LIMIT,
    VOLUME_EVENTS,
    likely_intended_memory,
)
from kschedx.model.ecosystem.start_failures import (
    LASTING,
    PULL_ADVICE,
)


def _pull_error(progress: StartProgress) -> Reported | None:
    return progress.error if progress.error and progress.error.reason in IMAGE_ERRORS else None


def _plain_name(image: str) -> str:
    """Return an image's name without the defaults that a container runtime adds to it."""
    return image.removeprefix("docker.io/").removeprefix("library/").removesuffix(":latest")


def missing_pull_secret(evidence: Evidence) -> str | None:
    """Return the name of the pull secret that the kubelet misses; empty if it gives none."""
    event = latest_event(evidence.snapshot, evidence.pod, "FailedToRetrieveImagePullSecret")
    if event is None:
        return None
    phrase = event.phrase(Meaning.MISSING_SECRET)
    return "".join(phrase.names) if phrase else ""


class ImageNotPulled(PlacedDiagnosis):
    """The pod has a node, but the node cannot pull one of its images."""

    code = "image-not-pulled"
    helps = (
        "Correct the image's name or tag, add a pull secret, or repair the access to the registry."
    )
    lasting_errors = LASTING | {Meaning.NOT_FOUND}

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
        return cls(node, container.name, container.image, error.reason, phrase_of(error))

    def node_has_image(self, evidence: Evidence) -> bool:
        """Return whether the node's status lists the image, so that the pull may be needless."""
        node = evidence.cluster.nodes.get(evidence.pod.spec.node_name)
        if node is None or self.error in PULL_ADVICE:
            return False
        return _plain_name(self.image) in map(_plain_name, node.image_names)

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


_OS: Final = "kubernetes.io/os"
_ARCH: Final = "kubernetes.io/arch"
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
        reported = error.meaning is Meaning.WRONG_PLATFORM
        unexplained = error.meaning is None and error.reason in ("ErrImagePull", "ImagePullBackOff")
        if reported or (unexplained and labels.get(_OS) == WINDOWS and not selects(pod, _OS)):
            platform = labels.get(_OS, ""), labels.get(_ARCH, "")
            return cls(pod.spec.node_name, progress.container.image, *platform, reported)
        return None

    def platform_label(self) -> str:
        return _OS if self.os == WINDOWS else _ARCH

    def reason(self, evidence: Evidence) -> str:
        if not self.reported:
            return "its image cannot be pulled, and the node runs Windows"
        if self.os == WINDOWS:
            version = "the version of " if selects(evidence.pod, _OS) else ""
            return f"its image does not exist for {version}Windows, which the node runs"
        platform = "/".join(filter(None, (self.os, self.architecture)))
        return f"its image does not exist for the node's platform{platform and f' {platform}'}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if self.image:
            yield Row(Label.NEEDS, f"image {self.image}")
        yield reported_row(evidence)
        if not selects(evidence.pod, key := self.platform_label()):
            yield Row(Label.WHY, f"the pod does not select {key}, and the scheduler ignores images")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return STAYS if self.reported else None


def selects(pod: Pod, key: str) -> bool:
    """Return whether the pod's selector or required node affinity has this label key."""
    keys = {
        *pod.spec.node_selector,
        *(requirement.key for requirement in required_expressions(pod.spec)),
    }
    return not keys.isdisjoint((key, f"beta.{key}"))


_REASONS: Final = ("CreateContainerConfigError", *VOLUME_EVENTS)
_MEANINGS: Final = (Meaning.MISSING_KEY, Meaning.MISSING_SECRET, Meaning.MISSING_CONFIG_MAP)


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
        reported = progress.symptom
        if reported is None or reported.reason not in _REASONS:
            return None
        phrase = reported.phrase(*_MEANINGS)
        if phrase is None or progress.is_starting_normally:
            return None
        key, name = ("", "", *phrase.names)[-2:]
        if "/" in name and not key:
            return None  # no such object can exist, so the message is about another store
        if of_volume := reported.phrase(Meaning.VOLUME_SECRET):
            name = "/".join(reversed(of_volume.names))
        return cls(
            evidence.pod.spec.node_name,
            "Secret" if "secret" in phrase.template.lower() else "ConfigMap",
            evidence.name(name),
            phrase.meaning is Meaning.MISSING_KEY,
            key,
            progress.container.name if progress.container is not None else "",
            of_volume is not None,
        )

    def _object(self) -> str:
        return f"{self.kind} {self.name}" if self.name else f"a {self.kind} that it uses"

    def reason(self, evidence: Evidence) -> str:
        if symptom_of(evidence).is_stale(evidence.cluster.calendar):
            return failure_clause("", evidence)
        if self.lacks_key:
            return f"{self._object()} lacks {f'the key {self.key}' if self.key else 'a key'}"
        return f"{self._object()} does not exist"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        # If the verdict names both the object and the key, the kubelet's words add nothing.
        is_current = not symptom_of(evidence).is_stale(evidence.cluster.calendar)
        is_said = is_current and bool(self.name and self.key)
        for row in super().rows(evidence):
            yield row.as_detail() if is_said else row

    def outlook(self, evidence: Evidence) -> Outlook | None:
        if symptom_of(evidence).is_stale(evidence.cluster.calendar):
            return None
        return waiting_outlook(f"that {'key' if self.lacks_key else self.kind} exists")

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        if "/" not in self.name:
            missing = ("key", self.key) if self.lacks_key else (self.kind, self.name)
            yield Need.of_object(*missing)


_VAGUE: Final = {Meaning.UNREACHABLE, Meaning.TIMED_OUT}
"""What the runtime's errors also seem to say when its first process is killed."""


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
        if (
            failure is None
            or failure.reason not in RUNTIME_FAILURES
            or progress.is_starting_normally
        ):
            return None
        meanings = {phrase.meaning for phrase in failure.phrases}
        blamed = Meaning.MEMORY_LIMIT in meanings
        if not (blamed or meanings <= _VAGUE):
            return None
        limited = _limited(evidence.pod, progress.container if progress.error else None)
        if not limited or not (blamed or sum(map(_bytes, limited)) < TINY_MEMORY_LIMIT):
            return None
        lowest = min(limited, key=_bytes)
        limit = str(lowest.resources.limits[MEMORY])
        if not (meanings or likely_intended_memory(limit)):
            return None  # an unknown error says nothing against a limit that may be meant
        return cls(evidence.pod.spec.node_name, lowest.name, limit)

    def reason(self, evidence: Evidence) -> str:
        what = "its sandbox" if progress_of(evidence).error is None else "a container"
        return f"{what} does not start, and its memory limit is only {self.limit}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield reported_row(evidence)
        if meant := likely_intended_memory(self.limit):
            yield Row(Label.WHY, f"for memory, {meant.explanation}")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return STAYS


def _bytes(container: Container) -> int:
    return scheduler_amount(MEMORY, container.resources.limits.get(MEMORY, 0))


def _limited(pod: Pod, failing: Container | None) -> tuple[Container, ...]:
    """Return the containers whose limits bound the failing container, or else the sandbox."""
    if failing is not None and _bytes(failing):
        return (failing,)
    if pod.spec.resources is not None and _bytes(whole := Container(resources=pod.spec.resources)):
        return (whole,)
    inits = pod.spec.init_containers
    containers = pod.spec.containers
    if not all(map(_bytes, (*inits, *containers))):
        return ()  # the pod's cgroup has a limit only if every container has one
    return max(
        (containers, *((each,) for each in inits)), key=lambda running: sum(map(_bytes, running))
    )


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
        if (
            progress.is_starting_normally
            or container is None
            or container not in pod.spec.init_containers
        ):
            return None
        if error is not None and error.reason != "CrashLoopBackOff":
            return None
        fails = error is not None or progress.restarts > 0
        node = pod.spec.node_name
        actor = evidence.actor(Need(NeedKind.SERVICE, container.name, (node,)))
        waits_for = evidence.workload_of(actor.pod) if actor.is_broken and actor.pod else ""
        return cls(node, container.name, progress.restarts, fails, container.restartable, waits_for)

    def reason(self, evidence: Evidence) -> str:
        running = "has not passed its startup probe" if self.sidecar else "has not finished"
        return f"its init container {self.container} {'keeps failing' if self.fails else running}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        fault = fault_of(evidence.pod, evidence.cluster) if self.restarts else None
        if fault is not None and fault.container:
            yield Row.of(Label.REPORTED, fault.clause(fault.container))
        else:
            yield from time_on_node_rows(progress_of(evidence))

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        yield self.need(NeedKind.SERVICE, self.container)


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
        root = error.meaning is Meaning.RUNS_AS_ROOT
        return cls(evidence.pod.spec.node_name, container.name, error.reason, root)

    def reason(self, evidence: Evidence) -> str:
        return failure_clause(f"the kubelet cannot start its container {self.container}", evidence)
