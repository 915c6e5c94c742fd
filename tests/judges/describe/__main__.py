"""Judges the answers from text: `python -m tests.judges.describe FOLDER [options]`.

FOLDER keeps the records, so that a later run needs no control plane.
"""

import argparse
import json
import sys
from collections import Counter
from collections.abc import Iterator
from itertools import islice
from pathlib import Path

from kschedx.input.pasted.scraps import Scanner
from tests.judges.describe.compare import (
    SAME,
    WORK,
    WRONG,
    Raw,
    Result,
    answer,
    excerpt,
    followed_fixes,
    records,
    verdict,
)
from tests.judges.describe.cuts import cut_faults
from tests.judges.describe.disturb import LOSSLESS, LOSSY
from tests.judges.describe.hidden import deciding_field
from tests.judges.describe.record import as_question, generated_cases, record_all, report_cases
from tests.judges.describe.scaled import scaled_cases

_HAVE_FIX = "have a fix"


def verdicts(record: Raw, options: argparse.Namespace) -> Iterator[tuple[str, str, str]]:
    """Yield the form of the text, the verdict and the diagnoses, for each form."""
    for _, faults in cut_faults(record, options.seed, options.cuts) if options.cuts else ():
        yield "cuts", WRONG if faults else "true", "; ".join(faults)
    args = record["args"]
    whole = answer(args, json.dumps(record["cluster"]))
    for kubectl, texts in record["texts"].items():
        text = texts["describe"]
        plain = answer(args, text, fixes=options.fixes)
        yield f"{kubectl}, all kinds", *(found := verdict(whole, plain))
        if options.hidden and found[0] != SAME:
            is_old = kubectl in ("kubectl-oldest", "1.17.2")
            yield (
                f"{kubectl}, others",
                deciding_field(record, whole, plain, is_old=is_old),
                found[1],
            )
        for pod in [key for key in whole.codes if " " not in key][:1]:
            short = answer(["why", f"pod/{pod}"], excerpt(text, [pod]), fixes=options.fixes)
            right = whole._replace(codes={pod: whole.codes[pod]})
            yield f"{kubectl}, pod and nodes", *verdict(right, short)
            yield from fix_verdicts(record, f"{kubectl}, pod and nodes", short)
        yield from fix_verdicts(record, f"{kubectl}, all kinds", plain)
        yield from disturbed_verdicts(plain) if options.disturbed else ()


def fix_verdicts(record: Raw, form: str, text: Result) -> Iterator[tuple[str, str, str]]:
    """Yield what each fix does on the whole cluster. Count the clusters that get one."""
    found = list(followed_fixes(record, text))
    for kind, result, said in found:
        yield f"{form}, {kind}", result, said
    if any(kind == "fixes" for kind, _, _ in found):
        yield f"{form}, clusters", _HAVE_FIX, ""


def disturbed_verdicts(plain: Result) -> Iterator[tuple[str, str, str]]:
    """Yield the verdict for each way in which people paste a text."""
    args, text = plain.question
    read = _scraps(text)
    for name, change in (LOSSLESS | LOSSY).items():
        if _scraps(changed := change(text)) == read:  # saves time: the rest gets the same input
            yield name, SAME, ""
            continue
        disturbed = answer(args, changed)
        result, codes = verdict(plain, disturbed)
        # Only damage that the answer names excuses another diagnosis, however true.
        is_named = name in LOSSY and "; some of it " in disturbed.error
        yield name, result if result == SAME or is_named else WRONG, codes


def _scraps(text: str) -> list[object]:
    return [
        (scrap.form, scrap.command.namespace, scrap.drafts, scrap.events)
        for scrap in Scanner(text).scraps()
    ]


def main() -> int:
    """Exit status 1 if an answer is wrong."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--record", type=Path, metavar="BINARIES", help="of the control plane")
    parser.add_argument(
        "--kubectl", type=Path, action="append", default=[], help="PREFIX/bin/kubectl"
    )
    parser.add_argument("--count", type=int, default=0, help="generated clusters; 0: report cases")
    parser.add_argument("--seed", default="1")
    parser.add_argument("--scaled", action="store_true", help="generate pods with running replicas")
    parser.add_argument("--disturbed", action="store_true", help="also as people paste it")
    parser.add_argument("--cuts", type=int, default=0, help="so many pieces of each text")
    parser.add_argument("--hidden", action="store_true", help="find out why a diagnosis differs")
    parser.add_argument("--all", action="store_true", help="list the cases that differ or fail")
    parser.add_argument("--fixes", action="store_true", help="follow them on the whole cluster")
    parser.add_argument(
        "--slice", default="1/1", help="such as 2/5: the second of every five records"
    )
    options = parser.parse_args()
    if options.record:
        kubectls = {path.parents[1].name: path for path in options.kubectl}
        drawn = (scaled_cases if options.scaled else generated_cases)(options.seed)
        cases = map(as_question, drawn) if options.count else report_cases()
        record_all(options.record, kubectls, options.folder, cases, options.count)
    counts = Counter[tuple[str, str]]()
    first, step = map(int, options.slice.split("/"))
    for record in islice(records(options.folder), first - 1, None, step):
        for form, result, codes in verdicts(record, options):
            counts[form, result] += 1
            if result == WRONG or (options.all and result not in (SAME, WORK, _HAVE_FIX, "true")):
                sys.stdout.write(f"{record['id']}, {form}, {result}: {codes}\n")
    sys.stdout.writelines(f"{form}: {n} {result}\n" for (form, result), n in sorted(counts.items()))
    return int(any(result == WRONG for _, result in counts))


if __name__ == "__main__":
    raise SystemExit(main())
