"""Shell completion of names, read from the files given with -f or from the live cluster.

typer calls the `complete_*` functions when the user presses Tab. `incomplete` is the part of the
word that was typed so far. If reading fails or takes too long, no names are offered.
"""

import threading
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

import typer

from kschedx.base.lazy_regex import lazy_compile
from kschedx.cli.arguments.kubectl_options import KubectlOptions, overrides_of
lazy from kschedx.changes.deploy.kubectl.flags import STRICTLY_PARSED_VERBS
lazy from kschedx.input.files.load import read_files
lazy from kschedx.input.files.sources import EXAMPLE_PREFIX, example_names
lazy from kschedx.input.live.access import ClusterAccess, ClusterOptions, context_names
lazy from kschedx.input.live.lister import NamespacedNames, read_names
lazy from kschedx.model.api.core import Namespace
lazy from kschedx.model.api.meta import Object
lazy from kschedx.model.api.node import Node
lazy from kschedx.model.api.pod import Pod
lazy from kschedx.model.api.scheduling import PriorityClass
lazy from kschedx.model.snapshot.kinds import BY_TYPE, OPERATOR_KINDS, WORKLOAD_WORDS, find_kind

TIMEOUT_SECONDS: Final = 2.0
_SAFE_WORD: Final = lazy_compile(r"[A-Za-z0-9_][A-Za-z0-9@%+=:,._-]*")
"""Pattern for words that are safe to offer as shell completions.

It matches every valid Kubernetes name. It does not match command-line options, or text that a shell
would evaluate.
"""
_SCRIPTS: Final = frozendict() | {"bash": "kschedx.bash", "zsh": "_kschedx", "fish": "kschedx.fish"}


def complete_target(context: typer.Context, incomplete: str) -> list[str]:
    """Return shell completions for POD, NAMESPACE/POD or KIND/NAME.

    If any Pending pod matches the typed text, pods that are not Pending are left out.
    """
    word, slash, _ = incomplete.partition("/")
    if slash and find_kind(word):
        # Fall back to NAMESPACE/POD, because a namespace can have the name of a kind.
        return complete_workload(context, incomplete) or complete_pod(context, incomplete)
    kind_prefixes = _complete_workload_kinds(incomplete, "cronjob") if incomplete else []
    pending = _complete_namespaced_names(
        context, _read_object_names(context, Pod, pending=True), incomplete
    )
    matches = kind_prefixes + (pending or complete_pod(context, incomplete))
    if matches or not incomplete:
        return matches
    # Operators' kinds come last, so that "prometheus/" does not get in the way of "prod/".
    return _complete_operator_kinds(incomplete)


def complete_pod(context: typer.Context, incomplete: str) -> list[str]:
    """Complete POD or NAMESPACE/POD."""
    return _complete_namespaced_names(context, _read_object_names(context, Pod), incomplete)


def complete_workload(context: typer.Context, incomplete: str) -> list[str]:
    """Complete a workload, written as KIND/NAME."""
    word, slash, name = incomplete.partition("/")
    kind = find_kind(word) if slash else None
    if kind is None:
        return _complete_workload_kinds(incomplete) + _complete_operator_kinds(incomplete)
    # A short name can stand for two kinds: "pg" is Volcano's PodGroup and Zalando's postgresql.
    kinds = (
        kind,
        *(other for other in OPERATOR_KINDS if word in other.short_names and other is not kind),
    )
    names = [
        candidate
        for matching_kind in kinds
        for candidate in _read_object_names(context, matching_kind.type)
    ]
    return [f"{word}/{match}" for match in _complete_namespaced_names(context, names, name)]


def _complete_workload_kinds(incomplete: str, *extra_kinds: str) -> list[str]:
    """Return the workload prefixes, such as "deploy/", that start with the typed text."""
    return [f"{word}/" for word in (*WORKLOAD_WORDS, *extra_kinds) if word.startswith(incomplete)]


def _complete_operator_kinds(incomplete: str) -> list[str]:
    """Return the prefixes of operators' resources, such as "kafka/", that match the typed text."""
    return _filter_completions(
        (f"{kind.kind.lower()}/" for kind in OPERATOR_KINDS if kind.is_read_from_cluster),
        incomplete,
    )


def complete_node(context: typer.Context, incomplete: str) -> list[str]:
    """Complete the name of a node."""
    return _filter_completions((name for _, name in _read_object_names(context, Node)), incomplete)


def complete_priority_class(context: typer.Context, incomplete: str) -> list[str]:
    """Complete the name of a PriorityClass."""
    names = _read_object_names(context, PriorityClass)
    return _filter_completions((name for _, name in names), incomplete)


def complete_grouping(incomplete: str) -> list[str]:
    """Complete the value of `capacity --by`."""
    return _filter_completions(("pool", "zone", "node", "namespace"), incomplete)


def complete_try_command(context: typer.Context, incomplete: str) -> list[str]:
    """Complete the command after `kschedx try`: "kubectl", its verb, then a node or a workload."""
    typed = list(context.params.get("words") or ())
    if not typed:
        return _filter_completions(["kubectl"], incomplete)
    # A verb can have several words, such as "rollout restart". Offer its next one.
    typed_verb = typed[1:]
    position = len(typed_verb)
    next_words = []
    for verb in STRICTLY_PARSED_VERBS:
        verb_words = verb.split()
        if len(verb_words) > position and verb_words[:position] == typed_verb:
            next_words.append(verb_words[position])
    if next_words:
        return _filter_completions(next_words, incomplete)
    if {"cordon", "uncordon", "drain", "node", "nodes"}.intersection(typed):
        return complete_node(context, incomplete)
    return complete_workload(context, incomplete)


