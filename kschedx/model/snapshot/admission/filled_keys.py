"""Recognizes a ConfigMap or Secret to which a controller adds keys that its manifest lacks.

A key that is missing from such a manifest proves nothing: a pod or a variable of Flux that needs
the key may well find it in the cluster.
"""

from collections.abc import Iterable
from typing import Any, Final

from kschedx.base.nested_values import items_at, text_at, value_at
from kschedx.model.snapshot.admission.requirements import data_keys_in

_WORDS_OF_FILLING_CONTROLLERS: Final = (
    "generat",  # secret-generator.v1.mittwald.de/autogenerate
    "inject",  # service.beta.openshift.io/inject-cabundle
    "reflect",  # reflector.v1.k8s.emberstack.com/reflects
    "replicat",  # replicator.v1.mittwald.de/replicate-from
    "secret",  # sealedsecrets.bitnami.com/patch
    "service-account",  # kubernetes.io/service-account.name
)
"""The words in the key of an annotation or a label that asks a controller to add keys."""


def may_get_more_keys(manifest: Any) -> bool:
    """Return whether a controller may add keys to the object of a manifest.

    That is assumed if the manifest has no keys at all, or has an annotation or label that asks for
    more.
    """
    if not data_keys_in(manifest):
        return True
    maps = (value_at(manifest, f"metadata.{field}") for field in ("annotations", "labels"))
    metadata_keys = (str(key) for keys in maps if isinstance(keys, dict) for key in keys)
    return any(word in key for key in metadata_keys for word in _WORDS_OF_FILLING_CONTROLLERS)


def keys_of_made_secret(maker: Any) -> list[str] | None:
    """Return the keys of the Secret that a resource makes; None if they are not known."""
    find_keys = {"ExternalSecret": _fetched_keys, "SealedSecret": _sealed_keys}
    return find_keys.get(text_at(maker, "kind"), lambda _: None)(maker)


def _fetched_keys(maker: Any) -> list[str] | None:
    """Upstream: external-secrets, docs/guides/ownership-deletion-policy.md."""
    owns_secret = text_at(maker, "spec.target.creationPolicy") in ("", "Owner")
    may_add_keys = value_at(maker, "spec.dataFrom") or value_at(maker, "spec.target.template")
    keys = [text_at(item, "secretKey") for item in items_at(maker, "spec.data")]
    return keys if keys and all(keys) and owns_secret and not may_add_keys else None


def _sealed_keys(maker: Any) -> list[str] | None:
    """Upstream: bitnami-labs/sealed-secrets, README, "Patching existing secrets"."""
    sealed = value_at(maker, "spec.encryptedData")
    if not (sealed and isinstance(sealed, dict)):
        return None
    metadata = (value_at(maker, path) for path in ("metadata", "spec.template.metadata"))
    if any(text_at(each, ("annotations", "sealedsecrets.bitnami.com/patch")) for each in metadata):
        return None
    return [*map(str, sealed), *data_keys_in(value_at(maker, "spec.template"))]


def exported_keys(manifest: Any, neighbors: Iterable[Any]) -> tuple[str, ...]:
    """Return the keys that the FieldExports among `neighbors` write into a ConfigMap or Secret.

    A FieldExport of AWS Controllers for Kubernetes copies a field, such as the URL of a queue.
    """
    target = text_at(manifest, "kind").lower(), text_at(manifest, "metadata.name")
    return tuple(
        text_at(export, "spec.to.key")
        for export in neighbors
        if text_at(export, "apiVersion").startswith("services.k8s.aws/")
        and (text_at(export, "spec.to.kind"), text_at(export, "spec.to.name")) == target
    )
