"""Pod Security admission: the settings that the levels baseline and restricted forbid.

kschedx's types lack most of these settings. So a whole template is reduced to its traits: the codes
of the rules that match it, without any of its values.
Upstream: pod-security-admission/policy/check_*.go, api/helpers.go PolicyToEvaluate (v0.37.0).
Differences: only a namespace's labels count. The API server's defaults and exemptions cannot be
read.
"""

import re
from collections.abc import Iterable, Iterator
from functools import lru_cache
from typing import Any, Final, Self, TypeVar

from kschedx.base.record import Record
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.revision import ControllerRevision
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.snapshot import Snapshot, with_annotation

T = TypeVar("T", bound=Object)
Traits = frozenset[tuple[str, str]]
"""Pairs of a rule's code and its matching place: "" for the pod, or such as "/containers/0"."""

ENFORCE: Final = "pod-security.kubernetes.io/enforce"
TRAITS: Final = "kschedx.io/security"
"""The annotation with the traits of a manifest, or of a workload in a snapshot file."""
_TEMPLATES: Final = {
    CronJob: "spec.jobTemplate.spec.template",
    ControllerRevision: "data.spec.template",
}
_END: Final = 1000
_ALL = range(_END)
_NONE = range(0)


class SecurityRule(Record):
    """One setting that Pod Security forbids or requires."""

    code: str
    """The name under which snapshot files store the trait. It never changes."""
    reason: str
    """The API server's words for a violation."""
    field: str
    """A pattern for paths in the pod's spec, without indexes. A container's begin with "c."."""
    allowed: str = "false"
    """A pattern for the values that these fields may have."""
    baseline: range = _ALL
    """The minor versions of the level baseline that have the rule."""
    restricted: range = _ALL
    unless: tuple[str, int] = ("", _END)
    """A trait that exempts a pod, and the first version in which it does."""
    is_required: bool = False
    """Whether each container must have an allowed value. Otherwise any other value is forbidden."""


_OWN = r"c\.securityContext\."
_ANY = r"(c\.)?securityContext\."
_WINDOWS = ("windows", 25)
_OWN_USERS = ("user-namespace", 35)
_SINCE_19 = range(19, _END)
_SINCE_22 = range(22, _END)
_PROFILES: Final = "RuntimeDefault|Localhost"
_SECCOMP = _ANY + r"seccompProfile\.type"
_ADDED = _OWN + r"capabilities\.add"
_SELINUX: Final = "container(_init|_kvm)?_t"
_CAPABILITIES: Final = (
    "AUDIT_WRITE|CHOWN|DAC_OVERRIDE|FOWNER|FSETID|KILL|MKNOD|NET_BIND_SERVICE|SETFCAP|SETGID|SETPCAP"
    "|SETUID|SYS_CHROOT"
)
_VOLUMES: Final = (
    "name|configMap|csi|downwardAPI|emptyDir|ephemeral|image|persistentVolumeClaim|projected|secret"
)
_SYSCTLS: Final = {
    27: "ip_local_port_range|tcp_syncookies|ping_group_range|ip_unprivileged_port_start",
    29: "ip_local_reserved_ports",
    32: "tcp_keepalive_(time|intvl|probes)|tcp_fin_timeout",
    37: "tcp_[rw]mem",
    _END: "tcp_slow_start_after_idle|tcp_notsent_lowat",
}
"""The sysctls of net.ipv4 that are allowed before each version, besides those of earlier rows."""
SAFE_SYSCTLS: Final = rf"kernel\.shm_rmid_forced|net\.ipv4\.({'|'.join(_SYSCTLS.values())})"
"""A pattern for those that a kubelet of the newest release allows by default."""


def _sysctl_rules() -> Iterator[SecurityRule]:
    allowed = r"kernel\.shm_rmid_forced"
    for end, names in _SYSCTLS.items():
        allowed += rf"|net\.ipv4\.({names})"
        field = r"securityContext\.sysctls\.name"
        versions = range(end)
        yield SecurityRule(f"sysctl-{end}", "forbidden sysctls", field, allowed, versions, versions)


