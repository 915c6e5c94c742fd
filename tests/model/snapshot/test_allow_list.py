"""Every text of an object is on the allow-list, or nothing is saved."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec
import msgspec.inspect as types
import pytest

from kschedx.model.api.workloads.revision import ControllerRevision
from kschedx.model.snapshot import allow_list
from kschedx.model.snapshot.allow_list import (
    FIELD_CATEGORIES,
    Rewriter,
    apply_allow_list,
    fields_of_types,
)
from tests.builders import pod


def holds_text(info: types.Type) -> bool:
    if isinstance(info, types.UnionType):
        quantity = any(isinstance(option, types.FloatType) for option in info.types)
        return not quantity and any(map(holds_text, info.types))
    if isinstance(info, types.VarTupleType):
        return holds_text(info.item_type)
    return isinstance(info, types.StrType | types.DictType)


def fields_with_text() -> Iterator[str]:
    for cls, fields in fields_of_types().items():
        for field in fields:
            if holds_text(field.type):
                yield f"{cls.__name__}.{field.name}"


def test_every_field_with_text_is_listed() -> None:
    """A new field: say in allow_list.py what it holds, or leave it out of the type."""
    whole_objects = {"ObjectMeta.facts", "PodStatus.conditions", "ValidatingAdmissionPolicy.spec"}
    assert set(fields_with_text()) == FIELD_CATEGORIES.keys() - whole_objects


def test_a_field_that_is_not_listed_cannot_be_saved(monkeypatch: pytest.MonkeyPatch) -> None:
    others = {
        key: it for key, it in allow_list.FIELD_CATEGORIES.items() if key != "Container.image"
    }
    monkeypatch.setattr(allow_list, "FIELD_CATEGORIES", others)

    with pytest.raises(KeyError):
        Rewriter({})(pod())


def test_allow_list_also_applies_to_a_nested_object() -> None:
    annotations = {"contact": "alice", "kubernetes.io/config.mirror": "5f4dcc3b"}
    template = {"metadata": {"labels": {"app": "db"}, "annotations": annotations}}
    revision = msgspec.convert({"data": {"spec": {"template": template}}}, ControllerRevision)

    kept = apply_allow_list(revision).data.spec.template
    assert kept is not None
    assert kept.metadata.labels == {"app": "db"}
    assert kept.metadata.annotations == {"kubernetes.io/config.mirror": "true"}


def test_only_the_message_of_the_scheduler_is_saved() -> None:
    conditions = [{"type": type, "message": type} for type in ("Ready", "PodScheduled")]
    waiting = {
        "name": "main",
        "state": {"waiting": {"reason": "Error", "message": "exec: hunter2"}},
    }
    status = {"conditions": conditions, "containerStatuses": [waiting], "message": "hunter2"}

    saved = apply_allow_list(pod(status=status)).status
    assert [condition.message for condition in saved.conditions] == ["", "PodScheduled"]
    assert "hunter2" not in repr(saved)
