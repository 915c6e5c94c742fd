"""The command-line options that several commands share, each declared once.

A single option is a type alias, which a command uses as the annotation of a parameter, as in
`namespace: Namespace`. Related options form a group, which is a named tuple such as `Sources`. The
decorator `with_option_groups` lets a command take a whole group as one parameter.
"""

import enum
import functools
import inspect
from collections.abc import Callable, Iterator, Mapping
from typing import Annotated, Any, Final, NamedTuple

import typer

from kschedx.base.durations import parse_seconds
from kschedx.base.errors import UsageError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.cli.arguments.completion import (
    complete_context,
    complete_file,
    complete_namespace,
    complete_pod,
)
from kschedx.cli.arguments.kubectl_options import KubectlOptions, hidden_option

VERBOSE_KEY = "kschedx.verbose"
"""The key in typer's context object that records whether `-v` was given."""


# Each of these declares an option in one section of --help.
cluster_option = functools.partial(typer.Option, rich_help_panel="Cluster options")
namespace_option = functools.partial(cluster_option, "--namespace", "-n", metavar="NAME")
scheduler_option = functools.partial(typer.Option, rich_help_panel="Scheduler options")
autoscaler_option = functools.partial(typer.Option, rich_help_panel="Autoscaler options")
output_option = functools.partial(typer.Option, rich_help_panel="Output options")


class OutputFormat(enum.StrEnum):
    """The output formats of commands without HTML output."""

    TEXT = "text"
    JSON = "json"
    YAML = "yaml"


class PageFormat(enum.StrEnum):
    """The output formats of commands with HTML output."""

    TEXT = "text"
    JSON = "json"
    YAML = "yaml"
    HTML = "html"


class SimulationFailsOn(enum.StrEnum):
    """The values of --fail-on, an option that selects which simulation outcomes are failures."""

    ERROR = "error"
    HARM = "harm"
    UNSAFE = "unsafe"
    RISK = "risk"
    NOT_CHECKED = "not-checked"
    NEVER = "never"


def _remember_verbose(context: typer.Context, value: bool) -> bool:
    """Record `-v` in typer's context, where the handler of internal errors can find it."""
    if value:
        context.ensure_object(dict)[VERBOSE_KEY] = True
    return value


Verbose = Annotated[
    bool,
    output_option(
        "--verbose",
        "-v",
        help="Print details about the input, and a traceback after an internal error.",
        callback=_remember_verbose,
    ),
]
FailOnOutcome = Annotated[
    list[SimulationFailsOn] | None,
    output_option(
        "--fail-on",
        metavar=f"<{'|'.join(SimulationFailsOn)}>",
        help="Choose what gives exit code 1. unsafe: the verdicts Stuck and Unsafe. risk: any "
        "verdict but OK. harm: also if another workload loses Ready pods for good. not-checked: "
        "also a doubt. error: only if the change gets stuck. never: nothing. Repeatable. Default: "
        "unsafe, or error for simulate-failure.",
        show_default=False,
    ),
]
ACCEPT_HELP = (
    "Let a doubt or a Caution with this code pass, such as outage. With "
    "CODE=KIND/NAMESPACE/NAME, a risk of any level for that object. Repeatable."
)
Accept = Annotated[
    list[str] | None,
    output_option("--accept", metavar="CODE", help=ACCEPT_HELP, show_default=False),
]
PRUNE_HELP = (
    "Whether objects that the manifests no longer have are deleted. Default: yes for Helm with "
    "--base; otherwise both cases are simulated."
)
Output = Annotated[OutputFormat, output_option("--output", "-o", help="Output format.")]
Details = Annotated[
    bool, output_option("--details", help="Show everything that the short answer leaves out.")
]
PageOutput = Annotated[
    PageFormat,
    output_option(
        "--output",
        "-o",
        help="Output format. html is one file for a browser, which needs no network.",
    ),
]
FixNumber = Annotated[
    int | None,
    typer.Option(
        "--fix",
        metavar="N",
        help="Show only fix N, with all of its commands. They are ready to paste; with -o yaml, "
        "they are patches for a kustomization. Without N: fix 1.",
        min=1,
    ),
]
PodTarget = Annotated[
    str,
    typer.Argument(
        metavar="POD",
        help="A pod, as NAME or NAMESPACE/NAME, or a workload with a Pending pod.",
        autocompletion=complete_pod,
        show_default=False,
    ),
]
Namespace = Annotated[
    str | None, namespace_option(help="Use only this namespace.", autocompletion=complete_namespace)
]
UnusedNamespace = Annotated[str | None, hidden_option("--namespace", "-n")]
"""A hidden --namespace option that is accepted and ignored.

It is for commands that cover the whole cluster. kubectl also accepts --namespace for such commands.
"""
AllNamespaces = Annotated[
    bool, cluster_option("--all-namespaces", "-A", help="Use all namespaces. This is the default.")
]


