"""Parses a kubectl command line into its verb, its arguments and its flags.

For example, `-n shop set image deploy/web app=web:2` has the verb "set image", two arguments and
one flag. The tables list the verbs and flags that kschedx reads. Most verbs are parsed strictly:
any other flag is an error, because its effect would be unknown. The lenient verbs, such as `get`,
accept any flag.

Upstream: `kubectl VERB --help` (1.34), github.com/spf13/pflag.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.model.cluster.wording.printed_commands import kubectl

# Flags are separated by spaces. One that takes a value ends in "=", and its short form follows a
# comma: "namespace,n=" stands for --namespace and -n.
GLOBAL_FLAGS: Final = "namespace,n= context= kubeconfig= request-timeout= v,v= cache-dir="
_WRITING: Final = "dry-run output,o= field-manager= record"
_FILES: Final = "filename,f= recursive,R kustomize,k="
_SELECTING: Final = f"{_FILES} selector,l= all"
_SELECTING_MANY: Final = f"{_SELECTING} all-namespaces,A field-selector="
_CREATING: Final = f"{_WRITING} save-config validate"
_STRICT_VERBS: Final = frozendict() | {
    "apply": f"{_WRITING} {_FILES} validate server-side force-conflicts selector,l= all prune "
    "prune-allowlist=",
    "apply set-last-applied": "dry-run output,o= filename,f=",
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
    "patch": f"{_WRITING} {_FILES} patch,p= patch-file= type= local",
    "set env": f"{_WRITING} {_SELECTING} containers,c= env,e=",
    "set image": f"{_WRITING} {_SELECTING}",
    "set resources": f"{_WRITING} {_SELECTING} containers,c= requests= limits=",
    "set serviceaccount": f"{_WRITING} {_FILES} all",
    "scale": f"{_WRITING} {_SELECTING} replicas= current-replicas=",
    "label": f"{_WRITING} {_SELECTING_MANY} overwrite",
    "annotate": f"{_WRITING} {_SELECTING_MANY} overwrite",
    "taint": f"{_WRITING} selector,l= all overwrite",
    "cordon": "dry-run selector,l=",
    "uncordon": "dry-run selector,l=",
    "drain": "dry-run selector,l= ignore-daemonsets delete-emptydir-data force disable-eviction "
    "grace-period= timeout= pod-selector= skip-wait-for-delete-timeout= chunk-size=",
    "delete": f"dry-run output,o= {_SELECTING_MANY} ignore-not-found force now grace-period= wait "
    "timeout= cascade",
    "rollout restart": f"output,o= field-manager= {_FILES} selector,l=",
    "rollout pause": f"output,o= field-manager= {_FILES} selector,l=",
    "rollout resume": f"output,o= field-manager= {_FILES} selector,l=",
    "rollout undo": f"dry-run output,o= {_FILES} selector,l= to-revision=",
    "rollout status": f"{_FILES} selector,l= timeout= watch,w",
    "wait": f"output,o= {_SELECTING_MANY} for= timeout=",
}
"""The verbs that are parsed strictly, each with all the flags that it may have."""
STRICTLY_PARSED_VERBS: Final = tuple(_STRICT_VERBS)
_UNREAD_KINDS: Final = "clusterrole clusterrolebinding configmap ingress role rolebinding secret"
"""The kinds for `kubectl create` of which little more than the name and the keys matter."""
READING_VERBS: Final = (
    *("api-resources", "api-versions", "cluster-info", "completion", "describe", "diff", "events"),
    *("explain", "get", "kustomize", "logs", "options", "top", "version"),
    *("apply view-last-applied", "auth can-i", "auth whoami", "plugin list", "rollout history"),
    *("config current-context", "config get-clusters", "config get-contexts", "config get-users"),
    "config view",
)
_READING: Final = "output,o= selector,l= field-selector= all-namespaces,A"
_LENIENT_VERBS: Final = frozendict() | {
    **dict.fromkeys(READING_VERBS, _READING),
    "diff": f"{_FILES} server-side force-conflicts",
    "get": f"{_READING} watch,w watch-only",
    "events": f"{_READING} watch,w",
    "logs": f"{_READING} follow,f",
    **{
        f"create {kind}": f"{_CREATING} from-literal= from-file= from-env-file= type= cert= key= "
        "role= clusterrole= serviceaccount= rule= default-backend="
        for kind in _UNREAD_KINDS.split()
    },
}
"""The verbs that accept any flag, each with those of its flags that kschedx looks at."""
_SYNONYMS: Final = frozendict() | {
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

_OWN_FLAGS: Final = (
    "--add-nodes",
    "--all-fixes",
    "--complete",
    "--details",
    "--fail-on",
    "--fix",
    "--no-fixes",
    "--with",
    "--without",
)
"""Options of `kschedx try` that people append to the command, where they count as kubectl's."""
_HINTS: Final = frozendict() | {
    "--applyset": "kschedx check NEW --base OLD also tests what is removed",
    **dict.fromkeys(
        ("--as", "--cluster", "--kuberc", "--server", "--token", "--user", *_OWN_FLAGS),
        "give it to kschedx itself, before the word kubectl",
    ),
}
"""The advice for some flags that kschedx does not read."""
_BOOLEANS: Final = frozendict() | {
    "true": True,
    "t": True,
    "1": True,
    "false": False,
    "f": False,
    "0": False,
}
_HARMLESS_WORD: Final = lazy_compile(r"[a-z][a-z-]{0,29}")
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

    def flag_text(self, name: str, default: str = "") -> str:
        """Return the value of a flag. If the flag is repeated, the last value counts."""
        return self.flags.get(name, (default,))[-1]

    def is_set(self, name: str, *, default: bool = False) -> bool:
        """Return the value of a switch. Raises UnreadableError."""
        value = _BOOLEANS.get(self.flag_text(name, str(default)).lower())
        if value is None:
            raise UnreadableError(f"--{name} must be true or false")
        return value

    def flag_number(self, name: str, default: int) -> int:
        """Return the value of a flag that takes an integer. Raises UnreadableError."""
        if not _INTEGER.fullmatch(text := self.flag_text(name, str(default))):
            raise UnreadableError(f"--{name} must be a whole number")
        return int(text)


