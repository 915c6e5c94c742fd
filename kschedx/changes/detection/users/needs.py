"""Words what the users of an object lose when a change takes it, or a part of it, away."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from kschedx.base.nested_values import Address
from kschedx.base.words import inflect
from kschedx.changes.detection.links.cluster import PodSource
from kschedx.changes.detection.users.objects import Identity
from kschedx.changes.detection.users.search import Use, UserSearch, secret_made_by
from kschedx.changes.detection.users.taken import Part, Taken, labels_of
from kschedx.changes.verdicts.origin import ABOUT_USED, RiskOrigin, SuspectField
from kschedx.model.api.object_references import ObjectReference
from kschedx.model.snapshot.admission.requirements import DATA_FIELDS

_SIMULATED_USERS: Final = frozenset(
    {"HorizontalPodAutoscaler", "PersistentVolumeClaim", "ServiceAccount"}
    | {"MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"}
)
"""The kinds besides workloads for which the simulation shows what a missing object does."""
_LINKED_ROUTES: Final = ("GRPCRoute", "HTTPRoute", "Ingress")
"""The kinds whose backends the table of links judges."""


class Need(NamedTuple):
    """An object that others need, and that they lack after the change."""

    origin: RiskOrigin
    is_certain: bool = True
    is_data_loss: bool = False
    users: Sequence[Identity] = ()
    """Those who need it, if no field of theirs names the object that the change alters."""


def describe_users(users: Iterable[Identity]) -> str:
    """Return words such as "Ingress shop/store and 2 more"."""
    first, *others = dict.fromkeys(users)
    if len(others) == 1:
        return f"{first} and {others[0]}"
    return f"{first} and {len(others)} more" if others else str(first)


def describe_field(path: Address) -> str:
    """Return the path of a reference without indexes, such as "spec.tls.secretName"."""
    return ".".join(str(step) for step in path if not isinstance(step, int))


def is_judged_otherwise(user: Identity, reference: ObjectReference, kind: str) -> bool:
    """Return whether the simulation or a link judges a reference to a missing object of `kind`."""
    is_backend = user.kind in _LINKED_ROUTES and kind == "Service"
    return is_backend or user.kind in _SIMULATED_USERS or reference.path[:1] == ("roleRef",)


def needs_of(taken: Taken, search: UserSearch) -> Iterator[Need]:
    """Yield what the remaining objects lose with one thing that goes; nothing if none needs it."""
    target = search.objects.identity_in(taken.change)
    if taken.part is Part.OBJECT and target in search.made_secrets:
        return
    uses = search.selectors_of(target) if taken.part is Part.LABEL else search.uses_of(target)
    if needing := [use for use in uses if _needs(use, taken, target)]:
        yield _describe_need(taken, target, needing)
    elif taken.part in (Part.OBJECT, Part.SECRET):
        yield from _needs_of_made_secret(taken, target, search)


def _needs(use: Use, taken: Taken, target: Identity) -> bool:
    reference = use.reference
    is_simulated = use.pods is not None and not (reference.is_setting or _only_waits(use.pods))
    if reference.is_optional or is_judged_otherwise(use.user, reference, target.kind):
        return False
    match taken.part:
        case Part.OBJECT:
            return not is_simulated
        case Part.CONTENT:
            return not (is_simulated and _is_key_removed(reference.key, taken))
        case Part.KEY:
            return not is_simulated and reference.key == taken.detail
        case Part.VALUE:
            return reference.key == taken.detail
        case Part.PORT:
            return str(reference.port) == taken.detail
        case Part.SECRET:
            return False
        case Part.LABEL:
            wanted = set(reference.labels)
            old, new = (
                labels_of(v.document).items() for v in (taken.change.before, taken.change.after)
            )
            return taken.detail in dict(wanted) and wanted <= old and not wanted <= new


def _only_waits(source: PodSource) -> bool:
    """Return whether a workload has only pods without a node, for which no restart is simulated."""
    return bool(source.pods) and not any(pod.spec.node_name for pod in source.pods)


def _is_key_removed(key: str, taken: Taken) -> bool:
    """Return whether a key is gone, so that the simulation shows a pod that cannot start."""
    document = taken.change.after.document
    return bool(key) and not any(key in (document.get(field) or ()) for field in DATA_FIELDS)


def _describe_need(taken: Taken, target: Identity, uses: Sequence[Use]) -> Need:
    uses = [use for use in uses if use.is_certain] or uses
    is_certain = taken.is_certain and uses[0].is_certain
    users = describe_users(use.user for use in uses)
    lose = f"{users} {'would' if is_certain else 'may'} lose"
    is_one = len({use.user for use in uses}) == 1
    first = uses[0]
    place = describe_field(first.reference.path).removesuffix(".name")
    named = f"its field {place} names it" if place and first.pods is None and is_one else ""
    if first.reference.is_setting and first.pods:
        named = "an argument or a variable has its name"
    detail = taken.detail
    fields: tuple[SuspectField, ...] = ()
    match taken.part:
        case Part.OBJECT:
            lost = (
                target
                if target.name
                else f"{inflect(1 if is_one else 2, 'its', 'their')} {target.kind}"
            )
            clause, cause = f"{lose} {lost}, which the change deletes", named
        case Part.CONTENT:
            clause = f"{lose} all content of {target}"
            cause = f"the change empties {f'its only key, {detail}' if detail else 'it'}"
        case Part.VALUE:
            clause, cause = (
                f"{lose} the value of the key {detail} in {target}",
                "the change empties it",
            )
        case Part.KEY:
            clause, cause = f"{lose} the key {detail} of {target}, which the change removes", named
        case Part.PORT:
            what = "listener" if target.kind == "Gateway" else "port"
            clause = f"{lose} the {what} {detail} of {target}, which the change removes"
            cause = named
        case _:
            clause = f"{users} would no longer select {target}"
            cause = f"its field {place} asks for the label {detail} as it is now"
            fields = (SuspectField(("metadata", "labels", detail)),)
    if taken.part in (Part.CONTENT, Part.VALUE):
        fields = tuple(SuspectField((field, detail)) for field in DATA_FIELDS if detail)
    about = " ".join(filter(None, (ABOUT_USED, taken.part.name.lower(), detail)))
    origin = RiskOrigin(taken.change.name, clause, cause, suspect_fields=fields, about=about)
    return Need(origin, is_certain)


def _needs_of_made_secret(taken: Taken, maker: Identity, search: UserSearch) -> Iterator[Need]:
    """Yield the need for a Secret whose Certificate or the like goes, or makes another one."""
    secret = secret_made_by(maker, search.objects.earlier.get(maker, {}))
    if secret is None or secret in search.made_secrets:
        return
    if secret.shown_name in search.objects.changes:
        return  # the change writes or deletes the Secret itself
    if users := [use.user for use in search.uses_of(secret) if not use.reference.is_optional]:
        clause = f"{describe_users(users)} may lose {secret}"
        cause = f"{maker} would no longer make and renew it"
        if taken.change.is_deleted:
            cause = f"the change deletes {maker}, which makes and renews it"
        yield Need(
            RiskOrigin(taken.change.name, clause, cause, about=f"{ABOUT_USED} secret"),
            is_certain=False,
            users=users,
        )
