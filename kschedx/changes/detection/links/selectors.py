"""What budgets and monitors share: a label selector that finds its target, or no longer does.

A selector that finds nothing is usually harmless. Its app is switched off, or an operator or a
chart that was not rendered makes its targets. So it counts only if its earlier target is still
there, or if it is new and has the name of an object that it misses.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from kschedx.base.words import join_names
from kschedx.changes.deploy.accounting import without_api_group
from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster, PodSource
from kschedx.changes.detection.links.link import BrokenLink, Link, LinkEnd, LinkState
from kschedx.changes.verdicts.origin import SuspectField
from kschedx.changes.verdicts.repairs import FieldValue, Repair
from kschedx.model.api.core import Service
from kschedx.model.api.meta import LabelSelector
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import may_match, parse_label_selector
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.references import ObjectName

_SELECTOR_PATH: Final = ("spec", "selector", "matchLabels")
_NAMING_KEYS: Final = ("app", "application", "component", "k8s-app", "name", "release", "tier")
_NAMING_PREFIX: Final = "app.kubernetes.io/"
"""With `_NAMING_KEYS`, the labels that manifests set. Any other may be added to a running pod."""
_ROLE_WORDS: Final = frozenset(
    {"budget", "hpa", "metrics", "monitor", "pdb", "podmonitor", "service", "servicemonitor", "svc"}
)
"""The words by which the objects of one app differ in their names, as web-pdb does from web."""


class Candidate(NamedTuple):
    """Something that a selector may find: the pods of one template, or a Service."""

    name: ObjectName
    labels: Mapping[str, str]
    subject: PodSource | Service

    @classmethod
    def of(cls, subject: PodSource | Service) -> Candidate:
        name = subject.name if isinstance(subject, PodSource) else ObjectName.of(subject)
        return cls(name, subject.labels, subject)

    @property
    def description(self) -> str:
        """Words such as "the pods of Deployment shop/web" or "Service shop/web"."""
        is_workload = isinstance(self.subject, PodSource) and self.name.kind != Pod.kind_name
        return f"the pods of {self.name}" if is_workload else str(self.name)

    def may_be_selected_by(self, selector: LabelSelector) -> bool:
        """Return whether the selector matches, also with labels that only some pods are given."""
        if may_match(selector, self.labels):
            return True
        if not isinstance(self.subject, PodSource) or isinstance(self.subject.item, Pod):
            return False
        pods = self.subject.pods
        # What the first pod has and `labels` lacks is what the change takes away.
        taken_away = pods[0].labels.keys() - self.labels.keys() if pods else set()
        for pod in pods:
            kept = {key: value for key, value in pod.labels.items() if key not in taken_away}
            if may_match(selector, {**kept, **self.subject.template.metadata.labels}):
                return True
        return False


def brings_new_pods(changed: ChangedObject) -> bool:
    """Return whether a selector may find pods that it has not found before."""
    old, new = changed.old, changed.new
    if isinstance(old, Workload) and isinstance(new, Workload) and new.replicas > old.replicas == 0:
        return True
    return new is not None and changed.changes_pod_labels


def pod_candidates(
    cluster: LinkedCluster, namespace: str, selector: LabelSelector | None = None
) -> Iterator[Candidate]:
    """Yield the pods of a namespace that a selector finds, or all, unless they are switched off."""
    for source in cluster.selected_by(namespace, selector.match_labels if selector else {}):
        if not source.is_switched_off and may_match(selector, source.labels):
            yield Candidate.of(source)


def service_candidates(
    cluster: LinkedCluster, namespace: str, selector: LabelSelector | None = None
) -> Iterator[Candidate]:
    """Yield the Services of a namespace that a selector finds, or all, unless their app is off."""
    for service in cluster.objects(Service, namespace):
        if not may_match(selector, service.labels):
            continue
        backends = backends_of(service, cluster)
        if not (backends and all(source.is_switched_off for source in backends)):
            yield Candidate.of(service)


def backends_of(service: Service, cluster: LinkedCluster) -> Sequence[PodSource]:
    """Return the pods that a Service selects; none if it has no selector."""
    selector = service.spec.selector
    return cluster.selected_by(service.namespace, selector) if selector else ()


def selector_link(owner: ObjectName, found: Candidate | None) -> Link:
    """Return the link of the selector of `owner`, which finds at least `found`, or nothing."""
    source = LinkEnd(owner, SuspectField(_SELECTOR_PATH[:2]))
    if found is None:
        return Link(owner, source, None, LinkState.BROKEN)
    return Link(owner, source, LinkEnd(found.name), LinkState.HOLDS)


def has_name_of(owner: ObjectName, other: ObjectName) -> bool:
    """Return whether two objects are named for the same app, as web-pdb and web are."""
    return _app_words(owner.name) == _app_words(other.name)


def _app_words(name: str) -> list[str]:
    return [word for word in name.split("-") if word not in _ROLE_WORDS]


class EmptySelector(NamedTuple):
    """The selector of a budget or a monitor that finds nothing after a change."""

    owner: ObjectName
    selector: LabelSelector
    old_selector: LabelSelector | None
    """The selector before the change; None if its object is new."""
    earlier_targets: Iterable[Candidate]
    """What `old_selector` found before the change."""
    candidates: Sequence[Candidate]
    """All that is in the selector's reach after the change."""

    def explain(self, change: LinkedChange, verb: str) -> BrokenLink | None:
        """Return how the selector misses its target; None if it has none that it should find.

        `verb` says what the owner does with its target, such as "protect".
        """
        if any(candidate.may_be_selected_by(self.selector) for candidate in self.candidates):
            return None
        earlier_names = {target.name for target in self.earlier_targets}
        targets = [candidate for candidate in self.candidates if candidate.name in earlier_names]
        negation = "no longer" if targets else "not"
        if not targets and self.owner in change.written:
            # The selector is new, or its workload is created again under another kind or name.
            targets = [each for each in self.candidates if self._comes_with(each, change)]
        if not targets:
            return None
        target = targets[0]
        keys = self._unmatched_keys(target)
        is_pods = isinstance(target.subject, PodSource)
        is_template = isinstance(target.subject, PodSource) and target.name.kind != Pod.kind_name
        holder = ("spec", "template") if is_template else ()
        labels_path = *holder, "metadata", "labels"
        selector_path = (*_SELECTOR_PATH, keys[0]) if keys else _SELECTOR_PATH[:2]
        source = LinkEnd(self.owner, SuspectField(selector_path))
        return BrokenLink(
            tuple(self._repairs(targets)),
            source=source,
            target=LinkEnd(target.name, SuspectField(labels_path)),
            stayed_behind=source,
            clause=f"{without_api_group(self.owner)} would {negation} {verb} {target.description}",
            cause=self._mismatch(target, "the pods have" if is_pods else "the Service has"),
        )

    def _comes_with(self, candidate: Candidate, change: LinkedChange) -> bool:
        """Return whether the selector is clearly meant for `candidate`, and yet misses it."""
        changed = change.changed.get(candidate.name)
        is_created = changed is not None and changed.old is None
        if not (self.old_selector is None or is_created):
            return False
        keys = self._unmatched_keys(candidate)
        is_settled = any(
            key in candidate.labels or key in _NAMING_KEYS or key.startswith(_NAMING_PREFIX)
            for key in keys
        )
        return is_settled and has_name_of(self.owner, candidate.name)

    def _unmatched_keys(self, target: Candidate) -> list[str]:
        """Return the keys of `matchLabels` that a target lacks, or has with another value."""
        wanted = self.selector.match_labels
        return [key for key in sorted(wanted) if target.labels.get(key) != wanted[key]]

    def _mismatch(self, target: Candidate, subject_and_verb: str) -> str:
        """Return a clause such as "it selects tier=front, but the pods have tier=web"."""
        keys = self._unmatched_keys(target)
        needed = [f"{key}={self.selector.match_labels[key]}" for key in keys]
        for requirement in parse_label_selector(self.selector).requirements or ():
            if not requirement.matches(target.labels):
                keys.append(requirement.key)
                needed.append(str(requirement))
        actual = [
            f"{key}={target.labels[key]}" if key in target.labels else f"no label {key}"
            for key in dict.fromkeys(keys)
        ]
        return f"it selects {join_names(needed)}, but {subject_and_verb} {join_names(actual)}"

    def _repairs(self, targets: Sequence[Candidate]) -> Iterator[Repair]:
        """Yield each new `matchLabels` that finds the targets and nothing else."""
        names = {target.name for target in targets}
        wanted = self.selector.match_labels
        for labels in _labels_to_select(wanted, targets[0]):
            selector = LabelSelector(labels, self.selector.match_expressions)
            found = {each.name for each in self.candidates if may_match(selector, each.labels)}
            if labels and found == names:
                keys = sorted({key for key, _ in labels.items() ^ wanted.items()})
                paths = ((*_SELECTOR_PATH, key) for key in keys)
                values = tuple(FieldValue(self.owner, p, labels.get(p[-1])) for p in paths)
                selected = join_names([f"{key}={value}" for key, value in labels.items()])
                action = f"make {without_api_group(self.owner)} select {selected}"
                yield Repair(values, action=action if len(values) > 1 else "")


def _labels_to_select(wanted: Mapping[str, str], target: Candidate) -> Iterator[dict[str, str]]:
    """Yield labels of a target that could replace the `wanted` ones, the most similar first."""
    labels = target.labels
    if isinstance(target.subject, PodSource):
        labels = target.subject.template.metadata.labels  # a pod's hash or name does not last
    same_keys = {key: labels[key] for key in wanted if key in labels}
    lost_values = {value for key, value in wanted.items() if key not in labels}
    renamed = {key: value for key, value in labels.items() if value in lost_values}
    yield same_keys | renamed
    item = target.subject.item if isinstance(target.subject, PodSource) else None
    # The workload's own selector also finds its old pods.
    own_selector = item.selector if isinstance(item, Workload) else None
    if own_selector is not None and own_selector.match_labels != same_keys | renamed:
        yield dict(own_selector.match_labels)