ContextName = Annotated[
    str | None,
    cluster_option(
        "--context",
        metavar="NAME",
        help="The kubeconfig context to use. kubectl's other global options work too, such as "
        "--as, --token, --server, --cluster and --user.",
        autocompletion=complete_context,
    ),
]
KubeconfigPath = Annotated[
    str | None,
    cluster_option(
        "--kubeconfig",
        metavar="PATH",
        help="The kubeconfig to use. Default: $KUBECONFIG or ~/.kube/config; in a pod, its "
        "service account.",
    ),
]
RequestTimeout = Annotated[
    str | None,
    cluster_option(
        "--request-timeout",
        metavar="DURATION",
        help="Time limit for a single request to the cluster, such as 5s or 2m; 0 for none. "
        "Default: 60s.",
    ),
]


class Sources(NamedTuple):
    """Options that select the cluster to read and the scheduler to replay."""

    filenames: Annotated[
        list[str] | None,
        cluster_option(
            "--filename",
            "-f",
            metavar="PATH",
            help="Read the cluster from a file, folder or archive. It can be a kschedx snapshot, "
            "the output of kubectl get -o json or yaml, or a support bundle. Use - for standard "
            "input and example:NAME for a bundled example. Repeatable; later files replace objects "
            "of earlier ones.",
            autocompletion=complete_file,
        ),
    ] = None
    context: ContextName = None
    kubeconfig: KubeconfigPath = None
    request_timeout: RequestTimeout = None
    kubectl: KubectlOptions = KubectlOptions()
    with_files: Annotated[
        list[str] | None,
        cluster_option(
            "--with",
            metavar="PATH",
            help="What if: add the objects in this file, or replace existing ones. Repeatable.",
        ),
    ] = None
    without: Annotated[
        list[str] | None,
        cluster_option(
            "--without",
            metavar="KIND/[NAMESPACE/]NAME",
            help="What if: remove this object. Repeatable.",
        ),
    ] = None
    add_nodes: Annotated[
        list[str] | None,
        cluster_option(
            "--add-nodes",
            metavar="POOL[:ZONE]=N",
            help="What if: add N nodes to this pool, with their DaemonSet pods. A node's name in "
            "place of POOL adds copies of that node. Repeatable.",
        ),
    ] = None
    complete: Annotated[
        bool,
        cluster_option(
            "--complete",
            help="The files hold all objects of the cluster: treat kinds missing from the files as "
            "empty, not as unknown.",
        ),
    ] = False
    max_size: Annotated[
        str | None,
        cluster_option(
            "--max-size",
            metavar="SIZE",
            help="Limit for the unpacked text of each file, folder or archive, such as 4Gi. "
            "Default: 1Gi.",
        ),
    ] = None
    scheduler: Annotated[
        str | None,
        scheduler_option(
            "--scheduler",
            metavar="NAME",
            help="The scheduler to replay: kube, volcano, or legacy for kube-scheduler 1.11. "
            "Volcano places only the pods that name it. "
            "Default: the one that the pod's schedulerName selects.",
        ),
    ] = None
    k8s_version: Annotated[
        str | None,
        scheduler_option(
            "--k8s-version",
            metavar="VERSION",
            help="Replay this Kubernetes version, such as 1.36 or 1.36.8. Default: the version of "
            "the cluster, or 1.35 if it is unknown.",
        ),
    ] = None
    feature_gates: Annotated[
        list[str] | None,
        scheduler_option(
            "--feature-gate",
            metavar="NAME=true|false",
            help="Feature gates that differ from their defaults, separated by commas. Repeatable.",
        ),
    ] = None
    scheduler_config: Annotated[
        str | None,
        scheduler_option(
            "--scheduler-config",
            metavar="PATH",
            help="The configuration of the scheduler: a KubeSchedulerConfiguration, a Policy with "
            "--scheduler legacy, or the actions and tiers of Volcano.",
        ),
    ] = None


