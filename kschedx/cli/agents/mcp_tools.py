"""The tools that `kschedx mcp` offers to AI agents over the Model Context Protocol.

Each tool computes the same report as a command, such as `kschedx why`, and returns a short JSON
list of statements about it. Each statement has a `proof`, which is a JSON Pointer into the full
report. An agent that repeats its call with this pointer gets that part of the report.

The docstrings of the tools are sent to the agent as their descriptions.
"""

import threading
from collections.abc import Callable, Sequence
from functools import cache, partial
from typing import Annotated, Final, Literal

from mcp.server import MCPServer
from mcp.server.mcpserver.exceptions import ToolError
from mcp.types import ToolAnnotations
from pydantic import Field

from kschedx import __version__
from kschedx.answers.any_change.script import try_script
from kschedx.answers.any_change.written_objects import writes_of_manifests, writes_of_script
from kschedx.answers.capacity.capacity import CapacityQuestion, capacity
from kschedx.answers.manifests.audit import audit_cluster
from kschedx.answers.manifests.check import check
from kschedx.answers.manifests.check_result import check_report
from kschedx.answers.nodes.drain import DrainPlan, simulate_drain
from kschedx.answers.nodes.each_node import CaseRunner
from kschedx.answers.nodes.failure import FailurePlan, selects_zone, simulate_failure
from kschedx.answers.pending.pod_groups import why_group_or_queue
from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.answers.preemption.preempt import preempt
from kschedx.answers.preemption.question import PreemptQuestion
from kschedx.answers.question.setup import Setup
from kschedx.answers.rollouts.maximum import RequestedMaximum, find_maximum
from kschedx.answers.rollouts.requested_change import RequestedChange
from kschedx.answers.rollouts.upgrade import UpgradeOptions
from kschedx.answers.rollouts.upgrade_list import simulate_all
from kschedx.answers.rollouts.upgrade_target import simulate_change, writes_of_change
from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.changes.deploy.kubectl.reader import Readers, Script
from kschedx.changes.deploy.shell.reading import read_script
from kschedx.changes.detection.audit.scope import AuditScope
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.cli.agents.mcp_cluster import CachedCluster, Scope, WhatIf
from kschedx.cli.agents.mcp_errors import describe_error, require_reads_for_tool
from kschedx.cli.agents.mcp_manifests import namespaces_in, parse_change
from kschedx.cli.agents.mcp_parameters import (
    AS_KUBECTL,
    AddNodes,
    BaseManifests,
    KubectlSeconds,
    Manifests,
    Namespace,
    NodeSelector,
    Proof,
    WithObjects,
    WithoutObjects,
)
from kschedx.cli.agents.mcp_server import INSTRUCTIONS, UNTRUSTED_DATA_WARNING, StrictServer
from kschedx.cli.arguments.workload_edits import WorkloadEdits
from kschedx.cli.commands.simulate_drain import resolve_node_names
from kschedx.cli.processes import map_in_processes
from kschedx.cli.sources.live_cluster import add_cluster_options
from kschedx.cli.sources.required_input import RequiredInput, with_required_nodes
from kschedx.cli.sources.rereading import Rereader
from kschedx.cli.sources.script_programs import ScriptPrograms
from kschedx.findings.settings import CheckSettings
from kschedx.model.api.selectors import parse_selector_text
from kschedx.model.cluster.clock import Timing
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.render.brief import BriefReport, render_brief, render_proof

_MAX_CACHED_REPORTS: Final = 16
"""Maximum number of reports that are kept, so that an agent can ask for a `proof` later."""

_ComputeReport = Callable[[Snapshot, Setup], BriefReport]
"""A function that computes a tool's report from the cluster's objects and its schedulers."""


