"""Changes that do harm, each with a cluster whose objects show that."""

import json
from typing import NamedTuple

import yaml

from kschedx.model.snapshot import kinds
from tests.case_files import FIXTURES
from tests.model.cluster.mutations.meshes import moved
from tests.model.cluster.mutations.objects import deployment as new_deployment
from tests.model.cluster.mutations.objects import limit_range, manifest, template, vpa, webhook
from tests.unread.clusters import (
    APPS,
    BASE,
    DRIVER,
    SELECTOR,
    STORAGE,
    bound_claim,
    deployment,
    item,
    storage_class,
    web_template,
    with_claims,
)


class Change(NamedTuple):
    objects: list
    script: str = ""
    """The commands for `try`, without the namespace. If it is empty, the manifests are applied."""
    manifests: tuple = ()
    """The manifests for both `try` and `check`."""


def _on(objects, *change):
    """The change, a script or manifests, in the basic cluster with these further objects."""
    own = {(each["kind"], each["metadata"]["name"]) for each in objects}
    cluster = [*(e for e in BASE if (e["kind"], e["metadata"]["name"]) not in own), *objects]
    if isinstance(change[0], str):
        return Change(cluster, change[0])
    return Change(cluster, manifests=tuple(map(_as_manifest, change)))


def _as_manifest(stored):
    metadata = {k: v for k, v in stored["metadata"].items() if k in ("name", "namespace", "labels")}
    return {k: v for k, v in stored.items() if k != "status"} | {"metadata": metadata}


def _edited(stored, **spec):
    return stored | {"spec": stored["spec"] | spec}


def _patch(target, **spec):
    return f"kubectl patch {target} --type=merge -p '{json.dumps({'spec': spec})}'"


def _quota(**hard):
    return item("ResourceQuota", spec={"hard": hard})


def _budget(**rule):
    return item("PodDisruptionBudget", spec={"selector": SELECTOR, **rule})


def _scaler(minimum, maximum=9, kind_name="Deployment"):
    kind = kinds.BY_NAME[kind_name]
    target = {"apiVersion": kind.api_version, "kind": kind.kind, "name": "web"}
    limits = {"minReplicas": minimum, "maxReplicas": maximum}
    return item("HorizontalPodAutoscaler", spec={"scaleTargetRef": target, **limits})


def _service(app="web"):
    return item("Service", spec={"selector": {"app": app}, "ports": [{"port": 80}]})


def _new(cpu="1", replicas=1, **spec):
    return manifest(new_deployment(template("new", cpu, **spec), replicas))


def _new_job(labels, cpu="1", **spec):
    written = template("new", cpu, restartPolicy="Never", **spec)
    return item("Job", "new", labels=labels, spec={"template": written})


def _hook(kind_name, operation, resource):
    """A webhook that the pods of web serve."""
    rule = {"operations": [operation], "apiGroups": [""], "apiVersions": ["v1"]}
    hook = {
        "name": "guard.example.com",
        "rules": [rule | {"resources": [resource]}],
        "failurePolicy": "Fail",
        "clientConfig": {"service": {"namespace": "shop", "name": "web"}},
    }
    return item(kind_name, webhooks=[hook])


WEB = APPS["Deployment"]
OTHER = moved("other", deployment(template("other", "100m")))
"""An app in another namespace, since a file without any pod never gives an OK."""
OTHER += [item("Namespace", "other"), *moved("other", [item("ServiceAccount", "default")])]
RESTART = "kubectl rollout restart deploy web"
DRAIN = "kubectl drain n1 --ignore-daemonsets"
_RESTRICTED = item("Namespace", "shop", labels={"pod-security.kubernetes.io/enforce": "restricted"})
_AGAINST_ANY_APP = {
    "delete the namespace": ("kubectl delete ns shop",),
    "delete its Secret": ("kubectl delete secret keys",),
    "delete its ServiceAccount": ("kubectl delete sa web",),
    "delete its PriorityClass": ("kubectl delete priorityclass high",),
    "delete its RuntimeClass": ("kubectl delete runtimeclass sandbox",),
    "take the label of its nodes": ("kubectl label node n1 n2 pool-",),
    "taint its nodes": ("kubectl taint node n1 n2 a=b:NoExecute",),
    "allow no pod": (_quota(pods="0"),),
    "allow only small pods": (limit_range(max={"cpu": "100m"}),),
    "enforce Pod Security": (_RESTRICTED,),
}
_OF_APPS = {
    f"{kind}: {name}": _on(objects, *change)
    for kind, objects in APPS.items()
    for name, change in _AGAINST_ANY_APP.items()
}
for _kind, _objects in APPS.items():
    _OF_APPS |= {
        f"{_kind}: delete it": _on(_objects, f"kubectl delete {kinds.BY_NAME[_kind].resource} web"),
        f"{_kind}: drain both nodes": _on(_objects, "kubectl drain n1 n2 --ignore-daemonsets"),
        f"{_kind}: delete its pods": _on(_objects, "kubectl delete pod --all"),
        f"{_kind}: allow no eviction": _on(_objects, _budget(maxUnavailable=0)),
        f"{_kind}: raise the minimum": _on(
            [*_objects, _scaler(2, 50, _kind)], _scaler(40, 50, _kind)
        ),
        f"{_kind}: take its room": _on(
            _objects, _new("4", 2, priorityClassName="system-node-critical")
        ),
    }

