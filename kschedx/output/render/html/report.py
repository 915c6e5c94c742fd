"""The entry point for `-o html`, which selects the renderer for the type of a report."""

from collections.abc import Callable, Mapping
from typing import Any, Final

from kschedx.output.render.html.check import render_check
from kschedx.output.render.html.drain import render_drain
from kschedx.output.render.html.pod_groups import render_group, render_queue
from kschedx.output.render.html.preempt import render_preempt
from kschedx.output.render.html.upgrade import render_rollout, render_rollouts
from kschedx.output.render.html.what_if import render_what_if
from kschedx.output.render.html.why import render_why
from kschedx.output.reports.check import CheckReport
from kschedx.output.reports.drain import DrainReport
from kschedx.output.reports.pod_groups import PodGroupReport, QueueReport
from kschedx.output.reports.preempt import PreemptReport
from kschedx.output.reports.upgrade import RolloutList, RolloutReport
from kschedx.output.reports.what_if import WhatIfReport
from kschedx.output.reports.why import WhyReport

_RENDERERS: Final[Mapping[type, Callable[[Any, str], str]]] = {
    CheckReport: render_check,
    DrainReport: render_drain,
    PodGroupReport: render_group,
    PreemptReport: render_preempt,
    QueueReport: render_queue,
    RolloutList: render_rollouts,
    RolloutReport: render_rollout,
    WhyReport: render_why,
}


def render_html(report: object, source: str = "") -> str:
    """Render a report as one self-contained HTML document.

    `source` names the input for the footer, such as "context prod" or "cluster.json".
    """
    # WhatIfReport has several subclasses, which a lookup by exact type would miss.
    if isinstance(report, WhatIfReport):
        return render_what_if(report, source)
    return _RENDERERS[type(report)](report, source)
