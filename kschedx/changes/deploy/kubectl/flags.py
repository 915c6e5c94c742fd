"""The verbs and flags of kubectl that kschedx reads, in all the spellings that kubectl takes.

Upstream: `kubectl VERB --help` (1.34), github.com/spf13/pflag.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.model.cluster.printed_commands import kubectl

# A flag with a value ends in "=". Its short form follows a comma.
GLOBAL_FLAGS: Final = "namespace,n= context= kubeconfig= request-timeout= v,v= cache-dir="
_WRITING: Final = "dry-run output,o= field-manager= record"
_FILES: Final = "filename,f= recursive,R kustomize,k="
_SELECTING: Final = f"{_FILES} selector,l= all"
_MANY: Final = f"{_SELECTING} all-namespaces,A field-selector="
_CREATING: Final = f"{_WRITING} save-config validate"
_FLAGS: Final = {
    "apply": f"{_WRITING} {_FILES} validate server-side force-conflicts selector,l= all prune "
    "prune-allowlist=",
    "autoscale": f"{_CREATING} {_FILES} min= max= cpu= cpu-percent= memory= name=",
    "expose": f"{_CREATING} {_FILES} port= target-port= protocol= type= name= selector= labels,l= "
    "cluster-ip= external-ip= session-affinity=",
    "config set-context": "current",
    "create": f"{_CREATING} {_FILES}",
    "create cronjob": f"{_CREATING} image= schedule= restart=",
    "create deployment": f"{_CREATING} image= replicas,r= port=",
    "create job": f"{_CREATING} image= from=",
    "create namespace": _CREATING,
    "create poddisruptionbudget": f"{_CREATING} selector= min-available= max-unavailable=",
    "create priorityclass": f"{_CREATING} value= global-default preemption-policy= description=",
    "create quota": f"{_CREATING} hard= scopes=",
    "create service": f"{_CREATING} tcp= clusterip= node-port= external-name=",
    "create serviceaccount": _CREATING,
    "replace": f"{_CREATING} {_FILES} force grace-period= timeout= cascade",
    "patch": f"{_WRITING} {_FILES} patch,p= patch-file= type=",
    "set env": f"{_WRITING} {_SELECTING} containers,c= env,e=",
    "set image": f"{_WRITING} {_SELECTING}",
    "set resources": f"{_WRITING} {_SELECTING} containers,c= requests= limits=",
    "set serviceaccount": f"{_WRITING} {_FILES} all",
    "scale": f"{_WRITING} {_SELECTING} replicas= current-replicas=",
    "label": f"{_WRITING} {_MANY} overwrite",
    "annotate": f"{_WRITING} {_MANY} overwrite",
    "taint": f"{_WRITING} selector,l= all overwrite",
    "cordon": "dry-run selector,l=",
    "uncordon": "dry-run selector,l=",
    "drain": "dry-run selector,l= ignore-daemonsets delete-emptydir-data force disable-eviction "
    "grace-period= timeout= pod-selector= skip-wait-for-delete-timeout= chunk-size=",
    "delete": f"dry-run output,o= {_MANY} ignore-not-found force now grace-period= wait timeout= "
    "cascade",
    "rollout restart": f"output,o= field-manager= {_FILES} selector,l=",
    "rollout pause": f"output,o= field-manager= {_FILES} selector,l=",
    "rollout resume": f"output,o= field-manager= {_FILES} selector,l=",
    "rollout undo": f"dry-run output,o= {_FILES} selector,l= to-revision=",
    "rollout status": f"{_FILES} selector,l= timeout= watch,w",
    "wait": f"output,o= {_MANY} for= timeout=",
}
VERBS: Final = tuple(_FLAGS)
_UNREAD_KINDS: Final = "clusterrole clusterrolebinding configmap ingress role rolebinding secret"
READING_VERBS: Final = (
    *("api-resources", "api-versions", "cluster-info", "completion", "describe", "diff", "events"),
    *("explain", "get", "kustomize", "logs", "options", "top", "version"),
    *("apply view-last-applied", "auth can-i", "auth whoami", "plugin list", "rollout history"),
    *("config current-context", "config get-clusters", "config get-contexts", "config get-users"),
    "config view",
)
_READING: Final = "output,o= selector,l= field-selector= all-namespaces,A"
_LENIENT: Final = {
    **dict.fromkeys(READING_VERBS, _READING),
    "diff": f"{_FILES} server-side force-conflicts",
    "get": f"{_READING} watch,w watch-only",
    "events": f"{_READING} watch,w",
    "logs": f"{_READING} follow,f",
    **{
        f"create {kind}": f"{_CREATING} from-literal= from-file= from-env-file= type= cert= key= "
        "role= clusterrole="
        for kind in _UNREAD_KINDS.split()
    },
}
"""The verbs that take any flag, each with the flags that are read."""
_SYNONYMS: Final = {
    "create cj": "create cronjob",
    "create cm": "create configmap",
    "create deploy": "create deployment",
    "create ing": "create ingress",
    "create ns": "create namespace",
    "create pc": "create priorityclass",
    "create pdb": "create poddisruptionbudget",
    "create resourcequota": "create quota",
    "create sa": "create serviceaccount",
    "create svc": "create service",
    "set sa": "set serviceaccount",
}

_HINTS: Final = {
    "--applyset": "kschedx check NEW --base OLD also tests what is removed",
    **dict.fromkeys(
        ("--as", "--cluster", "--kuberc", "--server", "--token", "--user"),
        "give it to kschedx itself, before the word kubectl",
    ),
}
_BOOLEANS: Final = {"true": True, "t": True, "1": True, "false": False, "f": False, "0": False}
_NAME: Final = lazy_compile(r"[a-z][a-z-]{0,29}")
_INTEGER: Final = lazy_compile(r"[-+]?[0-9]{1,10}")


class KubectlCall(Record):
    """The words of one kubectl command, sorted into its verb, its arguments and its flags."""

    verb: str
    arguments: tuple[str, ...]
    flags: Mapping[str, tuple[str, ...]]
    """The values of each flag by its long name. A flag without a value has "true"."""

    @property
    def name(self) -> str:
        """The command without its arguments, such as "kubectl set image"."""
        return kubectl(*self.verb.split())

    def text(self, name: str, default: str = "") -> str:
        return self.flags.get(name, (default,))[-1]

    def is_set(self, name: str, *, default: bool = False) -> bool:
        """Return the value of a switch. Raises UnreadableError."""
        value = _BOOLEANS.get(self.text(name, str(default)).lower())
        if value is None:
            raise UnreadableError(f"--{name} must be true or false")
        return value

    def number(self, name: str, default: int) -> int:
        """Return the value of a flag that takes an integer. Raises UnreadableError."""
        if not _INTEGER.fullmatch(text := self.text(name, str(default))):
            raise UnreadableError(f"--{name} must be a whole number")
        return int(text)


def shown(word: str) -> str:
    """Return the name of a program, verb or flag for a message. Any other word may be a secret."""
    return word if _NAME.fullmatch(word.lstrip("-").lower()) else "this word"


def parse_call(words: Sequence[str]) -> KubectlCall:
    """Parse the words after "kubectl". Raises UnreadableError."""
    verb, length = _verb(leading_arguments(words))
    flags = flags_in(words, _flags_of(verb), strict=verb in _FLAGS)
    return KubectlCall(verb, flags.pop("", ())[length:], flags)


def verb_of(words: Sequence[str]) -> str:
    """Return the verb in the words after "kubectl". Raises UnreadableError."""
    return _verb(leading_arguments(words))[0]


def flag_names(verb: str) -> set[str]:
    """Return the long names of the flags that kschedx reads for a verb."""
    return {name for name, _ in _table(_flags_of(verb)).values()}


def _flags_of(verb: str) -> str:
    return f"{GLOBAL_FLAGS} {_FLAGS.get(verb) or _LENIENT[verb]}"


def leading_arguments(words: Sequence[str]) -> list[str]:
    """Return the first two words that are neither flags of kubectl nor their values."""
    return [word for name, word in _split(words, _EVERY_FLAG, strict=False) if not name][:2]


def flags_in(words: Sequence[str], known: str, *, strict: bool) -> dict[str, tuple[str, ...]]:
    """Return the values of each flag, and the arguments under "". Raises UnreadableError."""
    flags: dict[str, tuple[str, ...]] = {}
    for name, value in _split(words, _table(known), strict=strict):
        flags[name] = (*flags.get(name, ()), value)
    return flags


def _verb(leading: Sequence[str]) -> tuple[str, int]:
    """Return the verb that the first two arguments name, and how many of them it takes."""
    if not leading:
        raise UnreadableError("kubectl has no verb", "write a whole command")
    verbs = [*_FLAGS, *_LENIENT]
    both = " ".join(leading)
    if leading[1:] and (verb := _SYNONYMS.get(both, both)) in verbs:
        return verb, 2
    has_parts = any(verb.startswith(f"{leading[0]} ") for verb in verbs)
    if (
        leading[0] in verbs
        and " " not in leading[0]
        and not (leading[0] == "create" and leading[1:])
    ):
        return leading[0], 1
    name = " ".join(map(shown, leading if has_parts else leading[:1]))
    hint = did_you_mean(closest_names(name, verbs, 1)) or "kschedx try -h lists the verbs"
    raise UnreadableError(f"kschedx cannot read kubectl {name}", hint)


def _table(flags: str) -> dict[str, tuple[str, bool]]:
    """Return the long name of each spelling of these flags, and whether it takes a value."""
    table = {}
    for flag in flags.split():
        name, _, short = flag.removesuffix("=").partition(",")
        for spelling in (f"--{name}", *([f"-{short}"] if short else [])):
            table[spelling] = name, flag.endswith("=")
    return table


_EVERY_FLAG: Final = _table(" ".join((GLOBAL_FLAGS, *_FLAGS.values())))


def _split(
    words: Sequence[str], known: Mapping[str, tuple[str, bool]], *, strict: bool
) -> Iterator[tuple[str, str]]:
    """Yield each flag's name and value. An argument has no name."""
    rest = list(reversed(words))
    while rest:
        word = rest.pop()
        if word == "--":
            yield from (("", each) for each in reversed(rest))
            return
        if not word.startswith("-") or word == "-":
            yield "", word
            continue
        spelling, equals, value = word.partition("=")
        if is_run_on := (not word.startswith("--") and len(spelling) > 2):
            spelling = word[:2]
            value = word[2:]
        if spelling not in known and strict:
            hint = _HINTS.get(spelling) or did_you_mean(closest_names(spelling, known, 1)) or None
            raise UnreadableError(f"kschedx cannot read the flag {shown(spelling)} here", hint)
        name, takes_value = known.get(spelling, ("unknown", False))
        if is_run_on and not takes_value and spelling in known:  # as in -Al
            rest.append(f"-{value}")
            value = "true"
        elif not (is_run_on or equals):
            if takes_value and not rest and strict:
                raise UnreadableError(f"{spelling} needs a value")
            value = rest.pop() if takes_value and rest else "true"
        yield name, value
