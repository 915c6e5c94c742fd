"""Small manifests for `example:upgrade`, and the verdicts of `try` and `check` on them."""

import json

from tests.changes.detection.recordings import merged, report_of, tried

CLUSTER = "-f", "example:upgrade", "--complete"


def manifest(api_version, kind, name="new", **fields):
    metadata = {"name": name, "namespace": "prod"} | fields.pop("metadata", {})
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}


def template(container=(), **pod):
    requests = {"requests": {"cpu": "10m"}}
    app = {"name": "app", "image": "app:1", "resources": requests, **dict(container)}
    return {"metadata": {"labels": {"app": "new"}}, "spec": {"containers": [app], **pod}}


def deployment(container=(), replicas=1, **pod):
    spec = {"selector": {"matchLabels": {"app": "new"}}, "template": template(container, **pod)}
    return manifest("apps/v1", "Deployment", spec=spec | {"replicas": replicas})


def named(item, name):
    item = merged(item, ["spec", "selector", "matchLabels"], {"app": name})
    return merged(
        merged(item, ["spec", "template", "metadata", "labels"], {"app": name}),
        ["metadata", "name"],
        name,
    )


def job_spec(container=(), **fields):
    return {"template": template(container, restartPolicy="Never"), **fields}


def cron_job(container=()):
    spec = {"schedule": "0 * * * *", "jobTemplate": {"spec": job_spec(container)}}
    return manifest("batch/v1", "CronJob", spec=spec)


def saved(folder, *items, name="new.json"):
    (file := folder / name).write_text(json.dumps(listed(items)))
    return str(file)


def listed(items):
    return {"apiVersion": "v1", "kind": "List", "items": list(items)}


def both_reports(folder, *items, cluster=CLUSTER):
    """Return those of `check` and of `try`."""
    file = saved(folder, *items)
    checked = report_of("check", file, "--no-config", "--allow-empty", *cluster)
    return checked, tried(cluster, f"kubectl apply -f {file}", "--no-fixes")


def messages(report, code):
    """Return the messages of the risks and doubts with this code, as one text."""
    issues = *report["assessment"]["risks"], *report["assessment"]["doubts"]
    return "\n".join(each["message"] for each in issues if each["code"] == code)


def running(folder, *items, without=()):
    """Return the options for a cluster with these objects, and a Ready pod of each Deployment."""
    room = {"cpu": "8", "memory": "16Gi", "pods": "110"}
    ready = {"conditions": [{"type": "Ready", "status": "True"}]}
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n1"}}
    objects = [node | {"status": {"allocatable": room, **ready}}]
    for item in items:
        last = {"kubectl.kubernetes.io/last-applied-configuration": json.dumps(item)}
        stored = merged(item, ["metadata"], {"uid": item["metadata"]["name"], "annotations": last})
        if item["kind"] != "Deployment":
            objects.append(stored)
            continue
        labels = {"pod-template-hash": "5d8f7b6c9"}
        spec = merged(item["spec"], ["template", "metadata", "labels"], labels)
        spec = merged(spec, ["selector", "matchLabels"], labels)
        revision = _owned("apps/v1", "ReplicaSet", stored, "5d8f7b6c9", spec["template"], spec=spec)
        pod = _owned("v1", "Pod", revision, "x7k2p", spec["template"])
        pod |= {"spec": spec["template"]["spec"] | {"nodeName": "n1"}}
        status = {"replicas": 1, "readyReplicas": 1, "updatedReplicas": 1}
        objects += (
            stored | {"status": status | item.get("status", {})},
            revision,
            pod | {"status": {"phase": "Running", **ready}},
        )
    kept = (each for each in objects if each["kind"] not in without)
    return "-f", saved(folder, *kept, name="cluster.json"), "--complete"


def _owned(api_version, kind, owner, suffix, template, **fields):
    names = {key: owner["metadata"][key] for key in ("name", "uid")}
    reference = {"apiVersion": "apps/v1", "kind": owner["kind"], "controller": True, **names}
    name = f"{names['name']}-{suffix}"
    metadata = {"uid": name, "ownerReferences": [reference], **template["metadata"]}
    return manifest(api_version, kind, name, metadata=metadata, **fields)
