"""Hides the commands, arguments and variables of containers in the messages that quote them.

If a container has `command: ["migrate admin PASSWORD"]` by mistake, its runtime reports that it has
no program of that name. Such a password looks like any other word, and only the pod shows what it
is. So the messages are rewritten while the input is read, and no answer or snapshot sees the
original. If the input lacks the pod, `base/credentials.py` still knows the usual forms of a quote.
"""

import re
from collections.abc import Collection, Iterator
from functools import cache, partial
from typing import Any, Final

from kschedx.base.addresses import HIDDEN
from kschedx.base.credentials import programs_quoted_in
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import items_at, value_at
from kschedx.base.overlay import Findings
from kschedx.base.record import replace
from kschedx.model.api.event import Event
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.ecosystem.event_phrases import PHRASES, only_phrases
from kschedx.model.snapshot.allow_list import Rewriter
from kschedx.model.snapshot.kinds import WORKLOADS, is_waiting_bare_pod, kind_of
from kschedx.model.snapshot.on_demand import OnDemand
from kschedx.model.snapshot.snapshot import Snapshot, key_of, kind_of_owner
from kschedx.model.snapshot.texts import TextCategory

_POD_SPECS: Final = ("spec", "spec.template.spec", "spec.jobTemplate.spec.template.spec")
_CONTAINER_LISTS: Final = ("initContainers", "containers", "ephemeralContainers")
_ACTIONS: Final = (
    "startupProbe",
    "readinessProbe",
    "livenessProbe",
    "lifecycle.postStart",
    "lifecycle.preStop",
)
"""The parts of a container that can have a command of their own."""
_REFUSALS: Final = ("FailedCreate", "ReplicaSetCreateError")
_MIN_LENGTH: Final = 4
"""A shorter value, such as "-c" or "1", is also a part of many ordinary messages."""
_WORD_WITH_DIGIT: Final = lazy_compile(r"""(?<![^\s"'=,;])(?=[^\s"'=,;]*\d)[^\s"'=,;]{6,}""")
"""Matches the words of a script that may be a password. A shell's error quotes only one word."""
_USUAL_WORDS: Final = """
    true false null none debug info warn warning error fatal http https json text start stop create
    process container task server client config default file path mount image pull version status
"""
"""Ordinary arguments and values that a kubelet also uses in its own sentences."""


def needs_original(item: Object) -> bool:
    """Return whether a reader must keep all fields of an object of a kind that it else trims."""
    return isinstance(item, Pod) and (_has_message(item) or is_waiting_bare_pod(item))


def _has_message(pod: Pod) -> bool:
    """Return whether a kubelet or a container has left a message in the status of a pod."""
    status = pod.status
    for container in (*status.init_container_statuses, *status.container_statuses):
        for reported in (
            container.state.waiting,
            container.state.terminated,
            container.last_state.terminated,
        ):
            if reported is not None and reported.message:
                return True
    return bool(status.message)


def with_commands_hidden(snapshot: Snapshot, pasted: Collection[str] = ()) -> Snapshot:
    """Return the snapshot with what its containers are given hidden in all messages about them.

    `pasted` has the commands, arguments and variables in the output of `kubectl describe`. The
    originals that were kept only for this purpose are dropped.
    """
    originals = snapshot.original_documents
    pods = snapshot.all(Pod)
    kept_pods = [pods[key] for kind, key in originals if kind is Pod and key in pods]
    reporters: list[Object] = [*(pods.values() if pasted else kept_pods)]
    workloads = {kind: snapshot.all(kind) for kind in WORKLOADS}
    on_demand = {kind: items for kind, items in workloads.items() if isinstance(items, OnDemand)}
    for kind, items in workloads.items():
        if kind not in on_demand:
            reporters += _refused_workloads(kind.kind_name).in_values_of(items).values()
    # The scheduler sees no command, and its messages must stay exact.
    events = snapshot.all(Event).values()
    reporters += (e for e in events if e.type == "Warning" and e.reason != "FailedScheduling")

    values_by_subject: dict[int, Collection[str]] = {}

    def hidden[T: Object](item: T) -> T:
        subject = _subject_of(item, snapshot)
        if id(subject) not in values_by_subject:
            values_by_subject[id(subject)] = _private_values(subject, snapshot, pasted)
        values = values_by_subject[id(subject)]
        if not values:
            return item
        return Rewriter({TextCategory.PHRASES: partial(_hide, values=values)})(item)

    snapshot.expect_controllers_of(
        filter(None, (_subject_of(each, snapshot) for each in reporters))
    )
    changed = [new for item in reporters if (new := hidden(item)) is not item]
    objects = dict(snapshot.objects)
    for kind, items in on_demand.items():
        objects[kind] = items.converted(
            lambda item: hidden(item) if _reports_refusal(item) else item
        )
    if unneeded := [pod for pod in kept_pods if _has_message(pod) and not is_waiting_bare_pod(pod)]:
        originals = dict(originals)
        for pod in unneeded:
            del originals[Pod, key_of(pod)]
    return replace(snapshot, objects=objects, original_documents=originals).with_objects(changed)


