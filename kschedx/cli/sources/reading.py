"""Reads the cluster that a command's options select, and sets up the schedulers to replay.

Nearly every command begins with `read_cluster_and_setup`. It returns a `Snapshot`, which holds the
objects from files or from a live cluster, and a `Setup`, which holds the schedulers and their
settings. The what-if options `--with FILE` and `--without pod/prod/low` add objects to the snapshot
or remove some, and `--add-nodes general=2` adds nodes to a pool.
"""

import math
import re
import stat
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from fractions import Fraction
from pathlib import Path

from kschedx.base.errors import EXIT_USAGE, KschedxError, UsageError
from kschedx.base.words import printable
from kschedx.cli import garbage_collection
from kschedx.cli.arguments.options import AutoscalerOptions, Display, Sources
from kschedx.cli.printing.progress import hidden_progress, progress_bar
from kschedx.cli.sources.live_cluster import EarlyViewBuilder, LiveCluster
from kschedx.cli.sources.needs import EventsToRead, Needs
from kschedx.cli.sources.required_input import (
    require_whole_objects,
    with_required_kinds,
    with_required_nodes,
)
lazy from kschedx.answers.question.setup import Setup, kube_based_scheduler_names, set_up
lazy from kschedx.answers.question.what_if_nodes import NodeRequest, with_what_if_nodes
lazy from kschedx.answers.question.with_without import (
    changed_objects,
    simulate_controller_reactions,
)
lazy from kschedx.base.record import replace
lazy from kschedx.base.words import format_count, inflect, join_names
lazy from kschedx.input.files.limits import DEFAULT_MAX_BYTES
lazy from kschedx.input.files.load import apply_server_defaults, read_files
lazy from kschedx.input.files.settings_file import read_value
lazy from kschedx.input.files.sources import Document, OnRead, load_documents
lazy from kschedx.model.api.core import ConfigMap
lazy from kschedx.model.api.optional import VOLCANO_CONFIG_MAP
lazy from kschedx.model.api.pod import Pod
lazy from kschedx.model.api.quantity import QuantityError, to_whole_units
lazy from kschedx.model.api.release import OLDEST_REQUESTABLE_MINOR, Release, parse_release
lazy from kschedx.model.cluster.scheduling.device_claims import (
    create_device_claims,
    release_devices,
)
lazy from kschedx.model.cluster.workloads.expendable import with_expendable_classes
lazy from kschedx.model.snapshot.definition_files import DEFINITION, DefinitionFiles
lazy from kschedx.model.snapshot.instance_types import read_instance_types
lazy from kschedx.model.snapshot.kinds import parse_object_name
lazy from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.replay.apiserver.with_without import apply_with_without
lazy from kschedx.replay.autoscalers.autoscaler import AutoscalerSettings
lazy from kschedx.replay.engine.scheduler import Ability
lazy from kschedx.replay.schedulers.choice import SchedulerChoice
lazy from kschedx.replay.schedulers.factory import release_of


