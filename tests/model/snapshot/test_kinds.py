import pytest

from kschedx.base.errors import KschedxError
from kschedx.model.api.core import Service
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import StorageClass
from kschedx.model.api.volcano import PodGroup, Queue, VolcanoJob
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.custom_resources import TYPES

KNATIVE_SERVICE = TYPES["serving.knative.dev", "Service"]


def test_names_of_kinds_are_unique() -> None:
    words = [w for kind in kinds.ALL for w in (kind.name.lower(), kind.plural, *kind.short_names)]
    words.remove("jobs")  # of Volcano: kubectl means those of Kubernetes
    words.remove("pods")  # of the metrics API
    words.remove("services")  # of Knative
    words.remove("podgroups")  # of kube-scheduler: without an API group, Volcano's are meant
    words.remove("statefulsets")  # of OpenKruise
    words.remove("daemonsets")  # of OpenKruise
    words.remove("pg")  # of Zalando: Volcano's PodGroups are meant, if there are any
    words.remove("workloads")  # of Kueue: without an API group, those of kube-scheduler are meant

    assert len(words) == len(set(words))


SERVED: dict[tuple[str, str], type[Object] | None] = {
    ("v1", "Pod"): Pod,
    ("apps/v1", "Deployment"): Deployment,
    ("extensions/v1beta1", "Deployment"): Deployment,
    ("storage.k8s.io/v1beta1", "StorageClass"): StorageClass,
    ("v1", "Service"): Service,
    ("serving.knative.dev/v1", "Service"): KNATIVE_SERVICE,
    ("apps/v1", "Pod"): None,
    ("v1", "StatefulSet"): None,
    ("v1", "pod"): None,
    ("v1", "Secret"): None,
    ("batch/v1", "Job"): Job,
    ("batch.volcano.sh/v1alpha1", "Job"): VolcanoJob,
    ("scheduling.volcano.sh/v1beta1", "PodGroup"): PodGroup,
    ("scheduling.sigs.k8s.io/v1alpha1", "PodGroup"): None,
    ("", "Pod"): Pod,
    ("", "pods"): None,
    ("", ""): None,
}


@pytest.mark.parametrize(("names", "expected"), SERVED.items(), ids=map("/".join, SERVED))
def test_kind_is_identified_by_its_api_group(
    names: tuple[str, str], expected: type[Object] | None
) -> None:
    served = kinds.kind_of(*names)

    assert (served and served.type) == expected


WORDS: dict[str, type[Object] | None] = {
    "po": Pod,
    "pods": Pod,
    "Pod": Pod,
    "deploy": Deployment,
    "deployments.apps": Deployment,
    "Deployment.apps": Deployment,
    "deployments.v1.apps": Deployment,
    "services.serving.knative.dev": KNATIVE_SERVICE,
    "pods.apps": None,
    "sts": StatefulSet,
    "jobs": Job,
    "jobs.batch": Job,
    "jobs.batch.volcano.sh": VolcanoJob,
    "vcjob": VolcanoJob,
    "pg": PodGroup,
    "queue.scheduling.volcano.sh": Queue,
    "ingress": None,
}


@pytest.mark.parametrize(("word", "expected"), WORDS.items())
def test_kind_is_found_by_the_names_that_kubectl_accepts(
    word: str, expected: type[Object] | None
) -> None:
    named = kinds.find_kind(word)

    assert (named and named.type) == expected


NAMES: dict[str, tuple[type[Object], str]] = {
    "pod/prod/api-7": (Pod, "prod/api-7"),
    "po/api-7": (Pod, "team/api-7"),
    "no/worker-1": (Node, "worker-1"),
    "sc/fast": (StorageClass, "fast"),
    "deployments.apps/prod/api": (Deployment, "prod/api"),
}


@pytest.mark.parametrize(("text", "expected"), NAMES.items())
def test_object_name_is_parsed(text: str, expected: tuple[type[Object], str]) -> None:
    assert kinds.parse_object_name(text, "team") == expected


REFUSED = {
    "podd/x": ("unknown-kind", "did you mean pod?"),
    "zzz/x": ("unknown-kind", "write the kind first, such as pod/prod/api-7"),
    "pod": ("not-an-object-name", "use KIND/[NAMESPACE/]NAME, for example pods/prod/db-0"),
    "pod/": ("not-an-object-name", "use KIND/[NAMESPACE/]NAME, for example pods/prod/db-0"),
    "pod/a/b/c": ("not-an-object-name", "use KIND/[NAMESPACE/]NAME, for example pods/prod/db-0"),
    "no/a/b": ("not-an-object-name", "use no/NAME, for example nodes/worker-1"),
    "": ("unknown-kind", "write the kind first, such as pod/prod/api-7"),
}


@pytest.mark.parametrize(("text", "expected"), REFUSED.items())
def test_invalid_object_name_is_a_usage_error(text: str, expected: tuple[str, str]) -> None:
    with pytest.raises(KschedxError) as refused:
        kinds.parse_object_name(text)

    assert (refused.value.code, refused.value.hint) == expected
    assert refused.value.exit_code == 2
