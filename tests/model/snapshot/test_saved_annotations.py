"""A snapshot keeps each annotation that an answer reads, so that it answers as its cluster does."""

import re
from importlib import import_module
from pathlib import Path

import kschedx
from kschedx.input.files.saved_annotations import LIST_ANNOTATIONS
from kschedx.model.snapshot.allow_list import ANNOTATIONS

READS = re.compile(r"annotations\.get\(([A-Z_]+)\b|\b([A-Z_]+) (?:not )?in [\w.]*annotations\b")
NOT_SAVED = {
    "argocd.argoproj.io/sync-wave": "it is read from manifests",
    "autoscaling.keda.sh/paused": "it is read from manifests",
    "autoscaling.keda.sh/paused-replicas": "it is read from manifests",
    "autoscaling.keda.sh/paused-scale-out": "it is read from manifests",
    "deployment.kubernetes.io/revision-history": "the order of revisions shows a single rollback",
    "kubectl.kubernetes.io/last-applied-configuration": "it may hold secrets; its paths are saved",
    "kubernetes.io/limit-ranger": "it is a message; the LimitRange is compared instead",
    "kustomize.toolkit.fluxcd.io/decrypt": "it is read from manifests",
    "scheduler.alpha.kubernetes.io/preferAvoidPods": "it holds messages; only `legacy` reads it",
}
"""The annotations of other tools that are read but not saved, each with the reason."""


def annotations_read():
    root = Path(kschedx.__file__).parent
    for path in root.rglob("*.py"):
        for found in READS.finditer(path.read_text(encoding="utf-8")):
            module = ".".join(path.relative_to(root.parent).with_suffix("").parts)
            key = getattr(import_module(module), found[1] or found[2])
            if isinstance(key, str) and key not in LIST_ANNOTATIONS:
                yield key


def test_every_annotation_that_is_read_is_saved_or_has_a_reason():
    assert set(annotations_read()) - ANNOTATIONS.keys() == NOT_SAVED.keys()
