"""Pod Security admission: the settings that the levels baseline and restricted forbid.

This answers "will the namespace refuse the pods of this workload?". kschedx's typed objects lack
most security settings, so a pod template is reduced to its *traits*: the rules that it breaks and
where, such as ("privileged", "/containers/0"). Traits contain no values, so a snapshot file can
store them. A `SecurityLevel` then tells which of the traits are violations in a namespace.

Upstream: pod-security-admission/policy/check_*.go, api/helpers.go PolicyToEvaluate (v0.37.0).
Differences: only a namespace's labels count. The API server's defaults and exemptions cannot be
read.
"""

import re
from collections.abc import Iterator
from functools import lru_cache
from typing import Any, Final, Self

from kschedx.base.nested_values import value_at
from kschedx.base.record import Record
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.revision import ControllerRevision
from kschedx.model.snapshot.snapshot import Snapshot

Traits = frozenset[tuple[str, str]]
"""Pairs of a rule's code and a place that breaks the rule.

The place is "" for the pod itself, or a container's path such as "/containers/0".
"""

ENFORCE_LABEL: Final = "pod-security.kubernetes.io/enforce"
_TEMPLATE_PATHS: Final = frozendict() | {
    CronJob: "spec.jobTemplate.spec.template",
    ControllerRevision: "data.spec.template",
}
"""The paths of pod templates, for the kinds in which the path is not spec.template."""
_WHOLE_POD: Final = ""
"""The place of a trait that belongs to the pod itself, and not to one of its containers."""
_END: Final = 1000
"""A minor version that is later than any real one."""
_ALWAYS = range(_END)
_NEVER = range(0)
_Values = list[tuple[str, str]]
"""Pairs of a field's path and its value as text, such as ("hostPID", "true")."""


class SecurityRule(Record):
    """One setting that Pod Security forbids or requires."""

    code: str
    """The name under which snapshot files store the trait. It never changes."""
    reason: str
    """The API server's words for a violation."""
    field: str
    """A regular expression for the paths of the fields to check, relative to the pod's spec.

    Paths have no list indexes. The fields of a container begin with "c.", as in "c.ports.hostPort",
    and the pod's annotations begin with "annotations.".
    """
    allowed: str = "false"
    """A regular expression for the values that these fields may have. "" allows no value."""
    baseline: range = _ALWAYS
    """The minor versions of the level baseline that have the rule."""
    restricted: range = _ALWAYS
    """The minor versions of the level restricted that have the rule."""
    unless: tuple[str, int] = ("", _END)
    """The code of a trait that exempts a pod, and the first minor version in which it does."""
    is_required: bool = False
    """Whether each container must have an allowed value, its own or the pod's.

    If False, the field may be left out, and only a value that is not allowed breaks the rule.
    """


# Patterns for `SecurityRule.field`. _ANY_CONTEXT matches the pod's or a container's.
_CONTAINER_CONTEXT = r"c\.securityContext\."
_ANY_CONTEXT = r"(c\.)?securityContext\."
_SECCOMP_TYPE = _ANY_CONTEXT + r"seccompProfile\.type"
_ADDED_CAPABILITIES = _CONTAINER_CONTEXT + r"capabilities\.add"

# Exemptions for `SecurityRule.unless`.
_WINDOWS_POD = ("windows", 25)
_USER_NAMESPACE = ("user-namespace", 35)

_SINCE_19 = range(19, _END)
_SINCE_22 = range(22, _END)

# Patterns for `SecurityRule.allowed`.
_PROFILES: Final = "RuntimeDefault|Localhost"
_SELINUX: Final = "container(_init|_kvm)?_t"
_CAPABILITIES: Final = (
    "AUDIT_WRITE|CHOWN|DAC_OVERRIDE|FOWNER|FSETID|KILL|MKNOD|NET_BIND_SERVICE|SETFCAP|SETGID|SETPCAP"
    "|SETUID|SYS_CHROOT"
)
_VOLUMES: Final = (
    "name|configMap|csi|downwardAPI|emptyDir|ephemeral|image|persistentVolumeClaim|projected|secret"
)
_SYSCTLS: Final = frozendict() | {
    27: "ip_local_port_range|tcp_syncookies|ping_group_range|ip_unprivileged_port_start",
    29: "ip_local_reserved_ports",
    32: "tcp_keepalive_(time|intvl|probes)|tcp_fin_timeout",
    37: "tcp_[rw]mem",
    _END: "tcp_slow_start_after_idle|tcp_notsent_lowat",
}
"""The allowed sysctls below net.ipv4, by the minor version that first allows more than these.

Each row adds to the rows above it: 1.27 and 1.28 allow the sysctls of the first two rows.
"""
SAFE_SYSCTLS: Final = rf"kernel\.shm_rmid_forced|net\.ipv4\.({'|'.join(_SYSCTLS.values())})"
"""A pattern for the sysctls that a kubelet of the newest release allows by default."""


