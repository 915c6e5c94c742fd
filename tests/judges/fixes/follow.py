"""Follows a fix as its reader would: types the command, lets controllers act, asks the scheduler.

Controllers do what those of Kubernetes 1.35 do. A Deployment or DaemonSet whose template changes
replaces the waiting pod. A StatefulSet does so only with podManagementPolicy Parallel; with
OrderedReady it waits for the pod until somebody deletes it. A webhook adds again what the pod has
and its template has not. A new node gets its DaemonSet pods first.
"""

import copy
import json
import re
import shlex
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from kschedx.model.api.quantity import to_nano

Object = dict[str, Any]
Scheduler = Callable[[str, Sequence[Object]], Object]
"""Asks for the verdict on one pod, "namespace/name", among these objects."""

KINDS = {
    "deployment": "Deployment",
    "statefulset": "StatefulSet",
    "daemonset": "DaemonSet",
    "replicaset": "ReplicaSet",
    "pod": "Pod",
    "job": "Job",
    "cronjob": "CronJob",
    "horizontalpodautoscaler": "HorizontalPodAutoscaler",
    "storageclass": "StorageClass",
    "sc": "StorageClass",
    "csidriver": "CSIDriver",
    "pv": "PersistentVolume",
    "nodes": "Node",
    "pvc": "PersistentVolumeClaim",
    "runtimeclass": "RuntimeClass",
    "verticalpodautoscaler": "VerticalPodAutoscaler",
    "podgroup.scheduling.volcano.sh": "PodGroup",
    "queue.scheduling.volcano.sh": "Queue",
    "job.batch.volcano.sh": "Job",
    "cluster.postgresql.cnpg.io": "Cluster",
}
CLUSTER_SCOPED = (
    "Node",
    "PersistentVolume",
    "StorageClass",
    "CSIDriver",
    "PriorityClass",
    "RuntimeClass",
    "Queue",
)
VALUED = {"-n", "-c", "-p", "-o", "-f"}
"""kubectl's options with a value behind a space."""


_OF_OLD_NODES = (
    "node.kubernetes.io/",
    "ToBeDeletedByClusterAutoscaler",
    "DeletionCandidateOfClusterAutoscaler",
    "karpenter.sh/disrupt",
)
"""The keys of taints that a new node does not have."""


class CannotFollowError(Exception):
    """The command fails, or does not do what it is printed for."""


class Followed(NamedTuple):
    """What happened."""

    works: bool | None
    """None for a fix in words that nobody can type."""
    result: str


def key_of(item: Object) -> str:
    """ "namespace/name"."""
    return f"{item['metadata'].get('namespace', 'default')}/{item['metadata']['name']}"


