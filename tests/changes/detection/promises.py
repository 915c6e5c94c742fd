"""Joins the commands of an option with the script that it is for."""

from tests.lines import fix_result


def with_option(script, fix):
    """Return both as one script; None if a person has to make a part of the option."""
    lines, is_made = [], False
    for step in fix["steps"]:
        if step["message"] == "make the change":
            lines.append(script)
            is_made = True
        elif lines and not step["command"] and step["code"] == fix["steps"][0]["code"]:
            continue  # the same edit of a further workload, which its operator's resource needs
        elif not step["command"].startswith("kubectl "):
            return None
        else:
            lines += filter(None, (step["prerequisite"], step["command"]))
    return "\n".join(lines if is_made else [*lines, script])


def promised_risk(report, fix):
    """Return the code and the workload of the risk that an option says it removes."""
    risks = [risk for risk in report["assessment"]["risks"] if risk["workload"]]
    names = ["{namespace}/{name}".format(**risk["workload"]) for risk in risks]
    place = next((at for at, name in enumerate(names) if f" {name} " in fix_result(fix)), 0)
    return risks[place]["code"], names[place]