def _sysctl_rules() -> Iterator[SecurityRule]:
    """Yield one rule for each row of `_SYSCTLS`, which applies to all versions before its key."""
    allowed = r"kernel\.shm_rmid_forced"
    for end, names in _SYSCTLS.items():
        allowed += rf"|net\.ipv4\.({names})"
        field = r"securityContext\.sysctls\.name"
        versions = range(end)
        yield SecurityRule(f"sysctl-{end}", "forbidden sysctls", field, allowed, versions, versions)


# Values of `SecurityRule.reason` that several rules share.
_APPARMOR = "forbidden AppArmor profile"
_ESCALATES = "allowPrivilegeEscalation != false"
_UNRESTRICTED = "unrestricted capabilities"
_ROOT = "runAsNonRoot != true"
# fmt: off
RULES: Final = (
    # No level forbids these five. They only record facts for exemptions and for proposing fixes.
    SecurityRule("windows", "", r"os\.name", allowed="linux", baseline=_NEVER, restricted=_NEVER),
    SecurityRule("user-namespace", "", "hostUsers",
        allowed="true", baseline=_NEVER, restricted=_NEVER),
    SecurityRule("own-seccomp", "", r"annotations\.seccomp\.security\.alpha\.kubernetes\.io/pod",
        allowed="(runtime|docker)/default", baseline=_NEVER, restricted=_NEVER),
    SecurityRule("context", "", _ANY_CONTEXT + ".*",
        allowed="", baseline=_NEVER, restricted=_NEVER),
    SecurityRule("capabilities", "", _CONTAINER_CONTEXT + r"capabilities\..*",
        allowed="", baseline=_NEVER, restricted=_NEVER),

    # The level baseline. The level restricted has these rules too, unless a stricter rule below
    # takes their place.
    SecurityRule("apparmor", _APPARMOR, _ANY_CONTEXT + r"appArmorProfile\.type", allowed=_PROFILES),
    SecurityRule("apparmor-annotation", _APPARMOR,
        r"annotations\.container\.apparmor\.security\.beta\.kubernetes\.io/.*",
        allowed="runtime/default|localhost/.*"),
    SecurityRule("adds-non-default", "non-default capabilities", _ADDED_CAPABILITIES,
        allowed=_CAPABILITIES, restricted=range(22)),
    SecurityRule("host-namespace", "host namespaces", "host(Network|PID|IPC)"),
    SecurityRule("host-path", "hostPath volumes", r"volumes\.hostPath\.path", restricted=_NEVER),
    SecurityRule("host-port", "hostPort", r"c\.ports\.hostPort", allowed="0"),
    SecurityRule("probe-host", "probe or lifecycle host",
        r"c\.(\w+Probe|lifecycle\.\w+)\.(httpGet|tcpSocket)\.host",
        allowed="", baseline=range(34, _END), restricted=range(34, _END)),
    SecurityRule("privileged", "privileged", _CONTAINER_CONTEXT + "privileged"),
    SecurityRule("proc-mount", "procMount", _CONTAINER_CONTEXT + "procMount",
        allowed="Default", restricted=range(35), unless=_USER_NAMESPACE),
    SecurityRule("selinux-user", "seLinuxOptions", _ANY_CONTEXT + r"seLinuxOptions\.(user|role)",
        allowed=""),
    SecurityRule("selinux-31", "seLinuxOptions", _ANY_CONTEXT + r"seLinuxOptions\.type",
        allowed=_SELINUX, baseline=range(31), restricted=range(31)),
    SecurityRule("selinux", "seLinuxOptions", _ANY_CONTEXT + r"seLinuxOptions\.type",
        allowed=f"{_SELINUX}|container_engine_t"),
    SecurityRule("seccomp-annotation", "seccompProfile",
        r"annotations\.seccomp\.security\.alpha\.kubernetes\.io/pod|c\.seccomp",
        allowed="(runtime|docker)/default|localhost/.*", baseline=range(19), restricted=range(19)),
    SecurityRule("seccomp", "seccompProfile", _SECCOMP_TYPE,
        allowed=_PROFILES, baseline=_SINCE_19, restricted=_NEVER),
    *_sysctl_rules(),
    SecurityRule("host-process", "hostProcess", _ANY_CONTEXT + r"windowsOptions\.hostProcess"),

    # Only the level restricted.
    SecurityRule("escalates", _ESCALATES, _CONTAINER_CONTEXT + "allowPrivilegeEscalation",
        allowed="false", baseline=_NEVER, restricted=range(8, _END), unless=_WINDOWS_POD),
    SecurityRule("escalation-unset", _ESCALATES, _CONTAINER_CONTEXT + "allowPrivilegeEscalation",
        allowed=".*", baseline=_NEVER, restricted=range(8, _END), unless=_WINDOWS_POD,
        is_required=True),
    SecurityRule("adds", _UNRESTRICTED, _ADDED_CAPABILITIES,
        allowed="NET_BIND_SERVICE", baseline=_NEVER, restricted=_SINCE_22, unless=_WINDOWS_POD),
    SecurityRule("drop-unset", _UNRESTRICTED, _CONTAINER_CONTEXT + r"capabilities\.drop",
        allowed="ALL", baseline=_NEVER, restricted=_SINCE_22, unless=_WINDOWS_POD,
        is_required=True),
    SecurityRule("proc-mount", "procMount", _CONTAINER_CONTEXT + "procMount",
        allowed="Default", baseline=_NEVER, restricted=range(35, _END)),
    SecurityRule("volume-type", "restricted volume types", rf"volumes\.(?!({_VOLUMES})\b).*",
        allowed="", baseline=_NEVER),
    SecurityRule("root", _ROOT, _ANY_CONTEXT + "runAsNonRoot",
        allowed="true", baseline=_NEVER, unless=_USER_NAMESPACE),
    SecurityRule("root-unset", _ROOT, _ANY_CONTEXT + "runAsNonRoot",
        allowed=".*", baseline=_NEVER, unless=_USER_NAMESPACE, is_required=True),
    SecurityRule("user-0", "runAsUser=0", _ANY_CONTEXT + "runAsUser",
        allowed="(?!0$).*", baseline=_NEVER, restricted=range(23, _END), unless=_USER_NAMESPACE),
    SecurityRule("seccomp", "seccompProfile", _SECCOMP_TYPE,
        allowed=_PROFILES, baseline=_NEVER, restricted=_SINCE_19, unless=_WINDOWS_POD),
    SecurityRule("seccomp-unset", "seccompProfile", _SECCOMP_TYPE,
        allowed=".*", baseline=_NEVER, restricted=_SINCE_19, unless=_WINDOWS_POD, is_required=True),
)
"""All rules, in the order in which the API server's message lists violations."""
# fmt: on
RULE_CODES: Final = frozenset(rule.code for rule in RULES)


