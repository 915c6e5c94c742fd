"""Evaluates the expressions of a ValidatingAdmissionPolicy for one request.

The API server adds defaults before a policy sees an object, and kschedx knows neither all of them,
nor the user, nor the policy's parameters. So an expression that asks for one of these has no
result, and `validators.py` then judges by the fields that change.

Upstream: apiserver pkg/admission/plugin/policy/validating/validator.go (v0.35.4).
"""

from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Any, Final, NamedTuple

from kschedx.changes.detection.admission_requests import SeenRequest
from kschedx.model.api.policy import LimitRange
from kschedx.model.api.schema import Value
from kschedx.model.api.webhooks import PolicyExpression, ValidatingPolicySpec
from kschedx.model.cel.errors import EvaluationError, NotEvaluatedError
from kschedx.model.cel.expressions import PartlyKnown, compile_expression
from kschedx.model.cluster.admission.webhooks import namespace_named
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.objects.version import Knowledge
from kschedx.replay.apiserver.validation.refusals import is_placeholder

_VARIABLES: Final = ("object", "oldObject", "request", "params", "namespaceObject", "variables")
_UNKNOWN: Final = EvaluationError("it is not known")
_NEVER_FILLED_IN: Final = frozenset(
    """add affinity allowPrivilegeEscalation annotations args automountServiceAccountToken
    capabilities command containers data drop emptyDir env envFrom ephemeralContainers externalIPs
    hostIPC hostNetwork hostPID hostPath hostPort hostUsers initContainers jobTemplate labels
    lifecycle livenessProbe ports privileged readOnlyRootFilesystem readinessProbe runAsGroup
    runAsNonRoot runAsUser seLinuxOptions seccompProfile startupProbe sysctls template
    topologySpreadConstraints""".split()  # noqa: SIM905
)
"""The fields of built-in kinds that have no default, so that a missing one is really missing."""
_OWN_KEYS: Final = frozenset(("annotations", "data", "labels", "matchLabels"))
"""The maps whose keys are the user's own."""
_RESOURCES: Final = ("limits", "requests")
_MAX_MESSAGE_LENGTH: Final = 200


class Judgement(NamedTuple):
    """The result of a policy for one request."""

    denies: bool
    message: str = ""
    """The policy's own words for the validation that fails; may be empty."""


def judge(spec: ValidatingPolicySpec, seen: SeenRequest, cluster: Snapshot) -> Judgement | None:
    """Return whether a policy denies a request; None if that cannot be evaluated."""
    document = seen.requested_document
    if not (document and spec.validations):
        return None
    variables = _variables_for(document, seen, cluster)
    defined = PartlyKnown({}, lambda _: True)
    variables["variables"] = defined
    for variable in spec.variables:
        with suppress(EvaluationError, NotEvaluatedError):
            defined[variable.name] = compile_expression(variable.expression, _VARIABLES).value(
                variables
            )
    conditions = _results(spec.match_conditions, variables)
    results = _results(spec.validations, variables)
    if False in conditions or all(results):
        return Judgement(denies=False)
    if None in conditions or False not in results or is_placeholder(document):
        return None
    message = " ".join(spec.validations[results.index(False)].message.split())
    return Judgement(denies=True, message=message[:_MAX_MESSAGE_LENGTH])


def _results(tests: Iterable[PolicyExpression], variables: dict[str, object]) -> list[bool | None]:
    results: list[bool | None] = []
    for test in tests:
        try:
            value = compile_expression(test.expression, _VARIABLES).value(variables)
        except EvaluationError, NotEvaluatedError:
            value = None
        results.append(value if isinstance(value, bool) else None)
    return results


def _variables_for(document: Value, seen: SeenRequest, cluster: Snapshot) -> dict[str, object]:
    request = seen.request
    before = seen.write.before
    old: object = None
    if request.operation != "CREATE":
        is_whole = before.known_fields is Knowledge.WHOLE and not request.subresource
        old = _as_seen(before.document, lambda *_: False) if is_whole else _UNKNOWN
    group, _, version = str(document.get("apiVersion")).rpartition("/")
    known: dict[str, object] = {
        "operation": request.operation,
        "namespace": request.namespace,
        "subResource": request.subresource,
        "kind": {"group": group, "version": version, "kind": document.get("kind")},
    }
    namespace = namespace_named(request.namespace, cluster) if request.namespace else None
    metadata: dict[str, object] = {}
    if namespace:
        metadata = {"name": namespace.name, "labels": dict(namespace.labels)}
    return {
        "object": _as_seen(document, _filled_in_test(document, request.namespace, cluster)),
        "oldObject": old,
        "request": PartlyKnown(known | ({"name": request.name} if request.name else {}), _always),
        "params": _UNKNOWN,
        "namespaceObject": PartlyKnown({"metadata": PartlyKnown(metadata, _always)}, _always)
        if metadata
        else _UNKNOWN,
    }


def _always(_: object) -> bool:
    return True


def _filled_in_test(
    document: Value, namespace: str, cluster: Snapshot
) -> Callable[[str, object], bool]:
    """Return a function that says whether the server may add a key to the mapping of some name."""
    is_pod = document.get("kind") == "Pod"
    may_get_limits = is_pod and (
        bool(cluster.in_namespace(LimitRange, namespace)) or not cluster.was_read(LimitRange)
    )
    is_built_in = "." not in str(document.get("apiVersion")).removesuffix(".k8s.io/v1")

    def may_be_filled_in(parent: str, key: object) -> bool:
        if parent in _OWN_KEYS or (parent == "metadata" and key in _OWN_KEYS):
            return False
        if "limits" in (parent, key):
            return may_get_limits or not is_built_in
        if "requests" in (parent, key):  # a pod's requests default to its limits
            return is_pod or not is_built_in
        if key == "securityContext":  # that of a pod defaults to {}, which `_as_seen` adds
            return not is_built_in
        return not (is_built_in and key in _NEVER_FILLED_IN)

    return may_be_filled_in


def _as_seen(value: Any, may_be_filled_in: Callable[[str, object], bool], name: str = "") -> object:
    """Return a value for CEL, in which the keys that the server may add are unknown."""
    if isinstance(value, list | tuple):
        return [_as_seen(item, may_be_filled_in, name) for item in value]
    if not isinstance(value, dict):
        return value
    members = {key: member for key, member in value.items() if member is not None}
    # The server writes these two mappings even if they are empty.
    if "containers" in members:
        members.setdefault("securityContext", {})
    if name in ("containers", "initContainers"):
        members.setdefault("resources", {})
    if name in _RESOURCES:  # a quantity is a string, even if the manifest has a number
        members = {key: str(member) for key, member in members.items()}
    known = {key: _as_seen(member, may_be_filled_in, key) for key, member in members.items()}
    return PartlyKnown(known, lambda key: may_be_filled_in(name, key))
