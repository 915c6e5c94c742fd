"""Writes the "Harm" lines on the pods and the data that a drain or a node upgrade loses.

An example is "Harm: Deployment shop/web ends with 2 of 3 pods Ready". Each `Effect` is what the
simulated drain does to one workload. A workload "is short" if it ends with fewer Ready pods, and
"goes down" if it has none at some time.
"""

from collections.abc import Iterator, Sequence

from kschedx.base.words import MAX_NAMES_LISTED, inflect, noun_and_names
from kschedx.model.cluster.clock import format_rounded
from kschedx.replay.simulate.effect import BARE_POD, Effect
from kschedx.replay.simulate.outcome import DrainEndState
from kschedx.rows.effects import describe_end_state
from kschedx.rows.evictions import describe_workloads
from kschedx.rows.naming import Naming
from kschedx.rows.row import Label, Row


def loss_rows(
    effects: Sequence[Effect], naming: Naming, prefix: str = "", suffix: str = ""
) -> Iterator[Row]:
    """Yield a row for each kind of serious loss, the worst first.

    `prefix` begins each row. `suffix` ends the row on a single workload whose new pods stay
    Pending, and says for how long they do.
    """

    def rows_on(group: Sequence[Effect], singular: str, plural: str, rest: str) -> Iterator[Row]:
        """Yield one row on all workloads in `group`, with the verb's form for their number."""
        if not group:
            return
        names = describe_workloads([effect.workload for effect in group], naming)
        if len(group) == 1:
            yield harm_row(f"{prefix}{names} {singular} {rest}")
        else:
            yield harm_row(f"{prefix}{len(group)} workloads {plural} {rest}: {names}")

    short = [effect for effect in effects if effect.ends_with_fewer_pods and effect.is_serious]
    if len(short) <= MAX_NAMES_LISTED:
        for effect in short:
            has_pending_pods = effect.unplaced_count and effect.workload.kind != BARE_POD
            yield harm_row(
                f"{prefix}{describe_end_state(effect)}{suffix if has_pending_pods else ''}"
            )
    else:
        checked = [effect for effect in short if not effect.not_checked]
        unchecked = [effect for effect in short if effect.not_checked]
        without_pods = [effect for effect in checked if effect.ends_with_no_ready_pod]
        with_fewer_pods = [effect for effect in checked if not effect.ends_with_no_ready_pod]
        yield from rows_on(without_pods, "ends", "end", "with no Ready pod")
        yield from rows_on(with_fewer_pods, "ends", "end", "with fewer Ready pods")
        yield from rows_on(unchecked, "may end", "may end", "with fewer Ready pods")

    down_for_a_time = [
        e for e in effects if e.has_outage and e.is_serious and not e.ends_with_no_ready_pod
    ]
    longest = format_rounded(max((effect.down_seconds for effect in down_for_a_time), default=0))
    duration = inflect(len(down_for_a_time), f"about {longest}", f"up to {longest}")
    yield from rows_on(down_for_a_time, "is", "are", f"down for {duration}")


def lost_claim_rows(end_state: DrainEndState, anyway: DrainEndState | None = None) -> Iterator[Row]:
    """Yield a row on the claims whose data is lost with the local disks of replaced nodes.

    `anyway` is the end of a drain to compare with. The claims that it loses too are left out.
    """
    lost_anyway = anyway.lost_claims if anyway else ()
    if claims := [key for key in end_state.lost_claims if key not in lost_anyway]:
        nodes = inflect(len(claims), "its node", "the old nodes")
        yield harm_row(f"the data of {noun_and_names('claim', claims)} is lost with {nodes}")


def lost_data_rows(
    end_state: DrainEndState, naming: Naming, anyway: DrainEndState | None = None
) -> Iterator[Row]:
    """Yield a row on the pods whose emptyDir data is lost.

    `anyway` is the end of a drain to compare with. The pods that lose their data there too are left
    out.
    """
    lost_anyway = anyway.lost_data if anyway else ()
    if pods := [key for key in end_state.lost_data if key not in lost_anyway]:
        yield harm_row(f"the emptyDir data of {naming.describe_pods(pods)} is lost")


def doubt_rows(effects: Sequence[Effect]) -> Iterator[Row]:
    """Yield the first reason why it is not known whether evicted pods come back, if any."""
    for effect in effects:
        if effect.not_checked and effect.ends_with_fewer_pods:
            yield Row(Label.UNSURE, effect.not_checked)
            return


def harm_row(text: str) -> Row:
    """Return a row on harm that a simulation has shown."""
    return Row(Label.HARM, text, is_from_simulation=True)
