"""Translate in-tree volumes, such as `awsElasticBlockStore`, to the CSI volumes that replace them.

The scheduler treats such a volume as a volume of the corresponding CSI driver. That decides
towards which attachment limit the volume counts, and by which node label its zone is matched. This
module finds the volume's driver, its CSI volume handle and its translated node affinity.

Upstream: csi-translation-lib translate.go, plugins/*.go (v0.35.4); which plugins count as
migrated: plugins/nodevolumelimits/utils.go, plugins/volumebinding/binder.go (v1.35.4).
Differences: characters escaped with % in the URL of an EBS volume are not decoded.
"""

from collections.abc import Mapping
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, replace
from kschedx.model.api.pod import Volume
from kschedx.model.api.release import Release
from kschedx.model.api.selectors import IN, NodeSelectorRequirement, NodeSelectorTerm
from kschedx.model.api.storage import CSINode, PersistentVolume, PersistentVolumeSpec
from kschedx.model.cluster.scheduling.placement import (
    BETA_REGION,
    BETA_ZONE,
    REGION,
    ZONE,
    ZONE_SEPARATOR,
)

MIGRATED_PLUGINS: Final = "storage.alpha.kubernetes.io/migrated-plugins"
"""The CSINode annotation that lists the in-tree plugins migrated on the node."""
_UNSPECIFIED: Final = "UNSPECIFIED"
"""What upstream puts into the handle of a GCE disk for an unknown project or zone."""
_EBS_VOLUME: Final = lazy_compile(r"vol-[^/]*")


class TranslationError(ValueError):
    """An in-tree volume cannot be translated to a CSI volume. The message is upstream's."""


class InTreePlugin(Record):
    """An in-tree plugin that schedulers treat as migrated to a CSI driver."""

    name: str
    driver: str
    topology_key: str = ""
    """The node label that the CSI driver uses for zones.

    Empty if migration to CSI leaves a volume's node affinity unchanged.
    """


EBS: Final = InTreePlugin(
    "kubernetes.io/aws-ebs", "ebs.csi.aws.com", "topology.ebs.csi.aws.com/zone"
)
GCE_PD: Final = InTreePlugin(
    "kubernetes.io/gce-pd", "pd.csi.storage.gke.io", "topology.gke.io/zone"
)
CINDER: Final = InTreePlugin(
    "kubernetes.io/cinder", "cinder.csi.openstack.org", "topology.cinder.csi.openstack.org/zone"
)
AZURE_DISK: Final = InTreePlugin("kubernetes.io/azure-disk", "disk.csi.azure.com")
PORTWORX: Final = InTreePlugin("kubernetes.io/portworx-volume", "pxd.portworx.com")

IN_TREE_PLUGINS: Final = frozendict() | {
    plugin.name: plugin for plugin in (EBS, GCE_PD, CINDER, AZURE_DISK, PORTWORX)
}
NEVER_MIGRATED: Final = frozenset({"kubernetes.io/azure-file", "kubernetes.io/vsphere-volume"})
"""In-tree volume plugins whose volumes never count towards a CSI driver's volume limit.

Their volumes can still be translated to CSI volumes.
"""


def migrated_on(plugin: InTreePlugin, node: CSINode | None, release: Release) -> bool:
    """Return whether the in-tree plugin has migrated to its CSI driver on this node.

    Upstream: volumebinding isCSIMigrationOnForPlugin, isPluginMigratedToCSIOnNode.
    """
    if node is None or (plugin is PORTWORX and release.minor <= 30):
        return False
    return plugin.name in node.metadata.annotations.get(MIGRATED_PLUGINS, "").split(",")


def counts_as_csi(plugin: InTreePlugin, node: CSINode | None, release: Release) -> bool:
    """Return whether the plugin's volumes count towards its CSI driver's limit on this node.

    Upstream: nodevolumelimits isCSIMigrationOn.
    """
    if plugin is PORTWORX and release.minor <= 35:
        return migrated_on(plugin, node, release)
    return node is not None


def plugin_of(source: PersistentVolumeSpec | Volume) -> InTreePlugin | None:
    """Return the in-tree plugin of a PersistentVolume or inline volume, or None if it has none."""
    sources = (
        (EBS, source.aws_elastic_block_store),
        (GCE_PD, source.gce_persistent_disk),
        (CINDER, source.cinder),
        (AZURE_DISK, source.azure_disk),
        (PORTWORX, source.portworx_volume),
    )
    return next((plugin for plugin, disk in sources if disk is not None), None)


def _ebs_handle(volume_id: str) -> str:
    """Return the CSI handle for an EBS volume ID, such as "vol-1" for "aws://zone/vol-1".

    Upstream: KubernetesVolumeIDToEBSVolumeID.
    """
    prefix = "aws://"
    if not volume_id.startswith(prefix):
        return volume_id
    # Upstream parses the ID as a URL and takes its path, without the host, query and fragment.
    location = volume_id.removeprefix(prefix).partition("#")[0].partition("?")[0]
    name = location.partition("/")[2].strip("/")
    if _EBS_VOLUME.fullmatch(name) is None:
        raise TranslationError(
            "failed to translate Kubernetes ID to EBS Volume ID "
            f"Invalid format for AWS volume ({volume_id})"
        )
    return name