def read_cluster_and_setup(
    sources: Sources,
    display: Display,
    needs: Needs,
    autoscaler: AutoscalerOptions | None = None,
    *,
    live: LiveCluster | None = None,
    assumed: Snapshot | None = None,
    on_raw: Callable[[Snapshot], None] = lambda _: None,
) -> tuple[Snapshot, Setup]:
    """Read the cluster and set up its schedulers. Print the snapshot's notes to stderr.

    Args:
        sources: The options that select the files or the cluster, and the scheduler.
        display: The options that control notes and progress bars.
        needs: What the command needs of the cluster.
        autoscaler: The options for simulated autoscalers; None for their defaults.
        live: A live cluster that is already selected, to reuse.
        assumed: An invented cluster to use instead of reading one, for --no-cluster.
        on_raw: Called with the snapshot before defaults and admission are applied, which is what
            `apply_what_if_changes` needs.

    Raises:
        KschedxError: An option or the input cannot be used.
    """
    live = live or LiveCluster(sources)
    added_files = _added_files(sources)
    scheduler_choice = _scheduler_choice(sources)
    default_namespace = needs.namespace or live.namespace or "default"
    without = [parse_object_name(text, default_namespace) for text in sources.without or ()]
    node_requests = _parse_node_requests(sources.add_nodes or ())
    size_limit = max_bytes(sources)
    head_start = EarlyViewBuilder(scheduler_choice)
    if assumed is not None:
        _refuse_cluster_options(sources, "--no-cluster")
        base = assumed
    elif sources.filenames:
        _refuse_cluster_options(sources, "-f")
        with file_progress_bar(sources.filenames, display, later=added_files) as on_read:
            base = read_files(
                sources.filenames,
                complete=sources.complete,
                max_bytes=size_limit,
                namespace=needs.namespace,
                on_read=on_read,
                keeps_unread=needs.writes,
                with_link_ends=needs.writes or needs.events is EventsToRead.ALL,
                takes_cut_off=needs.takes_cut_off,
            )
    else:
        base = live.read(display, needs, head_start if needs.head_start else None)
    base = with_required_kinds(base, needs.required)
    base = with_expendable_classes(base, needs.expendable_classes)

    # `base` is the cluster as it was read, and `what_if` is that after --with and --without.
    with file_progress_bar(added_files, display) as on_read:
        what_if = apply_with_without(
            base, added_files, without, size_limit, on_read, namespace=default_namespace
        )
    if not needs.takes_excerpts:
        require_whole_objects(what_if)
    on_raw(what_if)
    what_if = with_required_nodes(what_if, needs.required, sources)
    removed_pods = [base.get(Pod, key) for kind, key in without if kind is Pod]
    with progress_bar(sys.stderr, "applying defaults", quiet=display.quiet):
        snapshot, setup = _apply_defaults_and_set_up(
            what_if, filter(None, removed_pods), scheduler_choice
        )
        snapshot = _with_what_if_nodes(snapshot, setup, node_requests)
        source = (
            ""
            if assumed is not None
            else _source_name(sources, live, snapshot, setup.server_release)
        )
        setup = replace(setup, known_cluster=head_start.view_of(snapshot), source=source)
    setup = replace(
        setup,
        read_metrics=live.metrics_reader(base),
        config_finder=live.config_finder(base),
        read_link_ends=live.link_end_reader(base),
    )
    if autoscaler is not None:
        setup = replace(setup, autoscaler=_autoscaler_settings(autoscaler))
    if needs.reactions and (added_files or without):
        with progress_bar(sys.stderr, "applying --with and --without", quiet=display.quiet):
            snapshot, setup = _simulate_reactions(base, what_if, snapshot, setup)

    garbage_collection.resume_after_reading(snapshot)
    _print_notes(snapshot, setup, display)
    return snapshot, setup


def read_definitions(paths: Sequence[str], sources: Sources) -> DefinitionFiles:
    """Read the files of --definitions. Raises KschedxError if a path has no definition."""
    files: list[tuple[str, bytes]] = []
    for path in paths:
        documents = load_documents(path, max_bytes(sources), manifests=True)
        found = [(each.name, each.content) for each in documents]
        if not DefinitionFiles(found).texts:
            raise KschedxError("invalid-definitions", printable(f"{path}: has no {DEFINITION}"))
        files += found
    return DefinitionFiles(files, are_named=True)


