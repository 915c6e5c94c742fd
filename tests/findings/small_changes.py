"""Small manifests, and what `check --no-cluster` finds in a change of them."""

import json

import yaml

from tests.questions import ask


def findings(folder, base, change):
    for name, objects in (("base", base), ("change", change)):
        (folder / f"{name}.yaml").write_text(yaml.safe_dump_all(objects))
    options = "--no-cluster", "--base", str(folder / "base.yaml"), "-o", "json"
    return json.loads(ask("check", str(folder / "change.yaml"), *options).out)["findings"]


def workload(kind, labels, image="web:1", **spec):
    container = {"name": "main", "image": image}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container], **spec}}
    return {
        "apiVersion": "apps/v1",
        "kind": kind,
        "metadata": {"name": "web", "namespace": "prod"},
        "spec": {"selector": {"matchLabels": labels}, "template": template},
    }
