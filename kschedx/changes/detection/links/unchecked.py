"""The doubts about traffic whose links cannot be found, or are not evaluated."""

from collections.abc import Iterator

from kschedx.base.words import join_few_names, noun_and_names
from kschedx.changes.deploy.accounting import without_api_group
from kschedx.changes.deploy.link_ends import typed_link_end
from kschedx.changes.detection.links import plugin_policies
from kschedx.changes.detection.links.addresses import removes_service_or_port
from kschedx.changes.detection.links.change import LinkedChange
from kschedx.changes.detection.links.policy_rules import Labels, Pods
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.network_policies import CalicoPolicy, CiliumPolicy, NetworkPolicy
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.admission.pod_links import pod_links_of
from kschedx.model.snapshot.coverage import Omission
from kschedx.model.snapshot.kinds import KINDS_WITH_FULL_TEMPLATE, LINK_END_BY_NAME
from kschedx.replay.apiserver.write import Refused


def doubts_about_traffic(change: LinkedChange) -> Iterator[Doubt]:
    """Yield the doubts about policies of network plugins, and about unknown addresses."""
    yield from _doubts_about_plugin_policies(change)
    yield from _doubts_about_unknown_addresses(change)


def _doubts_about_plugin_policies(change: LinkedChange) -> Iterator[Doubt]:
    """Yield a doubt for each changed policy of Cilium or Calico that selects running pods."""
    for write in change.result.writes:
        kind = LINK_END_BY_NAME.get(write.name.kind)
        if kind is None or not issubclass(kind.type, CiliumPolicy | CalicoPolicy):
            continue
        if isinstance(write, Refused) or write.is_unchanged:
            continue
        documents = write.before.document, write.after.document
        versions = [typed_link_end(write.name, document) for document in documents]
        selected = {
            pod.namespace
            for pod in change.result.before.all(Pod).values()
            if pod.spec.node_name and not (pod.terminal or pod.spec.host_network)
            for policy in filter(None, versions)
            if plugin_policies.may_select(policy, Pods(pod.namespace, Labels(pod.labels)))
        }
        if selected:
            places = noun_and_names("namespace", sorted(selected))
            name = write.name if kind.namespaced else ObjectName(kind.kind, "", write.name.name)
            plugin = "Cilium" if issubclass(kind.type, CiliumPolicy) else "Calico"
            origin = RiskOrigin(
                write.name,
                f"{without_api_group(name)} may cut off running pods in {places}",
                f"kschedx does not evaluate the rules of {plugin}",
                about="network policy",
            )
            yield Doubt.of(origin, DoubtCode.TRAFFIC, is_about_outcome=False)


def _doubts_about_unknown_addresses(change: LinkedChange) -> Iterator[Doubt]:
    """Yield a doubt for a change that may break an address which an older snapshot lacks."""
    cluster = change.after
    if cluster.running.is_invented or not cluster.running.coverage.lacks(Omission.UNSAVED_FIELDS):
        return
    for name, changed in change.changed.items():
        if not (removes_service_or_port(changed) or changed.changes_spec_of(NetworkPolicy)):
            continue
        unknown = [
            str(source.name)
            for source in cluster.pod_sources(name.namespace)
            if isinstance(source.item, KINDS_WITH_FULL_TEMPLATE)
            and not source.is_switched_off
            and pod_links_of(source.item, cluster.running) is None
        ]
        if unknown:
            origin = RiskOrigin(
                name,
                f"the change of {name} may break an address in {join_few_names(unknown)}",
                "the file is from an older kschedx, which saved no addresses",
                about="addresses",
            )
            yield Doubt.of(origin, DoubtCode.NOT_READ, is_about_outcome=False)