class World:
    """A cluster's objects, and one pod that waits."""

    def __init__(self, objects: Sequence[Object], pod: str) -> None:
        self.objects = copy.deepcopy(list(objects))
        for item in self.objects:
            if item["kind"] == "Pod":
                _request_limits(item["spec"])
        self.before = copy.deepcopy(self.objects)
        self.target = self.need("Pod", pod)
        self.deleted: list[Object] = []
        """Other pods that their controllers recreate."""
        self.changed: set[tuple[str, str]] = set()
        """Workloads whose template has changed."""
        self.target_deleted = False
        self.scaled_away = False

    def get(self, kind: str, name: str, objects: Sequence[Object] | None = None) -> Object | None:
        for item in self.objects if objects is None else objects:
            known = item["metadata"]["name"] if kind in CLUSTER_SCOPED else key_of(item)
            if item["kind"] == kind and known == name:
                return item
        return None

    def need(self, kind: str, name: str) -> Object:
        item = self.get(kind, name)
        if item is None:
            raise CannotFollowError(f"no {kind} {name}")
        return item

    def workload(self, pod: Object) -> Object | None:
        """The workload whose template the pod comes from."""
        item, above = pod, self._owner(pod)
        while above is not None:
            item, above = above, self._owner(above)
        return None if item is pod else item

    def _owner(self, item: Object) -> Object | None:
        references = item["metadata"].get("ownerReferences", [])
        owner = next((each for each in references if each.get("controller")), None)
        namespace = item["metadata"].get("namespace", "default")
        return self.get(owner["kind"], f"{namespace}/{owner['name']}") if owner else None

    # What a command does

    def run(self, line: str) -> None:
        """One line as a shell runs it."""
        for command in re.split(" && |; (?=kubectl|sleep|result=)", line):
            # A step that fails raises an error here, so the shell's test of the last status passes.
            if (
                command.startswith(("sleep ", "[ $? -eq 0 ]", "result=$?", "[ $result -eq 0 ]"))
                or "jsonpath={.spec.nodeName}" in command
                or " >> saved-" in command  # saving a copy changes nothing
            ):
                continue
            if command.startswith("kubectl get "):
                self._recreate(command)
                continue
            options, words = _options(shlex.split(command))
            if words[:1] != ["kubectl"]:
                raise CannotFollowError(f"unknown command: {command}")
            verb, rest = words[1], words[2:]
            known: Mapping[str, Callable[[Mapping[str, str], list[str]], None]] = {
                "patch": self._patch,
                "set": self._set_resources,
                "delete": self._delete,
                "scale": self._scale,
                "create": self._create,
                "taint": self._taint,
                "cordon": lambda *_: None,  # the waiting pod is scheduled before the evicted ones
                "drain": self._drain,
                "uncordon": self._uncordon,
                "label": self._label,
                "annotate": self._label,
                "rollout": self._undo,
                "wait": self._check,
            }
            if verb not in known:
                raise CannotFollowError(f"unknown command: {command}")
            known[verb](options, [verb, *rest] if verb in ("label", "annotate") else rest)

    def _named(self, words: Sequence[str], options: Mapping[str, str]) -> Object:
        kind, _, name = words[0].partition("/")
        known = KINDS[kind]
        name = name or words[1]
        scoped = name if known in CLUSTER_SCOPED else f"{options.get('-n', 'default')}/{name}"
        return self.need(known, scoped)

    def _patch(self, options: Mapping[str, str], words: list[str]) -> None:
        item = self._named(words, options)
        _patch(item, options)
        if {"template", "jobTemplate"} & item.get("spec", {}).keys():
            self.changed.add((item["kind"], key_of(item)))

    def _recreate(self, pipeline: str) -> None:
        """`kubectl get | kubectl patch --local | kubectl replace --force`.

        `create` makes a copy.
        """
        (options, words), *patches, (last, verb) = (
            _options(shlex.split(command)) for command in pipeline.split(" | ")
        )
        item = self._named(words[2:], options)
        if verb[1] == "create":
            self.objects.append(item := copy.deepcopy(item))
        elif "--force" not in last:
            raise CannotFollowError("the field is immutable")
        for patched, _ in patches:
            _patch(item, patched)
        if item["kind"] == "Job":
            self.changed.add(("Job", key_of(item)))
            self.target_deleted = True
        elif item["kind"] == "PersistentVolumeClaim":
            item["status"] = {"phase": "Pending"}
        elif item["kind"] == "Pod":
            item["status"] = {"phase": "Pending"}
            if priority := self.get("PriorityClass", item["spec"].get("priorityClassName", "")):
                item["spec"]["priority"] = priority["value"]
        elif item["kind"] == "StatefulSet" and last.get("--cascade") != "orphan":
            raise CannotFollowError("it deletes the pods of the StatefulSet")

    def _check(self, options: Mapping[str, str], words: list[str]) -> None:
        item = self._named(words, options)
        if item["spec"].get("nodeName") or item["spec"].get("volumeName"):
            raise CannotFollowError(f"the check fails: {key_of(item)} is bound")

    def _undo(self, options: Mapping[str, str], words: list[str]) -> None:
        """A rollback deletes the new pod, and needs no other if the old ones still run."""
        item, new = self._named(words[1:], options), self._owner(self.target)
        pods = [o for o in self.objects if o["kind"] == "Pod" and self.workload(o) is item]
        old = [pod for pod in pods if self._owner(pod) is not new and pod["spec"].get("nodeName")]
        if len(old) < item["spec"]["replicas"]:
            raise CannotFollowError("the previous revision lacks pods")
        self.scaled_away = True

    def _renew_claim(self, claim: Object) -> None:
        """A StatefulSet makes a deleted claim anew from its template."""
        templates = (self.workload(self.target) or {}).get("spec", {}).get("volumeClaimTemplates")
        name = claim["metadata"]["name"]
        template = next(
            (t for t in templates or () if name.startswith(t["metadata"]["name"])), None
        )
        if template is None:
            raise CannotFollowError(f"nothing recreates claim {name}")
        claim["metadata"].pop("annotations", None)
        claim |= {"spec": copy.deepcopy(template["spec"]), "status": {"phase": "Pending"}}

    def _set_resources(self, options: Mapping[str, str], words: list[str]) -> None:
        item = self._named(words[1:], options)
        containers = item["spec"]["template"]["spec"]["containers"]
        stated = next((each for each in containers if each["name"] == options["-c"]), None)
        if stated is None:
            raise CannotFollowError(f"no container {options['-c']} in the template")
        for field in ("requests", "limits"):
            for pair in filter(None, options.get(f"--{field}", "").split(",")):
                name, _, amount = pair.partition("=")
                stated.setdefault("resources", {}).setdefault(field, {})[name] = amount
        self.changed.add((item["kind"], key_of(item)))

    def _delete(self, options: Mapping[str, str], words: list[str]) -> None:
        item = self._named(words, options)
        if item["kind"] == "PersistentVolumeClaim":
            self._renew_claim(item)
            return
        if item["kind"] == "Job" and self._owner(item) is not None:  # nothing recreates it
            return
        if item["kind"] != "Pod":
            raise CannotFollowError(f"it deletes a {item['kind']}")
        self.objects.remove(item)
        if item is self.target:
            self.target_deleted = True
        elif self.workload(item) is None:
            raise CannotFollowError(f"nothing recreates {key_of(item)}")
        else:
            self.deleted.append(item)

    def _drain(self, options: Mapping[str, str], words: list[str]) -> None:
        label = tuple(options["--pod-selector"].split("="))
        pods = (
            o for o in self.objects if o["kind"] == "Pod" and o["spec"].get("nodeName") in words
        )
        for pod in [each for each in pods if label in each["metadata"].get("labels", {}).items()]:
            namespace, name = key_of(pod).split("/")
            self._delete({"-n": namespace}, ["pod", name])

    def _scale(self, options: Mapping[str, str], words: list[str]) -> None:
        """A ReplicaSet deletes pods without a node first, a StatefulSet its highest ordinals."""
        item, replicas = self._named(words, options), int(options["--replicas"])
        item["spec"]["replicas"] = replicas
        pods = [o for o in self.objects if o["kind"] == "Pod" and self.workload(o) is item]
        if item["kind"] == "StatefulSet":
            surplus = [pod for pod in pods if int(key_of(pod).rpartition("-")[2]) >= replicas]
        else:
            surplus = sorted(pods, key=lambda pod: not pod["spec"].get("nodeName"))[replicas:]
        for pod in surplus:
            if pod["spec"].get("nodeName"):
                raise CannotFollowError(f"it deletes {key_of(pod)}, which runs")
            self.objects.remove(pod)
            self.scaled_away |= pod is self.target

    def _create(self, options: Mapping[str, str], words: list[str]) -> None:
        if words[0] == "job":  # its pod takes the place of the waiting one
            self.target_deleted |= self._named([options["--from"]], options) is self.workload(
                self.target
            )
            return
        meta = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass"}
        self.objects.append(
            {**meta, "metadata": {"name": words[1]}, "value": int(options["--value"])}
        )

    def _taint(self, options: Mapping[str, str], words: list[str]) -> None:
        node, taint = self._named(words, options), words[2].removesuffix("-")
        key, _, effect = taint.partition(":")
        key = key.partition("=")[0]
        taints = node["spec"].get("taints", [])
        kept = [each for each in taints if (each["key"], each["effect"]) != (key, effect)]
        if len(kept) == len(taints):
            raise CannotFollowError(f"taint {taint} not found")
        node["spec"]["taints"] = kept

    def _uncordon(self, options: Mapping[str, str], words: list[str]) -> None:
        spec = self.need("Node", words[0])["spec"]
        spec.pop("unschedulable", None)
        taints = spec.get("taints", [])
        spec["taints"] = [t for t in taints if t["key"] != "node.kubernetes.io/unschedulable"]

    def _label(self, options: Mapping[str, str], words: list[str]) -> None:
        verb, rest = words[0], words[1:]
        item, pair = self._named(rest, options), rest[-1]
        field = "labels" if verb == "label" else "annotations"
        values = item["metadata"].setdefault(field, {})
        if pair.endswith("-"):
            values.pop(pair[:-1])
            return
        key, _, value = pair.partition("=")
        if key in values and "--overwrite" not in options:
            raise CannotFollowError(f"{key} is set already")
        values[key] = value

    def add_node(self, message: str) -> None:
        """The words of the fix are all that its reader has."""
        found = re.match(r"add one node like (\S+) \(.*?\)(, but .*)?$", message)
        if found is None:
            raise CannotFollowError(f"not understood: {message}")
        like, name = self.need("Node", found[1]), f"new-like-{found[1]}"
        node = copy.deepcopy(like)
        node["metadata"] |= {"name": name, "uid": name}
        labels = node["metadata"]["labels"]
        labels["kubernetes.io/hostname"] = name
        if "as a worker" in message:
            for role in ("control-plane", "master"):
                labels.pop(f"node-role.kubernetes.io/{role}", None)
        labels |= dict(re.findall(r"with (\S+)=(\S*)", message))
        for amount, resource in re.findall(r"at least (\S+) (\S+)", message):
            node["status"]["allocatable"][resource] = amount
        node["spec"].pop("unschedulable", None)
        taints = node["spec"].get("taints", [])
        healthy = [t for t in taints if not t["key"].startswith(_OF_OLD_NODES)]
        node["spec"]["taints"] = [] if "without its taints" in message else healthy
        self.objects.append(node)
        drivers = self.get("CSINode", f"default/{found[1]}")
        if drivers is not None:
            copied = copy.deepcopy(drivers)
            copied["metadata"] |= {"name": name, "uid": f"{name}-csi"}
            self.objects.append(copied)
        for item in [each for each in self.objects if each["kind"] == "DaemonSet"]:
            if _runs_on(item, node):
                self.objects.append(_daemon_pod(item, name))

    # What controllers do then

    def settle(self) -> None:
        """The waiting pod is recreated, if anything recreates it."""
        item = self.workload(self.target)
        if item is not None and item["kind"] == "Cluster":  # CloudNativePG replaces a Pending pod
            self.target["spec"]["containers"][0]["resources"] = item["spec"]["resources"]
            return
        if item is not None and (item["kind"], key_of(item)) in self.changed:
            self._check_replaced(item)
            self.target_deleted = True
            self._make_way(item)
        if not self.target_deleted:
            return
        if item is None:
            raise CannotFollowError("the pod is deleted, and nothing recreates it")
        successor = self._from_template(item)
        self._cap_requests(successor, item)
        if self.target in self.objects:
            self.objects.remove(self.target)
        self.objects.append(successor)
        self.target = successor

    def _cap_requests(self, pod: Object, item: Object) -> None:
        """A VerticalPodAutoscaler gives a new pod no more than its maxAllowed."""
        for scaler in (each for each in self.objects if each["kind"] == "VerticalPodAutoscaler"):
            is_its = scaler["spec"]["targetRef"]["name"] == item["metadata"]["name"]
            policies = scaler["spec"].get("resourcePolicy", {}).get("containerPolicies", ())
            maxima = {each["containerName"]: each.get("maxAllowed", {}) for each in policies}
            for container in pod["spec"]["containers"] if is_its else ():
                requests = container.get("resources", {}).get("requests", {})
                for name, most in maxima.get(container["name"], {}).items():
                    requests[name] = min(requests.get(name, most), most, key=to_nano)

    def _make_way(self, item: Object) -> None:
        """Without surge, a Deployment deletes an older pod before the new one is ready."""
        strategy = item["spec"].get("strategy", {})
        surge = strategy.get("rollingUpdate", {}).get("maxSurge")
        if strategy.get("type") != "Recreate" and surge != 0:
            return
        for pod in self.objects:
            is_its_pod = pod["kind"] == "Pod" and self.workload(pod) is item
            if is_its_pod and self._owner(pod) is not self._owner(self.target):
                self.objects.remove(pod)
                return

    def _check_replaced(self, item: Object) -> None:
        if self.target_deleted:
            return
        if item["kind"] in ("ReplicaSet", "Job"):
            raise CannotFollowError(f"a {item['kind']} does not replace its pods")
        spec = item["spec"]
        if spec.get("paused"):
            raise CannotFollowError("the Deployment is paused")
        if spec.get("updateStrategy", {}).get("type") == "OnDelete":
            raise CannotFollowError(f"the {item['kind']} does not replace its pods: OnDelete")
        if item["kind"] == "StatefulSet" and spec.get("podManagementPolicy") != "Parallel":
            raise CannotFollowError(
                "the StatefulSet does not replace a pod that never became Ready"
            )

    def _from_template(self, item: Object) -> Object:
        """What the template says, and what webhooks added to the pod or changed in it."""
        old, after = self.target, _template(item)
        rolling = item["spec"].get("updateStrategy", {}).get("rollingUpdate", {})
        number = old["metadata"]["name"].rpartition("-")[2]
        if number.isdecimal() and int(number) < rolling.get("partition", 0):
            raise CannotFollowError("the partition keeps the pod at its old revision")
        stored = self.get(item["kind"], key_of(item), self.before)
        assert stored is not None
        before = copy.deepcopy(_template(stored))
        _request_limits(before["spec"])
        spec = copy.deepcopy(after["spec"])
        current = item.get("status", {}).get("updateRevision")
        revision = old["metadata"].get("labels", {}).get("controller-revision-hash")
        if current and revision and current != revision:
            before = {"spec": copy.deepcopy(old["spec"])}  # the difference is the revision's
        webhook = "kubernetes.io/limit-ranger" not in old["metadata"].get("annotations", {})
        for field, value in old["spec"].items():
            if field in ("containers", "initContainers", "volumes"):
                known = {each["name"]: each for each in before["spec"].get(field, [])}
                spec.setdefault(field, [])
                spec[field] += [copy.deepcopy(each) for each in value if each["name"] not in known]
                _keep_resources(spec[field], value, known, webhook=webhook)
            elif field == "tolerations":
                earlier = before["spec"].get(field, [])
                spec[field] = spec.get(field, []) + [each for each in value if each not in earlier]
            elif field not in spec and field not in before["spec"]:
                spec[field] = copy.deepcopy(value)
        if priority_class := self.get("PriorityClass", spec.get("priorityClassName", "")):
            spec["priority"] = priority_class["value"]
            spec["preemptionPolicy"] = priority_class.get(
                "preemptionPolicy", "PreemptLowerPriority"
            )
        metadata = copy.deepcopy(old["metadata"])
        metadata["uid"] += "-new"
        metadata["labels"] |= after.get("metadata", {}).get("labels", {})
        status = {"phase": "Pending"}
        return {**old, "metadata": metadata, "spec": spec, "status": status}