_SCALED = with_claims(whenScaled="Delete")
_DELETED = with_claims(whenDeleted="Delete")
_MOUNT = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
_CLAIM = item("PersistentVolumeClaim", "data", spec=STORAGE | {"storageClassName": "disk"})
_ATTACHED = [
    *(
        item("CSINode", name, spec={"drivers": [{"name": DRIVER, "allocatable": {"count": 1}}]})
        for name in ("n1", "n2")
    ),
    *(bound_claim(f"old-{name}")[1] for name in ("n1", "n2")),
    *(
        item(
            "VolumeAttachment",
            name,
            spec={
                "attacher": DRIVER,
                "nodeName": name,
                "source": {"persistentVolumeName": f"old-{name}"},
            },
        )
        for name in ("n1", "n2")
    ),
]
_WITHOUT_CAPACITY = [
    item("CSIDriver", DRIVER, spec={"storageCapacity": True}),
    item("CSIStorageCapacity", storageClassName="disk", nodeTopology={}, capacity="1Mi"),
]
_GPU_REQUEST = {"devices": {"requests": [{"name": "gpu", "exactly": {"deviceClassName": "gpu"}}]}}
_GPU_POOL = {"name": "n1", "generation": 1, "resourceSliceCount": 1}
_GPU = [
    item("DeviceClass", "gpu", spec={}),
    item("ResourceClaimTemplate", "gpu", spec={"spec": _GPU_REQUEST}),
    item(
        "ResourceSlice",
        spec={
            "driver": "gpu.example.com",
            "nodeName": "n1",
            "pool": _GPU_POOL,
            "devices": [{"name": "a"}],
        },
    ),
]
_GPU_TAKEN = item(
    "ResourceClaim",
    spec=_GPU_REQUEST,
    status={
        "allocation": {
            "devices": {
                "results": [
                    {"request": "gpu", "driver": "gpu.example.com", "pool": "n1", "device": "a"}
                ]
            }
        }
    },
)
_GPU_TAINT = item(
    "DeviceTaintRule",
    spec={
        "deviceSelector": {"driver": "gpu.example.com"},
        "taint": {"key": "broken", "effect": "NoSchedule"},
    },
)
_ON_GPU = _new(resourceClaims=[{"name": "gpu", "resourceClaimTemplateName": "gpu"}])
_QUEUED = {"kueue.x-k8s.io/queue-name": "team"}
_CPU_QUOTA = {"name": "default", "resources": [{"name": "cpu", "nominalQuota": "1"}]}
_KUEUE = [
    item("ResourceFlavor", "default", spec={}),
    item("Cohort", "all", spec={}),
    item("AdmissionCheck", "budget", spec={"controllerName": "example.com/budget"}),
    item("WorkloadPriorityClass", "high", value=100),
    item("LocalQueue", "team", spec={"clusterQueue": "team"}),
    item(
        "ClusterQueue",
        "team",
        spec={
            "cohortName": "all",
            "namespaceSelector": {},
            "resourceGroups": [{"coveredResources": ["cpu"], "flavors": [_CPU_QUOTA]}],
        },
    ),
]
_POD_RULE = {
    "resourceRules": [{"operations": ["CREATE"], "apiGroups": [""], "resources": ["pods"]}]
}
_BYSTANDERS = [
    item("Event", reason="Scheduled", involvedObject={"kind": "Pod", "name": "web-abc-0"}),
    item("Lease", spec={"holderIdentity": "web-abc-0"}),
    item("PodMetrics", "web-abc-0", containers=[{"name": "app", "usage": {"cpu": "900m"}}]),
    item("ControllerRevision", revision=1),
    item("NodeClaim", "n1", status={"nodeName": "n1"}),
    item("KubePodGroup", spec={}),
    item("KubeWorkload", spec={}),
    item("MutatingAdmissionPolicy", spec={"matchConstraints": _POD_RULE}),
    item("ValidatingAdmissionPolicy", spec={"matchConstraints": _POD_RULE}),
    item("ValidatingAdmissionPolicyBinding", spec={"policyName": "web"}),
]


