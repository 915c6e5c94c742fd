"""Detects the Services that a change separates from their pods.

For example, a new pod template drops a label that a Service selects, or renames the port that its
`targetPort` names. The rollout then completes, but the Service has no endpoints. A loss that is
only possible or temporary is reported as a doubt, and not as a risk. `Endpoints` works out the pods
after the change, and a `Backend` is one such pod with its workload.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from functools import cache
from itertools import product
from typing import Final

from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import noun_and_names
from kschedx.changes.deploy.target import CHANGED, Target
from kschedx.changes.detection import suspects
from kschedx.changes.detection.endpoints import Backend, Endpoints, port_key
from kschedx.changes.detection.facts import SelectsOldRevision
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.doubt_subject import DoubtSubject, Uncertainty
from kschedx.changes.verdicts.origin import ABOUT_MISSING_INPUT, RiskOrigin, SuspectField
from kschedx.changes.verdicts.repairs import FieldValue, Repair, Repairable
from kschedx.changes.verdicts.risk import Doubt, DoubtCode, Issue, Risk, RiskCode, RiskTopic
from kschedx.changes.verdicts.risk_subject import Aspect, RiskSubject
from kschedx.model.api.core import Service, ServicePort
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.admission.webhooks import selects, service_pods
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import pods_in_namespace, template_of
from kschedx.model.snapshot.field_path import Where
from kschedx.model.snapshot.snapshot import key_of
from kschedx.rows.row import Label, Row

_ABOUT: Final = "traffic"
"""The value of `RiskOrigin.about` for an issue that is reported at the Service."""
_VERSION_LABELS: Final = ("app.kubernetes.io/version", "chart", "helm.sh/chart")
"""The labels that change with each release. No Service is assumed to select them."""
_NOT_SIMULATED: Final = "and traffic is not simulated"


def detect(change: ChangeResult) -> Iterator[Issue]:
    """Yield an issue for each Service that loses, or may lose, its pods or one of its ports."""
    before = change.before
    after = change.world.snapshot
    endpoints = Endpoints(change)
    changed = [target for target in change.targets if target.difference == CHANGED]
    # `invented_node_count` stands for `check --no-cluster`, where the manifests have all known
    # Services.
    if not (before.was_read(Service) or before.invented_node_count):
        for target in changed:
            if _may_leave_service(target, endpoints):
                yield _unread_services_doubt(target)

    backends_in = cache(endpoints.final_pods)
    for key in sorted(_affected_service_keys(change, changed, endpoints)):
        old = before.get(Service, key)
        new = after.get(Service, key)
        namespace = key.partition("/")[0]
        backends = backends_in(namespace)
        if old and _has_endpoints(old) and (served := service_pods(key, before)):
            if new and _has_endpoints(new):
                yield from _KeptService(endpoints, old, new, served).issues(backends)
            elif any(selects(old, pod) for _, pod in backends):
                what = "no longer follows its pods" if new else "is deleted while its pods run"
                yield _service_doubt(
                    old,
                    f"{what}, {_NOT_SIMULATED}",
                    subject=Uncertainty.DETACHED_SERVICE.of(new is None),
                )
        elif new and before.invented_node_count and _has_endpoints(new) and backends:
            yield from _doubts_without_cluster(new, backends, endpoints)


def _affected_service_keys(
    change: ChangeResult, changed: Sequence[Target], endpoints: Endpoints
) -> set[str]:
    """Return the keys of the written Services, and of all in a namespace whose pods change.

    `changed` are the written workloads that get a rollout.
    """
    after = change.world.snapshot
    shrunk = (target for target in change.targets if endpoints.shrinks(target.shown_name))
    namespaces = {target.shown_name.namespace for target in (*changed, *shrunk)}
    namespaces.update(pod.namespace for pod in _relabelled_pods(change))
    keys = {key for namespace in namespaces for key in after.in_namespace(Service, namespace)}
    if change.looks_ahead:
        keys.update(change.before.changed_keys(Service, after), _keys_with_new_selector(change))
    return keys


def _has_endpoints(service: Service) -> bool:
    """Return whether Kubernetes keeps the endpoints of a Service up to date."""
    return bool(service.spec.selector) and service.spec.type != "ExternalName"


def _keys_with_new_selector(change: ChangeResult) -> set[str]:
    """Return the keys of the Services whose selector any request changes, if only for a time."""
    keys: set[str] = set()
    for write in change.writes:
        if not isinstance(write.before.typed_object, Service):
            continue
        if any(difference.path[:2] == ("spec", "selector") for difference in write.changes):
            keys.add(key_of(write.before.typed_object))
    return keys


def _relabelled_pods(change: ChangeResult) -> Iterator[Pod]:
    """Yield the existing pods whose labels a request changes."""
    for write in change.writes:
        old = write.before.typed_object
        new = write.after.typed_object
        if isinstance(old, Pod) and isinstance(new, Pod) and old.labels != new.labels:
            yield old


def _may_leave_service(target: Target, endpoints: Endpoints) -> bool:
    """Return whether the new pods lack a label or a named port that a Service may need."""
    old = template_of(target.before or target.item)
    new = target.template
    lost_labels = old.metadata.labels.items() - new.metadata.labels.items()
    lost_ports = endpoints.named_ports(old.spec).keys() - endpoints.named_ports(new.spec).keys()
    return bool(lost_ports) or any(key not in _VERSION_LABELS for key, _ in lost_labels)


def _unread_services_doubt(target: Target) -> Doubt:
    headline = f"the input has no Services, and one may lose the pods of {target.shown_name}"
    why = "they lose a label or a named port"
    return Doubt.of(
        RiskOrigin(target.shown_name, headline, why, about=ABOUT_MISSING_INPUT),
        DoubtCode.NOT_READ,
        details=Uncertainty.UNREAD_KIND.of(Service.kind_name),
    )


class _KeptService(Record, dict=True):
    """A Service that had pods before the change, and that still has a selector after it."""

    endpoints: Endpoints
    old: Service
    new: Service
    served: Sequence[Pod]
    """The pods that the Service selected before the change."""

    @cached_property
    def _served_workloads(self) -> Set[ObjectName]:
        return set(map(self.endpoints.workload_of, self.served))

    @property
    def _has_same_selector(self) -> bool:
        return self.old.spec.selector == self.new.spec.selector

    def issues(self, backends: list[Backend]) -> Iterator[Issue]:
        """Yield what the Service loses, or would lose if a stuck rollout went on.

        `backends` are all pods of its namespace after the change.
        """
        if issue := self._find_loss(backends):
            yield issue
        elif self.endpoints.stuck_workloads & self._served_workloads:
            # The old pods of a stuck rollout keep serving, and hide the loss until it is unblocked.
            later_loss = self._find_loss(self.endpoints.pods_after_rollouts(self.new.namespace))
            if isinstance(later_loss, Risk):
                what = "would lose endpoints once the rollout completes"
                yield _service_doubt(
                    self.old, what, later_loss.cause, subject=Uncertainty.LATER_ENDPOINTS.of()
                )

    def _find_loss(self, simulated: list[Backend]) -> Issue | None:
        """Return the first way in which the Service loses traffic with these pods; None if none."""
        # Simulated pods lack the labels that a controller or a webhook gave the real ones.
        backends = self.endpoints.with_kept_labels(simulated, self.old, self.new)
        selected = [backend for backend in backends if selects(self.new, backend.pod)]
        if not selected:
            return self._explain_no_pods(backends)
        workload = selected[0].workload
        if self.endpoints.shrinks(workload) and self._selects_only_some_pods(workload, simulated):
            why = f"it selects only some pods of {workload}, and the change may remove those"
            return _service_doubt(
                self.old,
                "may lead to no pod",
                why,
                subject=Uncertainty.SHRINKING_SELECTION.of(workload),
            )
        if ports := self._lost_ports(backend.pod for backend in selected):
            return self._explain_lost_port(ports[0], selected[0])
        if risk := next(self._taken_port_risks(selected), None):
            return risk
        if any(pod.ready for pod in self.served) and self._has_gap():
            is_same = self.old.spec == self.new.spec
            when = "for a time" if is_same else "until the first new one is Ready"
            return _service_doubt(
                self.old,
                f"leads to no pod {when}, {_NOT_SIMULATED}",
                subject=Uncertainty.ENDPOINT_GAP.of(is_same),
            )
        return None

    def _selects_only_some_pods(self, workload: ObjectName, simulated: list[Backend]) -> bool:
        """Return whether the selector needs a label that no remaining pod is known to have.

        An example is a role that an operator gives to one pod, which a scale-down may remove.
        """
        revision_key = self.endpoints.revision_label(workload)
        selector = self.new.spec.selector
        wanted = {(key, value) for key, value in selector.items() if key != revision_key}
        return not any(wanted <= pod.labels.items() for _, pod in simulated)

    def _lost_ports(self, pods: Iterable[Pod]) -> list[ServicePort]:
        """Return the Service's ports that worked before, and whose targetPort `pods` lack."""
        endpoints = self.endpoints
        old_specs = (pod.spec for pod in self.served)
        broken_before = {port.port for port in endpoints.unresolved_ports(self.old, old_specs)}
        lost: list[ServicePort] = []
        for port in endpoints.unresolved_ports(self.new, (pod.spec for pod in pods)):
            if port.port in broken_before or any(
                map(endpoints.has_unknown_ports, self._served_workloads)
            ):
                continue
            # A port of an injected sidecar is in no template, but the new pods will have it too.
            key = port_key(port.target_port, port.protocol)
            if key not in endpoints.injected_ports(self.served[0]):
                lost.append(port)
        return lost

    def _taken_port_risks(self, selected: list[Backend]) -> Iterator[Risk]:
        """Yield a risk for each named targetPort that another container takes over.

        If several containers have a port with that name, the first one gets the traffic. If the
        container that has served the port gives up the name, the move is taken to be intended.
        """
        endpoints = self.endpoints
        name = ObjectName.of(self.new)
        old_pods = {endpoints.workload_of(pod): pod for pod in self.served}
        new_pods = {workload: pod for workload, pod in selected if workload in old_pods}
        old_keys = {port_key(port.target_port, port.protocol) for port in self.old.spec.ports}
        for port, (workload, pod) in product(self.new.spec.ports, new_pods.items()):
            key = port_key(port.target_port, port.protocol)
            declared_before = endpoints.declared_ports(old_pods[workload].spec).get(key)
            declared_after = endpoints.declared_ports(pod.spec).get(key)
            if not (declared_before and declared_after and key in old_keys):
                continue
            old_target = declared_before[0]
            new_target, *shadowed_ports = declared_after
            shadowed = next(
                (other for other in shadowed_ports if other.container == old_target.container), None
            )
            if shadowed is None or shadowed.number == new_target.number:
                continue
            clash = (
                f"in {workload}, containers {new_target.container} and {shadowed.container} "
                f"both have a port named {key}, and the first one counts"
            )
            origin = RiskOrigin(
                name,
                f"the port {port.port} of {name} would lead to another container",
                f"its targetPort {key} means "
                f"port {new_target.number} of container {new_target.container}, "
                f"and no longer port {old_target.number} of container {old_target.container}",
                (Row(Label.FOUND, clash),),
                suspect_fields=(
                    replace(_port_name_field(new_target.container, port), object=workload),
                    replace(_port_field(port), object=name),
                ),
            )
            yield _service_risk(origin, workload, endpoints.change)

    def _has_gap(self) -> bool:
        """Return whether the Service stops using its old pods before a new pod is Ready."""
        change = self.endpoints.change
        key = key_of(self.new)
        old_pods = pods_in_namespace(change.before, self.new.namespace)
        still_selected = [pod for pod in old_pods if pod.ready and selects(self.new, pod)]
        if self._has_same_selector and key not in _keys_with_new_selector(change):
            return bool(self._lost_ports(still_selected))
        if change.commands:  # a script may wait for the new pods before it moves the Service
            requests = (command.end.request for command in change.commands)
            return any(key in request.services_without_pods for request in requests)
        return not still_selected

    def _explain_no_pods(self, backends: list[Backend]) -> Issue | None:
        """Return why the Service selects none of `backends`; None if its pods are simply gone."""
        if self._has_same_selector and any(map(self.endpoints.is_released, self.served)):
            # The controller replaces a relabelled pod. That is not simulated, and a doubt already.
            return None
        staying = [backend for backend in backends if backend.workload in self._served_workloads]
        earlier = Backend(self.endpoints.workload_of(self.served[0]), self.served[0])
        workload, pod = staying[0] if staying else earlier
        selector = self.new.spec.selector
        unmatched = {key: value for key, value in selector.items() if pod.labels.get(key) != value}

        # A simulated new pod has a made-up hash, in a label such as pod-template-hash.
        revision_key = self.endpoints.revision_label(workload)
        is_hash_made_up = pod.labels.get(revision_key) != earlier.pod.labels.get(revision_key)
        if is_hash_made_up and unmatched.keys() == {revision_key}:
            return self._explain_old_revision(workload, revision_key, backends)
        if is_hash_made_up:
            unmatched.pop(revision_key, None)
        if not unmatched:
            return None

        actual_labels = (
            f"{key}={pod.labels[key]}" if key in pod.labels else f"no label {key}"
            for key in unmatched
        )
        origin = self._describe_mismatch(workload, unmatched, f"have {', '.join(actual_labels)}")
        # If the pods only have another value for one label, a fix can give the selector that value.
        key, *other_keys = unmatched
        is_relabelled = any(
            other.key == pod.key for other in _relabelled_pods(self.endpoints.change)
        )
        # That does not hold if the pod itself is relabelled, or the selector also has a hash.
        is_one_value_enough = not (other_keys or is_relabelled or revision_key in selector)
        if self._has_same_selector and is_one_value_enough and key in pod.labels:
            path = ("spec", "selector", key)
            repair = Repair((FieldValue(origin.object, path, pod.labels[key]),))
            origin = replace(origin, facts=Repairable((repair,)))
        return _service_risk(origin, workload, self.endpoints.change)

    def _explain_old_revision(
        self, workload: ObjectName, key: str, backends: list[Backend]
    ) -> Issue:
        """Return the issue of a selector that fails only on `key`, the label of a template hash."""
        other_labels = dict(self.new.spec.selector)
        selected_hash = other_labels.pop(key)
        if all(pod.labels.get(key) != selected_hash for pod in self.served):
            # That is no hash of the old pods, so it may be the real hash of the new ones.
            why = f"the {key} of the new pods of {workload} is not known"
            return _service_doubt(
                self.old,
                "may lead to no pod",
                why,
                subject=Uncertainty.SELECTED_HASH.of(key, workload),
            )
        origin = self._describe_mismatch(
            workload, {key: selected_hash}, f"get another {key} with each rollout"
        )
        # A fix may remove the hash, if the rest of the selector matches only this workload.
        matched = {name for name, pod in backends if other_labels.items() <= pod.labels.items()}
        if other_labels and matched == {workload}:
            origin = replace(origin, facts=SelectsOldRevision(origin.object, key))
        return _service_risk(origin, workload, self.endpoints.change)

    def _describe_mismatch(
        self, workload: ObjectName, unmatched: Mapping[str, str], predicate: str
    ) -> RiskOrigin:
        """Describe a selector whose `unmatched` labels the workload's pods do not have.

        `predicate` ends the sentence "the pods of Deployment web ...", as "have app=shop" does.
        """
        name = ObjectName.of(self.new)
        needed_labels = ", ".join(f"{key}={value}" for key, value in unmatched.items())
        return RiskOrigin(
            name,
            f"{name} would lose all its endpoints",
            f"its selector no longer matches the pods of {workload}",
            (
                Row(Label.NEEDS, f"pods with {needed_labels}"),
                Row(Label.FOUND, f"the pods of {workload.kind} {workload.name} {predicate}"),
            ),
            suspect_fields=(
                *(SuspectField(("spec", "selector", key), object=name) for key in unmatched),
                SuspectField(("spec", "template", "metadata", "labels"), object=workload),
            ),
        )

    def _explain_lost_port(self, port: ServicePort, backend: Backend) -> Issue:
        """Return the issue of a port of the Service whose named targetPort `backend` lacks."""
        workload, pod = backend
        name = ObjectName.of(self.new)
        cause = f"its targetPort names no port of the pods of {workload}"
        if self.new.spec.cluster_ip == "None":
            # The clients of a headless Service connect to the pods themselves.
            what = f"would lose its port {port.port} for clients that look the port up"
            return _service_doubt(
                self.new,
                what,
                cause,
                _port_field(port),
                subject=Uncertainty.TARGET_PORT.of(port.port, workload),
            )

        wanted = port_key(port.target_port, port.protocol)
        ports = self.endpoints.named_ports(pod.spec)
        actual = f"the {noun_and_names('port', list(ports))}" if ports else "no named port"
        for container in pod.spec.init_containers:
            if any(port_key(other.name, other.protocol) == wanted for other in container.ports):
                actual = f"it in init container {container.name}. Only sidecars count, since 1.33"
        origin = RiskOrigin(
            name,
            f"{name} would lose all endpoints of its port {port.port}",
            cause,
            (
                Row(Label.NEEDS, f"a container port named {wanted}"),
                Row(Label.FOUND, f"the pods of {workload.kind} {workload.name} have {actual}"),
            ),
            suspect_fields=(
                replace(_port_field(port), object=name),
                replace(suspects.in_pod("containers", "ports", "name"), object=workload),
            ),
        )

        # If the old port's number now has another name, a fix can give the targetPort that name.
        old_number = self.endpoints.named_ports(self.served[0].spec).get(wanted)
        new_names = (key.partition("/")[0] for key in ports if ports[key] == old_number)
        usable_names = (new for new in new_names if port_key(new, port.protocol) in ports)
        if new_name := next(usable_names, None):
            path = "spec", "ports", f"[{port.port}]", "targetPort"
            repair = Repair((FieldValue(name, path, new_name),), "the new name of that port")
            origin = replace(origin, facts=Repairable((repair,)))
        return _service_risk(origin, workload, self.endpoints.change)


