"""The options that a deploy tool finds for an object, in its manifest and in the cluster.

An option is an annotation or label that changes what Helm, Argo CD or Flux does with the object,
such as `helm.sh/resource-policy: keep`. Whether a deploy deletes or replaces an object depends on
them. Each tool looks for an option in the new manifest, on the live object, or in both.
"""

from kschedx.base.record import Record, replace
from kschedx.model.api.meta import Object
from kschedx.model.ecosystem.tool_options import LIVE, MANIFEST, ToolOption
from kschedx.model.snapshot.admission.field_owners import applying_tool, saved_owners
from kschedx.model.snapshot.snapshot import Snapshot


class ObjectOptions(Record):
    """The versions of one object from which a tool may read an option."""

    cluster: Snapshot
    stored: Object | None
    """The object in the cluster; None if the snapshot does not have it."""
    manifest: Object | None = None
    """The manifest that is about to be applied, if there is one."""
    last_applied: Object | None = None
    """The manifest that was applied last. It is used if the snapshot does not show an option."""

    def has(self, *options: ToolOption | None) -> bool:
        """Return whether one of the options is in a place where its tool looks for it.

        None stands for an option that the tool does not have, and is ignored.
        """
        for option in filter(None, options):
            if MANIFEST in option.places and _has_option(self.manifest, option):
                return True
            if LIVE in option.places and self.is_on_live_object(option):
                return True
        return False

    def overrides(self, option: ToolOption) -> bool:
        """Return whether the object itself gives one of Argo CD's sync options another value.

        For example, `Prune=true` on the object overrides `Prune=false` on its Application.
        """
        prefix = option.enabling_value.partition("=")[0] + "="
        for item in filter(None, (self.stored, self.last_applied)):
            for word in option.values_in(item.metadata):
                other = replace(option, enabling_value=word)
                if word.startswith(prefix) and other != option and _has_own_option(item, other):
                    return True
        return False

    def is_on_live_object(self, option: ToolOption) -> bool:
        """Return whether the object in the cluster has an option."""
        stored = self.stored
        last = self.last_applied
        if stored is None:
            return _has_own_option(last, option)
        if _has_own_option(stored, option):
            return True
        # The option is surely absent if its annotation says something else, or if all the object's
        # fields were read.
        if option.key in stored.metadata.annotations or self.cluster.original_as_read(stored):
            return False
        # Otherwise the object is from a snapshot file, which may have left the annotation out.
        saved = saved_owners(stored)
        if saved.options is not None:
            return option.code in saved.options
        if last and option.key in last.metadata.annotations:
            return _has_own_option(last, option)
        # Older snapshots have the flags `pruned_last` and `kept` instead of a list of options. A
        # label with the option's key may have set them too, and labels were checked above.
        if option.key in stored.metadata.labels:
            return False
        tool = applying_tool(saved)
        if option == tool.prune_last_option:
            return saved.pruned_last
        prevents_pruning = str(option) in map(str, tool.keep_options)
        return saved.kept and prevents_pruning and option not in tool.ignore_options


def _has_option(item: Object | None, option: ToolOption) -> bool:
    return item is not None and option.is_enabled_in(item.metadata)


def _has_own_option(item: Object | None, option: ToolOption) -> bool:
    """Return whether the object has the option, not only from its Application or Kustomization."""
    return item is not None and _has_option(item, option) and not option.is_inherited(item.metadata)
