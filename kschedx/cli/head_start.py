"""The work that `why` does while it waits for the API server, instead of afterwards."""

import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from importlib import import_module
from threading import Thread
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from kschedx.api.pod import Pod
    from kschedx.cluster.views import ClusterView, ViewBuilder
    from kschedx.schedulers.choice import SchedulerChoice
    from kschedx.snapshot.snapshot import Snapshot


_SWITCH_SECONDS = 0.0005
"""How soon a request gets the interpreter back from the imports. Python's default is 10 times that."""


@contextmanager
def importing_the_answer() -> Iterator[None]:
    """Import the code of the answer in another thread while the block runs."""
    before = sys.getswitchinterval()
    sys.setswitchinterval(_SWITCH_SECONDS)
    thread = Thread(target=import_module, args=("kschedx.answers.why",), daemon=True)
    thread.start()
    try:
        yield
        thread.join()  # a process that forks must have no other thread
    finally:
        sys.setswitchinterval(before)


class HeadStart:
    """A PodListener that builds the view of the cluster while a long list of pods arrives.

    The API server writes such a list more slowly than kschedx decodes it, so there is time to spare.
    """

    def __init__(self, request: "SchedulerChoice") -> None:
        self._request = request
        self._builder: ViewBuilder | None = None

    def add(self, pods: "Mapping[str, Pod]", version: str | None) -> None:
        """Add the next part of the list. Raises KschedxError if the scheduler cannot be set up."""
        if self._builder is None:
            from kschedx.answers.setup import set_up
            from kschedx.cluster.views import ViewBuilder

            self._builder = ViewBuilder(set_up(self._request, version).scheduler.accounting)
        self._builder.add(pods)

    def discard(self) -> None:
        self._builder = None

    def view_of(self, snapshot: "Snapshot") -> "ClusterView | None":
        """Return the snapshot's view; None if it has other pods, such as after `--with`."""
        builder = self._builder
        return builder.build(snapshot) if builder and builder.has_pods_of(snapshot) else None
