"""The law that a short screen has all the harm of the outcomes that it shows.

The harm is read from the typed values of the JSON report, and never from its rows or sentences.
"""

import json
import re
from collections.abc import Iterator
from typing import Any, NamedTuple

from kschedx.output.render.text.page import PIPE_WIDTH
from tests.questions import QUESTIONS, answer_to, ask
from tests.screens import TABLE_LINE, Screen, flat

Json = dict[str, Any]

_SIGNS = {
    "eviction": r"evict|preempt",
    "move": r"",
    "no return": r"Pending|no running pod|come back|without a node|ends with|has started",
    "budget": r"breaks? PodDisruptionBudget",
    "dip": r"Ready|(is|are|may be) down",
    "loss": r"Ready|come back|no running pod",
    "displaced": r"Pending|no running pod|without a node|has started",
    "data": r"data",
}
"""The kinds of harm, each with the words of which a statement on it has one."""
_REST = r"(\d+) (?:more|other workloads|workloads|evicted pods)\b"
_IN_WORDS = {
    0: "no|down|not come back",
    1: r"a pod|only pod|(?<=evicts )pod|(?<=perhaps )pod",
    2: "both",
}
_ROW = re.compile(r" +(?:(Harm|Preemption)|[A-Z][a-z]+(?: [a-z]+)?)  +(?=\S)")


class Harm(NamedTuple):
    """What one workload, pod, budget or claim suffers."""

    kind: str
    name: str
    numbers: tuple[int, ...] = ()
    """The numbers of pods, of which a statement must have one, such as its own or the total."""

    def is_in(self, statement: str) -> bool:
        words = {*re.findall(r"[\w.-]*\w", statement)}
        words |= {word.rsplit("-", cut)[0] for word in words for cut in (1, 2)}  # of its pods
        names = {self.name.rpartition("/")[2].rsplit("-", cut)[0] for cut in range(3)}
        names = names if "/" in self.name else {self.name}  # a pod may be named by its workload
        numbers = (f"{n}|{_IN_WORDS.get(n, n)}" for n in self.numbers)
        has_number = re.search(
            rf"(?<![\w-])(?<!of )(?<!from )(?<!of the )(?:{'|'.join(numbers)})\b", statement
        )
        return bool(names & words and (has_number or not self.numbers))


def unsaid_harm(report: Json, screen: str) -> list[Harm]:
    """Return the harm in a report that its short screen neither names nor counts."""
    head, *blocks = re.split(r"(?m)^  (\d+)\. ", screen)
    above = [flat(head.split("\n\n")[0]), *_harm_rows(head), *_table_statements(head)]
    above += _victim_statements(report, head)
    unsaid = [*_unsaid([*_own_harm(report)], above), *_wrong_lines(report, head)]
    for number, block in zip(blocks[::2], blocks[1::2], strict=True):
        # What also happens without the fix, or is worse without it, stands above the fixes.
        harms = [*_harm_of_fix(fixes_of(report)[int(number) - 1])]
        harms = [harm for harm in harms if not _is_worse_in(above, harm)]
        unsaid += _unsaid(harms, [*_harm_rows(block), *above])
    in_short = [row["fix"] for row in report.get("overview", ()) if row["fix"]]
    for fix in (*in_short, *(report.get("creationFixes") or {}).get("items", ())):
        if f"Fix {fix['action']}".lower() in flat(screen).lower():
            unsaid += _unsaid([*_harm_of_fix(fix)], _harm_rows(screen))
    return unsaid


def shown_answer(name: str) -> tuple[Json, str]:
    """Return the report and the short screen for one of QUESTIONS."""
    report, screen = json.loads(answer_to(name, "-o", "json").out), answer_to(name).out
    if report.get("overview") and "What to do" in screen and not fixes_of(report):
        # The screen has the full answer for the only cause, and JSON has only its first fix.
        target = report["overview"][0]["workloads"][0].lower().replace(" ", "/")
        report = json.loads(ask("why", target, *QUESTIONS[name][1:], "-o", "json").out)
    return report, screen


def fixes_of(report: Json) -> list[Json]:
    """Return the fixes of a report, in the order of their numbers."""
    parts = (*report.get("admissions", ()), *report.get("explanations", [report]))
    found = filter(None, (*(each.get("fixes") for each in parts), report.get("creationFixes")))
    return [fix for each in found for fix in (each if isinstance(each, list) else each["items"])]


def _is_worse_in(statements: list[str], harm: Harm) -> bool:
    if harm.kind not in ("dip", "loss") or not harm.numbers[0]:
        return False
    worse = harm._replace(numbers=tuple(range(harm.numbers[0])))
    return any(worse.is_in(each) for each in statements if re.search(_SIGNS["dip"], each))


