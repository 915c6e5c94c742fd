"""The outcomes of fixes for the new pods of manifests."""

from kschedx.advice.edits.edit import Edits, PodEdit
from kschedx.advice.trials.outcomes import Outcomes
from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.model.api.pod import Pod
from kschedx.model.snapshot.kinds import BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.simulate.experiment import Experiment


class AppliedOutcomes(Outcomes):
    """Simulates fixes in the cluster with the manifests applied.

    A template is corrected before it is applied, so its pods never exist with the fault.
    """

    def __init__(self, applied: SimulatedApply) -> None:
        plane = applied.control_plane
        super().__init__(plane, plane.initial_state(applied.after).cluster)
        self._first = applied.world.initial

    def _experiment(self, edits: Edits, pod: Pod) -> Experiment:
        experiment = super()._experiment(edits, pod)
        if experiment.item is None or not any(isinstance(edit, PodEdit) for edit in edits):
            return experiment
        before = self.control_plane.initial_state(
            self._not_applied(experiment, experiment.before.snapshot)
        )
        return replace(
            experiment, before=before, snapshot=self._not_applied(experiment, experiment.snapshot)
        )

    def _not_applied(self, experiment: Experiment, snapshot: Snapshot) -> Snapshot:
        """Return a snapshot in which the workload, its revisions and its pods are as at first."""
        store = experiment.before.store
        pods = (live.pod for live in store.pods_of_workload(experiment.owner))
        family = (store.workloads[owner] for owner in store.with_replica_sets(experiment.owner))
        objects = {kind: dict(items) for kind, items in snapshot.objects.items()}
        for item in (*pods, *(each for each in family if each.kind_name in BY_NAME)):
            objects[type(item)].pop(key := key_of(item), None)
            if (first := self._first.snapshot.get(type(item), key)) is not None:
                objects[type(item)][key] = first
        return replace(snapshot, objects=objects)
