"""kubectl's global options, and the spellings that kubectl accepts for them.

kschedx also runs as a kubectl plugin, so a line such as `kschedx -n=prod why -v=4` has to work.
typer cannot parse that, so `normalize_arguments` rewrites it first. As in kubectl, a command's help
does not list all of these options.

Upstream: `kubectl options` (1.35).
"""

import functools
import re
from collections import deque
from collections.abc import Collection, Iterator, Sequence
from typing import Annotated, Final, NamedTuple

import typer

from kschedx.base.errors import UsageError
from kschedx.base.lazy_regex import lazy_compile
lazy from kschedx.input.live.kubeconfig import ClusterEntry, Overrides, User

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


def overrides_of(options: KubectlOptions) -> Overrides:
    """Convert kubectl's options into overrides of the kubeconfig. Raises UsageError."""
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
        cluster_entry=ClusterEntry(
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
"""Boolean options, which kubectl also accepts with a value, as in --all-namespaces=true."""
_DRAIN_SWITCHES: Final = (
    "--ignore-daemonsets",
    "--delete-emptydir-data",
    "--force",
    "--disable-eviction",
)
"""The boolean options of `kubectl drain`, which may have such a value too."""
_IGNORED_SWITCHES: Final = ("--match-server-version", "--warnings-as-errors")
"""Boolean options that only concern kubectl itself. They are accepted and ignored."""
_IGNORED_OPTIONS: Final = (
    "--cache-dir",
    "--log-flush-frequency",
    "--profile",
    "--profile-output",
    "--vmodule",
)
"""Options with a value that only concern kubectl itself. They are accepted and ignored."""
_OPTIONS_WITHOUT_VALUE: Final = (*_SWITCHES, "-A", "-v", "--verbose", "-q", "--quiet", "--no-color")
"""The options that may precede the subcommand, and are known to take no value."""
_PROGRAMS: Final = ("kubectl", "k", "oc", "helm", "eksctl", "az", "gcloud")
"""The programs with which the command after `kschedx try` may begin.

The commands of eksctl, az and gcloud only get a hint.
"""
_OPTIONS_WITH_NAME: Final = (
    "-n",
    "--namespace",
    "--context",
    "--cluster",
    "--user",
    "--as",
    "--env",
    "-f",
)
"""The options whose value may happen to be one of the `_PROGRAMS`, as in `-n helm`."""
_LOG_LEVEL: Final = lazy_compile(r"(?:-v=?|--v=)(\d+)")
"""Matches kubectl's log level, such as -v4, -v=4 or --v=4."""
_SHORT_WITH_EQUALS: Final = lazy_compile(r"(-[nsofl])=(.*)", re.DOTALL)
_BOOLEANS: Final = frozendict() | {
    "true": True,
    "t": True,
    "1": True,
    "false": False,
    "f": False,
    "0": False,
}


def normalize_arguments(arguments: Sequence[str], commands: Collection[str]) -> list[str]:
    """Rewrite a kubectl-style command line so that typer can parse it.

    The subcommand, one of `commands`, is moved to the front, and options are respelled in the form
    that typer expects. Everything after "--" is left as it is.
    """
    arguments = _with_end_of_options(arguments)
    end = arguments.index("--") if "--" in arguments else len(arguments)
    words = list(_normalize_options(arguments[:end]))

    # Skip the options that precede the subcommand, and their values.
    position = 0
    while position < len(words) and words[position].startswith("-"):
        word = words[position]
        if word in ("-h", "--help", "--version") or word.startswith("--show-completion"):
            break
        is_joined_short_option = not word.startswith("--") and len(word) != len("-n")  # -nprod
        is_complete = "=" in word or is_joined_short_option or word in _OPTIONS_WITHOUT_VALUE
        # Any other option is assumed to take the next word, unless no subcommand would be left.
        has_later_command = any(later in commands for later in words[position + 2 :])
        takes_next_word = not is_complete and has_later_command
        position += 2 if takes_next_word else 1
    if position < len(words) and words[position] in commands:
        words.insert(0, words.pop(position))
    return [*words, *arguments[end:]]


def _with_end_of_options(arguments: Sequence[str]) -> Sequence[str]:
    """Insert "--" before the command in `kschedx try kubectl ...`, unless there is one already.

    The options of that command must not be parsed as options of kschedx.
    """
    for position, word in enumerate(arguments):
        if word in _PROGRAMS and arguments[position - 1] not in _OPTIONS_WITH_NAME:
            before = arguments[:position]
            if "try" in before and "--" not in before:
                return (*before, "--", *arguments[position:])
            break
    return arguments


def _normalize_options(arguments: Sequence[str]) -> Iterator[str]:
    """Yield the arguments with kubectl's spellings translated, and without the ignored options."""
    remaining = deque(arguments)
    while remaining:
        word = remaining.popleft()
        if word in ("-v", "--v") and remaining and remaining[0].isdecimal():
            word = f"-v={remaining.popleft()}"
        name, equals, value = word.partition("=")
        if word == "--namespace=":  # For kubectl, an empty namespace means that of the context.
            continue
        if level := _LOG_LEVEL.fullmatch(word):
            # kschedx has no log levels. Any level above 0 turns on -v.
            yield from ["-v"] if level[1].strip("0") else []
        elif short := _SHORT_WITH_EQUALS.fullmatch(word):
            yield from short.groups()  # -n=prod becomes -n prod.
        elif name in (*_SWITCHES, *_DRAIN_SWITCHES) and value.lower() in _BOOLEANS:
            # --force=true becomes --force, and --force=false is dropped.
            yield from [name] if _BOOLEANS[value.lower()] else []
        elif word == "--dry-run":  # kubectl takes its value only after an equals sign.
            yield "--dry-run=client"
        elif name in _IGNORED_OPTIONS and not equals and remaining:
            remaining.popleft()  # Drop the value of the ignored option too.
        elif name not in (*_IGNORED_OPTIONS, *_IGNORED_SWITCHES):
            yield word
