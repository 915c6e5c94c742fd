"""Selects the HTML renderer for a report."""

from kschedx.render.html.check import render_check
from kschedx.render.html.drain import render_drain
from kschedx.render.html.pod_groups import render_group, render_queue
from kschedx.render.html.preempt import render_preempt
from kschedx.render.html.upgrade import render_rollout, render_rollouts
from kschedx.render.html.why import render_why
from kschedx.reports.check import CheckReport
from kschedx.reports.drain import DrainReport
from kschedx.reports.pod_groups import PodGroupReport, QueueReport
from kschedx.reports.preempt import PreemptReport
from kschedx.reports.upgrade import RolloutList, RolloutReport
from kschedx.reports.why import WhyReport


def render_html(report: object) -> str:
    """Render a report as one self-contained HTML document."""
    match report:
        case CheckReport():
            return render_check(report)
        case DrainReport():
            return render_drain(report)
        case PodGroupReport():
            return render_group(report)
        case PreemptReport():
            return render_preempt(report)
        case QueueReport():
            return render_queue(report)
        case RolloutList():
            return render_rollouts(report)
        case RolloutReport():
            return render_rollout(report)
        case WhyReport():
            return render_why(report)
    raise TypeError(f"{type(report).__name__} has no page")
