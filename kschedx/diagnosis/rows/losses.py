"""The rows on the pods and the data that a drain or a node upgrade loses."""

from collections.abc import Iterator, Sequence

from kschedx.base.words import MAX_NAMES_LISTED, inflect, noun_and_names
from kschedx.diagnosis.rows.effects import ends_with
from kschedx.diagnosis.rows.evictions import describe_workloads
from kschedx.diagnosis.rows.naming import Naming
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.clock import format_rounded
from kschedx.replay.simulate.effect import BARE_POD, Effect
from kschedx.replay.simulate.outcome import DrainEndState


def loss_rows(
    effects: Sequence[Effect], naming: Naming, prefix: str = "", suffix: str = ""
) -> Iterator[Row]:
    """Yield a row for each kind of serious loss, the worst first.

    `suffix` says how long a workload is short whose new pods stay Pending.
    """
    short = [each for each in effects if each.is_short and each.is_serious]
    if len(short) <= MAX_NAMES_LISTED:
        for each in short:
            waits = each.unplaced and each.workload.kind != BARE_POD
            yield harm_row(f"{prefix}{ends_with(each)}{suffix if waits else ''}")
    else:
        known = [each for each in short if not each.not_checked]
        down, fewer = ([e for e in known if e.ends_down == is_down] for is_down in (True, False))
        yield from _listed(down, naming, prefix, "ends", "end", "with no Ready pod")
        yield from _listed(fewer, naming, prefix, "ends", "end", "with fewer Ready pods")
        unknown = [each for each in short if each.not_checked]
        yield from _listed(unknown, naming, prefix, "may end", "may end", "with fewer Ready pods")
    down = [each for each in effects if each.goes_down and each.is_serious and not each.ends_down]
    longest = format_rounded(max((each.down_seconds for each in down), default=0))
    time = inflect(len(down), f"about {longest}", f"up to {longest}")
    yield from _listed(down, naming, prefix, "is", "are", f"down for {time}")


def lost_claim_rows(end_state: DrainEndState, anyway: DrainEndState | None = None) -> Iterator[Row]:
    """Yield the claims whose data goes with the replaced nodes, apart from those lost `anyway`."""
    known = anyway.lost_claims if anyway else ()
    if claims := [key for key in end_state.lost_claims if key not in known]:
        nodes = inflect(len(claims), "its node", "the old nodes")
        yield harm_row(f"the data of {noun_and_names('claim', claims)} is lost with {nodes}")


def lost_data_rows(
    end_state: DrainEndState, naming: Naming, anyway: DrainEndState | None = None
) -> Iterator[Row]:
    """Yield the pods whose emptyDir data is lost, apart from those that lose it `anyway`."""
    known = anyway.lost_data if anyway else ()
    if pods := [key for key in end_state.lost_data if key not in known]:
        yield harm_row(f"the emptyDir data of {naming.pods(pods)} is lost")


def doubt_rows(effects: Sequence[Effect]) -> Iterator[Row]:
    """Yield why it is not known whether evicted pods come back."""
    for each in [each for each in effects if each.not_checked and each.is_short][:1]:
        yield Row(Label.UNSURE, each.not_checked)


def _listed(effects: Sequence[Effect], naming: Naming, prefix: str, *clause: str) -> Iterator[Row]:
    """Yield a row on these workloads. `clause` has the verb for one, for several, and the rest."""
    of_one, of_several, rest = clause
    if len(effects) == 1:
        yield harm_row(f"{prefix}{_names(effects, naming)} {of_one} {rest}")
    elif effects:
        count = f"{len(effects)} workloads {of_several} {rest}"
        yield harm_row(f"{prefix}{count}: {_names(effects, naming)}")


def _names(effects: Sequence[Effect], naming: Naming) -> str:
    return describe_workloads([each.workload for each in effects], naming)


def harm_row(text: str) -> Row:
    """Return a row on harm that a simulation has shown."""
    return Row(Label.HARM, text, is_replayed=True)