class SecurityLevel(Record):
    """The Pod Security level that a namespace enforces."""

    name: str
    """Either "baseline" or "restricted"."""
    minor: int
    """The minor version of Kubernetes whose definition of the level applies."""

    @classmethod
    def of(cls, namespace: str, snapshot: Snapshot, server: Release) -> Self | None:
        """Return the level of a namespace; None if it is not known to forbid anything."""
        item = snapshot.get(Namespace, namespace)
        labels = item.metadata.labels if item is not None else {}
        if labels.get(ENFORCE_LABEL) not in ("baseline", "restricted"):
            return None
        # A second label may pin the version. Otherwise the server's own version applies.
        pinned = re.fullmatch(r"v1\.(\d{1,9})", labels.get(f"{ENFORCE_LABEL}-version", ""))
        wanted_minor = int(pinned[1]) if pinned else _END
        return cls(labels[ENFORCE_LABEL], min(wanted_minor, server.minor))

    @classmethod
    def reported_in(cls, message: str, server: Release) -> Self | None:
        """Return the level that an error of Pod Security admission names; None if it names none."""
        match = re.search(r'PodSecurity "(baseline|restricted):(?:v1\.(\d{1,9})|latest)"', message)
        return cls(match[1], min(int(match[2] or _END), server.minor)) if match else None

    def rules_violated_by(self, traits: Traits) -> list[SecurityRule]:
        """Return the rules of this level that a pod with these traits breaks."""
        codes = {code for code, _ in traits}
        violated = []
        for rule in RULES:
            # The level's name is also the name of the rule's field with the versions.
            if rule.code not in codes or self.minor not in getattr(rule, self.name):
                continue
            exempting_code, exempt_since = rule.unless
            is_exempt = exempting_code in codes and self.minor >= exempt_since
            if not is_exempt:
                violated.append(rule)
        return violated


def template_in(item: Object, whole: Any) -> Any:
    """Return the pod template of a workload or revision; None if it has none.

    `whole` is the object `item` as plain JSON values, with all its fields. A pod counts as its own
    template.
    """
    path = _TEMPLATE_PATHS.get(type(item), "spec.template")
    return whole if isinstance(item, Pod) else value_at(whole, path)


