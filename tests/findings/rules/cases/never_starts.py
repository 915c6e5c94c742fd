"""The cases of the rule never-starts, each with its expected findings."""

from tests.findings.rules.objects import TWO, Case
from tests.findings.sets import workload


def limited(memory: str) -> list[str]:
    return [workload("Deployment", "x", 1, "1", resources={"limits": {"memory": memory}})]


CASES: dict[str, Case] = {
    "thousandths of a byte": (
        TWO,
        limited("512m"),
        [
            (
                "never-starts",
                "Deployment prod/x",
                "a new pod of Deployment prod/x would not start: the memory limit of container "
                "main is 512m, and m means thousandths of a byte",
            )
        ],
    ),
    "megabytes": (TWO, limited("512M"), []),
    "a plausible number of bytes": (TWO, limited("536870912"), []),
    "no limit": (TWO, limited("0"), []),
}
