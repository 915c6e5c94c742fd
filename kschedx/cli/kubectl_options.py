"""kubectl's global options, and the spellings that kubectl accepts for them.

As in kubectl, a command's help does not list all of these options.

Upstream: `kubectl options` (1.35).
"""

import functools
import re
from collections.abc import Collection, Iterator, Sequence
from typing import TYPE_CHECKING, Annotated, Final, NamedTuple

import typer

from kschedx.base.errors import UsageError
from kschedx.base.lazy_regex import lazy_compile

if TYPE_CHECKING:
    from kschedx.model.snapshot.live.kubeconfig import Overrides

hidden_option = functools.partial(typer.Option, hidden=True)


class KubectlOptions(NamedTuple):
    """Options that override the kubeconfig. They include credentials, so never print them."""

    cluster: Annotated[str | None, hidden_option("--cluster")] = None
    user: Annotated[str | None, hidden_option("--user")] = None
    server: Annotated[str | None, hidden_option("--server", "-s")] = None
    certificate_authority: Annotated[str | None, hidden_option("--certificate-authority")] = None
    insecure_skip_tls_verify: Annotated[bool, hidden_option("--insecure-skip-tls-verify")] = False
    tls_server_name: Annotated[str | None, hidden_option("--tls-server-name")] = None
    disable_compression: Annotated[bool, hidden_option("--disable-compression")] = False
    client_certificate: Annotated[str | None, hidden_option("--client-certificate")] = None
    client_key: Annotated[str | None, hidden_option("--client-key")] = None
    token: Annotated[str | None, hidden_option("--token")] = None
    username: Annotated[str | None, hidden_option("--username")] = None
    password: Annotated[str | None, hidden_option("--password")] = None
    as_: Annotated[str | None, hidden_option("--as")] = None
    as_uid: Annotated[str | None, hidden_option("--as-uid")] = None
    as_group: Annotated[list[str] | None, hidden_option("--as-group")] = None
    as_user_extra: Annotated[list[str] | None, hidden_option("--as-user-extra")] = None
    kuberc: Annotated[str | None, hidden_option("--kuberc")] = None

    def __repr__(self) -> str:
        return "KubectlOptions(...)"


def overrides_of(options: KubectlOptions) -> "Overrides":
    """Convert kubectl's options into overrides of the kubeconfig. Raises UsageError."""
    from kschedx.model.snapshot.live.kubeconfig import ClusterEntry, Overrides, User

    extra: dict[str, tuple[str, ...]] = {}
    for text in options.as_user_extra or ():
        key, equals, value = text.partition("=")
        if not (key and equals):
            raise UsageError("not-key-and-value", "--as-user-extra needs KEY=VALUE")
        extra[key] = (*extra.get(key, ()), value)
    if options.certificate_authority and options.insecure_skip_tls_verify:
        problem = "--certificate-authority cannot be used with --insecure-skip-tls-verify"
        raise UsageError("options-contradict", problem)
    if (options.as_group or options.as_uid or extra) and not options.as_:
        raise UsageError("options-contradict", "--as-group, --as-uid and --as-user-extra need --as")
    return Overrides(
        cluster=options.cluster or "",
        user_name=options.user or "",
        kuberc=options.kuberc or "",
        server=ClusterEntry(
            server=options.server or "",
            certificate_authority=options.certificate_authority or "",
            insecure_skip_tls_verify=options.insecure_skip_tls_verify,
            tls_server_name=options.tls_server_name or "",
            disable_compression=options.disable_compression,
        ),
        user=User(
            client_certificate=options.client_certificate or "",
            client_key=options.client_key or "",
            token=options.token or "",
            username=options.username or "",
            password=options.password or "",
            as_=options.as_ or "",
            as_uid=options.as_uid or "",
            as_groups=tuple(options.as_group or ()),
            as_user_extra=extra,
        ),
    )