def apply_what_if_changes(
    raw: Snapshot,
    sources: Sources,
    text: str,
    without: Sequence[str],
    namespace: str,
    *,
    add_nodes: Sequence[str] = (),
) -> tuple[Snapshot, Setup]:
    """Add and remove objects as `--with` and `--without` do, without reading the cluster again.

    `raw` is the snapshot that `read_cluster_and_setup` has passed to `on_raw`. `text` has the
    objects to add, as YAML or JSON. `without` names the objects to remove, and `namespace` is the
    default for both. `add_nodes` has values of `--add-nodes`, besides those in `sources`.
    Raises KschedxError if the text or a name cannot be used.
    """
    # A text without a `kind` field has no object. The caller may have passed a path or a URL.
    if text and not re.search(r"""\bkind["']?\s*:""", text):
        raise UsageError(
            "not-objects",
            "with_objects must be Kubernetes objects as YAML or JSON text, each with its kind",
            hint="no file or URL is read",
        )
    added = [Document("with_objects", text.encode(errors="replace"))] if text else []
    names = [parse_object_name(name, namespace) for name in without]
    what_if = apply_with_without(raw, added, names, max_bytes(sources), namespace=namespace)
    require_whole_objects(what_if)
    removed_pods = (raw.get(Pod, key) for kind, key in names if kind is Pod)
    snapshot, setup = _apply_defaults_and_set_up(
        what_if, filter(None, removed_pods), _scheduler_choice(sources)
    )
    # `raw` lacks the nodes of `sources`, because nodes are added after the defaults.
    node_requests = _parse_node_requests((*(sources.add_nodes or ()), *add_nodes))
    snapshot = _with_what_if_nodes(snapshot, setup, node_requests)
    return _simulate_reactions(raw, what_if, snapshot, setup)


def _parse_node_requests(texts: Sequence[str]) -> list[NodeRequest]:
    """Parse the values of --add-nodes. Raises UsageError for one that has the wrong form."""
    if not texts:
        return []
    return [request for text in texts for request in NodeRequest.parse_list(text)]


def _with_what_if_nodes(
    snapshot: Snapshot, setup: Setup, requests: Sequence[NodeRequest]
) -> Snapshot:
    """Return the snapshot with the nodes of --add-nodes. It must already have its defaults."""
    if not requests:
        return snapshot
    # The size and the taints of a node cannot be copied from pasted text that lacks them.
    require_whole_objects(snapshot)
    return with_what_if_nodes(setup.view_of(snapshot, setup.scheduler), requests).snapshot


def _simulate_reactions(
    base: Snapshot, what_if: Snapshot, prepared: Snapshot, setup: Setup
) -> tuple[Snapshot, Setup]:
    """Simulate how controllers react to the nodes and workloads that the user has changed.

    `base` and `what_if` are the cluster before and after --with and --without. `prepared` is
    `what_if` with its defaults, and is returned unchanged if there is nothing to react to.
    """
    changes = changed_objects(base, what_if)
    return simulate_controller_reactions(prepared, changes, setup) if changes else (prepared, setup)


def _source_name(sources: Sources, live: LiveCluster, snapshot: Snapshot, server: Release) -> str:
    """Return the context or the files that were read, for the footer of an answer."""
    paths = sources.filenames or ()
    files = ["standard input" if path == "-" else Path(path).name or path for path in paths]
    name = printable(join_names(files) or live.access.resolved_context.display_name)
    if files and snapshot.saved_on and not all(path.startswith("example:") for path in paths):
        name += f", saved on {snapshot.saved_on}"
    if server.unsupported_version:
        name += f" (untested Kubernetes {server.unsupported_version}, replayed as {server.version})"
    additions = ["your changes"] if sources.with_files or sources.without else []
    if snapshot.what_if_nodes:
        additions.append(format_count(len(snapshot.what_if_nodes), "assumed node"))
    if additions:
        name += f", with {' and '.join(additions)}"
    return name + _describe_unread_part(snapshot, is_live=not files)


def _describe_unread_part(snapshot: Snapshot, *, is_live: bool) -> str:
    """Return the end of the footer for a user without access to the whole cluster; else ""."""
    namespaces = snapshot.coverage.covered_namespaces
    lacks_nodes = snapshot.coverage.is_unreadable("Node") or snapshot.has_unread_nodes
    unread = ["nodes"] if lacks_nodes else []
    if namespaces:
        unread.append("other namespaces" if unread else "the pods of other namespaces")
    if not unread:
        return ""
    noun = inflect(len(namespaces), "namespace", "namespaces")
    scope = f", only {noun} {printable(join_names(namespaces))}" if namespaces else ""
    if is_live:
        return f"{scope}: you may not read {' or '.join(unread)}"
    return f"{scope}, without nodes" if lacks_nodes else f"{scope} and the nodes"


