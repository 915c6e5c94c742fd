"""What a kubeconfig that a cloud's tool has written tells about the cluster, such as its name."""

from itertools import pairwise

from kschedx.model.ecosystem.clouds import CLOUDS, Names, names_in
from kschedx.model.snapshot.live.kubeconfig import ResolvedContext


def cloud_names(target: ResolvedContext) -> dict[str, Names]:
    """Return the names for each cloud. Only those that the table asks for leave the plugin."""
    if not target.entries:
        return {}
    texts = dict(target.entries)
    texts["user/cluster"] = f"{texts['user']}/{texts['cluster']}"
    if (plugin := target.user.exec) and "context" in texts:  # else it may be for another cluster
        joined = (word.partition("=")[::2] for word in plugin.args if "=" in word)
        variables = ((each.name, each.value) for each in plugin.env)
        texts = dict((*pairwise(plugin.args), *joined, *variables)) | texts
    return {cloud.name: names_in(texts, cloud.in_kubeconfig) for cloud in CLOUDS}
