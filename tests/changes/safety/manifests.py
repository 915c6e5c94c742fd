"""Small manifests for `example:upgrade`, and the verdicts of `try` and `check` on them."""

import json

from tests.changes.safety.recordings import report_of, tried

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
    """Return those of `check` and of `try`. The latter is None if kubectl refuses everything."""
    file = saved(folder, *items)
    checked = report_of("check", file, "--no-config", "--allow-empty", *cluster)
    return checked, tried(cluster, f"kubectl apply -f {file}", "--no-fixes")