def _harm_rows(text: str) -> list[str]:
    """Return the text of each Harm and Preemption row, on one line."""
    rows, is_harm, column, previous = [], False, 0, ""
    for line in text.splitlines():
        if row := _ROW.match(line):
            is_harm, column, previous = bool(row[1]), row.end(), ""
        elif line[:column].strip() or not line:
            is_harm = False
        if is_harm and len(f"{previous} {line[column:].split()[0]}") > PIPE_WIDTH and previous:
            rows[-1] += f" {line[column:]}"
        elif is_harm:
            rows.append(line[column:])
        previous = line
    return rows


def _table(text: str) -> dict[str, list[str]]:
    """Return the three numbers of each line in the table of effects."""
    return {name.split()[-1]: rest.split()[:3] for name, rest in TABLE_LINE.findall(text)}


def _table_statements(text: str) -> Iterator[str]:
    """Yield the lines of the table of effects as statements, and the sentences below it."""
    for name, (_, lowest, after) in _table(text).items():
        yield f"{name} is down to {lowest.split('-')[0]}"
        yield f"{name} keeps {after.split('-')[0]} that are Ready"
    for name, rest in TABLE_LINE.findall(text):
        now, _, after = rest.split()[:3]
        if "preempted, stays down" in rest and after == "0":
            yield f"{name.split()[-1]} has {now} preempted, and no running pod"
    for count in re.findall(
        r"(\d+) more workloads? (?:may end|ends?|is down|are down|may be down)", flat(text)
    ):
        yield f"{count} more are not Ready"


def _victim_statements(report: Json, text: str) -> Iterator[str]:
    """Yield the table of victims as statements on workloads, and the sentences below it."""
    shown = Screen.of(text).victims
    if not shown:
        return
    total = re.search(r"\d+(?= pods? (is|are) evicted)", flat(text))
    in_all = f"among {total[0] if total else len(report['victimTable']['pods'])}"
    lines_by_workload: dict[str, list[str]] = {}
    for pod in report["victimTable"]["pods"]:
        if line := shown.get(pod["pod"]):
            line = re.sub("is gone for good|its Job fails", "does not come back", line)
            lines_by_workload.setdefault(pod["workload"]["name"], []).append(line)
    for name, lines in lines_by_workload.items():
        signs = re.findall("Pending|not come back", " ".join(lines))
        yield f"evicts {len(lines)} of {name}, {in_all}: {' '.join(signs)}"
    table = flat(text.partition("  EVICTED ")[2].partition("\n\n")[0])
    for sentence in re.findall(r"\d+ more pods of .*?\.(?: |$)|Chance picks .*", table):
        yield f"evicts, {in_all}: {sentence}"


def _wrong_lines(report: Json, text: str) -> Iterator[Harm]:
    """Yield the lines of the table whose numbers are not those of an effect in the report."""

    def cell(counts: Json) -> str:
        return "-".join(map(str, sorted({counts["min"], counts["max"]})))

    effects = report.get("effects", ())
    known = [
        (_key(each["workload"]), [str(each["before"]), cell(each["lowest"]), cell(each["after"])])
        for each in effects
    ]
    lines = _table(text).items() if effects else ()
    yield from (Harm("wrong line", line[0]) for line in lines if line not in known)


def _unsaid(harms: list[Harm], statements: list[str]) -> Iterator[Harm]:
    for kind, signs in _SIGNS.items():
        about = [each for each in statements if re.search(signs, each)]
        left = [h for h in harms if h.kind == kind and not any(map(h.is_in, about))]
        counted = sum(int(count) for each in about for count in re.findall(_REST, each))
        if len({harm.name for harm in left}) > counted:
            yield from left


def _own_harm(report: Json) -> Iterator[Harm]:
    """Yield the harm of waiting, of a preemption, of a rollout or of a drain."""
    if report["kind"] == "WhyReport" and (report["asked"] or not report["overview"]):
        for each in report["admissions"][:1]:
            yield from (Harm("eviction", _name(e["name"])) for e in each["evicts"])
        for each in report["explanations"][:1]:
            yield from _preemptions(each["waitingOutcome"])
    elif report["kind"] == "PreemptReport":
        yield from _preemptions(report["outcome"])
        yield from (Harm("eviction", _key(each["pod"])) for each in _dry_run_victims(report))
    elif report["kind"] == "RolloutReport":
        outcome = report["worst"]["workloadOutcome"]
        yield from _dip(outcome)
        yield from _harm_of_effects(report["effects"], subject=outcome["workload"])
    elif report["kind"] == "DrainReport":
        yield from _harm_of_effects(report["effects"])
        yield from (Harm("data", _name(key)) for key in report["worst"]["lostClaims"])


def _dry_run_victims(report: Json) -> list[Json]:
    return report["evicted"] if report["enabled"] and not report["outcome"] else []


def _name(text: str) -> str:
    """Return the last part of a text such as "Job ml/low"."""
    return re.split("[ /]", text)[-1]


def _key(reference: Json) -> str:
    return f"{reference['namespace']}/{reference['name']}"


