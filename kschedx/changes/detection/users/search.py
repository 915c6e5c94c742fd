"""`UserSearch`: finds the objects that name another object, by an index of all their references."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final, NamedTuple

from kschedx.base.nested_values import split_path, text_at
from kschedx.base.record import Record, field
from kschedx.changes.detection.links.cluster import LinkedCluster, PodSource
from kschedx.changes.detection.net_changes import document_of
from kschedx.changes.detection.users.objects import Identity, ObjectsAfter
from kschedx.model.api.object_references import ObjectReference, references_in
from kschedx.model.api.schema import Value
from kschedx.model.api.served_kinds import served_kinds
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.custom_resources import SECRET_NAMES, secret_name_field
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS, requirements_of
from kschedx.model.snapshot.admission.unread_fields import service_account_of
from kschedx.model.snapshot.kinds import POD_OWNERS
from kschedx.model.snapshot.served_api import built_in_kind
from kschedx.replay.apiserver.objects.version import Knowledge

_NAMED_FROM_ANY_POD: Final = ("PriorityClass", "RuntimeClass", "StorageClass")
"""The cluster-scoped kinds that the pods of all namespaces can name."""
_USUAL_TARGETS: Final = (*CONFIG_KINDS, "Service")
"""The built-in kinds that a field may mean if it does not say which."""


class Use(NamedTuple):
    """One field with which an object names another."""

    user: Identity
    reference: ObjectReference
    pods: PodSource | None = None
    """The pods that the user is or makes; None for any other object."""
    is_certain: bool = True
    """False if the field may mean another object of the same name."""


class UserSearch(Record, dict=True):
    """Searches the objects that remain after a change."""

    objects: ObjectsAfter
    pods: LinkedCluster
    """The cluster after the change, for its workloads."""
    namespaces_to_ask: Collection[str] = ()
    """The namespaces in which a live cluster is asked for the ConfigMaps that running pods name."""
    _uses_of_pods: dict[str, Mapping[str, Sequence[Use]]] = field(default_factory=dict)
    _kinds_by_word: dict[tuple[str, str], Collection[str]] = field(default_factory=dict)

    def uses_of(self, target: Identity) -> list[Use]:
        """Return the fields that name an object, or any of its kind if its name is empty."""
        namespaces: Iterable[str] = filter(None, [target.namespace])
        if target.kind in _NAMED_FROM_ANY_POD:
            namespaces = self.pods.namespaces_with(*POD_OWNERS)
        indexes = *map(self._index_of_pods, namespaces), self._index
        names = (
            (target.name,) if target.name else {name for each in indexes for name in each if name}
        )
        candidates = (
            use for index in indexes for name in sorted(names) for use in index.get(name, ())
        )
        return list(filter(None, (self._as_use_of(target, use) for use in candidates)))

    def selectors_of(self, target: Identity) -> list[Use]:
        """Return the selectors that choose among the objects of the kind of `target`."""
        uses = self._index.get("", ())
        return [use for use in uses if target.kind in self.kinds_of(use.user, use.reference)]

    def _as_use_of(self, target: Identity, use: Use) -> Use | None:
        """Return a use whose field has the right name, if it can mean `target`."""
        user, reference = use.user, use.reference
        namespace = reference.namespace or user.namespace
        if user == target or (target.namespace and namespace not in ("", target.namespace)):
            return None
        if reference.group not in (None, target.group, target.group or "core"):
            return None
        kinds = self.kinds_of(user, reference)
        if kinds:
            is_possible = target.kind in kinds
        elif reference.key or reference.is_setting:
            is_possible = reference.may_be_any_kind and target.kind in CONFIG_KINDS
        else:
            is_usual = target.is_custom or target.kind in _USUAL_TARGETS
            is_possible = reference.may_be_any_kind and is_usual
        # An object without a namespace may mean that of its controller, which is not known.
        is_placed = bool(namespace) or not target.namespace
        is_certain = len(kinds) == 1 and is_placed and not reference.is_setting
        return use._replace(is_certain=is_certain) if is_possible else None

    def kinds_of(self, user: Identity, reference: ObjectReference) -> Collection[str]:
        """Return the kinds that a field is known to mean; none if its name does not tell."""
        if reference.kind or not reference.word:
            return (reference.kind,) if reference.kind else ()
        key = user.group, reference.word
        if key not in self._kinds_by_word:
            self._kinds_by_word[key] = self._kinds_called(*key)
        return self._kinds_by_word[key]

    def _kinds_called(self, group: str, word: str) -> Collection[str]:
        """Return Secret for "tlssecret", or else the group's own SecretStore for "store"."""
        in_word = {kind for _, kind in self.known_kinds if word.endswith(kind.lower())}
        if in_word:
            return (max(sorted(in_word), key=len),)
        own = (kind for each, kind in self.known_kinds if each == group)
        return sorted(kind for kind in own if kind.lower().endswith(word))

    @cached_property
    def known_kinds(self) -> Collection[tuple[str, str]]:
        """The API group and the name of each kind that is built in, defined or seen."""
        built_in = ((version.rpartition("/")[0], kind) for version, kind in served_kinds())
        changed = map(self.objects.identity_in, self.objects.changes.values())
        seen = ((each.group, each.kind) for each in (*self.objects.earlier, *changed))
        return {*built_in, *seen, *self.objects.custom_kinds}

    @cached_property
    def made_secrets(self) -> Collection[Identity]:
        """The Secrets that a remaining object makes, and would make again."""
        made = (secret_made_by(*each) for each in self.objects.remaining.items())
        return set(filter(None, made))

    @cached_property
    def _index(self) -> Mapping[str, Sequence[Use]]:
        return _by_name(
            Use(user, reference)
            for user, document in self.objects.remaining.items()
            for reference in needs_in(user, document)
        )

    def _index_of_pods(self, namespace: str) -> Mapping[str, Sequence[Use]]:
        if namespace not in self._uses_of_pods:
            sources = self.pods.pod_sources(namespace)
            uses = [
                Use(Identity("", *source.name.as_tuple), reference, source)
                for source in sources
                if not (source.is_switched_off or source.index)
                for reference in self._references_of_pods(source)
            ]
            fetched = (
                self._uses_of_settings(uses, namespace)
                if namespace in self.namespaces_to_ask
                else ()
            )
            self._uses_of_pods[namespace] = _by_name((*uses, *fetched))
        return self._uses_of_pods[namespace]

    def _uses_of_settings(self, uses: Iterable[Use], namespace: str) -> Iterator[Use]:
        """Yield the names in the ConfigMaps that running pods get as an argument or a variable."""
        named = (use.reference for use in uses if use.pods and use.pods.pods)
        names = sorted(
            {each.name for each in named if each.is_setting and each.word == "configmap"}
        )
        users = [Identity("", "ConfigMap", namespace, name) for name in names]
        users = [user for user in users if user.shown_name not in self.objects.changes]
        kind = built_in_kind("v1", "ConfigMap")
        assert kind is not None
        found = self.objects.cluster.api.fetch([(kind, namespace, user.name) for user in users])
        for user, document in zip(users, found, strict=True):
            if isinstance(document, dict):
                yield from (Use(user, reference) for reference in references_in(document))

    def _references_of_pods(self, source: PodSource) -> Iterator[ObjectReference]:
        """Yield the references of a template. A snapshot file has some of them only as facts."""
        cluster = self.objects.cluster
        change = self.objects.changes.get(ObjectName.of(source.item))
        document = change.after.document if change else document_of(source.item, cluster)
        if change and change.after.known_fields is not Knowledge.WHOLE:
            document = dict(change.requested_object.manifest or document)
        required = requirements_of(source.item, cluster) or ()
        needed = {(each.kind.lower(), each.name) for each in required}
        for reference in references_in(document):
            # A volume that no container mounts is not needed.
            is_idle = "volumes" in reference.path and reference.word in ("configmap", "secret")
            if not (is_idle and (reference.word, reference.name) not in needed):
                yield reference
        for each in required:
            yield ObjectReference((), each.name, kind=each.kind, key=each.key)
        if account := service_account_of(source.item, cluster):
            yield ObjectReference((), account, kind="ServiceAccount")


def needs_in(user: Identity, document: Value) -> Iterator[ObjectReference]:
    """Yield the references of an object, without the name of a Secret that it makes itself."""
    output = split_path(secret_name_field(user.group, user.kind))
    return (reference for reference in references_in(document) if reference.path != output)


def secret_made_by(maker: Identity, document: Value) -> Identity | None:
    """Return the Secret that an object such as a Certificate makes; None if it makes none."""
    path = secret_name_field(maker.group, maker.kind)
    name = text_at(document, path) or (maker.name if maker[:2] in SECRET_NAMES else "")
    namespace = text_at(document, f"{path.rpartition('.')[0]}.namespace") or maker.namespace
    return Identity("", "Secret", namespace, name) if name else None


def _by_name(uses: Iterable[Use]) -> Mapping[str, Sequence[Use]]:
    index = defaultdict[str, list[Use]](list)
    for use in uses:
        index[use.reference.name].append(use)
    return dict(index)
