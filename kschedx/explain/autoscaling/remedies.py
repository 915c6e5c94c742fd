"""The fixes of pools, as the autoscaler's answer for each pool shows them."""

from collections.abc import Mapping

from kschedx.api.record import replace
from kschedx.autoscalers.scale_up import ScaleUp
from kschedx.fixes.edits.autoscaler import AutoscalerEdit
from kschedx.fixes.fix import Fixes


def with_remedies(scale_up: ScaleUp, fixes: Mapping[str, Fixes]) -> ScaleUp:
    """Return the forecast with the first fix of each pool as its `remedy`."""
    changes = {
        name: " and ".join(edit.change for edit in fix.edits if isinstance(edit, AutoscalerEdit))
        for name, found in fixes.items()
        for fix in found.items[:1]
    }
    answers = (replace(a, remedy=changes.get(a.name, a.remedy)) for a in scale_up.answers)
    stopped = (
        f"the search stopped at its limit, so a larger change of {scale_up.groups} {name} may help"
        for name, found in fixes.items()
        if found.limit_hit
    )
    return replace(scale_up, answers=tuple(answers), notes=(*scale_up.notes, *stopped))
