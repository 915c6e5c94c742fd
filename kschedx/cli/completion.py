"""Shell completion of names, read from the files given with -f or from the live cluster.

If reading fails or takes too long, no names are offered.
"""

import threading
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import typer

from kschedx.base.lazy_regex import lazy_compile
from kschedx.cli.kubectl_options import KubectlOptions, overrides_of

if TYPE_CHECKING:
    from kschedx.model.api.meta import Object
    from kschedx.model.snapshot.live.lister import Names

TIMEOUT_SECONDS: Final = 2.0
_PLAIN: Final = lazy_compile(r"[A-Za-z0-9_][A-Za-z0-9@%+=:,._-]*")
"""Pattern for words that are safe to offer as shell completions.

It matches every valid Kubernetes name. It does not match command-line options, or text that a shell
would evaluate.
"""
_SCRIPTS: Final = {"bash": "kschedx.bash", "zsh": "_kschedx", "fish": "kschedx.fish"}


def complete_target(context: typer.Context, incomplete: str) -> list[str]:
    """Return shell completions for POD, NAMESPACE/POD or KIND/NAME.

    If any Pending pod matches the typed text, pods that are not Pending are left out.
    """
    from kschedx.model.api.pod import Pod
    from kschedx.model.snapshot.kinds import find_kind

    word, slash, _ = incomplete.partition("/")
    if slash and find_kind(word):  # a namespace can have the name of a kind
        return complete_workload(context, incomplete) or complete_pod(context, incomplete)
    workloads = _workload_kinds(incomplete, "cronjob") if incomplete else []
    pending = _matching_names(context, _names(context, Pod, pending=True), incomplete)
    # Most clusters have no operator, so "prometheus/" must not get in the way of "prod/".
    found = workloads + (pending or complete_pod(context, incomplete))
    return found or (_operated_kinds(incomplete) if incomplete else [])


def complete_pod(context: typer.Context, incomplete: str) -> list[str]:
    """Complete POD or NAMESPACE/POD."""
    from kschedx.model.api.pod import Pod

    return _matching_names(context, _names(context, Pod), incomplete)


def complete_workload(context: typer.Context, incomplete: str) -> list[str]:
    """Complete a workload, written as KIND/NAME."""
    from kschedx.model.snapshot.kinds import OPERATED, find_kind

    word, slash, name = incomplete.partition("/")
    kind = find_kind(word) if slash else None
    if kind is None:
        return _workload_kinds(incomplete) + _operated_kinds(incomplete)
    # "pg" is short for Volcano's PodGroup, and for Zalando's postgresql.
    kinds = (kind, *(other for other in OPERATED if word in other.short and other is not kind))
    names = [candidate for each in kinds for candidate in _names(context, each.type)]
    return [f"{word}/{match}" for match in _matching_names(context, names, name)]


def _workload_kinds(incomplete: str, *more: str) -> list[str]:
    """Return the workload prefixes, such as "deploy/", that start with the typed text."""
    from kschedx.model.snapshot.kinds import WORKLOAD_WORDS

    return [f"{word}/" for word in (*WORKLOAD_WORDS, *more) if word.startswith(incomplete)]


def _operated_kinds(incomplete: str) -> list[str]:
    """Return the prefixes of operators' resources, such as "kafka/", that match the typed text."""
    from kschedx.model.snapshot.kinds import OPERATED

    return _matching((f"{kind.kind.lower()}/" for kind in OPERATED if kind.listed), incomplete)


def complete_node(context: typer.Context, incomplete: str) -> list[str]:
    """Complete the name of a node."""
    from kschedx.model.api.node import Node

    return _matching((name for _, name in _names(context, Node)), incomplete)


def complete_tried(context: typer.Context, incomplete: str) -> list[str]:
    """Complete the command that `try` reads: kubectl, its verb, and then a node or a workload."""
    from kschedx.changes.deploy.kubectl.flags import VERBS

    typed = list(context.params.get("words") or ())
    if not typed:
        return _matching(["kubectl"], incomplete)
    verbs = [verb.split() for verb in VERBS]
    following = [
        v[len(typed) - 1] for v in verbs if v[len(typed) - 1 :] and v[: len(typed) - 1] == typed[1:]
    ]
    if following:
        return _matching(following, incomplete)
    is_for_nodes = {"cordon", "uncordon", "drain", "node", "nodes"}.intersection(typed)
    return (complete_node if is_for_nodes else complete_workload)(context, incomplete)