def _harm_of_fix(fix: Json) -> Iterator[Harm]:
    for effect in fix["effects"]:  # the drops in the rollouts that the fix starts
        lowest, expected = effect["lowest"]["min"], min(effect["before"], effect["wanted"])
        if not effect["disruptions"] and lowest < expected <= effect["after"]["min"]:
            yield Harm("dip", effect["workload"]["name"], (lowest,))
    if (outcome := fix["outcome"]) is None:
        yield from (Harm("eviction", key) for key in fix["evicts"])
    elif queue := outcome["queue"]:
        yield from (Harm("eviction", _name(job)) for job in queue["evicted"])
    elif drain := outcome["drain"]:
        yield from _harm_of_effects(fix["effects"])
        yield from (Harm("data", key) for key in (*drain["lostData"], *drain["lostClaims"]))
        yield from _preemptions(outcome)
    else:
        yield from _harm_of_outcome(outcome)


def _dip(outcome: Json) -> Iterator[Harm]:
    if outcome["lowestReady"] < min(outcome["readyBefore"], outcome["wanted"]):
        yield Harm("dip", outcome["workload"]["name"], (outcome["lowestReady"],))


def _harm_of_outcome(outcome: Json) -> Iterator[Harm]:
    yield from _dip(outcome)
    yield from (Harm("displaced", key) for key in outcome["displaced"])
    yield from (Harm("move", e["workload"]["name"]) for e in outcome["evictions"] if e["isMove"])
    yield from _preemptions(outcome)


def _preemptions(outcome: Json | None) -> Iterator[Harm]:
    if outcome is None:
        return
    evictions = [each for each in outcome["evictions"] if not each["isMove"]]
    total = sum(len(each["pods"]) for each in evictions)
    varying = outcome["harmRange"] or {"losses": (), "most": total, "budgetsAtRisk": ()}
    most = {each["workload"]["name"]: each["most"] for each in varying["losses"]}
    # A rollout replaces its own pods anyway, and the dip says what that costs.
    own = outcome["workload"]["name"] if outcome["replacesPods"] and not outcome["drain"] else ""
    spared = most.pop(own, sum(len(e["pods"]) for e in evictions if e["workload"]["name"] == own))
    totals = range(varying["most"] - spared, varying["most"] + 1)
    for each in (each for each in evictions if each["workload"]["name"] != own):
        name, count = each["workload"]["name"], len(each["pods"])
        yield Harm("eviction", name, (most.pop(name, count), *totals))
        if each["returning"] is not None and each["returning"] < count:
            yield Harm("no return", name)
    yield from (Harm("eviction", name) for name in most)
    for key in {*outcome["brokenBudgets"], *varying["budgetsAtRisk"]}:
        yield Harm("budget", _name(key))


def _harm_of_effects(effects: list[Json], subject: Json | None = None) -> Iterator[Harm]:
    """Yield who ends with fewer pods, or has none for a time. Any drain causes smaller dips."""
    for each in effects:
        name, expected = each["workload"]["name"], min(each["before"], each["wanted"])
        if not each["disruptions"] or each["workload"] == subject:
            continue
        if each["after"]["min"] < expected:
            yield Harm("loss", name, (each["after"]["min"],))
        elif expected and not each["lowest"]["min"]:
            yield Harm("dip", name, (0,))


_CLAIMS = {
    r"NAME (?:ends|would end|may end) with (\d+)(?: to \d+)? of \d+ pods Ready": "after",
    r"NAME (?:ends|would end|may end) with (no) Ready pod": "after",
    r"NAME (?:would|may) be (down)\b(?! for| while)": "after",
    r"NAME (?:is|may be) (down) (?:for about|while)": "lowest",
    r"NAME (?:would|may) have (no) Ready pod for": "lowest",
    r"NAME would complete[^.]*, with at least (\d+) of \d+ pods Ready": "lowest",
    r"NAME (?:drops|may drop) from \d+ to (\d+) Ready pod": "lowest",
}
"""What a card can say of a workload's Ready pods, and the field of its effect that this states."""


def contradictions(report: Json, screen: str) -> list[str]:
    """Return what a card says above its fixes of Ready pods, and the report's effects deny."""
    head = screen.split("\nWhat to do")[0]
    text = re.sub(r"if you only unblock the drain, .*", "", flat(head))
    found = [each.name for each in _wrong_lines(report, head)]
    for effect in report.get("effects", ()):
        name = rf"(?<![\w/-])(?:{effect['workload']['namespace']}/)?{effect['workload']['name']}"
        for pattern, field in _CLAIMS.items():
            claims = re.finditer(pattern.replace("NAME", name), text)
            found += (c[0] for c in claims if _number(c[1]) != effect[field]["min"])
        kept = re.search(r"with (\d+) pods? Ready throughout", text)
        is_subject = effect["workload"] == report.get("workload")
        if kept and is_subject and int(kept[1]) > effect["lowest"]["min"]:
            found.append(kept[0])
    return found


def _number(word: str) -> int:
    return int(word) if word.isdigit() else 0