def _apply_defaults_and_set_up(
    snapshot: Snapshot, removed: Iterable[Pod], request: SchedulerChoice
) -> tuple[Snapshot, Setup]:
    """Apply the API server's defaults and the pods' device claims, and set up the schedulers.

    `removed` are the pods that --without has removed, whose devices become free. `request` has the
    user's scheduler options.
    """
    snapshot = release_devices(removed, snapshot)
    snapshot = apply_server_defaults(snapshot, release_of(request, snapshot.version))
    snapshot = create_device_claims(snapshot.unstored_objects(Pod).values(), snapshot)
    config_maps = snapshot.all(ConfigMap).values()
    volcano_settings = next((item for item in config_maps if item.name == VOLCANO_CONFIG_MAP), None)
    request = replace(
        request,
        volcano_settings=volcano_settings,
        other_kube_schedulers=tuple(kube_based_scheduler_names(snapshot)),
    )
    return snapshot, set_up(request, snapshot.version)


@contextmanager
def file_progress_bar(
    paths: Sequence[str], display: Display, later: Sequence[str] = ()
) -> Iterator[OnRead]:
    """Show a progress bar while the files in `paths` are read.

    A command that writes to a pipe may prompt for a password, so the bar stays hidden until all
    pipes have been read. `later` lists the paths that will be read after this step. If one of them
    is a pipe, no bar is shown at all.
    """
    unread_pipes = set(filter(_is_pipe, (*paths, *later)))
    bar = progress_bar(sys.stderr, "reading files", quiet=display.quiet or not paths)
    with ExitStack() as stack:

        def on_read(path: str) -> None:
            if unread_pipes == {path}:  # the last pipe has been read
                stack.enter_context(bar)
            unread_pipes.discard(path)

        if not unread_pipes:
            stack.enter_context(bar)
        yield on_read


def _is_pipe(path: str) -> bool:
    """Return whether the path is standard input ("-") or a special file, such as a pipe."""
    try:
        mode = stat.S_IFIFO if path == "-" else Path(path).stat().st_mode
    except OSError, ValueError:  # the error is reported when the path is read
        return False
    return not (stat.S_ISREG(mode) or stat.S_ISDIR(mode))


def _autoscaler_settings(options: AutoscalerOptions) -> AutoscalerSettings:
    path = options.instance_types
    return AutoscalerSettings(
        ignored=options.no_autoscaler,
        instance_types=read_instance_types(path) if path is not None else (),
        node_start_seconds=parse_seconds_option("--node-start-seconds", options.node_start_seconds),
    )


def parse_seconds_option(option: str, value: float) -> Fraction | int:
    """Convert the value of an option, in seconds, to an int or an exact Fraction.

    Raises UsageError if the value is infinite or NaN.
    """
    if not math.isfinite(value):
        raise UsageError("not-seconds", f"{option} must be a number of seconds, such as 30 or 0.5")
    exact = Fraction(str(value))
    return exact.numerator if exact.denominator == 1 else exact  # simulations compare ints faster


def max_bytes(sources: Sources) -> int:
    """Return the maximum size of unpacked input. Raises UsageError if --max-size is invalid."""
    if sources.max_size is None:
        return DEFAULT_MAX_BYTES
    try:
        size = to_whole_units(sources.max_size)
    except QuantityError:
        size = 0
    if size <= 0:
        raise UsageError(
            "not-a-size", f"{sources.max_size!r} is not a size", hint="use a value like 4Gi"
        )
    return size


def refuse_stdin_twice(paths: Sequence[str]) -> None:
    """Raise UsageError if standard input is named more than once."""
    if paths.count("-") > 1:
        raise UsageError(
            "stdin-twice",
            "standard input can be read only once",
            hint="use a file for one of them",
        )


