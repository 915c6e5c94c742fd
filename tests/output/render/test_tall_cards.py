"""What a card gives up last if it is too tall."""

from kschedx.output.render.text import card
from tests.advice.cards import output_of
from tests.advice.objects import with_container
from tests.replay.simulate.clusters import deployment, node


def test_first_fix_of_a_tall_card_loses_its_diff_but_not_its_command(monkeypatch):
    amounts = {"requests": {"cpu": "2100m"}, "limits": {"cpu": "2100m"}}
    workload, *others = with_container(deployment("web", "1", ""), resources=amounts)
    workload["metadata"]["annotations"] = {"meta.helm.sh/release-name": "shop"}
    items = [node("n1", "2"), workload, *others]
    whole = output_of(items, "why", "deploy/web")

    monkeypatch.setattr(card, "_MAX_LINES", 10)
    monkeypatch.setattr(card, "_MAX_LINES_WITH_DIFF", 10)
    shortened = output_of(items, "why", "deploy/web")

    assert "-   cpu: 2100m" in whole
    assert "-   cpu: 2100m" not in shortened
    assert "for the change, add --details" in shortened
    assert "kubectl set resources deployment/web" in shortened
    assert "-   cpu: 2100m" in output_of(items, "why", "deploy/web", "--details")
