"""Tells an image name that a change has broken from a placeholder that a pipeline fills in.

An invalid image name is usually only a warning, because a pipeline may still replace `IMAGE` or
append a tag. But if the base, the version that was applied last, has a valid image in the same
container, then no pipeline had to, and a name such as `@sha256:...` is a mistake.
"""

from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.verdicts.risk import Issue, Risk, RiskTopic
from kschedx.input.files.manifests import Manifests
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.startup.start_obstacles import is_valid_image
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import templates_of

_PLACEHOLDER: Final = lazy_compile(r"[$<{%#(\[]|[A-Z]{3}|__|@@|^ko://|[:@]$|:@")
"""Matches the signs of a variable, a word in capitals, and a tag or digest left open."""


def as_error_if_image_is_broken(issue: Issue, plan: ApplyPlan) -> Issue:
    """Return the issue as a failed start, if the change turns a valid image into an invalid one."""
    origin = issue.origin
    is_open = isinstance(issue, Risk) and issue.topic is RiskTopic.UNFILLED_VALUE
    if not (is_open and origin and plan.base):
        return issue
    container, _, field = origin.about.partition(" ")
    if field != "image":
        return issue
    old = _image_of(container, origin.object, plan.base)
    new = _image_of(container, origin.object, plan.manifests)
    if not is_valid_image(old) or _PLACEHOLDER.search(old) or _PLACEHOLDER.search(new):
        return issue
    return replace(issue, topic=RiskTopic.CANNOT_START)


def _image_of(container: str, workload: ObjectName, manifests: Manifests) -> str:
    """Return the image of a workload's container; empty if the manifests lack it."""
    for item in manifests.items:
        if isinstance(item, Pod | PodOwner) and ObjectName.of(item) == workload:
            for template in templates_of(item):
                for candidate in (*template.spec.init_containers, *template.spec.containers):
                    if candidate.name == container:
                        return candidate.image
    return ""
