"""Builders of operators' custom resources, and of the pods that they run."""

from kschedx.changes.deploy.operated.pod_sets import pod_sets_of, whole_of
from kschedx.model.api.convert import convert
from kschedx.model.snapshot.custom_resources import TYPES
from tests.replay.simulate import operators
from tests.replay.simulate.clusters import node, pod
from tests.replay.simulate.operators import resource

ROOK = "ceph.rook.io/v1"
NODES = [node(name, "4") for name in "abc"]
TAINT = {"key": "db", "effect": "NoSchedule"}
TAINTED = [{**each, "spec": {"taints": [TAINT]}} for each in NODES]
TOLERATIONS = [{"key": "db", "operator": "Exists"}]


def cpu(amount):
    return {"requests": {"cpu": amount}}


def template(amount, name="main"):
    return {"spec": {"containers": [{"name": name, "resources": cpu(amount)}]}}


def postgres(amount="1", instances=3, **spec):
    spec = {"instances": instances, "resources": cpu(amount), **spec}
    return resource("postgresql.cnpg.io/v1", "Cluster", "x", **spec)


def prometheus(amount="1", replicas=2, **spec):
    spec = {"replicas": replicas, "resources": cpu(amount), **spec}
    return resource("monitoring.coreos.com/v1", "Prometheus", "x", **spec)


def rabbitmq(amount="1", replicas=3, **spec):
    spec = {"replicas": replicas, "resources": cpu(amount), **spec}
    return resource("rabbitmq.com/v1beta1", "RabbitmqCluster", "x", **spec)


def zalando(amount="1", replicas=3):
    spec = {"numberOfInstances": replicas, "resources": cpu(amount)}
    return resource("acid.zalan.do/v1", "postgresql", "x", **spec)


def elasticsearch(amount="1", replicas=3):
    sets = [
        {"name": "none", "count": 0, "podTemplate": template("100m", "elasticsearch")},
        {"name": "data", "count": replicas, "podTemplate": template(amount, "elasticsearch")},
    ]
    return resource(f"{operators.ECK}/v1", "Elasticsearch", "x", nodeSets=sets)


def kafka(**pod_settings):
    return resource("kafka.strimzi.io/v1", "Kafka", "k", kafka={"template": {"pod": pod_settings}})


def pool(amount="1", replicas=3, **spec):
    spec = {"replicas": replicas, "resources": cpu(amount), **spec}
    item = resource("kafka.strimzi.io/v1", "KafkaNodePool", "brokers", **spec)
    item["metadata"]["labels"] = {"strimzi.io/cluster": "k"}
    return item


def other(api_version, kind, spec):
    return lambda amount: resource(api_version, kind, "x", **spec(amount))


def ray(amount, **workers):
    group = {"groupName": "w", "replicas": 2, "template": template(amount), **workers}
    return {"headGroupSpec": {"template": template("1")}, "workerGroupSpecs": [group]}


def one_step(amount):
    return {
        "entrypoint": "a",
        "templates": [{"name": "a", "container": {"resources": cpu(amount)}}],
    }