@cache
def _refused_workloads(_kind: str) -> Findings[Workload, Workload]:
    return Findings(lambda workload: workload if _reports_refusal(workload) else None)


def _reports_refusal(workload: Workload) -> bool:
    """Return whether a condition has the words of a webhook or policy, which may quote a pod."""
    return any(condition.reason in _REFUSALS for condition in workload.conditions)


def _subject_of(item: Object, snapshot: Snapshot) -> Object | None:
    """Return the object that the messages in `item` are about; None if the input lacks it."""
    if not isinstance(item, Event):
        return item
    about = item.involved_object
    kind = kind_of("", about.kind)
    return snapshot.get(kind.type, kind.key(about.name, item.namespace)) if kind else None


def _controller_of(item: Object, snapshot: Snapshot) -> Object | None:
    owner = item.metadata.controller
    if owner is None or (kind := kind_of_owner(owner)) is None:
        return None
    return snapshot.get(kind.type, kind.key(owner.name, item.namespace))


def _private_values(
    subject: Object | None, snapshot: Snapshot, pasted: Collection[str]
) -> list[str]:
    """Return what the containers of a pod or a workload are given, the longest text first."""
    values = set(pasted)
    public = ""
    if subject is not None:
        # The original of a pod without a message is not kept, but its controller has a template.
        for item in filter(None, (subject, _controller_of(subject, snapshot))):
            values.update(_given_to_containers(snapshot.original_document(item)))
        # Every answer may show these fields, and a message needs them to name an image or a volume.
        public = repr((key_of(subject), subject.labels, getattr(subject, "spec", None)))
    values.update(*map(_WORD_WITH_DIGIT.findall, tuple(values)))
    private = (
        value
        for value in map(str.strip, values)
        if len(value) >= _MIN_LENGTH and value.lower() not in _vocabulary() and value not in public
    )
    return sorted(private, key=lambda value: (-len(value), value))


def _given_to_containers(document: Any) -> Iterator[str]:
    """Yield the commands, arguments and literal variables in the original of an object."""
    paths = (f"{spec}.{name}" for spec in _POD_SPECS for name in _CONTAINER_LISTS)
    for container in (container for path in paths for container in items_at(document, path)):
        lists = ["command", "args", *(f"{action}.exec.command" for action in _ACTIONS)]
        words = [value_at(variable, "value") for variable in items_at(container, "env")]
        for path in lists:
            if isinstance(listed := value_at(container, path), list):
                words += listed
        yield from (word for word in words if isinstance(word, str))


@cache
def _vocabulary() -> frozenset[str]:
    """Return the words that are no secret, since kubelets and runtimes use them anyway."""
    phrases = " ".join(phrase for phrases in PHRASES.values() for phrase in phrases)
    return frozenset(re.findall(r"[a-z]+", f"{phrases.lower()} {_USUAL_WORDS}"))


def _hide(message: str, values: Collection[str]) -> str:
    """Return a message without these values. The program that could not be run keeps its name."""
    quoted = [value for value in values if value in message]
    if not quoted:
        return message
    programs = programs_quoted_in(message)
    known_phrases = only_phrases(message)
    for value in quoted:
        if value in programs or value in known_phrases:
            continue
        program = value.split()[0]
        shown = f"{program} {HIDDEN}" if program in programs else HIDDEN
        message = shown.join(re.split(rf"(?<![^\W_]){re.escape(value)}(?![^\W_])", message))
    return message