class DryRunOption(enum.StrEnum):
    """The values of --dry-run."""

    NONE = "none"
    SERVER = "server"


class ServerQueryOptions(NamedTuple):
    """Options that let kschedx send further requests about a change to a live cluster.

    They can be set only on the command line, and not by an agent that calls an MCP tool.
    """

    dry_run: Annotated[
        DryRunOption | None,
        cluster_option(
            "--dry-run",
            help="With server, send each changed object and one of its pods to the API server as "
            "a dry run, which tests policies, webhooks and your rights. With none, send nothing. "
            "By default, only try sends its command's own requests, without Secrets and pods.",
            show_default=False,
        ),
    ] = None
    read_keys: Annotated[
        bool,
        cluster_option(
            "--read-keys",
            help="Read the Secrets and ConfigMaps that new pods need, and keep only the names of "
            "their keys.",
        ),
    ] = False

    @property
    def is_server_dry_run(self) -> bool:
        return self.dry_run is DryRunOption.SERVER

    @property
    def asks_anything(self) -> bool:
        """Whether an option asks for further requests."""
        return self.is_server_dry_run or self.read_keys

    def refuse_together_with(self, others: Mapping[str, object]) -> None:
        """Raise UsageError if --dry-run=server or --read-keys is used with a conflicting option.

        `others` maps the name of each conflicting option to its value, which is falsy if the user
        has not given that option.
        """
        conflicting = next((name for name, value in others.items() if value), None)
        if conflicting and self.asks_anything:
            option = "--dry-run=server" if self.is_server_dry_run else "--read-keys"
            raise UsageError("options-contradict", f"{option} cannot be used with {conflicting}")


DefinitionPaths = Annotated[
    list[str] | None,
    cluster_option(
        "--definitions",
        metavar="PATH",
        help="A file or folder with the CustomResourceDefinitions against which custom resources "
        "are validated, if the input lacks them. Repeatable.",
        show_default=False,
    ),
]


class AutoscalerOptions(NamedTuple):
    """Options that control how autoscalers are simulated."""

    no_autoscaler: Annotated[
        bool,
        autoscaler_option(
            "--no-autoscaler",
            help="Assume that no node is added, even if the cluster has Karpenter or Cluster "
            "Autoscaler.",
        ),
    ] = False
    instance_types: Annotated[
        str | None,
        autoscaler_option(
            "--instance-types",
            metavar="PATH",
            help="What Karpenter can choose from, as aws ec2 describe-instance-types prints it. "
            "Default: the instance types of EC2, or those of the cluster's nodes.",
            autocompletion=complete_file,
        ),
    ] = None
    node_start_seconds: Annotated[
        float,
        autoscaler_option(
            "--node-start-seconds",
            metavar="SECONDS",
            min=0,
            help="How long a new node takes to become ready.",
        ),
    ] = 60


_rendering_option = functools.partial(typer.Option, rich_help_panel="Repository options")


