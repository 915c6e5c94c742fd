"""The programs that run in a cluster, and how well their names match what a pod waits for."""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from operator import add
from typing import Final

from kschedx.base.caching import cached_for_last
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, cached_property
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.names import relative_name
from kschedx.model.cluster.ownership import (
    Owner,
    is_one_per_node,
    pods_by_owner,
    top_controller_of,
    workload_kind,
)
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot

_APP_LABELS: Final = ("k8s-app", "app", "app.kubernetes.io/name", "component")
_RELEASE_LABELS: Final = ("app.kubernetes.io/instance", "app.kubernetes.io/part-of", "release")
_COMMON: Final = """
    admission agent ai alpha api app apps batch beta block cloud cluster cni com controller csi
    daemon default dev device disk driver enabled file for init io k8s kube kubernetes manager
    mutate net node not operator org plugin pod probe provisioner ready scheduler service sh sigs
    startup storage system taint validate wait webhook x
    amazon amazonaws aws azure docker eks gcr ghcr gke google microsoft quay registry
    blocked check feature gate hold placement present runtime starting version
"""
COMMON_WORDS: Final = frozenset(_COMMON.split())
"""Words that many unrelated products have in their names."""
_AUXILIARY: Final = lazy_compile(
    r"\b(dashboard|ui|console|exporter|metrics|monitor|docs|demo|example|test|guard|envoy"
    r"|logs?|logger|logging|forwarder|collector|reporter|audit)\b"
)
"""Matches the parts of a product on which none of its other parts depend."""
_SERVES: Final = lazy_compile(r"controller|operator|manager|provisioner|csi|scheduler|webhook")
_MAX_NAMESPACES: Final = 3
"""A word that occurs in more namespaces than this is the name of a company, not of a product."""
_MIN_PREFIX: Final = 4
"""The number of letters from which the start of a word still identifies it, as kata does."""


class Program(Record, dict=True):
    """A workload with its pods. Pods whose workload was not read, and static pods, count too."""

    kind: str
    namespace: str
    name: str
    workload: Workload | None
    pods: Sequence[Pod]

    @property
    def per_node(self) -> bool:
        return workload_kind(self.kind).one_per_node

    @property
    def runs_once(self) -> bool:
        return workload_kind(self.kind).runs_to_completion

    @property
    def example(self) -> Pod:
        """One of its pods, or else one made from its template."""
        if self.pods or self.workload is None:
            return self.pods[0]
        return Pod(metadata=self.workload.template.metadata, spec=self.workload.template.spec)

    @cached_property
    def names(self) -> tuple[str, ...]:
        """Its own name and its app labels."""
        return self.name, *filter(None, map(self.example.labels.get, _APP_LABELS))

    @cached_property
    def images(self) -> str:
        """The images of its containers, without their tags."""
        spec = self.example.spec
        containers = (*spec.init_containers, *spec.containers)
        return " ".join(
            re.sub(r"(:[^/]*|@.*)$", "", container.image) for container in containers
        ).lower()

    @cached_property
    def surroundings(self) -> str:
        """Its namespace, and the names of its containers and of their images.

        A company's name is in the registry and the path of all its images, so these count only for
        an agent or a controller.
        """
        spec = self.example.spec
        serves = self.per_node or _SERVES.search(self.name)
        containers = (container.name for container in (*spec.init_containers, *spec.containers))
        images = self.images if serves else re.sub(r"\S*/", "", self.images)
        return " ".join((self.namespace, images, *containers))

    @property
    def releases(self) -> set[str]:
        """The names of what it was installed with: from its labels, and the start of its name."""
        items = filter(None, (self.example, self.workload))
        named = {item.metadata.labels.get(key, "") for item in items for key in _RELEASE_LABELS}
        return {*named, *self.names[1:], self.name.partition("-")[0]} - {""}

    @property
    def is_auxiliary(self) -> bool:
        return _AUXILIARY.search(self.name) is not None

    def is_made_by(self, group: str) -> bool:
        """Return whether a resource of this API group controls it."""
        owners = (member.metadata.controller for member in (self.workload, self.example) if member)
        return any(owner and owner.api_version.startswith(f"{group}/") for owner in owners)

    def title(self, namespace: str = "") -> str:
        """Return its kind and name, such as "DaemonSet kube-system/cilium", without `namespace`."""
        return f"{self.kind} {relative_name(f'{self.namespace}/{self.name}', namespace)}"

    def weight_of(self, word: str) -> int:
        """Return 2 if the word is in its names, 1 if it is in its surroundings, and else 0."""
        return 2 if has_word(" ".join(self.names), word) else int(has_word(self.surroundings, word))

    def is_known_as(self, identity: str) -> bool:
        """Return whether a Lease's holder, an event's source or a field manager is this program."""
        generated = rf"(^|_){re.escape(self.name)}(-[a-z0-9]{{6,10}})?(-[a-z0-9]{{5}}|-\d+)?(_|$)"
        return self.name in identity and re.search(generated, identity) is not None


