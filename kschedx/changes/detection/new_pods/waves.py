"""Finds the pods that need an object of a later sync wave of Argo CD.

Argo CD applies a wave only when the one before is healthy and its hooks have completed. So if a
Deployment in wave 0 mounts a new ConfigMap of wave 1, each waits for the other, and the sync stops.
The same happens to a WaitForFirstConsumer claim whose first pod is in a later wave. A Namespace
does not count, as Argo CD moves it before its first user.

Upstream: argoproj/argo-cd docs/user-guide/sync-waves.md.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.deploy.target import KINDS_WITH_PODS
from kschedx.changes.detection import suspects
from kschedx.changes.detection.detectors.stuck import risk_of_stopped_pods
from kschedx.changes.detection.facts import ClaimBeforePods, NeedsLaterWave
from kschedx.changes.verdicts.origin import Grounds, RiskOrigin
from kschedx.changes.verdicts.risk import Risk, RiskTopic
from kschedx.input.files.hooks import SYNC_WAVE
from kschedx.input.files.manifests import Manifests
from kschedx.model.api.meta import Object
from kschedx.model.api.storage import WAIT_FOR_FIRST_CONSUMER, PersistentVolumeClaim, StorageClass
from kschedx.model.cluster.storage.claims import named_claims, storage_class_name
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import template_of, wants_pods
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS, requirements_of
from kschedx.model.snapshot.coverage import ABSENT
from kschedx.model.snapshot.kinds import BY_NAME
from kschedx.rows.row import Label, Row

_CLAIM_KIND: Final = PersistentVolumeClaim.kind_name
_WAVE_ORDER_ROW: Final = Row(
    Label.WHY, "Argo CD starts a wave only when the one before it is healthy"
)


def wave_risks(plan: ApplyPlan) -> Iterator[Risk]:
    """Yield each hook, workload or claim that is in an earlier wave than an object it needs."""
    manifests = plan.manifests
    documents = manifests.documents.values()
    if not any(
        SYNC_WAVE in document.metadata_object.metadata.annotations for document in documents
    ):
        return
    for item in manifests.items:
        if (
            isinstance(item, KINDS_WITH_PODS)
            and manifests.rules_for(ObjectName.of(item).as_tuple).is_deployed(item)
            and wants_pods(item)
        ):
            workload = ObjectName.of(item)
            for kind, name in needed_objects(manifests, item):
                needed = _find_in_later_wave(manifests, workload, kind, name)
                if needed is not None and _is_missing(plan, kind, name, item):
                    yield _early_workload_risk(manifests, workload, needed)
                    break
        elif isinstance(item, PersistentVolumeClaim):
            yield from _check_claim(plan, item)


def needed_objects(manifests: Manifests, item: Object) -> Iterator[tuple[str, str]]:
    """Yield the kind and name of each object that the workload's pods need in order to start.

    The name is empty for a class that the pods do not set.
    """
    spec = template_of(item).spec
    yield from ((_CLAIM_KIND, name) for name in named_claims(spec))
    account = item.metadata.facts.service_account
    if account and account != "default":
        yield "ServiceAccount", account
    yield "PriorityClass", spec.priority_class_name
    yield "RuntimeClass", spec.runtime_class_name or ""
    for required in requirements_of(item, manifests.all_objects) or ():
        if not required.is_for_images:  # an image may be pulled without its pull Secret
            yield required.kind, required.name


def _find_in_later_wave(
    manifests: Manifests, dependent: ObjectName, kind: str, name: str
) -> ObjectName | None:
    """Return the object with this kind and name, if it is in a later wave than `dependent`.

    Return None otherwise. Waves are only comparable within one Application and one sync phase.
    """
    phase, wave = manifests.sync_phase_and_wave(dependent.as_tuple)
    is_namespaced = not kind.endswith("Class")
    for key in manifests.documents:
        other_kind, other_namespace, other_name = key
        if (other_kind, other_name) != (kind, name):
            continue
        if is_namespaced and other_namespace != dependent.namespace:
            continue
        other_phase, other_wave = manifests.sync_phase_and_wave(key)
        is_same_app = manifests.deployer(key).name == manifests.deployer(dependent.as_tuple).name
        is_later = is_same_app and other_phase == phase and other_wave > wave
        return ObjectName(*key) if is_later else None
    return None


def _is_missing(plan: ApplyPlan, kind: str, name: str, dependent: Object) -> bool:
    """Return whether the object that `dependent` needs is known not to exist before the sync."""
    cluster = plan.before
    # The base is the manifests of the previous sync, whose objects exist.
    base_keys = plan.base.documents if plan.base else {}
    if any((other_kind, other_name) == (kind, name) for other_kind, _, other_name in base_keys):
        return False
    if kind in CONFIG_KINDS:
        # ConfigMaps and Secrets are not read from the cluster. One is known to be new only if the
        # base lacks it, or if none of the workloads exists yet, as in a first sync.
        return plan.base is not None or all(target.before is ABSENT for target in plan.targets)
    object_type = BY_NAME[kind].type
    namespaced_key = f"{dependent.namespace}/{name}"
    is_stored = cluster.get(object_type, name) or cluster.get(object_type, namespaced_key)
    return cluster.was_read(object_type) and not is_stored


def _check_claim(plan: ApplyPlan, claim: PersistentVolumeClaim) -> Iterator[Risk]:
    """Yield a risk if a new claim waits for its first pod, which a later wave creates."""
    manifests = plan.manifests
    name = ObjectName.of(claim)
    cluster = plan.cluster_with_policies
    admitted = Admission(cluster, plan.sync.release).admit_claim(
        claim
    )  # this sets the default class
    storage_class = cluster.get(StorageClass, storage_class_name(admitted))
    if storage_class is None or storage_class.volume_binding_mode != WAIT_FOR_FIRST_CONSUMER:
        return
    if claim.spec.volume_name or not _is_missing(plan, _CLAIM_KIND, claim.name, claim):
        return

    consumer_waves: list[int] = []
    for item in manifests.items:
        if not isinstance(item, KINDS_WITH_PODS) or item.namespace != claim.namespace:
            continue
        if (_CLAIM_KIND, claim.name) not in needed_objects(manifests, item):
            continue
        consumer = _find_in_later_wave(manifests, name, item.kind_name, item.name)
        if consumer is None:
            return  # this workload does not wait for the claim's wave, and gets the claim bound
        consumer_waves.append(_wave_number(manifests, consumer))
    if not consumer_waves:
        return

    wave_of_pods = min(consumer_waves)
    origin = RiskOrigin(
        name,
        f"{name} would stop the sync in wave {_wave_number(manifests, name)}",
        f"it stays Pending until its first pod is created in wave {wave_of_pods}",
        (_WAVE_ORDER_ROW,),
        facts=ClaimBeforePods(wave_of_pods),
        grounds=Grounds.only(wave_of_pods),
        about="sync wave",
    )
    yield risk_of_stopped_pods(RiskTopic.UNUSABLE_CLAIM, origin)


def _early_workload_risk(manifests: Manifests, workload: ObjectName, needed: ObjectName) -> Risk:
    """Return the risk of a workload whose pods need an object of a later wave."""
    is_claim = needed.kind == _CLAIM_KIND
    if is_claim:
        topic = RiskTopic.UNUSABLE_CLAIM
    elif needed.kind in CONFIG_KINDS:
        topic = RiskTopic.CANNOT_START
    else:  # admission refuses a pod whose ServiceAccount or class does not exist
        topic = RiskTopic.POD_REFUSED
    wave_of_pods = _wave_number(manifests, workload)
    origin = RiskOrigin(
        workload,
        f"{workload} would stop the sync in wave {wave_of_pods}",
        f"its {needed.kind} {needed.name} is only created in wave "
        f"{_wave_number(manifests, needed)}",
        (_WAVE_ORDER_ROW,),
        facts=NeedsLaterWave(needed, wave_of_pods),
        grounds=Grounds.only(needed, _wave_number(manifests, needed)),
        suspect_fields=tuple(suspects.claim_name_fields(needed.name)) if is_claim else (),
        about="sync wave",
    )
    return risk_of_stopped_pods(topic, origin)


def _wave_number(manifests: Manifests, name: ObjectName) -> int:
    _, wave = manifests.sync_phase_and_wave(name.as_tuple)
    return wave
