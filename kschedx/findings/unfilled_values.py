"""Tells a pod that cannot start from one whose image or Secret a pipeline may still provide.

An invalid image name is usually only a warning, because a pipeline may still replace `IMAGE` or
append a tag. But if the base, the version that was applied last, has a valid image in the same
container, then no pipeline had to, and a name such as `@sha256:...` is a mistake. Likewise, a
ConfigMap or a Secret may come from elsewhere, but not if a real cluster shows that it is missing.
"""

from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.detection.facts import MissingKey
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Issue, Risk, RiskTopic
from kschedx.input.files.manifests import Manifests
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.startup.start_obstacles import is_valid_image
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import templates_of

_PLACEHOLDER: Final = lazy_compile(r"[$<{%#(\[]|[A-Z]{3}|__|@@|^ko://|[:@]$|:@")
"""Matches the signs of a variable, a word in capitals, and a tag or digest left open."""


def as_error_unless_filled_in(issue: Issue, plan: ApplyPlan) -> Issue:
    """Return the issue as a failed start, if the input shows that no pipeline mends its cause."""
    origin = issue.origin
    if not (isinstance(issue, Risk) and issue.topic is RiskTopic.UNFILLED_VALUE and origin):
        return issue
    if _lacks_object(origin, plan) or _breaks_image(origin, plan):
        return replace(issue, topic=RiskTopic.CANNOT_START)
    return issue


def _lacks_object(origin: RiskOrigin, plan: ApplyPlan) -> bool:
    """Return whether a real cluster lacks what the pods need, or the change leaves a key out."""
    if not isinstance(origin.facts, MissingKey):
        return False
    return not plan.before.is_invented or origin.facts.left_out is not None


def _breaks_image(origin: RiskOrigin, plan: ApplyPlan) -> bool:
    """Return whether the change turns a valid image into an invalid one that is no placeholder."""
    container, _, field = origin.about.partition(" ")
    if field != "image" or not plan.base:
        return False
    old = _image_of(container, origin.object, plan.base)
    new = _image_of(container, origin.object, plan.manifests)
    return is_valid_image(old) and not (_PLACEHOLDER.search(old) or _PLACEHOLDER.search(new))


def _image_of(container: str, workload: ObjectName, manifests: Manifests) -> str:
    """Return the image of a workload's container; empty if the manifests lack it."""
    for item in manifests.items:
        if isinstance(item, Pod | PodOwner) and ObjectName.of(item) == workload:
            for template in templates_of(item):
                for candidate in (*template.spec.init_containers, *template.spec.containers):
                    if candidate.name == container:
                        return candidate.image
    return ""
