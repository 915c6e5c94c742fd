"""Lists the programs that run in a cluster, and guesses by name which one a pod waits for.

A program is a workload with its pods, such as a CSI driver's DaemonSet. If a pod waits for a volume
from `ebs.csi.aws.com`, the answer should point at the program that provides it. Kubernetes records
no such link, so `word_scores` compares the words of that name with each program's name, labels,
namespace and images.
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from itertools import pairwise
from typing import Final

from kschedx.base.caching import cached_for_last
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.names import relative_name
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    is_one_per_node,
    pods_by_owner,
    top_controller_of,
    workload_kind,
)
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.model.snapshot.retired import without_retired
from kschedx.model.snapshot.snapshot import Snapshot

_APP_LABELS: Final = ("k8s-app", "app", "app.kubernetes.io/name", "component")
_RELEASE_LABELS: Final = ("app.kubernetes.io/instance", "app.kubernetes.io/part-of", "release")
_COMMON_WORDS_TEXT: Final = """
    admission agent ai alpha api app apps batch beta block cloud cluster cni com controller csi
    daemon default dev device disk driver enabled file for init io k8s kube kubernetes manager
    mutate net node not operator org plugin pod probe provisioner ready scheduler service sh sigs
    startup storage system taint validate wait webhook x
    amazon amazonaws aws azure docker eks gcr ghcr gke google microsoft quay registry
    blocked check feature gate hold placement present runtime starting version
"""
COMMON_WORDS: Final = frozenset(_COMMON_WORDS_TEXT.split())
"""Words that many unrelated products have in their names."""
_AUXILIARY_NAME: Final = lazy_compile(
    r"\b(dashboard|ui|console|exporter|metrics|monitor|docs|demo|example|test|guard|envoy"
    r"|logs?|logger|logging|forwarder|collector|reporter|audit)\b"
)
"""Matches the names of a product's side components, on which its other parts do not depend."""
_CONTROLLER_NAME: Final = lazy_compile(
    r"controller|operator|manager|provisioner|csi|scheduler|webhook"
)
"""Matches the names of programs that serve the cluster, unlike a company's own applications."""
_MAX_NAMESPACES: Final = 3
"""A word that occurs in more namespaces than this is the name of a company, not of a product."""
_MIN_PREFIX: Final = 4
"""The number of letters from which the start of a word identifies that word, such as "kata"."""


class Program(Record, dict=True):
    """A workload with its pods. Pods whose workload was not read, and static pods, count too."""

    kind: str
    namespace: str
    name: str
    workload: Workload | None
    """The workload object; None if it was not read, or if the pods have none."""
    pods: Sequence[Pod]

    @property
    def per_node(self) -> bool:
        return workload_kind(self.kind).one_per_node

    @property
    def runs_once(self) -> bool:
        return workload_kind(self.kind).runs_to_completion

    @property
    def example_pod(self) -> Pod:
        """One of the program's pods. If it has none, a pod that is made from its template."""
        if self.pods or self.workload is None:
            return self.pods[0]
        return Pod(metadata=self.workload.template.metadata, spec=self.workload.template.spec)

    @cached_property
    def names(self) -> tuple[str, ...]:
        """The program's name, followed by the values of its app labels."""
        return self.name, *filter(None, map(self.example_pod.labels.get, _APP_LABELS))

    @cached_property
    def images(self) -> str:
        """The images of the program's containers, without tags or digests, joined by spaces."""
        spec = self.example_pod.spec
        containers = (*spec.init_containers, *spec.containers)
        return " ".join(
            re.sub(r"(:[^/]*|@.*)$", "", container.image) for container in containers
        ).lower()

    @cached_property
    def context_text(self) -> str:
        """The text that hints at the program, besides its names: namespace, images and containers.

        A company's name is in the registry and the path of all its images. So these parts of an
        image count only for a program that runs on every node or is named like a controller.
        """
        spec = self.example_pod.spec
        is_infrastructure = self.per_node or _CONTROLLER_NAME.search(self.name)
        containers = (container.name for container in (*spec.init_containers, *spec.containers))
        images = self.images if is_infrastructure else re.sub(r"\S*/", "", self.images)
        return " ".join((self.namespace, images, *containers))

    @property
    def releases(self) -> set[str]:
        """The likely names of the installation, such as a Helm release, that includes the program.

        They are the values of its release labels and app labels, and the first word of its name.
        """
        items = filter(None, (self.example_pod, self.workload))
        release_names = {
            item.metadata.labels.get(key, "") for item in items for key in _RELEASE_LABELS
        }
        app_names = self.names[1:]
        first_word = self.name.partition("-")[0]
        return {*release_names, *app_names, first_word} - {""}

    @property
    def is_auxiliary(self) -> bool:
        """Whether the name is that of a side component, such as a dashboard or an exporter."""
        return _AUXILIARY_NAME.search(self.name) is not None

    def is_made_by(self, group: str) -> bool:
        """Return whether a resource of the API group controls the program's workload or pods."""
        owners = (
            member.metadata.controller for member in (self.workload, self.example_pod) if member
        )
        return any(owner and owner.api_version.startswith(f"{group}/") for owner in owners)

    def title(self, namespace: str = "") -> str:
        """Return the kind and name, such as "DaemonSet kube-system/cilium".

        The program's namespace is left out if it equals `namespace`.
        """
        return f"{self.kind} {relative_name(f'{self.namespace}/{self.name}', namespace)}"

    def weight_of(self, word: str) -> int:
        """Return 2 if the word is in `names`, 1 if it is only in `context_text`, and else 0."""
        if has_word(" ".join(self.names), word):
            return 2
        return 1 if has_word(self.context_text, word) else 0

    def is_known_as(self, identity: str) -> bool:
        """Return whether a Lease's holder, an event's source or a field manager is this program."""
        # An identity is often a pod's name: the workload's name with a ReplicaSet's hash, a random
        # suffix or an ordinal. A Lease's holder may join it to an ID with "_".
        pod_name_pattern = (
            rf"(^|_){re.escape(self.name)}(-[a-z0-9]{{6,10}})?(-[a-z0-9]{{5}}|-\d+)?(_|$)"
        )
        return self.name in identity and re.search(pod_name_pattern, identity) is not None