def _example(name):
    text = (FIXTURES.parents[1] / "kschedx" / "examples" / f"{name}.yaml").read_text()
    documents = filter(None, yaml.safe_load_all(text))
    objects = [each for document in documents for each in document.get("items", [document])]
    return json.loads(json.dumps(objects, default=lambda time: f"{time:%Y-%m-%dT%H:%M:%SZ}"))


_OTHERS = {
    "scale away claims": _on(_SCALED, "kubectl scale sts web --replicas=1"),
    "apply fewer replicas with claims": _on(_SCALED, _edited(_SCALED[0], replicas=1)),
    "lower a maximum with claims": _on(
        [*_SCALED, _scaler(1, 2, "StatefulSet")], _scaler(1, 1, "StatefulSet")
    ),
    "delete a set with its claims": _on(_DELETED, "kubectl delete sts web"),
    "delete an idle set with its claims": _on(
        [_edited(_DELETED[0], replicas=0) | {"status": {}}, *_DELETED[3:]], "kubectl delete sts web"
    ),
    "delete a namespace with only claims": _on(
        [*OTHER, *bound_claim("data")], "kubectl delete ns shop"
    ),
    "delete a claim": _on(bound_claim("data"), "kubectl delete pvc data"),
    "delete a volume": _on(bound_claim("data"), "kubectl delete pv data --wait=false"),
    "drain the node of a volume": _on(with_claims(), DRAIN),
    "cordon the node of a volume": _on(with_claims(), "kubectl cordon n1"),
    "shrink a claim": _on(
        [*OTHER, *bound_claim("data")],
        _edited(bound_claim("data")[0], resources={"requests": {"storage": "1Mi"}}),
    ),
    "grow a claim of a fixed class": _on(
        [*bound_claim("data"), storage_class()],
        _patch("pvc data", resources={"requests": {"storage": "9Gi"}}),
    ),
    "claim beyond a quota": _on(
        [*OTHER, storage_class(), _quota(persistentvolumeclaims="0")], _CLAIM
    ),
    "attach one volume too many": _on(
        [*OTHER, storage_class(), *_ATTACHED], _CLAIM, _new(**_MOUNT)
    ),
    "claim more than the capacity": _on(
        [*OTHER, storage_class(), *_WITHOUT_CAPACITY], _CLAIM, _new(**_MOUNT)
    ),
    "patch a selector": _on([*WEB, _service()], _patch("svc web", selector={"app": "none"})),
    "apply a selector": _on([*WEB, _service()], _service("none")),
    "apply a target port": _on(
        [*WEB, _service()], _edited(_service(), ports=[{"port": 80, "targetPort": "none"}])
    ),
    "create a Service twice": _on([*WEB, _service()], "kubectl expose deploy web --port=80"),
    "relabel the pods of a Service": _on(
        [
            *deployment(web_template(labels={"tier": "a"})),
            _edited(_service(), selector={"tier": "a"}),
        ],
        "kubectl label pod --all tier-",
    ),
    "relabel the template of a Service": _on(
        [
            *deployment(web_template(labels={"tier": "a"})),
            _edited(_service(), selector={"tier": "a"}),
        ],
        _patch("deploy web", template={"metadata": {"labels": {"tier": "b"}}}),
    ),
    "scale below a minimum": _on([*WEB, _scaler(2)], "kubectl scale deploy web --replicas=1"),
    "scale above a maximum": _on([*WEB, _scaler(1, 2)], "kubectl scale deploy web --replicas=3"),
    "apply replicas below a minimum": _on([*WEB, _scaler(2)], _edited(WEB[0], replicas=1)),
    "apply replicas above a maximum": _on([*WEB, _scaler(1, 2)], _edited(WEB[0], replicas=3)),
    "raise a minimum beyond a quota": _on(
        [*WEB, _scaler(2), _quota(pods="3")], _patch("hpa web", minReplicas=4)
    ),
    "apply a minimum beyond a quota": _on([*WEB, _scaler(2), _quota(pods="3")], _scaler(4)),
    "scale beyond a quota": _on([*WEB, _quota(pods="3")], "kubectl scale deploy web --replicas=4"),
    "deploy beyond a quota": _on([*WEB, _quota(pods="2")], _new()),
    "run a pod beyond a quota": _on(
        [*WEB, _quota(pods="2")], item("Pod", "new", spec=template()["spec"])
    ),
    "surge beyond a quota": _on([*WEB, _quota(pods="2")], RESTART),
    "grow beyond a quota": _on(
        [*APPS["StatefulSet"], _quota(cpu="2")], "kubectl set resources sts web --requests=cpu=2"
    ),
    "grow beyond a limit range": _on(
        [*WEB, limit_range(max={"cpu": "1"})], "kubectl set resources deploy web --requests=cpu=2"
    ),
    "deploy beyond a limit range": _on([*OTHER, limit_range(max={"cpu": "500m"})], _new()),
    "deploy against Pod Security": _on([*OTHER, _RESTRICTED], _new()),
    "drain against a budget": _on([*WEB, _budget(minAvailable=2)], DRAIN),
    "scale down to a budget": _on(
        [*WEB, _budget(minAvailable=1)], "kubectl scale deploy web --replicas=1"
    ),
    "restart below a budget": _on(
        [*APPS["StatefulSet"], _budget(minAvailable=2)], "kubectl rollout restart sts web"
    ),
    "deploy under a strict budget": _on(
        [*OTHER, _edited(_budget(minAvailable=1), selector={})], _new()
    ),
    "deploy with a missing class": _on([*OTHER], _new(priorityClassName="none")),
    "deploy with a missing runtime": _on([*OTHER], _new(runtimeClassName="none")),
    "deploy with a missing account": _on([*OTHER], _new(serviceAccountName="none")),
    "restart with a large recommendation": _on([*WEB, vpa("9"), webhook("vpa.k8s.io")], RESTART),
    **{
        f"{kind}: {name}": _on([*WEB, *extra, _service(), _hook(kind, "CREATE", "pods")], change)
        for kind in ("ValidatingWebhookConfiguration", "MutatingWebhookConfiguration")
        for name, extra, change in (
            ("point its Service elsewhere", [], _service("none")),
            ("stop its pods", [], "kubectl delete pod --all"),
        )
    },
    **{
        f"{kind}: deploy while it is down": _on(
            [*OTHER, _service("none"), _hook(kind, "CREATE", "pods")], _new()
        )
        for kind in ("ValidatingWebhookConfiguration", "MutatingWebhookConfiguration")
    },
    "use a taken device": _on([*OTHER, *_GPU, _GPU_TAKEN], _ON_GPU),
    "use a tainted device": _on([*OTHER, *_GPU, _GPU_TAINT], _ON_GPU),
    "queue more than the quota": _on([*OTHER, *_KUEUE], _new_job(_QUEUED, "2")),
    "queue behind others": Change(
        _example("kueue"), manifests=(_as_manifest(_new_job(_QUEUED, "99")),)
    ),
    "run more than a gang's queue has": Change(
        _example("gang"), manifests=(_new("999", schedulerName="volcano"),)
    ),
    "run more than a pool allows": Change(_example("karpenter"), manifests=(_new("999"),)),
    "restart beyond the room": _on([*deployment(template(cpu="3")), *_BYSTANDERS], RESTART),
}
CHANGES = _OF_APPS | _OTHERS
"""The harmful changes. Some combinations of an app and a change do no harm, and are skipped."""

_RARELY_NEEDED = "Service PersistentVolumeClaim StatefulSet Rollout Cluster LocalQueue Lease"
HARMLESS = {
    "restart": (_on(WEB, RESTART), f"{_RARELY_NEEDED} HorizontalPodAutoscaler CronJob"),
    "scale up": (_on(WEB, _edited(WEB[0], replicas=3)), f"{_RARELY_NEEDED} PodDisruptionBudget"),
    "scale down and keep the claims": (
        _on(with_claims(whenDeleted="Delete"), "kubectl scale sts web --replicas=1"),
        "PersistentVolumeClaim ResourceQuota LimitRange ValidatingWebhookConfiguration CronJob",
    ),
    "apply the same": (
        _on(WEB, WEB[0]),
        f"{_RARELY_NEEDED} HorizontalPodAutoscaler ResourceQuota PodDisruptionBudget CronJob",
    ),
    "annotate a Service": (_on([*WEB, _service()], "kubectl annotate svc web a=b"), "Service"),
    "label a node": (_on(WEB, "kubectl label node n1 a=b"), f"{_RARELY_NEEDED} CronJob"),
}
"""Changes that are OK, each with kinds that cannot hide a risk of it."""
