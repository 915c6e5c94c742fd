"""The verbs and flags of Helm that kschedx reads.

Upstream: `helm VERB --help` (3.19 and 4.2).
"""

from collections.abc import Sequence
from typing import Final

from kschedx.base.words import join_all
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.changes.deploy.kubectl.flags import KubectlCall, flags_in, shown

# The notation is that of kubectl's flags.
_GLOBAL: Final = "namespace,n= kube-context= kubeconfig= debug burst-limit= qps= color= colour="
_ANY: Final = "dry-run no-hooks timeout= wait"
_APPLYING: Final = f"{_ANY} force force-replace force-conflicts wait-for-jobs"
_PULLING: Final = (
    "version= devel repo= plain-http insecure-skip-tls-verify username= password= pass-credentials"
)
_SETTING: Final = "set= set-string= set-json= set-literal="
_RENDERING: Final = (
    f"{_APPLYING} {_PULLING} {_SETTING} set-file= values,f= atomic rollback-on-failure "
    "create-namespace dependency-update description= disable-openapi-validation hide-notes "
    "hide-secret labels,l= output,o= render-subchart-notes skip-crds skip-schema-validation "
    "take-ownership"
)
_UPDATING: Final = "server-side= cleanup-on-fail history-max="
_REUSING: Final = "reuse-values reset-values reset-then-reuse-values"
_FLAGS: Final = {
    "install": f"{_RENDERING} server-side replace",
    "upgrade": f"{_RENDERING} {_UPDATING} {_REUSING} install,i",
    "rollback": f"{_APPLYING} {_UPDATING}",
    "uninstall": f"{_ANY} cascade= description= ignore-not-found keep-history",
}
CHANGING_VERBS: Final = tuple(_FLAGS)
ONLY_IN_HELM_4: Final = ("force-conflicts", "force-replace", "rollback-on-failure", "server-side")
_SYNONYMS: Final = dict.fromkeys(("del", "delete", "un"), "uninstall")
_WITHOUT_EFFECT: Final = (
    "env get hist history inspect lint list ls repo search show status template version"
)
_ARGUMENTS: Final = {
    "install": (range(2, 3), "a release and a chart"),
    "upgrade": (range(2, 3), "a release and a chart"),
    "rollback": (range(1, 3), "a release, and at most a revision"),
    "uninstall": (range(1, 100), "a release"),
}


def parse_helm(words: Sequence[str]) -> KubectlCall:
    """Parse the words after "helm". Raises UnreadableError."""
    if any(word.startswith("--post-renderer") for word in words):
        raise UnreadableError(
            "kschedx runs no post-renderer",
            "render the chart yourself, and give the result to kschedx check",
        )
    flags = flags_in(words, f"{_GLOBAL} {_FLAGS['upgrade']}", strict=False)
    word = flags.get("", ("",))[0]
    verb = _SYNONYMS.get(word, word)
    if verb in _WITHOUT_EFFECT.split():
        return KubectlCall(verb, flags.pop("")[1:], flags)
    if verb not in _FLAGS:
        raise UnreadableError(
            f"kschedx cannot read helm {shown(word)}" if word else "helm needs a command",
            f"it reads {join_all(CHANGING_VERBS)}, and runs no plugin",
        )
    flags = flags_in(words, f"{_GLOBAL} {_FLAGS[verb]}", strict=True)
    call = KubectlCall(verb, flags.pop("")[1:], flags)
    (counts, needed) = _ARGUMENTS[verb]
    if len(call.arguments) not in counts or not all(call.arguments):
        raise UnreadableError(f"helm {verb} needs {needed}")
    return call


def with_flags(call: KubectlCall, words: Sequence[str]) -> KubectlCall:
    """Return an install or an upgrade with more flags at its end."""
    more = flags_in(words, _FLAGS["upgrade"], strict=True)
    joined = {name: (*call.flags.get(name, ()), *values) for name, values in more.items() if name}
    return KubectlCall(call.verb, call.arguments, {**call.flags, **joined})


def pulling_options(call: KubectlCall) -> list[str]:
    """Return the options that say which remote chart is meant, and how to get it."""
    return _options(call, _PULLING)


def setting_options(call: KubectlCall) -> list[str]:
    """Return the options that set values. Helm ranks them by their kind, and then by position."""
    return _options(call, _SETTING)


def _options(call: KubectlCall, flags: str) -> list[str]:
    names = (flag.removesuffix("=") for flag in flags.split())
    return [f"--{name}={value}" for name in names for value in call.flags.get(name, ())]