_R: Final = SecurityRule
_ARMOR = "forbidden AppArmor profile"
_ESCALATES = "allowPrivilegeEscalation != false"
_UNRESTRICTED = "unrestricted capabilities"
_ROOT = "runAsNonRoot != true"
# fmt: off
RULES: Final = (
    _R("windows", "", r"os\.name", "linux", _NONE, _NONE),
    _R("user-namespace", "", "hostUsers", "true", _NONE, _NONE),
    _R("own-seccomp", "",
       r"annotations\.seccomp\.security\.alpha\.kubernetes\.io/pod", "(runtime|docker)/default",
       _NONE, _NONE),
    _R("context", "", _ANY + ".*", "", _NONE, _NONE),
    _R("capabilities", "", _OWN + r"capabilities\..*", "", _NONE, _NONE),
    _R("apparmor", _ARMOR, _ANY + r"appArmorProfile\.type", _PROFILES),
    _R("apparmor-annotation", _ARMOR,
       r"annotations\.container\.apparmor\.security\.beta\.kubernetes\.io/.*",
       "runtime/default|localhost/.*"),
    _R("adds-non-default", "non-default capabilities", _ADDED, _CAPABILITIES, restricted=range(22)),
    _R("host-namespace", "host namespaces", "host(Network|PID|IPC)"),
    _R("host-path", "hostPath volumes", r"volumes\.hostPath\.path", restricted=_NONE),
    _R("host-port", "hostPort", r"c\.ports\.hostPort", "0"),
    _R("probe-host", "probe or lifecycle host",
       r"c\.(\w+Probe|lifecycle\.\w+)\.(httpGet|tcpSocket)\.host", "",
       range(34, _END), range(34, _END)),
    _R("privileged", "privileged", _OWN + "privileged"),
    _R("proc-mount", "procMount", _OWN + "procMount", "Default", restricted=range(35),
       unless=_OWN_USERS),
    _R("selinux-user", "seLinuxOptions", _ANY + r"seLinuxOptions\.(user|role)", ""),
    _R("selinux-31", "seLinuxOptions", _ANY + r"seLinuxOptions\.type", _SELINUX, range(31),
       range(31)),
    _R("selinux", "seLinuxOptions", _ANY + r"seLinuxOptions\.type",
       f"{_SELINUX}|container_engine_t"),
    _R("seccomp-annotation", "seccompProfile",
       r"annotations\.seccomp\.security\.alpha\.kubernetes\.io/pod|c\.seccomp",
       "(runtime|docker)/default|localhost/.*", range(19), range(19)),
    _R("seccomp", "seccompProfile", _SECCOMP, _PROFILES, _SINCE_19, _NONE),
    *_sysctl_rules(),
    _R("host-process", "hostProcess", _ANY + r"windowsOptions\.hostProcess"),
    _R("escalates", _ESCALATES, _OWN + "allowPrivilegeEscalation", "false", _NONE,
       range(8, _END), _WINDOWS),
    _R("escalation-unset", _ESCALATES, _OWN + "allowPrivilegeEscalation", ".*", _NONE,
       range(8, _END), _WINDOWS,
       is_required=True),
    _R("adds", _UNRESTRICTED, _ADDED, "NET_BIND_SERVICE", _NONE, _SINCE_22, _WINDOWS),
    _R("drop-unset", _UNRESTRICTED, _OWN + r"capabilities\.drop", "ALL", _NONE, _SINCE_22, _WINDOWS,
       is_required=True),
    _R("proc-mount", "procMount", _OWN + "procMount", "Default", _NONE, range(35, _END)),
    _R("volume-type", "restricted volume types", rf"volumes\.(?!({_VOLUMES})\b).*", "", _NONE),
    _R("root", _ROOT, _ANY + "runAsNonRoot", "true", _NONE, unless=_OWN_USERS),
    _R("root-unset", _ROOT, _ANY + "runAsNonRoot", ".*", _NONE, unless=_OWN_USERS,
       is_required=True),
    _R("user-0", "runAsUser=0", _ANY + "runAsUser", "(?!0$).*", _NONE, range(23, _END), _OWN_USERS),
    _R("seccomp", "seccompProfile", _SECCOMP, _PROFILES, _NONE, _SINCE_19, _WINDOWS),
    _R("seccomp-unset", "seccompProfile", _SECCOMP, ".*", _NONE, _SINCE_19, _WINDOWS,
       is_required=True),
)
"""The rules in the order of the API server's message. Those without a reason only note a trait."""
# fmt: on


