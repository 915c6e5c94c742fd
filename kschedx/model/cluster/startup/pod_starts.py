"""Tells whether the pods of a template can start once they have a node.

A simulated change, such as `kubectl apply`, can produce pods that are scheduled but never run: the
image name is invalid, or a Secret is missing. Each such reason is a `StartObstacle`. This module
collects the obstacles from `start_obstacles.py` (the pod's own settings) and from
`required_objects.py` (the objects that it refers to), and drops those that do not apply.
"""

from collections.abc import Iterator
from functools import cached_property

from kschedx.base.record import Record
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.saved_facts import StartSettings
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload, runs_on_schedule, runs_to_completion
from kschedx.model.cluster.startup.required_objects import RequiredObjects, has_only_ready_pods
from kschedx.model.cluster.startup.start_obstacles import PodToStart, StartObstacle, obstacles_in
from kschedx.model.cluster.startup.started_pods import sources_of
from kschedx.model.cluster.storage.claims import FILESYSTEM
from kschedx.model.cluster.workloads.ownership import pods_of, template_of, templates_of
from kschedx.model.cluster.workloads.rollbacks import rolled_back_to
from kschedx.model.ecosystem.repository_tools import BUILT_IMAGE_PREFIXES
from kschedx.model.snapshot.admission.start_settings import start_settings_of
from kschedx.model.snapshot.snapshot import Snapshot


class PodStart(Record, dict=True):
    """The check whether the pods of one template can start."""

    source: Object
    """The workload or pod that the template comes from.

    Its annotations, or its full manifest, have the fields that `PodSpec` drops, such as probes.
    """
    spec: PodSpec
    stored: Object | None
    """The workload before the change; None if it is new."""
    cluster: Snapshot
    """The cluster after the change."""
    operating_systems: frozenset[str] = frozenset()
    """The operating systems of the nodes that the pods may get; empty if they are not known."""

    @cached_property
    def settings(self) -> StartSettings | None:
        return start_settings_of(self.source, self.cluster)

    def obstacles(self) -> list[StartObstacle]:
        """Return everything that keeps the pods from starting, the certain obstacles first."""
        obstacles = (*self._obstacles_in_settings(), *self.missing_object_obstacles())
        return sorted(obstacles, key=lambda obstacle: not obstacle.is_certain)

    def missing_object_obstacles(self) -> Iterator[StartObstacle]:
        """Yield an obstacle for each ConfigMap, Secret or key that is missing, or may be."""
        return RequiredObjects(self.source, self.stored, self.cluster).missing_object_obstacles()

    def _obstacles_in_settings(self) -> Iterator[StartObstacle]:
        """Yield the obstacles in the template's own settings, such as an invalid image name."""
        obstacles = self._apply_kubelet_rules(self.source, self.spec, self.settings, self.cluster)
        item = self.stored or self.source
        is_job = not isinstance(item, Pod) and (runs_to_completion(item) or runs_on_schedule(item))
        for obstacle in obstacles:
            if is_job and obstacle.blocks_only_readiness:
                continue  # a Job completes even if its pods never become Ready
            if not self._is_image_placeholder(obstacle) and not self._is_disproved(obstacle):
                yield obstacle

    def _is_image_placeholder(self, obstacle: StartObstacle) -> bool:
        """Return whether the obstacle is about an image name that a build tool will replace.

        For example, ko replaces "ko://..." before it applies the manifest. This is assumed only if
        the manifest is checked without a cluster, or if it is marked as a draft.
        """
        containers = (*self.spec.init_containers, *self.spec.containers)
        with_placeholder = (
            container.name
            for container in containers
            if container.image.startswith(BUILT_IMAGE_PREFIXES)
        )
        if obstacle.path != ("image",) or obstacle.container not in with_placeholder:
            return False
        if self.cluster.is_invented:  # the made-up cluster of `check --no-cluster`
            return True
        if self.source.metadata.facts.is_draft:
            return True
        templates = templates_of(self.source)
        return any(template.metadata.facts.is_draft for template in templates)

    def _is_disproved(self, obstacle: StartObstacle) -> bool:
        """Return whether a pod of the real cluster is Ready although it has the same obstacle.

        That can happen because of webhooks and kubelet settings that kschedx cannot see.
        """
        real_cluster = self.cluster.before_changes or self.cluster
        stored = self.stored
        if obstacle.path[0] == "readinessGates":  # `path` leads to the field at fault
            # If any Ready pod has the gate's condition, some controller sets that condition.
            condition_type = obstacle.path[1]
            ready_pods = (pod for pod in real_cluster.all(Pod).values() if pod.ready)
            if any(pod.condition(condition_type) for pod in ready_pods):
                return True
        if stored is None or not has_only_ready_pods(stored, real_cluster):
            return False
        # All pods of the old version are Ready. So an obstacle that it has too does no harm.
        if isinstance(stored, Rollable):
            running = sources_of(pods_of(real_cluster, stored), stored, real_cluster)[0]
            if isinstance(running, Revision):  # no pod has the workload's present template
                stored = rolled_back_to(stored, running, real_cluster)
        settings = start_settings_of(stored, real_cluster)
        return obstacle in self._apply_kubelet_rules(
            stored, template_of(stored).spec, settings, real_cluster
        )

    def _apply_kubelet_rules(
        self, item: Object, spec: PodSpec, settings: StartSettings | None, cluster: Snapshot
    ) -> list[StartObstacle]:
        modes = _volume_modes(item, spec, cluster)
        pod = PodToStart(
            spec, settings or StartSettings(), self.operating_systems, item.namespace, modes
        )
        return obstacles_in(pod)


def _volume_modes(item: Object, spec: PodSpec, cluster: Snapshot) -> dict[str, str]:
    """Return "Block" or "Filesystem" by volume name, for each volume whose claim is known."""
    claim_specs = {}
    stored_claims = cluster.all(PersistentVolumeClaim)
    for volume in spec.volumes:
        template = volume.ephemeral.volume_claim_template if volume.ephemeral else None
        reference = volume.persistent_volume_claim
        if template:
            claim_specs[volume.name] = template.spec
        elif reference and (claim := stored_claims.get(f"{item.namespace}/{reference.claim_name}")):
            claim_specs[volume.name] = claim.spec
    if isinstance(item, Workload):
        # A StatefulSet gives its pods a volume with the name of each claim template.
        for claim_template in item.claim_templates:
            claim_specs[claim_template.metadata.name] = claim_template.spec
    return {name: claim_spec.volume_mode or FILESYSTEM for name, claim_spec in claim_specs.items()}
