"""The kinds of links between objects that a change can break.

Plain rules about links are mostly wrong, because much that looks broken works. So each row has a
narrow condition, which its `explain` function states. docs/development/recipes.md says how to add
one.
"""

from collections.abc import Sequence
from typing import Final

from kschedx.changes.detection.links import (
    addresses,
    autoscalers,
    bindings,
    budgets,
    foreign_pods,
    monitors,
    mounts,
    network_policies,
    new_services,
    probes,
    rival_autoscalers,
    routes,
    services,
    target_ports,
    used_services,
)
from kschedx.changes.detection.links.link import LinkCode, LinkKind, Moment
from kschedx.changes.verdicts.risk import Verdict
from kschedx.model.api.bindings import ClusterRoleBinding, RoleBinding
from kschedx.model.api.core import Service
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.monitors import PodMonitor, ServiceMonitor
from kschedx.model.api.network_policies import NetworkPolicy
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.routes import GRPCRoute, HTTPRoute, Ingress

LINK_KINDS: Final[Sequence[LinkKind]] = (
    # A Service's selector and named targetPorts to pods. Its risk has the code `no-endpoints`, and
    # `detectors/traffic.py` says if Services were not read.
    LinkKind(
        code=LinkCode.SERVICE_PODS,
        verdict=Verdict.UNSAFE,
        is_touched_by=services.is_touched_by,
        reads=(),
        find=services.find_links,
        explain=services.explain,
        moment=Moment.SIMULATED,
    ),
    # The same, if the old pods of a stuck rollout hide the loss. That is a doubt, unless the
    # Service is in use.
    LinkKind(
        code=LinkCode.SERVICE_PODS,
        verdict=Verdict.NOT_CHECKED,
        is_touched_by=services.is_touched_by,
        reads=(),
        find=services.find_links,
        explain=services.explain_later_loss,
        moment=Moment.UNBLOCKED,
    ),
    # A Service that is in use to any pod. Only an audit has this row.
    LinkKind(
        code=LinkCode.USED_SERVICE,
        verdict=Verdict.CAUTION,
        is_touched_by=used_services.is_touched_by,
        reads=(),
        find=used_services.find_links,
        explain=used_services.explain,
        is_audited=True,
    ),
    # The same, if a route or an address moves there from a Service that has pods.
    LinkKind(
        code=LinkCode.USED_SERVICE,
        verdict=Verdict.CAUTION,
        is_touched_by=used_services.names_new_service,
        reads=(),
        find=used_services.find_uses,
        explain=used_services.explain_move,
        is_certain=True,
    ),
    # A route to the port of a Service.
    LinkKind(
        code=LinkCode.ROUTE_PORT,
        verdict=Verdict.UNSAFE,
        is_touched_by=routes.INGRESSES.may_lose_port,
        reads=(Ingress, Service),
        find=routes.INGRESSES.find_port_links,
        explain=routes.INGRESSES.explain_port,
        is_certain=True,
        is_audited=True,
    ),
    LinkKind(
        code=LinkCode.ROUTE_PORT,
        verdict=Verdict.UNSAFE,
        is_touched_by=routes.GATEWAY_ROUTES.may_lose_port,
        reads=(HTTPRoute, GRPCRoute, Service),
        find=routes.GATEWAY_ROUTES.find_port_links,
        explain=routes.GATEWAY_ROUTES.explain_port,
        crosses_namespaces=True,
        is_certain=True,
        is_audited=True,
    ),
    # An Ingress to a targetPort, which only some controllers take for the port.
    LinkKind(
        code=LinkCode.ROUTE_PORT,
        verdict=Verdict.UNSAFE,
        is_touched_by=routes.INGRESSES.may_rely_on_target_port,
        reads=(Ingress, Service),
        find=routes.INGRESSES.find_target_port_links,
        explain=routes.INGRESSES.explain_target_port,
        is_certain=True,
        is_audited=True,
        has_audited_doubts=True,
    ),
    # A route to a Service.
    LinkKind(
        code=LinkCode.ROUTE_SERVICE,
        verdict=Verdict.CAUTION,
        is_touched_by=routes.INGRESSES.may_lose_service,
        reads=(Ingress, Service),
        find=routes.INGRESSES.find_service_links,
        explain=routes.INGRESSES.explain_service,
        is_audited=True,
    ),
    LinkKind(
        code=LinkCode.ROUTE_SERVICE,
        verdict=Verdict.CAUTION,
        is_touched_by=routes.GATEWAY_ROUTES.may_lose_service,
        reads=(HTTPRoute, GRPCRoute, Service),
        find=routes.GATEWAY_ROUTES.find_service_links,
        explain=routes.GATEWAY_ROUTES.explain_service,
        is_audited=True,
        crosses_namespaces=True,
    ),
    # A probe to the port of a container. If the rollout waits for the probe, the verdict is Stuck.
    LinkKind(
        code=LinkCode.PROBE_PORT,
        verdict=Verdict.UNSAFE,
        is_touched_by=target_ports.loses_container_port,
        reads=(),
        find=probes.find_links,
        explain=probes.explain_moved_port,
        explain_unknown=probes.explain_unread_probes,
    ),
    # A Service's numeric targetPort to a container. The port moves, and the target stays.
    LinkKind(
        code=LinkCode.MOVED_PORT,
        verdict=Verdict.UNSAFE,
        is_touched_by=target_ports.moves_either_end,
        reads=(Service,),
        find=target_ports.find_links,
        explain=target_ports.explain_moved_port,
    ),
    # The target moves, and the port stays.
    LinkKind(
        code=LinkCode.MOVED_TARGET_PORT,
        verdict=Verdict.CAUTION,
        is_touched_by=target_ports.moves_target,
        reads=(Service,),
        find=target_ports.find_links,
        explain=target_ports.explain_moved_target,
    ),
    # The Service's port gets another protocol, and the container's keeps its own.
    LinkKind(
        code=LinkCode.MOVED_TARGET_PORT,
        verdict=Verdict.CAUTION,
        is_touched_by=target_ports.changes_protocol,
        reads=(Service,),
        find=target_ports.find_links,
        explain=target_ports.explain_protocol,
    ),
    # Both move, which leaves the old pods behind.
    LinkKind(
        code=LinkCode.PORT_OF_OLD_PODS,
        verdict=Verdict.CAUTION,
        is_touched_by=target_ports.loses_container_port,
        reads=(Service,),
        find=target_ports.find_links,
        explain=target_ports.explain_old_pods,
        moment=Moment.DURING,
    ),
    # A new Service to the names of its pods' ports.
    LinkKind(
        code=LinkCode.NEW_SERVICE_PORT,
        verdict=Verdict.CAUTION,
        is_touched_by=new_services.is_touched_by,
        reads=(),
        find=new_services.find_links,
        explain=new_services.explain,
    ),
    # A Service to the pods of a further workload, which lack its ports.
    LinkKind(
        code=LinkCode.FOREIGN_PODS,
        verdict=Verdict.CAUTION,
        is_touched_by=foreign_pods.is_touched_by,
        reads=(),
        find=foreign_pods.find_links,
        explain=foreign_pods.explain,
        explain_unknown=foreign_pods.explain_switch,
    ),
    # A claim among a workload's volumes to a container that mounts it.
    LinkKind(
        code=LinkCode.CLAIM_MOUNT,
        verdict=Verdict.CAUTION,
        is_touched_by=mounts.is_touched_by,
        reads=(),
        find=mounts.find_links,
        explain=mounts.explain,
    ),
    # A binding to the ServiceAccount of running pods.
    LinkKind(
        code=LinkCode.ROLE_BINDING,
        verdict=Verdict.CAUTION,
        is_touched_by=bindings.touches_role_bindings,
        reads=(RoleBinding,),
        find=bindings.find_links,
        explain=bindings.explain,
    ),
    LinkKind(
        code=LinkCode.CLUSTER_ROLE_BINDING,
        verdict=Verdict.CAUTION,
        is_touched_by=bindings.touches_cluster_role_bindings,
        reads=(ClusterRoleBinding,),
        find=bindings.find_links,
        explain=bindings.explain,
        crosses_namespaces=True,
    ),
    # The same, if the account gets a new name and the subject stays.
    LinkKind(
        code=LinkCode.ROLE_BINDING,
        verdict=Verdict.CAUTION,
        is_touched_by=bindings.renames_account,
        reads=(RoleBinding,),
        find=bindings.find_links,
        explain=bindings.explain_renamed_account,
    ),
    LinkKind(
        code=LinkCode.CLUSTER_ROLE_BINDING,
        verdict=Verdict.CAUTION,
        is_touched_by=bindings.renames_account,
        reads=(ClusterRoleBinding,),
        find=bindings.find_cluster_links,
        explain=bindings.explain_renamed_account,
        crosses_namespaces=True,
    ),
    # An autoscaler to its workload, and to the requests that its targets are relative to.
    LinkKind(
        code=LinkCode.AUTOSCALER_WORKLOAD,
        verdict=Verdict.CAUTION,
        is_touched_by=autoscalers.touches_workload_links,
        reads=(),
        find=autoscalers.find_workload_links,
        explain=autoscalers.explain_missing_workload,
        is_audited=True,
    ),
    LinkKind(
        code=LinkCode.AUTOSCALER_REQUEST,
        verdict=Verdict.CAUTION,
        is_touched_by=autoscalers.touches_request_links,
        reads=(HorizontalPodAutoscaler,),
        find=autoscalers.find_request_links,
        explain=autoscalers.explain_missing_request,
        is_audited=True,
        explain_unknown=autoscalers.explain_unread_metrics,
    ),
    # An autoscaler to pods that no other one may measure.
    LinkKind(
        code=LinkCode.AUTOSCALER_PODS,
        verdict=Verdict.CAUTION,
        is_touched_by=rival_autoscalers.is_touched_by,
        reads=(),
        find=rival_autoscalers.find_links,
        explain=rival_autoscalers.explain,
        is_certain=True,
        is_audited=True,
    ),
    # An address in a variable or an argument to a Service.
    LinkKind(
        code=LinkCode.ADDRESS_SERVICE,
        verdict=Verdict.CAUTION,
        is_touched_by=addresses.is_touched_by,
        reads=(Service,),
        find=addresses.find_services,
        explain=addresses.explain_service,
    ),
    # The same, to a port of the Service that the address states.
    LinkKind(
        code=LinkCode.ADDRESS_PORT,
        verdict=Verdict.CAUTION,
        is_touched_by=addresses.is_touched_by,
        reads=(Service,),
        find=addresses.find_stated_ports,
        explain=addresses.explain_stated_port,
        is_certain=True,
        is_audited=True,
    ),
    # The same, to a port that is less clear, as in http://store or store:80.
    LinkKind(
        code=LinkCode.ADDRESS_LIKELY_PORT,
        verdict=Verdict.CAUTION,
        is_touched_by=addresses.is_touched_by,
        reads=(Service,),
        find=addresses.find_likely_ports,
        explain=addresses.explain_likely_port,
    ),
    # NetworkPolicies to the connection that an address shows, and to its lookup in DNS.
    LinkKind(
        code=LinkCode.POLICY_ADDRESS,
        verdict=Verdict.CAUTION,
        is_touched_by=network_policies.changes_connections_of_pods,
        reads=(Service, NetworkPolicy),
        find=network_policies.find_links_of_pods,
        explain=network_policies.explain,
        crosses_namespaces=True,
    ),
    # NetworkPolicies to the connection that a route shows.
    LinkKind(
        code=LinkCode.POLICY_ROUTE,
        verdict=Verdict.CAUTION,
        is_touched_by=network_policies.changes_connections_of_routes,
        reads=(Service, NetworkPolicy, Ingress, HTTPRoute, GRPCRoute),
        find=network_policies.find_links_of_routes,
        explain=network_policies.explain,
    ),
    # A disruption budget to pods.
    LinkKind(
        code=LinkCode.BUDGET,
        verdict=Verdict.CAUTION,
        is_touched_by=budgets.is_touched_by,
        reads=(PodDisruptionBudget,),
        find=budgets.find_links,
        explain=budgets.explain,
    ),
    # A monitor of Prometheus to Services or pods, and to their ports.
    LinkKind(
        code=LinkCode.SERVICE_MONITOR,
        verdict=Verdict.CAUTION,
        is_touched_by=monitors.touches_service_monitors,
        reads=(ServiceMonitor, Service),
        find=monitors.find_service_links,
        explain=monitors.explain,
        crosses_namespaces=True,
    ),
    LinkKind(
        code=LinkCode.POD_MONITOR,
        verdict=Verdict.CAUTION,
        is_touched_by=monitors.touches_pod_monitors,
        reads=(PodMonitor,),
        find=monitors.find_pod_links,
        explain=monitors.explain,
        crosses_namespaces=True,
    ),
)
"""All kinds of links. Of two risks with the same verdict, that of the earlier row comes first."""