def _doubts_without_cluster(
    service: Service, backends: list[Backend], endpoints: Endpoints
) -> Iterator[Doubt]:
    """Yield a doubt if a Service does not fit the pods of the manifests, in `check --no-cluster`.

    This is never a risk, because the Service may be meant for pods of other manifests.
    """
    what = "may lead to no pod"
    if workload := endpoints.workload_selected_by_hash(service, backends):
        # The selector matches this workload, except for the hash of its template.
        key = endpoints.revision_label(workload)
        name = ObjectName.of(service)
        if endpoints.leaves_revision(workload, service):
            why = f"it selects by {key}, which changes with this rollout of {workload}"
            origin = RiskOrigin(workload, f"{name} {what}", why, about=str(name))
            yield Doubt.of(origin, DoubtCode.TRAFFIC, is_about_outcome=False)
        else:
            yield _service_doubt(
                service,
                what,
                f"the {key} of {workload} is not known",
                subject=Uncertainty.SELECTED_HASH.of(key, workload),
            )
        return
    selected = [backend for backend in backends if selects(service, backend.pod)]
    if not selected:
        yield _service_doubt(
            service,
            what,
            "it selects no pod of these manifests",
            subject=Uncertainty.SELECTED_PODS.of(),
        )
        return
    ports = endpoints.unresolved_ports(service, (pod.spec for _, pod in selected))
    if ports and not any(endpoints.has_unknown_ports(workload) for workload, _ in selected):
        why = f"its pods in these manifests have no port named {ports[0].target_port}"
        yield _service_doubt(
            service,
            what,
            why,
            _port_field(ports[0]),
            subject=Uncertainty.TARGET_PORT.of(ports[0].target_port),
        )