def safe_to_show(word: str) -> str:
    """Return a word for an error message, or "this word" if it may be a secret.

    Only a word that looks like the name of a program, a verb or a flag is shown.
    """
    return word if _HARMLESS_WORD.fullmatch(word.lstrip("-").lower()) else "this word"


def parse_call(words: Sequence[str]) -> KubectlCall:
    """Parse the words after "kubectl". Raises UnreadableError."""
    verb, words_in_verb = _find_verb(leading_arguments(words))
    flags = parse_flags(words, _flags_of(verb), strict=verb in _STRICT_VERBS)
    arguments = flags.pop("", ())[words_in_verb:]
    return KubectlCall(verb, arguments, flags)


def verb_of(words: Sequence[str]) -> str:
    """Return the verb in the words after "kubectl". Raises UnreadableError."""
    verb, _ = _find_verb(leading_arguments(words))
    return verb


def flag_names(verb: str) -> set[str]:
    """Return the long names of the flags that kschedx reads for a verb."""
    return {name for name, _ in _spelling_table(_flags_of(verb)).values()}


def _flags_of(verb: str) -> str:
    return f"{GLOBAL_FLAGS} {_STRICT_VERBS.get(verb) or _LENIENT_VERBS[verb]}"


def leading_arguments(words: Sequence[str]) -> list[str]:
    """Return the first two words that are neither flags of kubectl nor their values."""
    arguments = [word for flag, word in _split_flags(words, _EVERY_FLAG, strict=False) if not flag]
    return arguments[:2]


def parse_flags(words: Sequence[str], known: str, *, strict: bool) -> dict[str, tuple[str, ...]]:
    """Return the values of each flag by its long name, and all other words under the key "".

    `known` lists the flags in the notation of `GLOBAL_FLAGS`. Any other flag raises UnreadableError
    if `strict` is set, and otherwise gets the name "unknown".
    """
    flags: dict[str, tuple[str, ...]] = {}
    for name, value in _split_flags(words, _spelling_table(known), strict=strict):
        flags[name] = (*flags.get(name, ()), value)
    return flags


def _find_verb(leading: Sequence[str]) -> tuple[str, int]:
    """Return the verb that the first one or two arguments name, and how many words it has."""
    if not leading:
        raise UnreadableError("kubectl has no verb", "write a whole command")
    verbs = [*_STRICT_VERBS, *_LENIENT_VERBS]
    first_word = leading[0]
    has_two_words = len(leading) > 1
    if has_two_words:
        both_words = " ".join(leading)
        verb = _SYNONYMS.get(both_words, both_words)
        if verb in verbs:
            return verb, 2
    # Plain `kubectl create` takes no argument, so a second word is an unknown subcommand.
    is_unknown_subcommand = first_word == "create" and has_two_words
    if first_word in verbs and " " not in first_word and not is_unknown_subcommand:
        return first_word, 1

    has_subcommands = any(known.startswith(f"{first_word} ") for known in verbs)
    name = " ".join(map(safe_to_show, leading)) if has_subcommands else safe_to_show(first_word)
    hint = did_you_mean(closest_names(name, verbs, 1)) or "kschedx try -h lists the verbs"
    raise UnreadableError(f"kschedx cannot read kubectl {name}", hint)


def _spelling_table(flags: str) -> dict[str, tuple[str, bool]]:
    """Map each spelling of these flags, such as "-n", to its name and whether it takes a value."""
    table = {}
    for flag in flags.split():
        name, _, short = flag.removesuffix("=").partition(",")
        takes_value = flag.endswith("=")
        table[f"--{name}"] = name, takes_value
        if short:
            table[f"-{short}"] = name, takes_value
    return table


_EVERY_FLAG: Final = _spelling_table(" ".join((GLOBAL_FLAGS, *_STRICT_VERBS.values())))


def _split_flags(
    words: Sequence[str], known: Mapping[str, tuple[str, bool]], *, strict: bool
) -> Iterator[tuple[str, str]]:
    """Yield the long name and the value of each flag. For an argument, the name is empty."""
    remaining = list(reversed(words))  # a stack, with the next word on top
    while remaining:
        word = remaining.pop()
        if word == "--":  # all later words are arguments
            yield from (("", argument) for argument in reversed(remaining))
            return
        if not word.startswith("-") or word == "-":
            yield "", word
            continue

        spelling, equals, value = word.partition("=")
        # A short flag may be followed directly by its value, as in -oyaml, or by more short flags.
        is_joined = not word.startswith("--") and len(spelling) > 2
        if is_joined:
            spelling = word[:2]
            value = word[2:]
        if spelling not in known and strict:
            hint = _HINTS.get(spelling) or did_you_mean(closest_names(spelling, known, 1)) or None
            raise UnreadableError(
                f"kschedx cannot read the flag {safe_to_show(spelling)} here", hint
            )
        name, takes_value = known.get(spelling, ("unknown", False))
        if is_joined and not takes_value and spelling in known:
            remaining.append(f"-{value}")  # -Al is read as -A, and then as -l
            value = "true"
        elif not (is_joined or equals):
            if takes_value and not remaining and strict:
                raise UnreadableError(f"{spelling} needs a value")
            value = remaining.pop() if takes_value and remaining else "true"
        yield name, value