def complete_namespace(context: typer.Context, incomplete: str) -> list[str]:
    """Return shell completions for a namespace.

    If the input has no Namespace objects, the namespaces of its pods are offered.
    """
    from kschedx.model.api.core import Namespace
    from kschedx.model.api.pod import Pod

    namespaces = [name for _, name in _names(context, Namespace)]
    return _matching(namespaces or [ns for ns, _ in _names(context, Pod)], incomplete)


def complete_context(context: typer.Context, incomplete: str) -> list[str]:
    """Complete the name of a context in the kubeconfig."""
    from kschedx.model.snapshot.live.access import ClusterOptions, context_names

    target = ClusterOptions(kubeconfig=context.params.get("kubeconfig"))
    return _matching(with_timeout(lambda: context_names(target)), incomplete)


def complete_file(incomplete: str) -> list[str]:
    """Complete a path or the name of a bundled example."""
    from kschedx.model.snapshot.files.sources import EXAMPLE, example_names

    examples = [f"{EXAMPLE}{name}" for name in example_names()]
    return _matching(examples, incomplete) + _paths(incomplete)


def _paths(incomplete: str) -> list[str]:
    """Return the files and folders that begin with this text. Folders end in a slash."""
    folder, _, start = incomplete.rpartition("/")
    place = Path(folder or ("/" if incomplete.startswith("/") else ".")).expanduser()
    try:
        inside = sorted(place.iterdir())
    except OSError:
        return []
    prefix = incomplete.removesuffix(start)
    return [
        f"{prefix}{path.name}{'/' if path.is_dir() else ''}"
        for path in inside
        if path.name.startswith(start)
        and (start or not path.name.startswith("."))
        and _PLAIN.fullmatch(path.name)
    ]


def _names(context: typer.Context, kind: "type[Object]", *, pending: bool = False) -> "Names":
    """Return the names of all objects of a kind. With `pending`, return only Pending pods."""
    from kschedx.model.api.pod import Pod
    from kschedx.model.snapshot.files.load import read_files
    from kschedx.model.snapshot.kinds import BY_TYPE
    from kschedx.model.snapshot.live.access import ClusterAccess, ClusterOptions
    from kschedx.model.snapshot.live.lister import read_names

    options = context.params

    def names_in_files() -> "Names":
        return [
            (item.namespace if BY_TYPE[kind].namespaced else "", item.name)
            for item in read_files(options["filenames"]).all(kind).values()
            if not (pending and isinstance(item, Pod) and (item.spec.node_name or item.terminal))
        ]

    def names_in_cluster() -> "Names":
        given = KubectlOptions(*(options[name] for name in KubectlOptions._fields))
        named = options.get("context"), options.get("kubeconfig")
        access = ClusterAccess(ClusterOptions(*named, overrides=overrides_of(given)))
        read = partial(
            read_names, access.connect(), BY_TYPE[kind], TIMEOUT_SECONDS, pending=pending
        )
        return read() or read(namespace=options.get("namespace") or access.target.namespace)

    return with_timeout(names_in_files if options.get("filenames") else names_in_cluster)


def with_timeout(work: Callable[[], Sequence[Any]]) -> Sequence[Any]:
    """Call `work` and return its result. Return () if it fails or takes too long."""
    results: list[Sequence[Any]] = []

    def run() -> None:
        with suppress(Exception):  # an error message would disturb the command line
            results.append(work())

    worker = threading.Thread(target=run, daemon=True)
    worker.start()
    worker.join(TIMEOUT_SECONDS)
    return results[0] if results else ()


def _matching_names(context: typer.Context, names: "Names", incomplete: str) -> list[str]:
    """Return the completions for the typed text from these (namespace, name) pairs.

    With -n, return plain names from that namespace. Otherwise return NAMESPACE/NAME, or plain names
    if no NAMESPACE/NAME matches.
    """
    namespace = context.params.get("namespace")
    if namespace:
        return _matching((name for ns, name in names if ns == namespace), incomplete)
    full = _matching((f"{ns}/{name}" for ns, name in names), incomplete)
    return full or _matching((name for _, name in names), incomplete)


def _matching(words: Iterable[str], incomplete: str) -> list[str]:
    """Return the words that start with the typed text.

    Words with special shell characters are left out, because zsh would evaluate them.
    """
    return sorted(
        word
        for word in set(words)
        if word.startswith(incomplete)
        and all(_PLAIN.fullmatch(part) for part in word.split("/") if part)
    )


def completion_script(shell: str) -> str:
    """Return the completion script for "bash", "zsh" or "fish"."""
    package = Path(__file__).parents[1]
    # An installed package has them inside, a checkout has them beside it.
    folder = next(
        f for f in (package / "completions", package.parent / "completions") if f.is_dir()
    )
    return (folder / _SCRIPTS[shell]).read_text()