def words_in(text: str) -> list[str]:
    """Split a name or a key into its words."""
    return re.findall(r"[a-z0-9]+", text.lower())


def has_word(text: str, word: str) -> bool:
    """Return whether `text` has `word`, also shortened, hyphenated or as part of a longer word.

    For example, "cert-manager" has the word "certmanager", and "longhornio" has "longhorn".
    """
    if word[:2] not in text:  # every match contains these letters, and this test is much faster
        return False
    parts = words_in(text)
    for part, next_part in pairwise((*parts, "")):
        if word in (part, part + next_part):  # one part, or two that a separator splits
            return True
        if len(word) >= _MIN_PREFIX and part.endswith(word):
            return True
        if part in COMMON_WORDS:
            continue  # sharing only a beginning with a word such as "kube" proves nothing
        if len(word) >= _MIN_PREFIX - 1 and part.startswith(word):
            return True
        if len(part) >= _MIN_PREFIX and word.startswith(part):
            return True
    return False


def word_scores(name: str, programs: Sequence[Program], asker: Pod) -> dict[int, int]:
    """Score how likely each program is to be the one behind `name`, by the words that they share.

    `name` is what the pod `asker` waits for, such as a driver or the key of a taint. The result
    maps positions in `programs` to scores, and omits the programs that do not match at all.
    """
    factors = _word_factors(name)
    has_domain = "." in name.partition("/")[0]
    asker_program = Program("", asker.namespace, asker.name, None, [asker])
    asker_text = " ".join((*asker_program.names, asker_program.context_text, asker_program.images))
    asker_is_infrastructure = is_one_per_node(asker) or re.search("csi|provisioner", asker.name)

    exact_names = (name, f"{name}-scheduler")
    scores = Counter(index for index, program in enumerate(programs) if program.name in exact_names)
    for word, factor in factors.items():
        if word in COMMON_WORDS or word.isdecimal():
            continue
        # A word that the waiting pod has too is probably the name of the user's own company or
        # application. That does not hold if the pod may itself be a part of the product, nor for
        # the word that names the product, which has the factor 2.
        is_askers_word = factor <= 1 and has_word(asker_text, word) and not asker_is_infrastructure
        if not (is_askers_word and has_domain):
            scores += _score_word(word, factor, programs)
    # Among the programs that match, even a common word of the program's name counts, such as
    # "disk" in disk.csi.example.com.
    for word in factors:
        scores.update([index for index in scores if has_word(programs[index].name, word)])
    return scores


