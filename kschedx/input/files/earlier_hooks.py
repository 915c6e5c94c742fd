"""Puts a hook back into manifests in which a later one of the same name has replaced it.

A chart may have a pre-install Job and a post-install Job that are both named "migrate". Helm runs
both, but `Manifests` holds one object for each name. So the earlier hook is checked in a copy of
the manifests, in which it takes the place of the later one.
"""

from kschedx.base.record import replace
from kschedx.input.files.hooks import EarlierHook
from kschedx.input.files.manifests import Manifests, manifests_of


def manifests_of_hook(hook: EarlierHook) -> Manifests:
    """Return manifests that have only this hook."""
    _, namespace, _ = hook.key
    return manifests_of((), namespace, [hook.document])


def with_earlier_hook(manifests: Manifests, hook: EarlierHook) -> Manifests:
    """Return a copy of `manifests` with `hook` in place of the last manifest of its name."""
    alone = manifests_of_hook(hook)
    objects = manifests.all_objects.with_objects(alone.items)
    as_read = manifests.with_real_positions
    return replace(
        manifests,
        all_objects=replace(objects, sources={**objects.sources, **alone.all_objects.sources}),
        documents={**manifests.documents, **alone.documents},
        rendered_json_by_file={**manifests.rendered_json_by_file, **alone.rendered_json_by_file},
        with_real_positions=with_earlier_hook(as_read, hook) if as_read else None,
        earlier_hooks=(),
    )


def with_same_hook_as(manifests: Manifests, hook: EarlierHook) -> Manifests:
    """Return another version of the manifests with its own version of `hook`, if it has one."""
    for own in manifests.earlier_hooks:
        if (own.key, own.later_namesakes) == (hook.key, hook.later_namesakes):
            return with_earlier_hook(manifests, own)
    return manifests