def complete_namespace(context: typer.Context, incomplete: str) -> list[str]:
    """Return shell completions for a namespace.

    If the input has no Namespace objects, the namespaces of its pods are offered.
    """
    namespaces = [name for _, name in _read_object_names(context, Namespace)]
    return _filter_completions(
        namespaces or [ns for ns, _ in _read_object_names(context, Pod)], incomplete
    )


def complete_context(context: typer.Context, incomplete: str) -> list[str]:
    """Complete the name of a context in the kubeconfig."""
    target = ClusterOptions(kubeconfig=context.params.get("kubeconfig"))
    return _filter_completions(with_timeout(lambda: context_names(target)), incomplete)


def complete_file(incomplete: str) -> list[str]:
    """Complete a path or the name of a bundled example."""
    examples = [f"{EXAMPLE_PREFIX}{name}" for name in example_names()]
    return _filter_completions(examples, incomplete) + _complete_paths(incomplete)


def _complete_paths(incomplete: str) -> list[str]:
    """Return the files and folders that begin with the typed text. Folders end in a slash."""
    folder, _, name_start = incomplete.rpartition("/")
    if not folder:
        folder = "/" if incomplete.startswith("/") else "."
    directory = Path(folder).expanduser()
    try:
        entries = sorted(directory.iterdir())
    except OSError:
        return []
    prefix = incomplete.removesuffix(name_start)
    completions = []
    for path in entries:
        is_hidden = path.name.startswith(".") and not name_start
        if path.name.startswith(name_start) and not is_hidden and _SAFE_WORD.fullmatch(path.name):
            slash = "/" if path.is_dir() else ""
            completions.append(f"{prefix}{path.name}{slash}")
    return completions


def _read_object_names(
    context: typer.Context, kind: type[Object], *, pending: bool = False
) -> NamespacedNames:
    """Return (namespace, name) for all objects of a kind. With `pending`, only for Pending pods."""
    options = context.params

    def names_in_files() -> NamespacedNames:
        return [
            (item.namespace if BY_TYPE[kind].namespaced else "", item.name)
            for item in read_files(options["filenames"]).all(kind).values()
            if not (pending and isinstance(item, Pod) and (item.spec.node_name or item.terminal))
        ]

    def names_in_cluster() -> NamespacedNames:
        kubectl_options = KubectlOptions(*(options[name] for name in KubectlOptions._fields))
        overrides = overrides_of(kubectl_options)
        access = ClusterAccess(
            ClusterOptions(options.get("context"), options.get("kubeconfig"), overrides=overrides)
        )
        read = partial(
            read_names, access.connect(), BY_TYPE[kind], TIMEOUT_SECONDS, pending=pending
        )
        # The user may not be allowed to list all namespaces. Then try the current one.
        return read() or read(
            namespace=options.get("namespace") or access.resolved_context.namespace
        )

    return with_timeout(names_in_files if options.get("filenames") else names_in_cluster)


def with_timeout(work: Callable[[], Sequence[Any]]) -> Sequence[Any]:
    """Call `work` and return its result. Return () if it fails or takes too long."""
    results: list[Sequence[Any]] = []

    def run() -> None:
        with suppress(Exception):  # An error message would disturb the command line.
            results.append(work())

    worker = threading.Thread(target=run, daemon=True)
    worker.start()
    worker.join(TIMEOUT_SECONDS)
    return results[0] if results else ()


def _complete_namespaced_names(
    context: typer.Context, names: NamespacedNames, incomplete: str
) -> list[str]:
    """Return the completions for the typed text from these (namespace, name) pairs.

    With -n, return plain names from that namespace. Otherwise return NAMESPACE/NAME, or plain names
    if no NAMESPACE/NAME matches.
    """
    namespace = context.params.get("namespace")
    if namespace:
        return _filter_completions((name for ns, name in names if ns == namespace), incomplete)
    with_namespace = _filter_completions((f"{ns}/{name}" for ns, name in names), incomplete)
    return with_namespace or _filter_completions((name for _, name in names), incomplete)


def _filter_completions(words: Iterable[str], incomplete: str) -> list[str]:
    """Return the words that start with the typed text.

    Words with special shell characters are left out, because zsh would evaluate them.
    """
    return sorted(word for word in set(words) if word.startswith(incomplete) and _is_safe(word))


def _is_safe(word: str) -> bool:
    return all(_SAFE_WORD.fullmatch(part) for part in word.split("/") if part)


def completion_script(shell: str) -> str:
    """Return the completion script for "bash", "zsh" or "fish"."""
    package = Path(__file__).parents[2]
    # The scripts are inside an installed package, but beside the package in a git checkout.
    candidates = (package / "completions", package.parent / "completions")
    folder = next(candidate for candidate in candidates if candidate.is_dir())
    return (folder / _SCRIPTS[shell]).read_text()
