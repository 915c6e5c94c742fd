"""The changes of a queued workload that Kueue's webhook refuses."""

from collections.abc import Iterator

from kschedx.model.api.kueue import KueueSettings
from kschedx.model.api.meta import Object
from kschedx.model.api.validation import RECREATE_IT, InvalidField
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.ecosystem.kueue_integrations import integration_of, pod_shape
from kschedx.model.snapshot.kueue_settings import kueue_settings
from kschedx.model.snapshot.snapshot import Snapshot


def refused_by_kueue(before: Object, after: Object, snapshot: Snapshot) -> Iterator[InvalidField]:
    """Yield the changes of a workload in a queue that Kueue's webhook refuses."""
    row = integration_of(before.kind_name)
    if not (row.keeps_pods and isinstance(before, Workload) and isinstance(after, Workload)):
        return
    frameworks = (kueue_settings(snapshot) or KueueSettings()).integrations.frameworks
    if frameworks and row.framework not in frameworks:
        return
    why = "is immutable while Kueue manages it"
    remedy = RECREATE_IT
    if row.keeps_size and 0 != before.replicas != after.replicas != 0:
        yield InvalidField("spec.replicas", f"{why}, except to or from 0", remedy)
    for path, *templates in zip(
        before.template_paths, before.templates, after.templates, strict=False
    ):
        old, new = (pod_shape(template.spec) for template in templates)
        for name in (name for name in old if old[name] != new[name]):
            yield InvalidField(".".join(("spec", *path, "spec", name)), why, remedy)