def _template(item: Object) -> Object:
    template: Object = item["spec"].get("jobTemplate", item)["spec"]["template"]
    return template


def _patch(item: Object, options: Mapping[str, str]) -> None:
    patch = json.loads(options["-p"])
    if options.get("--type") == "json":
        for operation in patch:
            _apply(item, operation)
    else:
        _merge(item, patch)


def _request_limits(spec: Object) -> None:
    """The API server takes limits for requests that are not set."""
    for container in (*spec["containers"], *spec.get("initContainers", [])):
        resources = container.setdefault("resources", {})
        limits = resources.get("limits", {})
        resources["requests"] = {**limits, **resources.get("requests", {})}


def _keep_resources(
    new: list[Object], old: list[Object], before: Mapping[str, Object], *, webhook: bool
) -> None:
    """A webhook that changed a container's resources does so again; a LimitRange only adds some."""
    for each in old:
        known = before.get(each["name"])
        if known is not None and known.get("resources") != each.get("resources"):
            for container in new:
                if container["name"] == each["name"]:
                    stated = {} if webhook else container.get("resources", {})
                    container["resources"] = {
                        field: {**amounts, **stated.get(field, {})}
                        for field, amounts in each["resources"].items()
                    }


def _runs_on(item: Object, node: Object) -> bool:
    spec = item["spec"]["template"]["spec"]
    labels, selector = node["metadata"]["labels"], spec.get("nodeSelector", {})
    if any(labels.get(key) != value for key, value in selector.items()):
        return False
    return all(
        taint["effect"] == "PreferNoSchedule"
        or any(_tolerates(toleration, taint) for toleration in spec.get("tolerations", []))
        for taint in node["spec"]["taints"]
    )


