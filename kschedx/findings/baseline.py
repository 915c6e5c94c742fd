"""Reads and writes baseline files, which list the findings of `check` that the user has accepted.

`kschedx check --write-baseline FILE` records the problems that the manifests have today, so that CI
fails only for new ones. An accepted finding is reported again only if it gets worse: if its
`amount`, such as the number of pods without a node, grows.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.findings.findings import Finding
from kschedx.model.api.meta import Object
from kschedx.model.cluster.wording.references import ObjectName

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
    """Return the accepted findings of a baseline file. Raises KschedxError if it is invalid.

    `value` is the parsed content of the file, and `name` is its name for error messages.
    """
    if not isinstance(value, dict) or value.get("kind") != KIND:
        raise _invalid_baseline(name, f"not a {KIND}")
    accepted = value.get("accepted")
    if not isinstance(accepted, list):
        raise _invalid_baseline(name, "it has no list of accepted findings")
    return [_parse_entry(entry, name, index) for index, entry in enumerate(accepted)]


def with_current_names(
    accepted: Sequence[Finding], findings: Sequence[Finding], items: Iterable[Object]
) -> Iterator[Finding]:
    """Yield the `accepted` findings, with the current name of each object that has a generateName.

    kschedx names such an object by its prefix and an invented number, which may have changed since
    the baseline was written. `findings` are the current findings, and `items` the objects of the
    manifests. One entry of the baseline still accepts only one finding.
    """
    prefixes = {ObjectName.of(item): item.metadata.generate_name for item in items}
    accepted_keys = {entry.key for entry in accepted}
    current_keys = {finding.key for finding in findings}
    unmatched = [
        finding
        for finding in findings
        if prefixes.get(finding.object) and finding.key not in accepted_keys
    ]
    for entry in accepted:
        if entry.key in current_keys:
            yield entry
            continue
        for candidate in unmatched:
            renamed = replace(entry, object=replace(entry.object, name=candidate.object.name))
            pattern = re.escape(prefixes[candidate.object]) + "[0-9]*"
            if renamed.key == candidate.key and re.fullmatch(pattern, entry.object.name):
                unmatched.remove(candidate)
                yield renamed
                break
        else:
            yield entry


def _parse_entry(entry: Any, name: str, index: int) -> Finding:
    """Parse `accepted[index]` of the file `name` into a finding without any text."""
    if not isinstance(entry, dict):
        raise _invalid_baseline(name, f"accepted[{index}] is not an object")
    texts = {key: entry.get(key, "") for key in ("rule", "kind", "namespace", "name", "about")}
    for field, text in texts.items():
        if not isinstance(text, str):
            raise _invalid_baseline(name, f"accepted[{index}].{field} is not a string")
    amount = entry.get("amount", 1)
    if not isinstance(amount, int) or isinstance(amount, bool):
        raise _invalid_baseline(name, f"accepted[{index}].amount is not an integer")
    object_name = ObjectName(texts["kind"], texts["namespace"], texts["name"])
    return Finding(object_name, "", rule=texts["rule"], about=texts["about"], amount=amount)


def _invalid_baseline(name: str, problem: str) -> KschedxError:
    return KschedxError(
        "not-a-baseline",
        f"{name}: {problem}",
        hint="kschedx check ... --write-baseline FILE writes one",
    )
