"""Facts stay with their object, and neither come from input nor reach a document."""

import msgspec
import pytest

from kschedx.model.api.change import fingerprint, three_way_merge
from kschedx.model.api.convert import convert
from kschedx.model.api.facts import FACTS_KEY, NO_FACTS
from kschedx.model.api.json_patch import apply_patch, as_document, json_patch
from kschedx.model.api.meta import ObjectMeta, with_facts
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.workloads.deployment import Deployment

LABELLED = PodTemplate(metadata=ObjectMeta(labels={"app": "web"}))


@pytest.mark.parametrize("template", [PodTemplate(), LABELLED])
def test_a_document_and_a_patch_have_no_facts(template):
    plain = Deployment(metadata=ObjectMeta("web")).with_template(template)
    marked = with_facts(plain.with_template(with_facts(template, is_draft=True)), is_draft=True)
    assert as_document(marked) == as_document(plain)
    assert as_document(marked.metadata) == {"name": "web"}
    assert json_patch(plain, marked) == ()


@pytest.mark.parametrize("key", [FACTS_KEY, "facts"])
@pytest.mark.parametrize("value", [{"is_draft": True}, {}, "text", None])
def test_a_manifest_cannot_set_facts(key, value):
    assert convert({"metadata": {"name": "web", key: value}}, Pod).metadata.facts is NO_FACTS


def test_the_fast_decoder_refuses_facts():
    text = msgspec.json.encode(with_facts(Pod(), is_draft=True))
    with pytest.raises(msgspec.ValidationError):
        msgspec.json.decode(text, type=Pod)


def test_facts_count_in_equality_and_hash_until_they_are_removed():
    marked = with_facts(LABELLED, is_draft=True)
    assert marked != LABELLED
    assert fingerprint(marked) != fingerprint(LABELLED)
    assert fingerprint(with_facts(marked, is_draft=False)) == fingerprint(LABELLED)
    assert with_facts(marked, NO_FACTS) == LABELLED


def test_a_merge_carries_a_changed_fact_over():
    after = with_facts(PodTemplate(), is_draft=True)
    assert three_way_merge(PodTemplate(), after, LABELLED) == with_facts(LABELLED, is_draft=True)


def test_a_patched_object_keeps_its_facts_and_those_of_its_template():
    item = with_facts(Deployment(), possible_revision="web-1").with_template_facts(restart="true")
    patched = apply_patch(item, [{"op": "add", "path": "/spec/replicas", "value": 3}])
    assert patched == item.with_replicas(3)