def _refuse_cluster_options(sources: Sources, other_option: str) -> None:
    """Raise UsageError if an option for a live cluster, such as --context, is given.

    `other_option` is the option that selects another input, such as "-f".
    """
    values = {name: getattr(sources, name) for name in ("context", "kubeconfig", "request_timeout")}
    values |= sources.kubectl._asdict()
    for name, value in values.items():
        is_given = value not in (None, False, (), [])
        if is_given and name != "kuberc":  # --kuberc has kubectl's preferences, not a cluster
            option = name.rstrip("_").replace("_", "-")
            raise UsageError("options-contradict", f"--{option} cannot be used with {other_option}")


def release_from_options(sources: Sources) -> Release:
    """Return the release of Kubernetes that the options select if no cluster is read."""
    return release_of(_scheduler_choice(sources), None)


def release_of_cluster(sources: Sources, live: LiveCluster) -> Release:
    """Return the release of Kubernetes of a live cluster, without reading its objects."""
    return set_up(_scheduler_choice(sources), live.version()).server_release


def _added_files(sources: Sources) -> Sequence[str]:
    """Return the files of --with. Raise KschedxError if two inputs are to come from stdin."""
    added_files = sources.with_files or ()
    refuse_stdin_twice((*(sources.filenames or ()), *added_files))
    return added_files


def _scheduler_choice(sources: Sources) -> SchedulerChoice:
    """Return the scheduler settings that the command-line options select.

    Raises KschedxError if a setting is invalid or not supported.
    """
    gates = parse_feature_gates(sources.feature_gates or ())
    if sources.k8s_version is not None:
        try:
            parse_release(sources.k8s_version, oldest=OLDEST_REQUESTABLE_MINOR)
        except KschedxError as error:
            error.exit_code = EXIT_USAGE  # the fault is in the option, and not in the cluster
            raise
    path = sources.scheduler_config
    configuration = None
    if path is not None:
        configuration = read_value(path, unique_keys=True)
    return SchedulerChoice(sources.scheduler, sources.k8s_version, gates, configuration, path or "")


@hidden_progress()  # `check` reads the cluster within another step
def _print_notes(snapshot: Snapshot, setup: Setup, display: Display) -> None:
    """Print the notes on the input: none with --quiet, and also the details with --verbose."""
    for note in () if display.quiet else snapshot.notes:
        if display.verbose or note not in snapshot.minor_notes:
            print(f"note: {printable(note)}", file=sys.stderr)  # noqa: T201
    if display.verbose:
        _print_details(snapshot, setup)


def _print_details(snapshot: Snapshot, setup: Setup) -> None:
    """Print for --verbose what was read, what was not, and which scheduler is replayed."""
    counts = {kind.kind_name: len(items) for kind, items in snapshot.objects.items() if items}
    objects = ", ".join(f"{count} {kind}" for kind, count in sorted(counts.items()))
    version = snapshot.version or "unknown"
    print(f"read: {objects}; Kubernetes version {printable(version)}", file=sys.stderr)  # noqa: T201
    if unreadable_kinds := ", ".join(snapshot.coverage.unreadable):
        print(f"not read: {printable(unreadable_kinds)}", file=sys.stderr)  # noqa: T201
    replayed = setup.scheduler.name
    if "PodGroup" in counts and (batch := setup.scheduler_with(Ability.BATCH)).name != replayed:
        replayed = f"{batch.name} for its gangs, and {replayed} for other pods"
    print(f"replayed: {replayed}", file=sys.stderr)  # noqa: T201


def parse_feature_gates(texts: Sequence[str]) -> dict[str, bool]:
    """Parse feature gates such as "A=true,B=false".

    If a gate is set twice, the last value wins, as in kube-scheduler. Raises UsageError for an
    entry that is not NAME=true or NAME=false.
    """
    gates = {}
    for part in ",".join(texts).split(","):
        name, _, value = (word.strip() for word in part.partition("="))
        if not part:
            continue  # kube-scheduler ignores extra commas too
        if not name or value.lower() not in ("true", "false"):
            raise UsageError(
                "not-a-feature-gate",
                f"{part!r} does not set a feature gate",
                hint="use NAME=true or NAME=false",
            )
        gates[name] = value.lower() == "true"
    return gates