class RenderingOptions(NamedTuple):
    """Options of `check` for a repository with kustomizations, charts, Flux or Argo CD."""

    base_ref: Annotated[
        str | None,
        _rendering_option(
            "--base-ref",
            metavar="REV",
            help="The git revision that is deployed, such as origin/main: check only what has "
            "changed since, and report only what got worse.",
        ),
    ] = None
    diff: Annotated[
        bool,
        _rendering_option(
            "--diff",
            help="Print fix 1 of each finding as a patch for git apply, if it does no harm and "
            "passes the check. The findings go to standard error.",
        ),
    ] = False
    download: Annotated[
        bool,
        _rendering_option(
            "--download",
            help="Download remote charts and bases, from any address that the repository names.",
        ),
    ] = False
    values: Annotated[
        list[str] | None,
        _rendering_option("--values", metavar="FILE", help="Values for the chart. Repeatable."),
    ] = None
    set: Annotated[
        list[str] | None,
        _rendering_option("--set", metavar="KEY=VALUE", help="A value for the chart. Repeatable."),
    ] = None
    release: Annotated[
        str | None,
        _rendering_option(
            "--release", metavar="NAME", help="The chart's release. Default: the chart's name."
        ),
    ] = None
    local_source: Annotated[
        list[str] | None,
        _rendering_option(
            "--local-source",
            metavar="NAME|URL",
            help="A source of Flux, or the URL of a repository, that stands for this checkout. "
            "Repeatable.",
        ),
    ] = None
    destination: Annotated[
        str | None,
        _rendering_option(
            "--destination",
            metavar="NAME",
            help="Check only what Argo CD or Flux deploys to this cluster, such as in-cluster.",
        ),
    ] = None

    @property
    def needs_repository(self) -> bool:
        """Whether an option is set that has no meaning for plain manifests."""
        return self._replace(download=False, local_source=None) != RenderingOptions()


class Display(NamedTuple):
    """Options that control colour and the amount of output."""

    no_color: Annotated[
        bool, output_option("--no-color", help="Disable colour, like NO_COLOR=1.")
    ] = False
    quiet: Annotated[
        bool, output_option("--quiet", "-q", help="Do not print notes and warnings.")
    ] = False
    verbose: Verbose = False


def with_option_groups[Result](command: Callable[..., Result]) -> Callable[..., Result]:
    """Decorate a command so that it can take a group of options as one parameter, a named tuple.

    typer does not see that parameter. It sees one parameter for each field of the group, with
    the field's annotation and default.
    """
    signature = inspect.signature(command)
    groups: dict[str, Any] = {
        name: parameter.annotation
        for name, parameter in signature.parameters.items()
        if _is_group(parameter.annotation)
    }

    @functools.wraps(command)
    def wrapper(**options: Any) -> Result:
        for name, group in groups.items():
            options[name] = _take_group(group, options)
        return command(**options)

    parameters: list[inspect.Parameter] = []
    for name, parameter in signature.parameters.items():
        if name in groups:
            parameters.extend(_field_parameters(groups[name]))
        else:
            parameters.append(parameter)
    # typer reads both the signature and the annotations.
    wrapper.__signature__ = signature.replace(parameters=parameters)  # type: ignore[attr-defined]
    wrapper.__annotations__ = {parameter.name: parameter.annotation for parameter in parameters}
    return wrapper


def _is_group(annotation: Any) -> bool:
    return isinstance(annotation, type) and issubclass(annotation, tuple)


def _take_group(group: Any, options: dict[str, Any]) -> Any:
    """Build `group`, and any nested groups, from parsed option values.

    The values that are used are removed from `options`.
    """
    return group._make(
        _take_group(annotation, options) if _is_group(annotation) else options.pop(name)
        for name, annotation in inspect.get_annotations(group).items()
    )


def _field_parameters(group: Any) -> Iterator[inspect.Parameter]:
    """Yield a keyword parameter for each field of `group`, and of the groups nested in it."""
    for name, annotation in inspect.get_annotations(group).items():
        if _is_group(annotation):
            yield from _field_parameters(annotation)
            continue
        yield inspect.Parameter(
            name,
            inspect.Parameter.KEYWORD_ONLY,
            default=group._field_defaults[name],
            annotation=annotation,
        )


_TEN_WHOLE_DIGITS: Final = lazy_compile(r"(?<![0-9.])[0-9]{10}")
"""Matches a number with ten or more digits before its decimal point, which is too large."""


def parse_duration_option(text: str) -> float | None:
    """Parse "30s", "500ms", "1h30m" or "90" into seconds. Return None for 0, meaning no limit.

    Raises UsageError if the text is not a duration.
    """
    duration = text.strip()
    if duration.isdecimal():
        duration = f"{duration}s"
    seconds = None if _TEN_WHOLE_DIGITS.search(duration) else parse_seconds(duration)
    if seconds is None:
        raise UsageError(
            "not-a-duration", f"{text!r} is not a duration", hint="use a value like 30s, 2m or 1h"
        )
    return seconds or None