def _tolerates(toleration: Object, taint: Object) -> bool:
    return (
        toleration.get("key") in (None, "", taint["key"])
        and toleration.get("effect") in (None, "", taint["effect"])
        and (
            toleration.get("operator") == "Exists"
            or toleration.get("value", "") == taint.get("value", "")
        )
    )


def _daemon_pod(item: Object, node: str) -> Object:
    template, name = item["spec"]["template"], f"{item['metadata']['name']}-{node}"
    metadata = {
        "name": name,
        "namespace": item["metadata"]["namespace"],
        "uid": name,
        "labels": template["metadata"].get("labels", {}),
    }
    spec = {**copy.deepcopy(template["spec"]), "nodeName": node}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": metadata,
        "spec": spec,
        "status": {"phase": "Running"},
    }


def _apply(document: Object, operation: Object) -> None:
    """One operation of RFC 6902."""
    if operation["op"] == "move":
        place, last = _place(document, operation["from"])
        value = place.pop(last)
        _apply(document, {"op": "add", "path": operation["path"], "value": value})
        return
    place, last = _place(document, operation["path"])
    value = operation.get("value")
    exists = last in place if isinstance(place, dict) else last != "-" and last < len(place)
    if operation["op"] != "add" and not exists:
        raise CannotFollowError(f"the patch fails: no {operation['path']}")
    if operation["op"] == "test":
        if place[last] != value:
            raise CannotFollowError(f"the patch fails: {operation['path']} is {place[last]}")
    elif operation["op"] == "remove":
        del place[last]
    elif operation["op"] == "add" and isinstance(place, list):
        place.insert(len(place) if last == "-" else last, copy.deepcopy(value))
    else:
        place[last] = copy.deepcopy(value)


