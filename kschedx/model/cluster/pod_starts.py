"""Whether the pods of a written template can start: its own settings, and what it refers to."""

from collections.abc import Iterator

from kschedx.base.record import Record, cached_property
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.workload import Workload, runs_on_schedule, runs_to_completion
from kschedx.model.cluster.claims import FILESYSTEM
from kschedx.model.cluster.ownership import template_of, templates_of
from kschedx.model.cluster.required_objects import RequiredObjects, has_only_ready_pods
from kschedx.model.cluster.start_obstacles import PodToStart, StartObstacle, obstacles_in
from kschedx.model.ecosystem.repository_tools import BUILT_IMAGES
from kschedx.model.snapshot.admission.start_settings import StartSettings, start_settings_of
from kschedx.model.snapshot.admission.unread_fields import IS_DRAFT
from kschedx.model.snapshot.snapshot import Snapshot


class PodStart(Record, dict=True):
    """The pods of one template, in a cluster as a change has left it."""

    source: Object
    """The workload or pod whose annotations or original have the fields that `spec` lacks."""
    spec: PodSpec
    stored: Object | None
    """The workload before the change; None if it is new."""
    cluster: Snapshot
    systems: frozenset[str] = frozenset()

    @cached_property
    def settings(self) -> StartSettings | None:
        return start_settings_of(self.source, self.cluster)

    def obstacles(self) -> list[StartObstacle]:
        """Return all, the certain ones first."""
        found = *self._own_obstacles(), *self.lacks()
        return sorted(found, key=lambda each: not each.is_certain)

    def lacks(self) -> Iterator[StartObstacle]:
        """Yield the ConfigMaps, Secrets and keys that are missing, or may be."""
        return RequiredObjects(self.source, self.stored, self.cluster).lacks()

    def _own_obstacles(self) -> Iterator[StartObstacle]:
        found = self._found_in(self.source, self.spec, self.settings, self.cluster)
        item = self.stored or self.source
        ends = not isinstance(item, Pod) and (runs_to_completion(item) or runs_on_schedule(item))
        for each in found:
            if not (
                (ends and each.only_unready) or self._is_built(each) or self._is_disproved(each)
            ):
                yield each

    def _is_built(self, obstacle: StartObstacle) -> bool:
        """Return whether it is about an image that a tool names before it applies the manifest."""
        containers = *self.spec.init_containers, *self.spec.containers
        built = (each.name for each in containers if each.image.startswith(BUILT_IMAGES))
        if obstacle.path != ("image",) or obstacle.container not in built:
            return False
        of_templates = (each.metadata for each in templates_of(self.source))
        marks = (each.annotations for each in (self.source.metadata, *of_templates))
        return bool(self.cluster.assumed_nodes) or any(each.get(IS_DRAFT) for each in marks)

    def _is_disproved(self, obstacle: StartObstacle) -> bool:
        """Return whether a pod is Ready in spite of it. Webhooks and kubelets' settings vary."""
        first = self.cluster.as_read or self.cluster
        stored = self.stored
        if obstacle.path[0] == "readinessGates":
            ready = (pod for pod in first.all(Pod).values() if pod.ready)
            if any(pod.condition(obstacle.path[1]) for pod in ready):
                return True
        if stored is None or not has_only_ready_pods(stored, first):
            return False
        settings = start_settings_of(stored, first)
        return obstacle in self._found_in(stored, template_of(stored).spec, settings, first)

    def _found_in(
        self, item: Object, spec: PodSpec, settings: StartSettings | None, cluster: Snapshot
    ) -> list[StartObstacle]:
        modes = _volume_modes(item, spec, cluster)
        pod = PodToStart(spec, settings or StartSettings(), self.systems, item.namespace, modes)
        return obstacles_in(pod)


def _volume_modes(item: Object, spec: PodSpec, cluster: Snapshot) -> dict[str, str]:
    claims = {}
    stored = cluster.all(PersistentVolumeClaim)
    for volume in spec.volumes:
        source = volume.persistent_volume_claim
        if template := volume.ephemeral and volume.ephemeral.volume_claim_template:
            claims[volume.name] = template.spec
        elif source and (claim := stored.get(f"{item.namespace}/{source.claim_name}")):
            claims[volume.name] = claim.spec
    if isinstance(item, Workload):
        claims |= {each.metadata.name: each.spec for each in item.claim_templates}
    return {name: claim.volume_mode or FILESYSTEM for name, claim in claims.items()}