_SWITCHES: Final = ("--insecure-skip-tls-verify", "--disable-compression", "--all-namespaces")
_DRAIN_SWITCHES: Final = (
    "--ignore-daemonsets",
    "--delete-emptydir-data",
    "--force",
    "--disable-eviction",
)
_UNUSED_SWITCHES: Final = ("--match-server-version", "--warnings-as-errors")
_UNUSED: Final = (
    "--cache-dir",
    "--log-flush-frequency",
    "--profile",
    "--profile-output",
    "--vmodule",
)
"""Options that only concern kubectl itself. They are accepted and ignored."""
_WITHOUT_VALUE: Final = (*_SWITCHES, "-A", "-v", "--verbose", "-q", "--quiet", "--no-color")
_PROGRAMS: Final = ("kubectl", "k", "oc", "helm", "eksctl", "az", "gcloud")
"""The words with which the command for `try` begins. The last three only get a hint."""
_WITH_NAME: Final = ("-n", "--namespace", "--context", "--cluster", "--user", "--as", "--env", "-f")
"""The options whose value may be one of those words."""
_LEVEL: Final = lazy_compile(r"(?:-v=?|--v=)(\d+)")
_SHORT_WITH_EQUALS: Final = lazy_compile(r"(-[nsofl])=(.*)", re.DOTALL)
_BOOLEANS: Final = {"true": True, "t": True, "1": True, "false": False, "f": False, "0": False}


def normalize_arguments(arguments: Sequence[str], commands: Collection[str]) -> list[str]:
    """Rewrite a kubectl-style command line so that typer can parse it.

    The subcommand is moved to the front, and options are respelled in the form that typer expects.
    """
    arguments = _with_end_of_options(arguments)
    end = arguments.index("--") if "--" in arguments else len(arguments)
    words = list(_normalize_options(arguments[:end]))
    at = 0
    while at < len(words) and words[at].startswith("-"):
        word = words[at]
        if word in ("-h", "--help", "--version") or word.startswith("--show-completion"):
            break
        has_value = "=" in word or not (word.startswith("--") or len(word) == len("-n"))
        takes_none = has_value or word in _WITHOUT_VALUE
        # An option that is not known here takes a value, unless only that can be the command.
        later = any(each in commands for each in words[at + 2 :])
        at += 1 if takes_none or not later else 2
    if at < len(words) and words[at] in commands:
        words.insert(0, words.pop(at))
    return [*words, *arguments[end:]]


def _with_end_of_options(arguments: Sequence[str]) -> Sequence[str]:
    """Insert "--" before the command that `try` is to read, whose options are kubectl's."""
    places = (n for n, word in enumerate(arguments) if word in _PROGRAMS)
    at = next((n for n in places if arguments[n - 1] not in _WITH_NAME), 0)
    is_tried = "try" in arguments[:at] and "--" not in arguments[:at]
    return (*arguments[:at], "--", *arguments[at:]) if is_tried else arguments


def _normalize_options(arguments: Sequence[str]) -> Iterator[str]:
    rest = list(reversed(arguments))
    while rest:
        word = rest.pop()
        if word in ("-v", "--v") and rest and rest[-1].isdecimal():
            word = f"-v={rest.pop()}"
        name, equals, value = word.partition("=")
        if word == "--namespace=":  # for kubectl, that of the context
            continue
        if level := _LEVEL.fullmatch(word):
            yield from ["-v"] if level[1].strip("0") else []
        elif short := _SHORT_WITH_EQUALS.fullmatch(word):
            yield from short.groups()
        elif name in (*_SWITCHES, *_DRAIN_SWITCHES) and value.lower() in _BOOLEANS:
            yield from [name] if _BOOLEANS[value.lower()] else []
        elif word == "--dry-run":  # kubectl takes its value only after an equals sign
            yield "--dry-run=client"
        elif name in _UNUSED and not equals and rest:
            rest.pop()
        elif name not in (*_UNUSED, *_UNUSED_SWITCHES):
            yield word