def _port_field(port: ServicePort) -> SuspectField:
    """Return the field of the Service's manifest that has this port's targetPort."""
    return SuspectField(("spec", "ports", Where(("port",), str(port.port)), "targetPort"))


def _port_name_field(container: str, port: ServicePort) -> SuspectField:
    """Return the field of a pod template that gives a container's port the targetPort's name."""
    named = Where(("name",), str(port.target_port))
    return suspects.in_pod("containers", Where(("name",), container), "ports", named, "name")


def _service_risk(origin: RiskOrigin, workload: ObjectName, change: ChangeResult) -> Risk:
    """Return the risk that the Service `origin.object` loses the endpoints of `workload`.

    The risk is reported at the Service's manifest if the change writes that, and otherwise at the
    workload's manifest.
    """
    service = origin.object
    if any(write.name == service for write in change.writes):
        origin = replace(origin, about=_ABOUT)
    else:
        origin = replace(origin, object=workload, about=str(service))
    risk = Risk.of(RiskCode.NO_ENDPOINTS, RiskTopic.NO_ENDPOINTS, origin)
    subject = RiskSubject.of(Aspect.SERVICE, service)
    return replace(risk, workload=None, affected_objects=(service,), subject=subject)


def _service_doubt(
    service: Service, what: str, why: str = "", *fields: SuspectField, subject: DoubtSubject
) -> Doubt:
    """Return a doubt whose headline is the Service's name, followed by `what`.

    `fields` are the fields that may be at fault, apart from the selector.
    """
    name = ObjectName.of(service)
    all_fields = (*fields, *suspects.fields_at("spec.selector"))
    origin = RiskOrigin(name, f"{name} {what}", why, suspect_fields=all_fields, about=_ABOUT)
    return Doubt.of(origin, DoubtCode.TRAFFIC, is_about_outcome=False, details=subject)
