"""Changes of the small app that concern the addresses of Services."""

from tests.changes.detection.links.app import Case, added

WITH_IP = "  clusterIP: None\n", ""
CACHE_URL = "redis://cache.shop.svc:6379"


def client(value, namespace="shop", replicas=1):
    """Return the replacement that adds a Deployment whose argument has an address."""
    return added(f"""apiVersion: apps/v1
kind: Deployment
metadata: {{name: report, namespace: {namespace}}}
spec:
  replicas: {replicas}
  selector: {{matchLabels: {{app: report}}}}
  template:
    metadata: {{labels: {{app: report}}}}
    spec: {{containers: [{{name: main, image: "report:1", args: ["--store={value}"]}}]}}""")


def caution(*replacements, says, before=()):
    return Case(*replacements, verdict="caution", says=says, before=before)


def links_in(assessment):
    return [risk["message"] for risk in assessment["risks"] if risk["code"] == "broken-link"]
