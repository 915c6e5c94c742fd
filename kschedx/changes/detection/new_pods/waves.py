"""Finds the pods that need an object of a later sync wave of Argo CD.

Argo CD applies a wave only when the one before is healthy and its hooks have completed. So such a
pod waits for an object that waits for it. So does a claim that is bound only for a pod of a later
wave. A Namespace does not count, as Argo CD moves it before its first user.

Upstream: argoproj/argo-cd docs/user-guide/sync-waves.md.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.deploy.target import WITH_PODS
from kschedx.changes.detection import suspects
from kschedx.changes.detection.facts import ClaimBeforePods, NeedsLaterWave
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Obstacle, RiskTopic
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.meta import Object
from kschedx.model.api.storage import WAIT_FOR_FIRST_CONSUMER, PersistentVolumeClaim, StorageClass
from kschedx.model.cluster.claims import named_claims, storage_class_name
from kschedx.model.cluster.ownership import replicas_of, template_of
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS, requirements_of
from kschedx.model.snapshot.admission.unread_fields import ACCOUNT
from kschedx.model.snapshot.files.hooks import SYNC_WAVE
from kschedx.model.snapshot.files.manifests import Manifests
from kschedx.model.snapshot.kinds import BY_NAME

_CLAIM: Final = PersistentVolumeClaim.kind_name
_WHY: Final = Row(Label.WHY, "Argo CD starts a wave only when the one before it is healthy")


def wave_obstacles(plan: ApplyPlan) -> Iterator[Obstacle]:
    """Yield each hook, workload or claim that comes before what it needs."""
    manifests = plan.manifests
    if not any(
        SYNC_WAVE in each.item.metadata.annotations for each in manifests.documents.values()
    ):
        return
    for item in manifests.items:
        if isinstance(item, WITH_PODS) and manifests.hook_rules.runs(item) and replicas_of(item):
            user = ObjectName.of(item)
            for kind, name in _needs(manifests, item):
                later = _in_later_wave(manifests, user, kind, name)
                if later is not None and _is_missing(plan, kind, name, item):
                    yield _too_early(manifests, user, later)
                    break
        elif isinstance(item, PersistentVolumeClaim):
            yield from _early_claim(plan, item)


def _needs(manifests: Manifests, item: Object) -> Iterator[tuple[str, str]]:
    spec = template_of(item).spec
    yield from ((_CLAIM, name) for name in named_claims(spec))
    if (account := item.metadata.annotations.get(ACCOUNT, "default")) != "default":
        yield "ServiceAccount", account
    yield "PriorityClass", spec.priority_class_name
    yield "RuntimeClass", spec.runtime_class_name or ""
    required = requirements_of(item, manifests.written) or ()
    yield from ((each.kind, each.name) for each in required if not each.is_for_images)


def _in_later_wave(
    manifests: Manifests, user: ObjectName, kind: str, name: str
) -> ObjectName | None:
    """Return the object of this name that the same application has in a later wave."""
    phase, wave = manifests.wave(user.parts)
    is_namespaced = not kind.endswith("Class")
    for key in manifests.documents:
        if (key[0], key[2]) == (kind, name) and (not is_namespaced or key[1] == user.namespace):
            its_phase, its_wave = manifests.wave(key)
            is_same = manifests.deployer(key).name == manifests.deployer(user.parts).name
            return ObjectName(*key) if is_same and its_phase == phase and its_wave > wave else None
    return None


def _is_missing(plan: ApplyPlan, kind: str, name: str, user: Object) -> bool:
    """Return whether the cluster is known to lack an object, which the base does not have."""
    cluster = plan.before
    base = plan.base.documents if plan.base else {}
    if any((key[0], key[2]) == (kind, name) for key in base):
        return False
    if kind in CONFIG_KINDS:  # they are not read, so only a base or a first sync shows it
        workloads = (target.before for target in plan.targets)
        return plan.base is not None or not any(workloads)
    known = BY_NAME[kind].type
    is_stored = cluster.get(known, name) or cluster.get(known, f"{user.namespace}/{name}")
    return cluster.read(known) and not is_stored


def _early_claim(plan: ApplyPlan, claim: PersistentVolumeClaim) -> Iterator[Obstacle]:
    """Yield a new claim that waits for its first pod, which a later wave creates."""
    manifests = plan.manifests
    name = ObjectName.of(claim)
    cluster = plan.with_policies
    admitted = Admission(cluster, plan.sync.release).claim(claim)
    storage = cluster.get(StorageClass, storage_class_name(admitted))
    if storage is None or storage.volume_binding_mode != WAIT_FOR_FIRST_CONSUMER:
        return
    if claim.spec.volume_name or not _is_missing(plan, _CLAIM, claim.name, claim):
        return
    users = [
        _in_later_wave(manifests, name, item.kind_name, item.name)
        for item in manifests.items
        if isinstance(item, WITH_PODS) and item.namespace == claim.namespace
        if (_CLAIM, claim.name) in _needs(manifests, item)
    ]
    if not users or None in users:
        return
    wave = min(manifests.wave(user.parts)[1] for user in users if user)
    origin = RiskOrigin(
        name,
        f"{name} would stop the sync in wave {manifests.wave(name.parts)[1]}",
        f"it stays Pending until its first pod is created in wave {wave}",
        (_WHY,),
        facts=ClaimBeforePods(wave),
        about="sync wave",
    )
    yield RiskTopic.UNUSABLE_CLAIM, origin


def _too_early(manifests: Manifests, user: ObjectName, later: ObjectName) -> Obstacle:
    is_claim = later.kind == _CLAIM
    needed = f"{later.kind} {later.name}"
    topic = RiskTopic.CANNOT_START if later.kind in CONFIG_KINDS else RiskTopic.POD_REFUSED
    own = manifests.wave(user.parts)[1]
    wave = manifests.wave(later.parts)[1]
    origin = RiskOrigin(
        user,
        f"{user} would stop the sync in wave {own}",
        f"its {needed} is only created in wave {wave}",
        (_WHY,),
        facts=NeedsLaterWave(later, own),
        suspects=tuple(suspects.claim_name(later.name)) if is_claim else (),
        about="sync wave",
    )
    return RiskTopic.UNUSABLE_CLAIM if is_claim else topic, origin
