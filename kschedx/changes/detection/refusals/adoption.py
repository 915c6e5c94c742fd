"""Finds the objects of a Helm chart that exist already, and are no part of its release.

`helm upgrade` refuses to write over such an object, unless it gets --take-ownership. The manifests
do not show the command, so that is a doubt. Argo CD and Flux take such objects over.

Upstream: Helm pkg/action/validate.go checkOwnership.
"""

from collections import Counter
from collections.abc import Iterator

from kschedx.changes.deploy.helm.release_objects import KINDS_IN_RELEASES
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.meta import Object
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import HELM, RELEASE_NAME, release_of


def adoption_doubts(plan: ApplyPlan) -> Iterator[Doubt]:
    """Yield a doubt for each stored object that Helm would have to adopt."""
    for (_, stated), stored in _stored_objects_of_charts(plan).items():
        releases = Counter(release_of(item, item) for item in stored.values())
        del releases[""]
        # Only an object of a release shows that Helm installs the chart, and not just renders it.
        if not releases:
            continue
        release = stated if stated in releases else max(sorted(releases), key=releases.__getitem__)
        for name, item in stored.items():
            is_installed = plan.base is not None and name.as_tuple in plan.base.documents
            if release_of(item, item) != release and not is_installed:
                why = (
                    f"it exists, and is no part of release {release}, "
                    "so Helm needs --take-ownership"
                )
                origin = RiskOrigin(name, f"Helm may refuse {name}", why, about="adoption")
                yield Doubt.of(origin, DoubtCode.MAY_BE_REFUSED)


def _stored_objects_of_charts(plan: ApplyPlan) -> dict[tuple[str, str], dict[ObjectName, Object]]:
    """Return the stored objects that charts write, by deployer and by the release they state."""
    groups: dict[tuple[str, str], dict[ObjectName, Object]] = {}
    if plan.before.is_invented:
        return groups
    for name, write in plan.sync.writes.items():
        stored = write.before.typed_object
        if not isinstance(stored, KINDS_IN_RELEASES):
            continue
        written = plan.manifests.documents[name.as_tuple].metadata_object
        deployer = plan.manifests.deployer(name.as_tuple)
        stated = written.metadata.annotations.get(RELEASE_NAME)
        if stated is None and written.labels.items() >= dict(HELM.labels).items():
            stated = release_of(written, None)  # the output of `helm template`
        is_hook = plan.manifests.hook_rules.trigger_events(written)
        if stated and deployer.tool is None and deployer.may_be_helm and not is_hook:
            groups.setdefault((deployer.name, stated), {})[name] = stored
    return groups
