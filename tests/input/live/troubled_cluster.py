"""Plain objects of a cluster with trouble in many namespaces, and with many kinds of owners."""

from typing import Any

Raw = dict[str, Any]
TEAMS = 20
KINDS = 12


def item(api_version: str, kind: str, key: str, owner: Raw | None = None, **more: Any) -> Raw:
    """An object with the key "NAMESPACE/NAME", or "NAME" if it is cluster-scoped."""
    namespace, _, name = key.rpartition("/")
    metadata: Raw = {"name": name, "uid": f"{kind}-{key}"}
    metadata |= {"namespace": namespace} if namespace else {}
    if owner is not None:
        metadata["ownerReferences"] = [reference(owner) | {"controller": True}]
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **more}


def reference(about: Raw) -> Raw:
    named = {key: about["metadata"][key] for key in ("name", "uid")}
    return {"apiVersion": about["apiVersion"], "kind": about["kind"], **named}


def custom(kind: str, key: str, owner: Raw | None = None, **more: Any) -> Raw:
    return item("example.com/v1", kind, key, owner, **more)


def pending(key: str, owner: Raw | None = None, *, tried: bool = True) -> Raw:
    conditions = [{"type": "PodScheduled", "status": "False"}] * tried
    return item("v1", "Pod", key, owner, status={"phase": "Pending", "conditions": conditions})


def event(about: Raw, reason: str, kind: str = "Warning", **more: Any) -> Raw:
    namespace = about["metadata"].get("namespace", "")
    key = f"{namespace or 'default'}/{about['metadata']['name']}.{reason}"
    involved = reference(about) | {"namespace": namespace}
    return item("v1", "Event", key, involvedObject=involved, reason=reason, type=kind, **more)


def troubled() -> list[Raw]:
    """Each team has a Pending pod below three levels of custom kinds, and a refused StatefulSet."""
    items = [item("v1", "Node", "n1")]
    for number in range(TEAMS):
        team = f"team-{number}"
        top = custom("Vault", f"vault-{number}")
        middle = custom("Shard", f"{team}/shard", top)
        owner = custom(f"Kind{number % KINDS}x", f"{team}/owner", middle)
        web = item("apps/v1", "Deployment", f"{team}/web{number}x", owner)
        replicas = item("apps/v1", "ReplicaSet", f"{team}/web{number}x-1", web)
        pod = pending(f"{team}/web{number}x-1-a", replicas)
        refused = item("apps/v1", "StatefulSet", f"{team}/db", spec={"replicas": 1})
        items += [top, middle, owner, web, replicas, pod, refused, event(refused, "FailedCreate")]
    return items
