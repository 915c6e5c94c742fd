"""The names of the fields in the schemas of Flux, Argo CD and kustomize."""

from pathlib import Path

from kschedx.input.files.settings_file import read_value

_WRITTEN = read_value(str(Path(__file__).with_name("schema_fields.yaml")))
SCHEMAS = {kind: names.split() for kind, names in _WRITTEN.items()}


def with_field(whole, path, value):
    """Add a field, in the first item of each list on the way. One that is set already stays."""
    key, _, rest = path.partition(".")
    if isinstance(whole, list):
        return [with_field(whole[0], path, value), *whole[1:]]
    if not isinstance(whole, dict) or (key in whole and not rest):
        return whole
    return {**whole, key: with_field(whole.get(key, {}), rest, value) if rest else value}