def _word_factors(name: str) -> dict[str, int]:
    """Return how much each word of a name like "product.vendor.com/feature" says about its owner.

    The product has the factor 2, and the vendor 1. The feature has 0, or 1 if the domain consists
    only of common words, as "node.kubernetes.io" does.
    """
    domain, _, feature = name.partition("/")
    without_top_level = domain.split(".")[:-1] or [domain]
    *product, vendor = without_top_level
    is_generic_domain = COMMON_WORDS.issuperset(words_in(domain))
    factors = dict.fromkeys(words_in(feature), 1 if is_generic_domain else 0)
    factors |= dict.fromkeys(words_in(" ".join(product)), 2)
    factors |= dict.fromkeys(words_in(vendor), 1)
    return factors


def _score_word(word: str, factor: int, programs: Sequence[Program]) -> Counter[int]:
    """Return the points that one word gives to the programs, by their positions.

    A word with the factor 0 counts only in a program's names. A word that occurs in many
    namespaces gives no points.
    """
    points: Counter[int] = Counter()
    namespaces: set[str] = set()
    for index, program in enumerate(programs):
        weight = program.weight_of(word)  # 2 in its names, 1 only in its context, else 0
        if weight:
            points[index] = weight * factor if factor else weight - 1
        if weight or has_word(program.images, word):
            namespaces.add(program.namespace)
    return points if len(namespaces) <= _MAX_NAMESPACES else Counter()


def neighbours_of(pod: Pod, snapshot: Snapshot) -> Iterator[tuple[Program, bool]]:
    """Yield the other programs in the pod's namespace, each with a flag.

    The flag says whether the program seems to have been installed together with the pod.
    """
    programs_of_pod: list[Program] = []
    neighbours: list[Program] = []
    for program in programs_of(snapshot):
        if program.namespace != pod.namespace:
            continue
        if any(member.key == pod.key for member in program.pods):
            programs_of_pod.append(program)
        else:
            neighbours.append(program)
    releases = {release for program in programs_of_pod for release in program.releases}
    for neighbour in neighbours:
        yield neighbour, not releases.isdisjoint(neighbour.releases)


@cached_for_last
def programs_of(snapshot: Snapshot) -> list[Program]:
    """Return all programs of a cluster, sorted by namespace and name."""
    by_owner = pods_by_owner(snapshot)
    programs = _programs_of_workloads(snapshot, by_owner)
    bare_pods: dict[Owner, list[Pod]] = {}
    for owner, pods in by_owner.items():
        if owner is None or owner.kind == "Node":
            for pod in pods:
                # A static pod, which its Node owns, has the node's name as a suffix. Without the
                # suffix, the copies on all nodes form one program.
                name = pod.name.removesuffix(f"-{pod.spec.node_name}") if owner else pod.name
                bare_pods.setdefault(Owner("pod", pod.namespace, name), []).append(pod)
        elif owner not in programs:
            # Any other owner of pods is a program too, except a ReplicaSet that has a controller.
            is_replica_set = workload_kind(owner.kind).holds_one_revision
            top = top_controller_of(pods[0], snapshot) if is_replica_set else None
            if top is None or top.kind == owner.kind:
                programs[owner] = Program(*owner, None, pods)
    programs |= {owner: Program(*owner, None, pods) for owner, pods in bare_pods.items()}
    return sorted(
        programs.values(), key=lambda program: (program.namespace, program.name, program.kind)
    )


def _programs_of_workloads(
    snapshot: Snapshot, by_owner: Mapping[Owner | None, Sequence[Pod]]
) -> dict[Owner, Program]:
    """Return a program for each workload in the snapshot, except ReplicaSets with a controller."""
    programs: dict[Owner, Program] = {}
    for kind in WORKLOADS:
        for workload in without_retired(snapshot, kind).values():
            if not (workload.holds_one_revision and workload.metadata.controller):
                owner = Owner.of(workload)
                programs[owner] = Program(*owner, workload, by_owner.get(owner, ()))
    return programs


@cached_for_last
def long_running_programs(snapshot: Snapshot) -> list[Program]:
    """Return the programs that keep running, unlike Jobs."""
    return [program for program in programs_of(snapshot) if not program.runs_once]
