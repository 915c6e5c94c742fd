"""An HPA finds its workload by API group, and stops if another HPA measures one of its pods."""

import pytest

from tests.changes.detection.links.app import Case, added, assessment_of, audit_of, deployment
from tests.changes.detection.links.fix_law import links_in
from tests.questions import ask

ALL = "try", "check", "no cluster"
SHARING = deployment("mailer", "app: store")


def version(text):
    return "Ref: {apiVersion: apps/v1, ", f"Ref: {{apiVersion: {text}, " if text else "Ref: {"


def scaler(name, workload):
    return added(f"""apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {{name: {name}, namespace: shop}}
spec:
  scaleTargetRef: {{kind: Deployment, name: {workload}, apiVersion: apps/v1}}
  minReplicas: 2
  maxReplicas: 6""")


@pytest.mark.parametrize("text", ["extensions/v1beta1", "app/v1", "argoproj.io/v1alpha1"])
def test_another_group_has_no_deployment(text, tmp_path):
    says = f"the API group {text.partition('/')[0]} has no Deployment"

    Case(version(text), verdict="caution", says=says).verify(tmp_path)
    (link,) = links_in(audit_of(Case(before=[version(text)]), tmp_path))
    assert says in link["message"]


@pytest.mark.parametrize(
    ("text", "scales"), [("apps/v1beta2", True), ("", True), ("extensions/v1beta1", False)]
)
@pytest.mark.parametrize("is_saved", [False, True])
def test_only_an_autoscaler_that_finds_its_workload_undoes_a_scaling(
    text, scales, is_saved, tmp_path
):
    Case(before=[version(text)]).write(tmp_path)
    source = "-f", str(tmp_path / "cluster.json"), "--complete"
    if is_saved:
        ask("snapshot", *source, str(tmp_path / "saved.json"))
        source = "-f", str(tmp_path / "saved.json")

    assessment = assessment_of("try", *source, "kubectl -n shop scale deploy/store --replicas=9")

    assert ("undone" in [risk["code"] for risk in assessment["risks"]]) == scales


RIVALS = {
    "a second autoscaler": Case(scaler("extra", "store")),
    "an autoscaler for pods that the first one has": Case(
        scaler("extra", "mailer"), before=[SHARING]
    ),
    "the workload comes later": Case(SHARING, before=[scaler("extra", "mailer")]),
}
HARMLESS = {
    "distinct pods": Case(deployment("mailer", "app: mail"), scaler("extra", "mailer")),
    "shared pods with one autoscaler": Case(SHARING),
    "a workload without replicas": Case(
        scaler("extra", "mailer"), before=[deployment("mailer", "app: store", replicas=0)]
    ),
    "they were rivals before": Case(
        ("minReplicas: 3", "minReplicas: 2"), before=[scaler("extra", "store")]
    ),
}


@pytest.mark.parametrize("command", ALL)
@pytest.mark.parametrize("name", RIVALS)
def test_autoscalers_that_share_a_pod_stop(name, command, tmp_path):
    (link,) = links_in(assessment_of(*RIVALS[name].commands(tmp_path)[command]))

    assert link["verdict"] == "caution"
    assert "shop/extra and shop/store would not scale by their metrics" in link["message"]


@pytest.mark.parametrize("command", ALL)
@pytest.mark.parametrize("name", HARMLESS)
def test_other_autoscalers_are_left_alone(name, command, tmp_path):
    assert not links_in(assessment_of(*HARMLESS[name].commands(tmp_path)[command]))


def test_to_delete_one_of_three_rivals_is_no_new_fault(tmp_path):
    case = Case(before=[scaler("extra", "store"), scaler("third", "store")])
    *command, _ = case.commands(tmp_path)["try"]

    assert not links_in(assessment_of(*command, "kubectl -n shop delete hpa third"))


def test_an_audit_names_the_shared_pods(tmp_path):
    (link,) = links_in(audit_of(Case(before=[SHARING, scaler("extra", "mailer")]), tmp_path))

    assert "shop/mailer also match the selector of Deployment shop/store" in link["message"]