def traits_in(item: Object, whole: Any) -> Traits | None:
    """Return the traits of a pod, workload or revision; None if it has no pod template.

    `whole` is the object `item` as plain JSON values, with all its fields.
    """
    template = template_in(item, whole)
    spec = value_at(template, "spec")
    if not isinstance(value_at(spec, "containers"), list):
        return None
    annotations = list(_flatten(value_at(template, "metadata.annotations"), "annotations"))
    annotation_by_path = dict(annotations)
    values_by_place = {_WHOLE_POD: _only_checked_values([*_flatten(spec, prefix=""), *annotations])}
    for list_name in ("containers", "initContainers"):
        if not isinstance(spec.get(list_name), list):
            continue
        for index, container in enumerate(spec[list_name]):
            values = _container_values(container, spec, annotation_by_path)
            values_by_place[f"/{list_name}/{index}"] = _only_checked_values(values)
    return frozenset(
        (rule.code, place) for rule in RULES for place in _places_breaking(rule, values_by_place)
    )


def _container_values(container: Any, spec: Any, annotation_by_path: dict[str, str]) -> _Values:
    """Return the values of a container's fields, and those that its pod implies for it."""
    values = list(_flatten(container, "c"))
    name = value_at(container, "name")
    seccomp_path = f"annotations.container.seccomp.security.alpha.kubernetes.io/{name}"
    if seccomp_path in annotation_by_path:
        values.append(("c.seccomp", annotation_by_path[seccomp_path]))
    if spec.get("hostNetwork") is True:  # Each container port is then a host port too.
        ports = [text for path, text in values if path == "c.ports.containerPort"]
        values += [("c.ports.hostPort", port) for port in ports]
    return values


def _only_checked_values(values: _Values) -> _Values:
    """Return only the values of the fields that some rule checks."""
    return [(path, text) for path, text in values if _patterns_matching(path)]


@lru_cache(maxsize=1024)
def _patterns_matching(path: str) -> set[str]:
    """Return the `field` patterns of all the rules that check the field at `path`."""
    return {rule.field for rule in RULES if re.fullmatch(rule.field, path, re.DOTALL)}


def _places_breaking(rule: SecurityRule, values_by_place: dict[str, _Values]) -> Iterator[str]:
    """Yield each place that breaks a rule: "" for the pod itself, or a container's path."""
    # For each place, whether each of the values that the rule checks is allowed.
    allowed_by_place: dict[str, list[bool]] = {}
    for place, values in values_by_place.items():
        allowed_by_place[place] = [
            bool(re.fullmatch(rule.allowed, text, re.DOTALL))
            for path, text in values
            if rule.field in _patterns_matching(path)
        ]
    allowed_in_pod = allowed_by_place[_WHOLE_POD]
    for place, allowed in allowed_by_place.items():
        if rule.is_required:
            # Only containers need the setting, and they inherit it from the pod.
            if place != _WHOLE_POD and not any(allowed + allowed_in_pod):
                yield place
        elif not all(allowed):
            yield place


def _flatten(value: Any, prefix: str) -> Iterator[tuple[str, str]]:
    """Yield the path and the text of each scalar that is set, such as ("hostPID", "true").

    Paths begin with `prefix`. All items of a list have the list's own path.
    """
    pending = [(prefix, value)]
    while pending:
        path, part = pending.pop()
        if isinstance(part, dict):
            pending += ((f"{path}.{key}".lstrip("."), member) for key, member in part.items())
        elif isinstance(part, list):
            pending += ((path, member) for member in part)
        elif part not in (None, ""):
            yield path, str(part).lower() if isinstance(part, bool) else str(part)


def traits_of(item: Object, snapshot: Snapshot) -> Traits | None:
    """Return the traits of the pods that an object creates; None if they are not known."""
    if item.metadata.facts.security_traits is not None:
        return item.metadata.facts.security_traits
    return traits_in(item, snapshot.original_document(item))


def stated_traits(traits: Traits) -> Traits:
    """Return the traits that come from a forbidden value, and not from a missing setting.

    Only these are certain if just a part of the template is known.
    """
    required_codes = {rule.code for rule in RULES if rule.is_required}
    return frozenset((code, place) for code, place in traits if code not in required_codes)


def violations_in(message: str) -> str:
    """Return the reasons in an error of Pod Security admission, as in "hostPort, seccompProfile".

    The details in parentheses are left out. The result is empty for any other message.
    """
    match = re.search(r'violates PodSecurity "[^"]*": (.*)', message)
    if match is None:
        return ""
    reasons = re.sub(r" \([^)]*\)?", "", match[1])
    return reasons.replace('"', "'")[:200]
