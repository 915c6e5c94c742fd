"""Parses a Helm command line, such as `helm upgrade web ./chart --set replicas=3`.

The tables list the verbs and flags that kschedx reads. A command that changes the cluster is
refused if it has any other flag, whose effect would be unknown. Helm's flags have the same syntax
as kubectl's, so the result is a `KubectlCall` too.

Upstream: `helm VERB --help` (3.19 and 4.2).
"""

from collections.abc import Sequence
from typing import Final

from kschedx.base.words import join_all
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.changes.deploy.kubectl.flags import KubectlCall, parse_flags, safe_to_show

# Flags are separated by spaces. One that takes a value ends in "=", and its short form follows a
# comma: "values,f=" stands for --values and -f.
_GLOBAL_FLAGS: Final = (
    "namespace,n= kube-context= kubeconfig= debug burst-limit= qps= color= colour="
)
_COMMON_FLAGS: Final = "dry-run no-hooks timeout= wait"
_APPLY_FLAGS: Final = f"{_COMMON_FLAGS} force force-replace force-conflicts wait-for-jobs"
_PULL_FLAGS: Final = (
    "version= devel repo= plain-http insecure-skip-tls-verify username= password= pass-credentials"
)
_SET_FLAGS: Final = "set= set-string= set-json= set-literal="
_RENDER_FLAGS: Final = (
    f"{_APPLY_FLAGS} {_PULL_FLAGS} {_SET_FLAGS} set-file= values,f= atomic rollback-on-failure "
    "create-namespace dependency-update description= disable-openapi-validation hide-notes "
    "hide-secret labels,l= output,o= render-subchart-notes skip-crds skip-schema-validation "
    "take-ownership"
)
_UPDATE_FLAGS: Final = "server-side= cleanup-on-fail history-max="
_REUSE_FLAGS: Final = "reuse-values reset-values reset-then-reuse-values"
_FLAGS_BY_VERB: Final = frozendict() | {
    "install": f"{_RENDER_FLAGS} server-side replace",
    "upgrade": f"{_RENDER_FLAGS} {_UPDATE_FLAGS} {_REUSE_FLAGS} install,i",
    "rollback": f"{_APPLY_FLAGS} {_UPDATE_FLAGS}",
    "uninstall": f"{_COMMON_FLAGS} cascade= description= ignore-not-found keep-history",
}
CHANGING_VERBS: Final = tuple(_FLAGS_BY_VERB)
ONLY_IN_HELM_4: Final = ("force-conflicts", "force-replace", "rollback-on-failure", "server-side")
_SYNONYMS: Final = dict.fromkeys(("del", "delete", "un"), "uninstall")
_VERBS_WITHOUT_EFFECT: Final = (
    "env get hist history inspect lint list ls repo search show status template version"
)
"""The verbs that change nothing in the cluster."""
_ARGUMENTS: Final = frozendict() | {
    "install": (range(2, 3), "a release and a chart"),
    "upgrade": (range(2, 3), "a release and a chart"),
    "rollback": (range(1, 3), "a release, and at most a revision"),
    "uninstall": (range(1, 100), "a release"),
}
"""For each verb, the allowed numbers of arguments, and their description for an error message."""


def parse_helm(words: Sequence[str]) -> KubectlCall:
    """Parse the words after "helm". Raises UnreadableError."""
    if any(word.startswith("--post-renderer") for word in words):
        raise UnreadableError(
            "kschedx runs no post-renderer",
            "render the chart yourself, and give the result to kschedx check",
        )
    # A lenient first pass finds the verb, which is the first word that is no flag and no value of
    # one. `parse_flags` returns such words under the empty key.
    flags = parse_flags(words, f"{_GLOBAL_FLAGS} {_FLAGS_BY_VERB['upgrade']}", strict=False)
    word = flags.get("", ("",))[0]
    verb = _SYNONYMS.get(word, word)
    if verb in _VERBS_WITHOUT_EFFECT.split():
        return KubectlCall(verb, flags.pop("")[1:], flags)
    if verb not in _FLAGS_BY_VERB:
        raise UnreadableError(
            f"kschedx cannot read helm {safe_to_show(word)}" if word else "helm needs a command",
            f"it reads {join_all(CHANGING_VERBS)}, and runs no plugin",
        )
    flags = parse_flags(words, f"{_GLOBAL_FLAGS} {_FLAGS_BY_VERB[verb]}", strict=True)
    call = KubectlCall(verb, flags.pop("")[1:], flags)
    allowed_counts, needed = _ARGUMENTS[verb]
    if len(call.arguments) not in allowed_counts or not all(call.arguments):
        raise UnreadableError(f"helm {verb} needs {needed}")
    return call


def with_flags(call: KubectlCall, words: Sequence[str]) -> KubectlCall:
    """Return the call of an install or upgrade, with the flags in `words` added at its end."""
    flags = dict(call.flags)
    for name, values in parse_flags(words, _FLAGS_BY_VERB["upgrade"], strict=True).items():
        if name:
            flags[name] = (*call.flags.get(name, ()), *values)
    return KubectlCall(call.verb, call.arguments, flags)


def pulling_options(call: KubectlCall) -> list[str]:
    """Return the options that say which remote chart is meant, and how to get it."""
    return _format_options(call, _PULL_FLAGS)


def setting_options(call: KubectlCall) -> list[str]:
    """Return the options that set values, such as "--set=a=b".

    They are grouped by flag. That changes nothing, as Helm ranks them by flag and only then by
    position.
    """
    return _format_options(call, _SET_FLAGS)


def _format_options(call: KubectlCall, flags: str) -> list[str]:
    """Return the call's values for these flags, each as "--name=value"."""
    names = (flag.removesuffix("=") for flag in flags.split())
    return [f"--{name}={value}" for name in names for value in call.flags.get(name, ())]
