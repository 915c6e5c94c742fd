"""After the printed commands of a simulated first fix, the same change no longer has its risk."""

from tests.advice.promises import script_to_try
from tests.recorded.change import report_in
from tests.recorded.corpus import for_all_changes


def certain_risks(report):
    risks = report["assessment"]["risks"]
    return [(risk["code"], risk.get("workload")) for risk in risks if risk["isCertain"]]


@for_all_changes(sample_size=2)
def test_the_commands_of_the_first_fix_remove_the_worst_risk(change, part):
    report = change.report(with_fixes=True) if change.content.words[0] == "try" else None
    if not (
        report and report["fixes"] and report["fixes"][0]["complete"] and certain_risks(report)
    ):
        return
    if not report["assessment"]["risks"][0]["isCertain"]:
        return  # the fix may be for another risk, which shows in more orders of events
    commands = script_to_try(report["fixes"][0])
    if not commands or "kubectl drain" in commands:
        return  # it edits the change itself, or needs a person or another program
    printed = change.answer("--fix", "1").out

    script = f"{printed}\n{change.content.script}"
    after = report_in(change.ask("--complete", "--no-fixes", "-o", "json", script=script))

    assert after is not None, script
    # With a doubt, `try` has not simulated all of the commands.
    assert after["assessment"]["doubts"] or certain_risks(report)[0] not in certain_risks(after)