def _place(document: Any, path: str) -> tuple[Any, Any]:
    *parents, last = [p.replace("~1", "/").replace("~0", "~") for p in path.split("/")[1:]]
    for part in parents:
        document = document[int(part) if isinstance(document, list) else part]
    return document, int(last) if isinstance(document, list) and last != "-" else last


def _merge(document: Object, patch: Object) -> None:
    for key, value in patch.items():
        if value is None:
            document.pop(key, None)
        elif isinstance(value, dict) and isinstance(document.get(key), dict):
            _merge(document[key], value)
        else:
            document[key] = value


def _options(words: Sequence[str]) -> tuple[dict[str, str], list[str]]:
    options: dict[str, str] = {}
    rest: list[str] = []
    left = iter(words)
    for word in left:
        if word in VALUED:
            options[word] = next(left)
        elif word.startswith("--"):
            name, _, value = word.partition("=")
            options[name] = value
        else:
            rest.append(word)
    return options, rest


def follow(scheduler: Scheduler, objects: Sequence[Object], pod: str, fix: Object) -> Followed:
    """What one fix of `kschedx why -o json` does."""
    if not fix["replayed"]:
        return Followed(None, "no replay can test it")
    world = World(objects, pod)
    for step in fix["steps"]:
        if step["code"] == "add-node":  # its command is a cloud's
            world.add_node(step["message"])
        elif step["command"]:
            world.run(" && ".join(filter(None, (step["prerequisite"], step["command"]))))
        elif step["target"] and step["target"]["kind"] == "Pod" and step["patch"]:
            for operation in step["patch"]:  # in the pod's manifest, which is then applied again
                _apply(world.target, operation)
        else:
            return Followed(None, f"nobody can type {step['message']}")
    if world.scaled_away:
        return Followed(True, "it is no longer wanted")
    return _schedule(scheduler, world, pod, fix)


