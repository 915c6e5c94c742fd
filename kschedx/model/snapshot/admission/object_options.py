"""The options that a deploy tool finds for an object, in its manifest and in the cluster."""

from kschedx.base.record import Record, replace
from kschedx.model.api.meta import Object
from kschedx.model.ecosystem.tool_options import LIVE, MANIFEST, ToolOption
from kschedx.model.snapshot.admission.field_owners import saved_owners
from kschedx.model.snapshot.snapshot import Snapshot


class ObjectOptions(Record):
    """The versions of one object from which a tool may read an option."""

    cluster: Snapshot
    stored: Object | None
    manifest: Object | None = None
    last: Object | None = None
    """The manifest that was applied last. It stands in for what the input does not show."""

    def has(self, *options: ToolOption | None) -> bool:
        """Return whether one of the options is in a place where its tool looks for it."""
        return any(
            (MANIFEST in each.places and _states(self.manifest, each))
            or (LIVE in each.places and self.is_live(each))
            for each in filter(None, options)
        )

    def overrides(self, option: ToolOption) -> bool:
        """Return whether the object gives a sync option another value, such as `Prune=true`."""
        start = option.word.partition("=")[0] + "="
        for item in filter(None, (self.stored, self.last)):
            for word in option.words(item.metadata):
                other = replace(option, word=word)
                if word.startswith(start) and other != option and _owns(item, other):
                    return True
        return False

    def is_live(self, option: ToolOption) -> bool:
        """Return whether the object in the cluster has an option."""
        stored = self.stored
        last = self.last
        if stored is None:
            return _owns(last, option)
        if _owns(stored, option):
            return True
        if option.key in stored.metadata.annotations or self.cluster.original_as_read(stored):
            return False
        saved = saved_owners(stored)
        if saved.options is not None:
            return option.code in saved.options
        if last and option.key in last.metadata.annotations:
            return _owns(last, option)
        # Older snapshots have two flags instead, which a label has set too.
        if option.key in stored.metadata.labels:
            return False
        if option == saved.deploy_tool.prune_last:
            return saved.pruned_last
        is_keep = str(option) in map(str, saved.deploy_tool.keep)
        return saved.kept and is_keep and option not in saved.deploy_tool.ignore


def _states(item: Object | None, option: ToolOption) -> bool:
    return item is not None and option.is_in(item.metadata)


def _owns(item: Object | None, option: ToolOption) -> bool:
    return item is not None and _states(item, option) and not option.is_inherited(item.metadata)
