"""Baseline files, which list the findings that the user has accepted.

An accepted finding is reported again only if it gets worse.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.findings.findings import Finding
from kschedx.model.api.meta import Object
from kschedx.model.cluster.references import ObjectName

API_VERSION: Final = "kschedx.io/v1"
KIND: Final = "CheckBaseline"


def to_document(findings: Iterable[Finding]) -> dict[str, Any]:
    """Return the content of a baseline file that accepts these findings.

    Messages and positions in files are left out.
    """
    return {
        "apiVersion": API_VERSION,
        "kind": KIND,
        "accepted": [
            {
                "rule": finding.rule,
                "kind": finding.object.kind,
                "namespace": finding.object.namespace,
                "name": finding.object.name,
                "about": finding.about,
                "amount": finding.amount,
            }
            for finding in sorted(findings, key=lambda f: f.key)
        ],
    }


def read(value: Any, name: str) -> list[Finding]:
    """Return the accepted findings of a baseline file. Raises KschedxError if it is invalid."""
    if not isinstance(value, dict) or value.get("kind") != KIND:
        raise _wrong(name, f"not a {KIND}")
    accepted = value.get("accepted")
    if not isinstance(accepted, list):
        raise _wrong(name, "it has no list of accepted findings")
    found = [_finding(entry, name, index) for index, entry in enumerate(accepted)]
    # Older baselines accept a Service without endpoints as a doubt.
    return found + [replace(each, rule="no-endpoints") for each in found if each.about == "traffic"]


def with_current_names(
    accepted: Sequence[Finding], findings: Sequence[Finding], items: Iterable[Object]
) -> Iterator[Finding]:
    """Yield the accepted findings, with the current number for each object with a generateName.

    That number is invented, so it may have changed. One entry still accepts only one finding.
    """
    prefixes = {ObjectName.of(item): item.metadata.generate_name for item in items}
    keys = {entry.key for entry in accepted}
    others = [
        finding for finding in findings if prefixes.get(finding.object) and finding.key not in keys
    ]
    current = {finding.key for finding in findings}
    for entry in accepted:
        for candidate in () if entry.key in current else others:
            renamed = replace(entry, object=replace(entry.object, name=candidate.object.name))
            pattern = re.escape(prefixes[candidate.object]) + "[0-9]*"
            if renamed.key == candidate.key and re.fullmatch(pattern, entry.object.name):
                others.remove(candidate)
                yield renamed
                break
        else:
            yield entry


def _finding(entry: Any, name: str, index: int) -> Finding:
    if not isinstance(entry, dict):
        raise _wrong(name, f"accepted[{index}] is not an object")
    texts = {key: entry.get(key, "") for key in ("rule", "kind", "namespace", "name", "about")}
    for field, text in texts.items():
        if not isinstance(text, str):
            raise _wrong(name, f"accepted[{index}].{field} is not a string")
    amount = entry.get("amount", 1)
    if not isinstance(amount, int) or isinstance(amount, bool):
        raise _wrong(name, f"accepted[{index}].amount is not an integer")
    shown = ObjectName(texts["kind"], texts["namespace"], texts["name"])
    return Finding(shown, "", rule=texts["rule"], about=texts["about"], amount=amount)


def _wrong(name: str, what: str) -> KschedxError:
    return KschedxError(
        "not-a-baseline",
        f"{name}: {what}",
        hint="kschedx check ... --write-baseline FILE writes one",
    )
