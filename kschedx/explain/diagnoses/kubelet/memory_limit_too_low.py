"""The diagnosis for a sandbox or container that cannot start within its memory limit."""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar, Final, Self

from kschedx.api.lazy_regex import lazy_compile
from kschedx.api.pod import Container, Pod
from kschedx.api.quantity import MEMORY, amount
from kschedx.cluster.events import Reported
from kschedx.ecosystem.event_phrases import Meaning
from kschedx.ecosystem.kubelet import RUNTIME_FAILURES, TINY_MEMORY_LIMIT
from kschedx.explain.diagnoses.kubelet.placed import (
    PlacedDiagnosis,
    progress_of,
    report_sentence,
    step_for,
)
from kschedx.explain.evidence import Evidence
from kschedx.explain.start_progress import StartProgress
from kschedx.fixes.edits.manual import ManualStep

_VAGUE: Final = {Meaning.UNREACHABLE, Meaning.TIMED_OUT}
"""What the runtime's errors also seem to say when its first process is killed."""
_WRONG_UNIT: Final = lazy_compile(r"(\d{2,4})(m?)")


class MemoryLimitTooLow(PlacedDiagnosis):
    """The runtime fails to start the pod's sandbox or a container, and the memory limit is tiny.

    The runtime's own start-up counts against the limit. A limit such as 128m is less than one byte.
    """

    code: ClassVar[str] = "memory-limit-too-low"
    helps: ClassVar[str] = "Raise the memory limit, or correct its unit."

    container: str
    """The container that has the limit; empty for a limit of the whole pod."""
    limit: str
    """The limit as it is written, such as "5Mi"."""

    @classmethod
    def of(cls, progress: StartProgress, evidence: Evidence) -> Self | None:
        failure = progress.error or progress.setback
        if failure is None or failure.reason not in RUNTIME_FAILURES or progress.normal:
            return None
        meanings = {own.meaning for own in failure.phrases}
        blamed = Meaning.MEMORY_LIMIT in meanings
        if not (blamed or meanings <= _VAGUE):
            return None
        limited = _limited(evidence.pod, progress.container if progress.error else None)
        if not limited or not (blamed or sum(map(_bytes, limited)) < TINY_MEMORY_LIMIT):
            return None
        lowest = min(limited, key=_bytes)
        return cls(evidence.pod.spec.node_name, lowest.name, str(lowest.resources.limits[MEMORY]))

    def reason(self, evidence: Evidence) -> str:
        error = progress_of(evidence).error
        what = "its sandbox" if error is None else "a container"
        return f"its memory limit of {self.limit} is probably too low to start {what}"

    def story(self, evidence: Evidence) -> Iterator[str]:
        if typo := _WRONG_UNIT.fullmatch(self.limit):
            means = "m means thousandths of a byte" if typo[2] else "a plain number means bytes"
            yield f"For memory, {means}, so {typo[1]}Mi was probably meant."
        else:
            yield "The container runtime needs memory for the start, and that counts against the limit."
        yield report_sentence(_failure(evidence))

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        whose = evidence.workload_of(evidence.pod)
        if self.container:
            whose = f"container {self.container} in {whose}"
        typo = _WRONG_UNIT.fullmatch(self.limit)
        tiny = amount(MEMORY, self.limit) < TINY_MEMORY_LIMIT
        to = f" to {typo[1]}Mi" if typo else ", for example to 64Mi" * tiny
        notes = ["Check the unit of its request too."] if typo else []
        yield step_for(
            evidence, f"Raise the memory limit of {whose}{to}.", *notes, in_template=True
        )


def _failure(evidence: Evidence) -> Reported:
    progress = progress_of(evidence)
    failure = progress.error or progress.setback
    assert failure is not None
    return failure


def _bytes(container: Container) -> int:
    return amount(MEMORY, container.resources.limits.get(MEMORY, 0))


def _limited(pod: Pod, failing: Container | None) -> tuple[Container, ...]:
    """Return the containers whose limits together bound the failing container, or else the sandbox.

    A limit of the whole pod is returned as a container without a name.
    """
    if failing is not None and _bytes(failing):
        return (failing,)
    if pod.spec.resources is not None and _bytes(whole := Container(resources=pod.spec.resources)):
        return (whole,)
    inits, containers = pod.spec.init_containers, pod.spec.containers
    if not all(map(_bytes, (*inits, *containers))):
        return ()  # the pod's cgroup has a limit only if every container has one
    return max((containers, *((each,) for each in inits)), key=lambda own: sum(map(_bytes, own)))
