"""Reads a cluster's name, region and similar values from a kubeconfig that a cloud's CLI wrote.

For example, `aws eks update-kubeconfig` names the context by the cluster's ARN, and passes
`--cluster-name` to the credentials plugin. With these values, the cloud commands that kschedx
suggests need fewer placeholders. `CLOUDS` says where each cloud's tools put them.
"""

from itertools import pairwise

from kschedx.input.live.kubeconfig import ResolvedContext
from kschedx.model.ecosystem.clouds import CLOUDS, Names, extract_names


def cloud_names(target: ResolvedContext) -> dict[str, Names]:
    """Return, by cloud, the values that the kubeconfig reveals, such as the cluster's name.

    The arguments and variables of a credentials plugin may be secret, so only those that `CLOUDS`
    asks for are returned.
    """
    if not target.entry_names:
        return {}
    entry_names = dict(target.entry_names)
    entry_names["user/cluster"] = f"{entry_names['user']}/{entry_names['cluster']}"
    plugin_settings: dict[str, str] = {}
    plugin = target.user.exec
    # Without a context that pairs the user with the cluster, the plugin may be for another cluster.
    if plugin and "context" in entry_names:
        plugin_settings.update(pairwise(plugin.args))  # --profile prod
        for argument in plugin.args:
            if "=" in argument:  # --profile=prod
                option, _, value = argument.partition("=")
                plugin_settings[option] = value
        for variable in plugin.env:
            plugin_settings[variable.name] = variable.value
    texts = plugin_settings | entry_names
    return {cloud.name: extract_names(texts, cloud.kubeconfig_sources) for cloud in CLOUDS}