def words_in(text: str) -> list[str]:
    """Split a name or a key into its words."""
    return re.findall(r"[a-z0-9]+", text.lower())


def has_word(text: str, word: str) -> bool:
    """Return whether a text has the word, also shortened, hyphenated or inside a longer one."""
    if word[:2] not in text:  # much faster than the rest
        return False
    words = words_in(text)
    return any(
        word in (part, joined)
        or (len(word) >= _MIN_PREFIX - 1 and part.startswith(word) and part not in COMMON_WORDS)
        or (len(word) >= _MIN_PREFIX and part.endswith(word))
        or (len(part) >= _MIN_PREFIX and word.startswith(part) and part not in COMMON_WORDS)
        for part, joined in zip(words, map(add, words, (*words[1:], "")), strict=False)
    )


def word_scores(name: str, programs: Sequence[Program], asker: Pod) -> dict[int, int]:
    """Return how well the words of a key or driver match the programs, by their position.

    In "product.vendor.com/feature", the product says most. The feature counts only in a program's
    name, unless the domain names nobody. A word that many programs have, or `asker`, links nothing.
    """
    domain, _, feature = name.partition("/")
    *product, vendor = domain.split(".")[:-1] or [domain]
    factors = dict.fromkeys(words_in(feature), int(COMMON_WORDS.issuperset(words_in(domain))))
    factors |= dict.fromkeys(words_in(" ".join(product)), 2) | dict.fromkeys(words_in(vendor), 1)
    as_program = Program("", asker.namespace, asker.name, None, [asker])
    ours = " ".join((*as_program.names, as_program.surroundings, as_program.images))
    may_be_actor = is_one_per_node(asker) or re.search("csi|provisioner", asker.name)
    same = (name, f"{name}-scheduler")
    scores = Counter(n for n, each in enumerate(programs) if each.name in same)
    for word, factor in factors.items():
        is_ours = factor <= 1 and has_word(ours, word) and not may_be_actor
        if word in COMMON_WORDS or word.isdecimal() or (is_ours and "." in domain):
            continue
        weights = {n: weight for n, each in enumerate(programs) if (weight := each.weight_of(word))}
        users = (o for n, o in enumerate(programs) if n in weights or has_word(o.images, word))
        if len({each.namespace for each in users}) <= _MAX_NAMESPACES:
            scores += Counter({n: w * factor if factor else w - 1 for n, w in weights.items()})
    for word in factors:  # such as "disk" in disk.csi.example.com
        scores.update([n for n in scores if has_word(programs[n].name, word)])
    return scores


def neighbours_of(pod: Pod, snapshot: Snapshot) -> Iterator[tuple[Program, bool]]:
    """Yield the other programs of a pod's namespace, and whether each is of the same release."""
    programs = [program for program in programs_of(snapshot) if program.namespace == pod.namespace]
    ours = [program for program in programs if any(each.key == pod.key for each in program.pods)]
    releases = {release for member in ours for release in member.releases}
    for program in programs:
        if not any(program is member for member in ours):
            yield program, not releases.isdisjoint(program.releases)


@cached_for_last
def programs_of(snapshot: Snapshot) -> list[Program]:
    """Return all programs of a cluster, sorted by namespace and name."""
    by_owner = pods_by_owner(snapshot)
    found: dict[Owner, Program] = {}
    for kind in WORKLOADS:
        for item in snapshot.all(kind).values():
            if not (item.holds_one_revision and item.metadata.controller):
                as_owner = Owner.of(item)
                found[as_owner] = Program(*as_owner, item, by_owner.get(as_owner, ()))
    alone: dict[Owner, list[Pod]] = {}
    for owner, pods in by_owner.items():
        if owner is None or owner.kind == "Node":
            for pod in pods:
                name = pod.name.removesuffix(f"-{pod.spec.node_name}") if owner else pod.name
                alone.setdefault(Owner("pod", pod.namespace, name), []).append(pod)
        elif owner not in found:
            is_revision = workload_kind(owner.kind).holds_one_revision
            top = top_controller_of(pods[0], snapshot) if is_revision else None
            if top is None or top.kind == owner.kind:
                found[owner] = Program(*owner, None, pods)
    found |= {owner: Program(*owner, None, pods) for owner, pods in alone.items()}
    return sorted(
        found.values(), key=lambda program: (program.namespace, program.name, program.kind)
    )


@cached_for_last
@cached_for_last
def lasting_programs(snapshot: Snapshot) -> list[Program]:
    """Return the programs that keep running, unlike Jobs."""
    return [program for program in programs_of(snapshot) if not program.runs_once]