def _gce_region(zones: list[str]) -> str:
    """Return the GCE region that the zones lie in, such as "us-east1" for "us-east1-b".

    Upstream: gceGetRegionFromZones.
    """
    regions = set()
    for zone in zones:
        parts = zone.split("-")
        if len(parts) != 3:
            raise TranslationError(
                "failed to get region from zones: zone in unexpected format, expected: "
                f"{{locale}}-{{region}}-{{zone}}, got: {zone}"
            )
        regions.add("-".join(parts[:2]))
    if len(regions) != 1:
        # Upstream's message prints a Go map with empty values.
        listed = " ".join(f"{region}:{{}}" for region in sorted(regions))
        raise TranslationError(
            "failed to get region from zones: multiple or no regions gotten from zones, "
            f"got: map[{listed}]"
        )
    return regions.pop()


def _gce_handle(disk: str, zone_label: str) -> str:
    """Return the CSI handle of a GCE disk. A label with several zones means a regional disk."""
    zones = zone_label.split(ZONE_SEPARATOR)
    if len(zones) > 1:
        return f"projects/{_UNSPECIFIED}/regions/{_gce_region(zones)}/disks/{disk}"
    return f"projects/{_UNSPECIFIED}/zones/{zones[0] or _UNSPECIFIED}/disks/{disk}"


def _azure_handle(disk_uri: str, kind: str | None) -> str:
    if kind is not None and kind.lower() != "managed":
        raise TranslationError(f"kind({kind}) is not supported in csi migration")
    return disk_uri


def handle_of(source: PersistentVolumeSpec | Volume, labels: Mapping[str, str]) -> str:
    """Return the CSI volume handle of an in-tree volume, or "" for any other volume.

    Raises TranslationError where upstream cannot translate the volume.
    """
    if source.aws_elastic_block_store is not None:
        return _ebs_handle(source.aws_elastic_block_store.volume_id)
    if source.gce_persistent_disk is not None:
        zone = labels.get(BETA_ZONE) or labels.get(ZONE, "")
        return _gce_handle(source.gce_persistent_disk.pd_name, zone)
    if source.azure_disk is not None:
        return _azure_handle(source.azure_disk.disk_uri, source.azure_disk.kind)
    disk = source.cinder or source.portworx_volume
    return disk.volume_id if disk is not None else ""


def _rename_key(
    terms: tuple[NodeSelectorTerm, ...], old: str, new: str
) -> tuple[NodeSelectorTerm, ...]:
    """Return the terms with the label key `old` replaced by `new` in all `matchExpressions`."""
    renamed_terms = []
    for term in terms:
        expressions = tuple(
            replace(expression, key=new) if expression.key == old else expression
            for expression in term.match_expressions
        )
        renamed_terms.append(NodeSelectorTerm(expressions, term.match_fields))
    return tuple(renamed_terms)


def _has_values(terms: tuple[NodeSelectorTerm, ...], key: str) -> bool:
    """Return whether any term has an expression that lists values for the label `key`."""
    return any(
        expression.key == key and expression.values
        for term in terms
        for expression in term.match_expressions
    )


def _zone_key(volume: PersistentVolume, terms: tuple[NodeSelectorTerm, ...]) -> str:
    """Return the key of the zone label that the volume uses.

    This is either the current label key or its deprecated beta form. The volume's node affinity is
    checked first, then its labels. Upstream: getTopologyLabel.
    """
    keys = {expression.key for term in terms for expression in term.match_expressions}
    for used_keys in (keys, volume.labels):
        for key in (ZONE, BETA_ZONE):
            if key in used_keys:
                return key
    return ZONE


def driver_affinity(
    volume: PersistentVolume, plugin: InTreePlugin
) -> tuple[NodeSelectorTerm, ...] | None:
    """Return the volume's node affinity after CSI migration, or None if it has none.

    Migration replaces the standard zone label with the CSI driver's own topology label. Upstream:
    translateTopologyFromInTreeToCSI.
    """
    affinity = volume.spec.node_affinity
    required = affinity.required if affinity is not None else None
    terms = required.node_selector_terms if required is not None else ()
    if not plugin.topology_key:
        return terms if required is not None else None
    zone_key = _zone_key(volume, terms)
    if _has_values(terms, zone_key):
        terms = _rename_key(terms, zone_key, plugin.topology_key)
    else:
        # The affinity names no zones, so the zones in the volume's label are added to every term.
        label = volume.labels.get(zone_key, "")
        zones = sorted({zone.strip() for zone in label.split(ZONE_SEPARATOR)} - {""})
        if zones:
            in_zones = NodeSelectorRequirement(plugin.topology_key, IN, tuple(zones))
            terms = tuple(
                NodeSelectorTerm((*term.match_expressions, in_zones), term.match_fields)
                for term in terms or (NodeSelectorTerm(),)
            )
    # Along with the beta zone label, upstream also replaces the beta region label.
    if zone_key == BETA_ZONE and _has_values(terms, BETA_REGION):
        terms = _rename_key(terms, BETA_REGION, REGION)
    if not terms and required is None:
        return None
    return terms