class Tools:
    """The MCP tools, with a cache of their most recent reports."""

    def __init__(self, cluster: Rereader, namespace: str | None, *, renders: bool = False) -> None:
        """Create the tools. `namespace` overrides the namespace of the kubeconfig's context.

        `renders` is the option --render, which lets the tool `try` use helm and kustomize.
        """
        self._cluster = cluster
        self._cached = CachedCluster(cluster, namespace)
        self._renders = renders
        self._reports: dict[object, BriefReport] = {}
        """The reports by tool name and arguments, the oldest first."""
        self._one_at_a_time = threading.Lock()

    def pending(
        self,
        namespace: Namespace = None,
        selector: Annotated[
            str, Field(description="Only pods with these labels, such as app=web.")
        ] = "",
        proof: Proof = None,
        with_objects: WithObjects = "",
        without_objects: WithoutObjects = None,
        *,
        add_nodes: AddNodes = None,
    ) -> str:
        """List all Pending and uncreated pods and stuck workloads by cause, the worst first."""

        def ask(snapshot: Snapshot, setup: Setup) -> BriefReport:
            label_selector = parse_selector_text(selector)
            question = WhyQuestion(
                None, namespace, label_selector, with_fixes=True, parallel_map=map_in_processes
            )
            return why(snapshot, question, setup)

        key = ("pending", namespace, selector)
        what_if = WhatIf(with_objects, without_objects, add_nodes, namespace)
        return self._answer(key, proof, ask, what_if, (namespace, None), RequiredInput.PODS)

    def why(
        self,
        target: Annotated[
            str,
            Field(
                description=(
                    "POD, NAMESPACE/POD or KIND/NAME, such as deploy/web, "
                    "cronjob/x, pvc/x or node/x."
                )
            ),
        ],
        namespace: Namespace = None,
        node: Annotated[
            str | None, Field(description="Explain every rule on this node instead.")
        ] = None,
        proof: Proof = None,
        *,
        with_objects: WithObjects = "",
        without_objects: WithoutObjects = None,
        add_nodes: AddNodes = None,
    ) -> str:
        """Explain why a pod is Pending: what excludes the nodes, and which changes would help."""

        def ask(snapshot: Snapshot, setup: Setup) -> BriefReport:
            question = WhyQuestion(target, namespace, node=node, with_fixes=node is None)
            # Volcano's PodGroups and queues have reports of their own.
            volcano_report = why_group_or_queue(snapshot, question, setup)
            return volcano_report or why(snapshot, question, setup)

        key = ("why", target, namespace, node)
        what_if = WhatIf(with_objects, without_objects, add_nodes, namespace)
        return self._answer(key, proof, ask, what_if, (namespace, target), RequiredInput.PODS)

    def preempt(
        self,
        target: Annotated[str, Field(description="POD, NAMESPACE/POD or KIND/NAME.")],
        namespace: Namespace = None,
        proof: Proof = None,
        with_objects: WithObjects = "",
        without_objects: WithoutObjects = None,
        *,
        add_nodes: AddNodes = None,
        priority_class: Annotated[str, Field(description="Assume this PriorityClass.")] = "",
        priority: Annotated[int | None, Field(description="Or assume this priority.")] = None,
    ) -> str:
        """Show whether preemption can help a Pending pod's workload, and whom it would evict.

        If it cannot, name the lowest PriorityClass that would help, and what else to do. For
        Volcano (also vcjob/NAME, pg/NAME), answer for the whole gang.
        """
        question = PreemptQuestion(target, namespace, priority_class, priority=priority)
        return self._answer(
            ("preempt", question),
            proof,
            lambda snapshot, setup: preempt(snapshot, question, setup),
            WhatIf(with_objects, without_objects, add_nodes, namespace),
        )

    def simulate_upgrade(
        self,
        target: Annotated[
            str | None,
            Field(description="KIND/NAME, such as sts/db. Without it and manifests: all, in turn."),
        ] = None,
        *,
        namespace: Namespace = None,
        image: Annotated[
            str | None, Field(description="New image of a container, as [CONTAINER=]IMAGE.")
        ] = None,
        requests: Annotated[
            str | None,
            Field(description="New requests of a container, such as main:cpu=2,memory=4Gi."),
        ] = None,
        limits: Annotated[str | None, Field(description="New limits, like requests.")] = None,
        replicas: Annotated[int | None, Field(description="New number of replicas.", ge=0)] = None,
        priority_class: Annotated[str | None, Field(description="New PriorityClass.")] = None,
        partition: Annotated[
            int | None, Field(description="New partition of a StatefulSet.", ge=0, lt=2**31)
        ] = None,
        manifests: Manifests = "",
        base: BaseManifests = "",
        proof: Proof = None,
        with_objects: WithObjects = "",
        without_objects: WithoutObjects = None,
        add_nodes: AddNodes = None,
    ) -> str:
        """Simulate a rollout step by step: would it get stuck, and what would help?

        Without a change, the workload is restarted.
        """
        edits = WorkloadEdits(
            image=None if image is None else [image],
            requests=None if requests is None else [requests],
            limits=None if limits is None else [limits],
            replicas=None if replicas is None else str(replicas),
            priority_class=priority_class,
            partition=partition,
        )

        def ask(snapshot: Snapshot, setup: Setup) -> BriefReport:
            if target is None and not manifests:
                if edits != WorkloadEdits():
                    raise KschedxError("no-workload", "a change needs a workload as its target")
                return simulate_all(snapshot, setup, UpgradeOptions(), namespace)
            to = parse_change(manifests, base, namespace, snapshot) if manifests else None
            change = replace(edits.parse(), manifest_change=to)
            # This contacts the API server only with --dry-run=server or --read-keys.
            snapshot = self._cluster.query_server(
                snapshot, lambda s: writes_of_change(s, setup, (target, namespace), change)
            )
            return simulate_change(
                snapshot, setup, (target, namespace), change, UpgradeOptions(policies=False)
            )

        key = ("simulate_upgrade", target, namespace, repr(edits), manifests, base)
        what_if = WhatIf(with_objects, without_objects, add_nodes, namespace)
        return self._answer(
            key,
            proof,
            ask,
            what_if,
            (namespace, target),
            RequiredInput.CHANGE,
            find_namespaces=partial(namespaces_in, manifests, base),
        )

    def drain(
        self,
        nodes: Annotated[list[str] | None, Field(description="The nodes, in order.")] = None,
        ignore_daemonsets: Annotated[bool, AS_KUBECTL] = True,
        delete_emptydir_data: Annotated[bool, AS_KUBECTL] = False,
        force: Annotated[bool, AS_KUBECTL] = False,
        proof: Proof = None,
        *,
        selector: NodeSelector = "",
        disable_eviction: Annotated[bool, AS_KUBECTL] = False,
        pod_selector: Annotated[str, AS_KUBECTL] = "",
        grace_period: KubectlSeconds | None = None,
        timeout: KubectlSeconds = 0,
        skip_wait_for_delete_timeout: KubectlSeconds = 0,
        stop_seconds: Annotated[
            int | None,
            Field(description="How long pods take to stop. Default: their grace period.", ge=0),
        ] = None,
        with_objects: WithObjects = "",
        without_objects: WithoutObjects = None,
        add_nodes: AddNodes = None,
    ) -> str:
        """Simulate kubectl drain: do the nodes get empty, and which workloads lose Ready pods?"""
        options = DrainOptions(
            ignore_daemonsets=ignore_daemonsets,
            delete_emptydir_data=delete_emptydir_data,
            force=force,
            disable_eviction=disable_eviction,
            grace_period_seconds=grace_period,
            timeout_seconds=timeout,
            skip_wait_seconds=skip_wait_for_delete_timeout,
        )

        def ask(snapshot: Snapshot, setup: Setup) -> BriefReport:
            if bool(nodes) == bool(selector.strip()):
                raise KschedxError("usage", "give either nodes or a selector")
            # Selectors are parsed here, so that `_answer` reports a syntax error to the agent.
            all_options = replace(options, pod_selector=parse_selector_text(pod_selector))
            plan = DrainPlan(
                all_options,
                timing=Timing(stop_seconds=stop_seconds),
                selector=None if nodes else parse_selector_text(selector),
            )
            names = resolve_node_names(snapshot, nodes, selector)
            return simulate_drain(snapshot, names, setup, plan)

        key = ("drain", tuple(nodes or ()), selector, options, pod_selector, stop_seconds)
        return self._answer(key, proof, ask, WhatIf(with_objects, without_objects, add_nodes))

    def check(
        self,
        manifests: Manifests,
        namespace: Annotated[
            str | None,
            Field(description="For objects that state none. Default: that of the context."),
        ] = None,
        proof: Proof = None,
        base: BaseManifests = "",
        *,
        with_objects: WithObjects = "",
        without_objects: WithoutObjects = None,
        add_nodes: AddNodes = None,
    ) -> str:
        """Check manifests before they are applied: Pending pods, stuck rollouts, evictions."""

        def ask(snapshot: Snapshot, setup: Setup) -> BriefReport:
            change = parse_change(manifests, base, namespace, snapshot)
            if change.manifests.nothing_to_check and not change.keeps_part_of_base:
                raise KschedxError("nothing-to-check", "the manifests have no workload to check")
            snapshot = self._cluster.query_server(
                snapshot, lambda s: writes_of_manifests(s, change, setup)
            )
            return check(snapshot, change, setup)

        what_if = WhatIf(with_objects, without_objects, add_nodes, namespace)
        key = ("check", manifests, base, namespace)
        return self._answer(
            key,
            proof,
            ask,
            what_if,
            (namespace, None),
            RequiredInput.CHANGE,
            find_namespaces=partial(namespaces_in, manifests, base),
        )

    def check_all(
        self,
        namespace: Namespace = None,
        proof: Proof = None,
        *,
        with_objects: WithObjects = "",
        without_objects: WithoutObjects = None,
        add_nodes: AddNodes = None,
    ) -> str:
        """List what would fail at the next restart, rollout, drain, CronJob run or scale-up."""

        def ask(snapshot: Snapshot, setup: Setup) -> BriefReport:
            result = audit_cluster(snapshot, AuditScope(namespace), setup)
            return check_report(result, CheckSettings())

        what_if = WhatIf(with_objects, without_objects, add_nodes, namespace)
        key = ("check_all", namespace)
        return self._answer(key, proof, ask, what_if, (namespace, None), RequiredInput.CHANGE)

    def try_(
        self,
        commands: Annotated[
            str,
            Field(
                description="A kubectl, oc or helm command, or a bash script. It may set "
                "variables, and use for, &&, || true, $(kubectl get -o name) and xargs, but not "
                "if or while. Give manifests as a here-document: -f - <<'EOF'."
            ),
        ],
        namespace: Annotated[
            str | None,
            Field(description="For commands that name none. Default: that of the context."),
        ] = None,
        proof: Proof = None,
        *,
        with_objects: WithObjects = "",
        without_objects: WithoutObjects = None,
        add_nodes: AddNodes = None,
    ) -> str:
        """Show what kubectl commands would do, without running them: who loses pods, what is stuck.

        It reads apply, create, replace, patch, set, scale, autoscale, expose, label, annotate,
        taint, cordon, uncordon, drain, delete, rollout, wait and sleep. With --render, also helm.
        """

        @cache
        def read() -> Script:
            programs = ScriptPrograms(self._cluster.sources)
            readers = Readers(read_default_flags=programs.kubectl_defaults)
            if self._renders:
                readers = replace(
                    readers,
                    kustomization=programs.build_kustomization,
                    helm=programs.read_helm_line,
                )
            script = read_script(commands, readers)
            self._require_own_cluster(script)
            return script

        def ask(snapshot: Snapshot, setup: Setup) -> BriefReport:
            script = read()
            snapshot = replace(snapshot, context_namespace=namespace or snapshot.context_namespace)
            snapshot = self._cluster.query_server(
                snapshot, lambda s: writes_of_script(s, script, setup)
            )
            return try_script(snapshot, script, setup, UpgradeOptions())

        what_if = WhatIf(with_objects, without_objects, add_nodes, namespace)
        key = ("try", commands, namespace)
        return self._answer(
            key,
            proof,
            ask,
            what_if,
            (namespace, None),
            RequiredInput.CHANGE,
            find_namespaces=lambda default: read().namespaces(default),
        )

    def failure(
        self,
        nodes: Annotated[list[str] | None, Field(description="The nodes that fail.")] = None,
        *,
        selector: NodeSelector = "",
        each: Annotated[
            str,
            Field(
                description="One value of this label at a time, such as "
                'topology.kubernetes.io/zone, or "node" for one node at a time.'
            ),
        ] = "",
        out_of_service: Annotated[
            bool, Field(description="Somebody sets the taint out-of-service on them at once.")
        ] = False,
        proof: Proof = None,
        with_objects: WithObjects = "",
        without_objects: WithoutObjects = None,
        add_nodes: AddNodes = None,
    ) -> str:
        """Simulate the loss of nodes or a zone. Without arguments, list the fragile workloads."""

        def ask(snapshot: Snapshot, setup: Setup) -> BriefReport:
            if nodes and selector:
                raise KschedxError("usage", "give nodes or a selector, not both")
            names = resolve_node_names(snapshot, nodes, selector)
            plan = FailurePlan(out_of_service, is_selected_by_zone=selects_zone(selector))
            selects_nodes = nodes or selector.strip()
            if each or not selects_nodes:
                cases = CaseRunner(snapshot, setup, names, map_in_processes)
                return cases.simulate_failures(each or None, plan)
            return simulate_failure(snapshot, names, setup, plan)

        key = ("failure", tuple(nodes or ()), selector, each, out_of_service)
        return self._answer(key, proof, ask, WhatIf(with_objects, without_objects, add_nodes))

    def max(
        self,
        target: Annotated[str, Field(description="KIND/NAME, such as deploy/web.")],
        of: Annotated[
            Literal["replicas", "cpu", "memory"],
            Field(description="The number of replicas, or a request of a container."),
        ] = "replicas",
        *,
        namespace: Namespace = None,
        container: Annotated[
            str, Field(description="The container of the request, if there are several.")
        ] = "",
        proof: Proof = None,
        with_objects: WithObjects = "",
        without_objects: WithoutObjects = None,
        add_nodes: AddNodes = None,
    ) -> str:
        """Find the most replicas or the largest request that evicts nothing, and that completes."""

        def ask(snapshot: Snapshot, setup: Setup) -> BriefReport:
            requested = RequestedMaximum(RequestedChange(), container, of)
            question = requested.question(snapshot, target, namespace)
            return find_maximum(snapshot, question, setup, UpgradeOptions())

        what_if = WhatIf(with_objects, without_objects, add_nodes, namespace)
        return self._answer(("max", target, of, namespace, container), proof, ask, what_if)

    def capacity(
        self,
        by: Annotated[str, Field(description="pool, zone, node, namespace or a label.")] = "pool",
        *,
        selector: Annotated[str, Field(description="Only nodes with these labels.")] = "",
        namespace: Annotated[str | None, Field(description="Its requests and quotas.")] = None,
        priority_class: Annotated[str, Field(description="The class that preempts.")] = "",
        proof: Proof = None,
        with_objects: WithObjects = "",
        without_objects: WithoutObjects = None,
        add_nodes: AddNodes = None,
    ) -> str:
        """Show the free room, and the largest pod that fits with and without preemption."""
        question = CapacityQuestion(by, selector, namespace, priority_class)
        what_if = WhatIf(with_objects, without_objects, add_nodes, namespace)

        def ask(snapshot: Snapshot, setup: Setup) -> BriefReport:
            return capacity(snapshot, question, setup)

        return self._answer(question, proof, ask, what_if, (namespace, None), RequiredInput.PODS)

    def _require_own_cluster(self, script: Script) -> None:
        """Raise UnreadableError if the script names another context or kubeconfig than the server.

        A server that reads files accepts any context and kubeconfig.
        """
        cluster = self._cluster
        is_other_context = script.context and cluster.name != f"context {script.context}"
        is_other_kubeconfig = script.kubeconfig not in (None, cluster.sources.kubeconfig)
        if cluster.is_live and (is_other_context or is_other_kubeconfig):
            raise UnreadableError(
                f"the commands are for another cluster than {cluster.name}",
                "this server answers only about that one",
            )

    def _answer(  # noqa: PLR0917 - each tool passes its question
        self,
        key: object,
        proof: str | None,
        ask: _ComputeReport,
        what_if: WhatIf,
        scope: Scope = (None, None),
        need: RequiredInput = RequiredInput.REPLAY,
        *,
        find_namespaces: Callable[[str], Sequence[str]] = lambda _: (),
    ) -> str:
        """Compute a report by calling `ask`, cache it under `key`, and return its short form.

        With a `proof`, return the part of the report that this JSON Pointer selects instead.
        A cached report is then reused, even if the cluster has changed.

        `scope` is the (namespace, target) that the agent asks about, and `need` what the report
        requires of the cluster. `find_namespaces` takes the default namespace, and returns those
        that the script or the manifests name. Raises ToolError for any KschedxError.
        """
        key = (
            key,
            what_if.with_objects,
            tuple(what_if.without_objects or ()),
            tuple(what_if.add_nodes or ()),
        )
        what_if_note = ""
        with self._one_at_a_time:
            try:
                report = self._reports.get(key) if proof is not None else None
                if report is None:
                    snapshot, setup = self._cached.read_if_stale(scope, find_namespaces)
                    if what_if.with_objects or what_if.without_objects or what_if.add_nodes:
                        snapshot, setup, what_if_note = self._cached.apply(what_if, snapshot, setup)
                    snapshot = with_required_nodes(snapshot, need, self._cluster.sources)
                    report = add_cluster_options(ask(snapshot, setup), self._cluster.sources)
                    require_reads_for_tool(snapshot, report)
                    self._cache_report(key, report)
                if proof is None:
                    return render_brief(report, self._cluster.source, what_if_note)
                return render_proof(report, proof)
            except KschedxError as error:
                raise ToolError(describe_error(error)) from None

    def _cache_report(self, key: object, report: BriefReport) -> None:
        """Store the report as the newest one, and drop the oldest if the cache is too large."""
        self._reports.pop(key, None)  # an assignment alone would keep the key's old position
        self._reports[key] = report
        if len(self._reports) > _MAX_CACHED_REPORTS:
            oldest_key = next(iter(self._reports))
            del self._reports[oldest_key]


def create_server(
    cluster: Rereader, namespace: str | None = None, *, renders: bool = False
) -> MCPServer[None]:
    """Create the MCP server and register its tools."""
    server = StrictServer("kschedx", instructions=INSTRUCTIONS, version=__version__, log_level=None)
    tools = Tools(cluster, namespace, renders=renders)
    for tool in (
        tools.pending,
        tools.why,
        tools.preempt,
        tools.simulate_upgrade,
        tools.drain,
        tools.check,
        tools.check_all,
        tools.try_,
        tools.failure,
        tools.max,
        tools.capacity,
    ):
        server.add_tool(
            tool,
            name=tool.__name__.rstrip("_"),  # `try_` is offered as "try"
            description=f"{' '.join((tool.__doc__ or '').split())} {UNTRUSTED_DATA_WARNING}",
            annotations=ToolAnnotations(
                read_only_hint=True, destructive_hint=False, idempotent_hint=True
            ),
            structured_output=False,
        )
    return server
