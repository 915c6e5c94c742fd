"""The cases of the rule not-rendered, each with its expected findings."""

UNRENDERED = "is not checked: the manifests must be rendered first"
CASES = {
    "a kustomization": (
        "kustomization.yaml",
        "resources: []",
        [("not-rendered", "kustomization app", f"kustomization app {UNRENDERED}")],
    ),
    "a Helm chart": (
        "Chart.yaml",
        "apiVersion: v2\nname: app\nversion: 1.0.0",
        [("not-rendered", "Helm chart app", f"Helm chart app {UNRENDERED}")],
    ),
}