OWN_FIELD = "spec.resources.requests.cpu"
IN_POD = "spec.containers[0].resources.requests.cpu"
NEW = {
    "Cluster": (postgres, OWN_FIELD),
    "Prometheus": (prometheus, OWN_FIELD),
    "RabbitmqCluster": (rabbitmq, OWN_FIELD),
    "postgresql": (zalando, OWN_FIELD),
    "KafkaNodePool": (lambda amount: pool(amount, template={"pod": {}}), OWN_FIELD),
    "Elasticsearch": (elasticsearch, f"spec.nodeSets[1].podTemplate.{IN_POD}"),
    "Alertmanager": (
        other("monitoring.coreos.com/v1", "Alertmanager", lambda a: {"resources": cpu(a)}),
        OWN_FIELD,
    ),
    "Kafka": (
        other(
            "kafka.strimzi.io/v1beta2",
            "Kafka",
            lambda a: {"kafka": {"replicas": 3, "resources": cpu(a)}},
        ),
        "spec.kafka.resources.requests.cpu",
    ),
    "RayCluster": (
        other("ray.io/v1", "RayCluster", ray),
        f"spec.workerGroupSpecs[0].template.{IN_POD}",
    ),
    "RayJob": (
        other("ray.io/v1", "RayJob", lambda a: {"rayClusterSpec": ray(a)}),
        f"spec.rayClusterSpec.workerGroupSpecs[0].template.{IN_POD}",
    ),
    "RayService": (
        other("ray.io/v1", "RayService", lambda a: {"rayClusterConfig": ray(a)}),
        f"spec.rayClusterConfig.workerGroupSpecs[0].template.{IN_POD}",
    ),
    "Workflow": (
        other("argoproj.io/v1alpha1", "Workflow", one_step),
        "spec.templates[0].container.resources.requests.cpu",
    ),
    "CronWorkflow": (
        other("argoproj.io/v1alpha1", "CronWorkflow", lambda a: {"workflowSpec": one_step(a)}),
        "spec.workflowSpec.templates[0].container.resources.requests.cpu",
    ),
    "TrainJob": (
        other(
            "trainer.kubeflow.org/v1alpha1",
            "TrainJob",
            lambda a: {"trainer": {"resourcesPerNode": cpu(a)}},
        ),
        "spec.trainer.resourcesPerNode.requests.cpu",
    ),
    "CephFilesystem": (
        other(ROOK, "CephFilesystem", lambda a: {"metadataServer": {"resources": cpu(a)}}),
        "spec.metadataServer.resources.requests.cpu",
    ),
    "CephObjectStore": (
        other(ROOK, "CephObjectStore", lambda a: {"gateway": {"resources": cpu(a)}}),
        "spec.gateway.resources.requests.cpu",
    ),
    "JobSet": (
        other(
            "jobset.x-k8s.io/v1alpha2",
            "JobSet",
            lambda a: {
                "replicatedJobs": [{"name": "w", "template": {"spec": {"template": template(a)}}}]
            },
        ),
        f"spec.replicatedJobs[0].template.spec.template.{IN_POD}",
    ),
    "Service": (
        other("serving.knative.dev/v1", "Service", lambda a: {"template": template(a)}),
        f"spec.template.{IN_POD}",
    ),
    "InferenceService": (
        other(
            "serving.kserve.io/v1beta1",
            "InferenceService",
            lambda a: {"predictor": {"model": {"resources": cpu(a)}}},
        ),
        "spec.predictor.model.resources.requests.cpu",
    ),
    "AutoscalingRunnerSet": (
        other(
            "actions.github.com/v1alpha1",
            "AutoscalingRunnerSet",
            lambda a: {"template": template(a, "runner")},
        ),
        f"spec.template.{IN_POD}",
    ),
    "CephCluster": (
        other("ceph.rook.io/v1", "CephCluster", lambda a: {"resources": {"mon": cpu(a)}}),
        "spec.resources.mon.requests.cpu",
    ),
    "SparkApplication": (
        other(
            "sparkoperator.k8s.io/v1beta2",
            "SparkApplication",
            lambda a: {"executor": {"cores": int(a), "memory": "1g"}},
        ),
        "spec.executor.cores",
    ),
    "VirtualMachine": (
        other(
            "kubevirt.io/v1",
            "VirtualMachine",
            lambda a: {"template": {"spec": {"domain": {"resources": cpu(a)}}}},
        ),
        "spec.template.spec.domain.resources.requests.cpu",
    ),
    "DaemonSet": (
        other("apps.kruise.io/v1alpha1", "DaemonSet", lambda a: {"template": template(a)}),
        f"spec.template.{IN_POD}",
    ),
    "TaskRun": (
        other("tekton.dev/v1", "TaskRun", lambda a: {"computeResources": cpu(a)}),
        "spec.computeResources.requests.cpu",
    ),
}


def ray_cluster(amount, **workers):
    return resource("ray.io/v1", "RayCluster", "x", **ray(amount, **workers))


RUNNING = {
    "CloudNativePG": (postgres, operators.cloudnative_pg("x", "3", *"abc")),
    "Strimzi": (pool, operators.strimzi("k", "3", *"abc")),
    "ECK": (elasticsearch, operators.eck("x", "3", *"abc")),
    "Zalando": (zalando, operators.zalando("x", "3", *"abc")),
    "Prometheus": (prometheus, operators.prometheus("x", "3", *"abc")),
    "RabbitMQ": (rabbitmq, operators.rabbitmq("x", "3", *"abc")),
}


def running_pods(manifest):
    """Return the pods of a resource as its operator creates them, all on one node."""
    item = convert(manifest, TYPES[manifest["apiVersion"].partition("/")[0], manifest["kind"]])
    return [
        operators.owned(
            pod(
                f"{pod_set.name_prefix}-{number}",
                "1",
                on="a",
                labels=dict(pod_set.template.metadata.labels),
            )
            | {"spec": {**pod_set.spec, "nodeName": "a"}},
            manifest["apiVersion"],
            item.kind,
            item.name,
        )
        for pod_set in pod_sets_of([item], whole_of(item))
        for number in range(pod_set.replicas)
    ]