def _schedule(scheduler: Scheduler, world: World, pod: str, fix: Object) -> Followed:
    """What the controllers and the scheduler do after the fix's steps."""
    world.settle()
    verdict = scheduler(pod, world.objects)
    evictions = fix["outcome"]["evictions"] if fix["outcome"] else ()
    # A fix may leave its victims without a node, if it says so.
    lost = {key for e in evictions if e["returning"] != len(e["pods"]) for key in e["pods"]}
    if fix["evicts"] and verdict.get("nominated"):
        victims = verdict["candidates"][verdict["nominated"][0]]["pods"]
        if sorted(victims) != sorted(fix["evicts"]):
            return Followed(False, f"it evicts {', '.join(victims)}")
        for victim in victims:
            item = world.get("Pod", victim)
            own = world.workload(world.target)
            if victim in lost or (own is not None and world.workload(item) is own):
                world.objects.remove(item)  # its own rollout replaces an old pod anyway
            else:
                world.run("kubectl delete pod -n {} {}".format(*victim.split("/")))
        verdict = scheduler(pod, world.objects)
    if not verdict.get("selected"):
        return Followed(False, verdict.get("message") or "it fits no node")
    waiting = list(_left_waiting(scheduler, world, verdict["selected"][0]))
    if waiting:
        return Followed(False, f"{', '.join(waiting)} then fit no node")
    return Followed(True, f"fits {', '.join(verdict['selected'])}")


def _left_waiting(scheduler: Scheduler, world: World, node: str) -> Iterator[str]:
    """Pods that the fix deletes, and that get no other node."""
    world.target["spec"]["nodeName"] = node
    for deleted in world.deleted:
        successor = copy.deepcopy(deleted)
        successor["spec"].pop("nodeName", None)
        successor["metadata"]["uid"] += "-again"
        successor["status"] = {"phase": "Pending"}
        if any(
            "allocatedResources" in c
            for c in deleted.get("status", {}).get("containerStatuses", ())
        ):
            template = world.workload(deleted)["spec"]["template"]  # a resize ends with its pod
            successor["spec"]["containers"] = template["spec"]["containers"]
        world.objects.append(successor)
        places = scheduler(key_of(successor), world.objects).get("selected")
        if not places:
            yield key_of(successor)
        else:
            successor["spec"]["nodeName"] = places[0]
