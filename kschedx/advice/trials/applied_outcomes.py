"""Simulates fixes for pods that would be stuck once the user's manifests are applied.

Fixes are tested in the cluster as the manifests would leave it. But a fix of a pod template goes
into the manifest before that is applied, so the faulty pods never exist. For such a fix, the
simulation starts with the workload as it was before the manifests.
"""

from kschedx.advice.edits.edit import Edits, PodEdit
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.workloads.ownership import replica_sets_of
from kschedx.model.snapshot.kinds import BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.simulate.experiment import Experiment


class AppliedOutcomes(OutcomeSimulator):
    """Simulates edits in the cluster as it is after the manifests have been applied."""

    def __init__(self, applied: SimulatedApply) -> None:
        control_plane = applied.control_plane
        super().__init__(control_plane, control_plane.initial_state(applied.after).cluster)
        self._before_manifests = applied.world.initial

    def _experiment(self, edits: Edits, pod: Pod) -> Experiment:
        """Set up the simulation. If a template is edited, its workload starts as it was before."""
        experiment = super()._experiment(edits, pod)
        edits_template = any(isinstance(edit, PodEdit) for edit in edits)
        if experiment.item is None or not edits_template:
            return experiment
        # An experiment has two states of the cluster: `before` the edits, and `snapshot` with them.
        without_edits = self._restore_workload(experiment, experiment.before.snapshot)
        return replace(
            experiment,
            before=self.control_plane.initial_state(without_edits),
            snapshot=self._restore_workload(experiment, experiment.snapshot),
        )

    def _restore_workload(self, experiment: Experiment, snapshot: Snapshot) -> Snapshot:
        """Return the snapshot with the experiment's workload as it was before the manifests.

        That includes its ReplicaSets and pods. Objects that did not exist then are removed.
        """
        store = experiment.before.store
        pods = (live.pod for live in store.pods_of_workload(experiment.owner))
        workloads = [store.workloads[owner] for owner in store.with_replica_sets(experiment.owner)]
        workloads += replica_sets_of(experiment.before.snapshot, workloads[0])  # also retired ones
        # BY_NAME has the kinds that a snapshot can hold.
        stored_workloads = (workload for workload in workloads if workload.kind_name in BY_NAME)
        objects = {kind: dict(items) for kind, items in snapshot.objects.items()}
        for item in (*pods, *stored_workloads):
            key = key_of(item)
            objects[type(item)].pop(key, None)
            original = self._before_manifests.snapshot.get(type(item), key)
            if original is not None:
                objects[type(item)][key] = original
        return replace(snapshot, objects=objects)
