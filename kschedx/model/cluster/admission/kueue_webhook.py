"""The changes to a queued workload that Kueue's validating webhook refuses.

Kueue reserves quota for pods of a certain shape: their requests, node selector and so on. For some
kinds of workloads it therefore makes those fields immutable, and a `kubectl apply` that changes
them fails.
"""

from collections.abc import Iterator

from kschedx.model.api.kueue import KueueSettings
from kschedx.model.api.meta import Object
from kschedx.model.api.validation import RECREATE_ADVICE, InvalidField
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.ecosystem.kueue_integrations import integration_of, pod_shape
from kschedx.model.snapshot.kueue_settings import kueue_settings
from kschedx.model.snapshot.snapshot import Snapshot


def refused_by_kueue(before: Object, after: Object, snapshot: Snapshot) -> Iterator[InvalidField]:
    """Yield the fields that Kueue's webhook refuses to change from `before` to `after`.

    The caller must know that the workload is in a queue.
    """
    integration = integration_of(before.kind_name)
    if not integration.has_fixed_pod_shape:  # Kueue lets the pods of this kind change.
        return
    if not (isinstance(before, Workload) and isinstance(after, Workload)):
        return
    # Kueue manages only the kinds that its configuration enables. If no list is known, assume that
    # this kind is enabled.
    enabled_frameworks = (kueue_settings(snapshot) or KueueSettings()).integrations.frameworks
    if enabled_frameworks and integration.framework not in enabled_frameworks:
        return

    reason = "is immutable while Kueue manages it"
    if integration.has_fixed_size and _is_resized_while_running(before, after):
        yield InvalidField("spec.replicas", f"{reason}, except to or from 0", RECREATE_ADVICE)
    templates = zip(before.template_paths, before.templates, after.templates, strict=False)
    for path, old_template, new_template in templates:
        old_shape = pod_shape(old_template.spec)
        new_shape = pod_shape(new_template.spec)
        for field in old_shape:
            if old_shape[field] != new_shape[field]:
                yield InvalidField(
                    ".".join(("spec", *path, "spec", field)), reason, RECREATE_ADVICE
                )


def _is_resized_while_running(before: Workload, after: Workload) -> bool:
    """Return whether the number of replicas changes, other than to or from 0."""
    return before.replicas != after.replicas and 0 not in (before.replicas, after.replicas)
