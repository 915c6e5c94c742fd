"""Does in the server of `kschedx shell` what each command would else do for itself."""

from contextlib import redirect_stderr, redirect_stdout
from importlib import import_module
from io import StringIO
from pkgutil import walk_packages
from typing import Final

import kschedx
from kschedx.answers.question.setup import set_up
from kschedx.cli.main import COMMANDS, command_group_for, run
from kschedx.input.files.load import apply_server_defaults
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.workloads.missing_owners import with_implied_replica_sets
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.unusual_pods import SELECTIONS
from kschedx.replay.simulate.initial_state import InitialState

_EXAMPLES: Final = (
    "why deploy/checkout -n shop -f example:idle",
    "try -f example:shop kubectl set image deployment/ledger ledger=ledger:2 -n pay",
)
"""Answering these compiles the patterns, and builds the decoders, that most commands use."""


def load_program() -> None:
    """Import the code of all answers, and set up the options of all commands."""
    for module in walk_packages(kschedx.__path__, "kschedx."):
        if not module.name.startswith("kschedx.cli.agents."):  # these need an optional library
            import_module(module.name)
    for name in COMMANDS:
        command_group_for([name], "kschedx")
    with redirect_stdout(StringIO()), redirect_stderr(StringIO()):
        for example in _EXAMPLES:
            run(example.split())


def index_cluster(snapshot: Snapshot) -> None:
    """Build the indexes that most answers use. Each then updates them by what has changed."""
    setup = set_up(stated=snapshot.version)
    snapshot = apply_server_defaults(with_implied_replica_sets(snapshot), setup.server_release)
    snapshot.in_namespace(Pod, "")
    for kind in WORKLOADS:
        snapshot.in_namespace(kind, "")
    for select in SELECTIONS:
        select(snapshot)
    cluster = setup.view_of(snapshot, setup.scheduler)
    InitialState.of(cluster)
    for node in cluster.nodes.values():
        _ = node.load, node.lowest_priority, node.image_names, node.pods_with_affinity
        _ = node.pods_that_end, node.newest_pod_created