class SecurityLevel(Record):
    """The level that a namespace enforces, and its minor version."""

    name: str
    minor: int

    @classmethod
    def of(cls, namespace: str, snapshot: Snapshot, server: Release) -> Self | None:
        """Return the level of a namespace; None if it is not known to forbid anything."""
        item = snapshot.get(Namespace, namespace)
        labels = item.metadata.labels if item is not None else {}
        if labels.get(ENFORCE) not in ("baseline", "restricted"):
            return None
        pinned = re.fullmatch(r"v1\.(\d{1,9})", labels.get(f"{ENFORCE}-version", ""))
        return cls(labels[ENFORCE], min(int(pinned[1]) if pinned else _END, server.minor))

    def violated_by(self, traits: Traits) -> list[SecurityRule]:
        codes = {code for code, _ in traits}
        return [
            rule
            for rule in RULES
            if rule.code in codes and self.minor in getattr(rule, self.name)
            if rule.unless[0] not in codes or self.minor < rule.unless[1]
        ]


def template_in(item: Object, whole: Any) -> Any:
    """Return the pod template in a pod, workload or revision with all its fields."""
    path = _TEMPLATES.get(type(item), "spec.template")
    return whole if isinstance(item, Pod) else value_at(whole, path)


def traits_in(item: Object, whole: Any) -> Traits | None:
    """Return the traits of a whole pod, workload or revision; None without a template."""
    template = template_in(item, whole)
    spec = value_at(template, "spec")
    if not isinstance(value_at(spec, "containers"), list):
        return None
    annotations = value_at(template, "metadata.annotations")
    values = {"": [*_values(spec, ""), *_values(annotations, "annotations")]}
    annotated = dict(_values(annotations, "annotations"))
    lists = (name for name in ("containers", "initContainers") if isinstance(spec.get(name), list))
    for place, container in (
        (f"/{name}/{n}", entry) for name in lists for n, entry in enumerate(spec[name])
    ):
        container_values = values[place] = list(_values(container, "c"))
        name = value_at(container, "name")
        noted = f"annotations.container.seccomp.security.alpha.kubernetes.io/{name}"
        if noted in annotated:
            container_values.append(("c.seccomp", annotated[noted]))
        if spec.get("hostNetwork") is True:  # each port of the pod is then one of the host
            container_values += [
                ("c.ports.hostPort", text)
                for path, text in container_values
                if path == "c.ports.containerPort"
            ]
    read = {at: [pair for pair in pairs if _fields_of(pair[0])] for at, pairs in values.items()}
    return frozenset((rule.code, name) for rule in RULES for name in _matched(rule, read))


@lru_cache(maxsize=1024)
def _fields_of(path: str) -> set[str]:
    """Return the patterns of the rules that a path matches."""
    return {rule.field for rule in RULES if re.fullmatch(rule.field, path, re.DOTALL)}


def _matched(rule: SecurityRule, values: dict[str, list[tuple[str, str]]]) -> Iterator[str]:
    verdicts = {
        name: [
            bool(re.fullmatch(rule.allowed, text, re.DOTALL))
            for path, text in container_values
            if rule.field in _fields_of(path)
        ]
        for name, container_values in values.items()
    }
    for name, results in verdicts.items():
        if (name and not any(results + verdicts[""])) if rule.is_required else not all(results):
            yield name


def _values(value: Any, start: str) -> Iterator[tuple[str, str]]:
    """Yield the path and the text of each value that is set, such as ("hostPID", "true")."""
    pending = [(start, value)]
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
    if (noted := item.metadata.annotations.get(TRAITS)) is None:
        return traits_in(item, snapshot.original(item))
    pairs = re.findall(r"([\w-]+)=(/(?:initC|c)ontainers/\d{1,4}|)(?:,|$)", noted)
    return frozenset(pair for pair in pairs if any(rule.code == pair[0] for rule in RULES))


def stated_traits(traits: Traits) -> Traits:
    """Return the traits that a stated value causes, which a part of a template can prove."""
    of_missing_values = {rule.code for rule in RULES if rule.is_required}
    return frozenset(trait for trait in traits if trait[0] not in of_missing_values)


def with_traits(item: T, traits: Iterable[tuple[str, str]] | None) -> T:
    """Return the object with its traits in an annotation, if they are known."""
    if traits is None:
        return item
    return with_annotation(item, TRAITS, ",".join(sorted(map("=".join, traits))))


def violations_in(message: str) -> str:
    """Return the reasons in a refusal, without their details: "hostPort, seccompProfile"."""
    found = re.search(r'violates PodSecurity "[^"]*": (.*)', message)
    return re.sub(r" \([^)]*\)?", "", found[1]).replace('"', "'")[:200] if found else ""
