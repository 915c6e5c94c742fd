"""Commands that print a page, and a parser for it."""

from html.parser import HTMLParser
from pathlib import Path
from typing import Final

HOSTILE: Final = Path(__file__).parents[2] / "fixtures" / "hostile"
COMMANDS: Final = {
    "one pod": "why prod/api-7 -f example:pending",
    "one pod on one node": "why prod/api-7 --node worker-2 -f example:pending",
    "a workload": "why sts/api -n prod -f example:pending",
    "all Pending pods": "why -f example:pending",
    "an unbound claim": "why db-1 -f example:volumes",
    "preemption": "preempt prod/api-7 -f example:pending",
    "a rollout": "simulate-upgrade sts/db -f example:upgrade",
    "all rollouts": "simulate-upgrade --all -f example:upgrade",
    "a drain": "simulate-drain worker-1 --ignore-daemonsets --delete-emptydir-data "
    "-f example:pending",
    "a script": "try -f example:upgrade --complete 'kubectl delete node worker-1'",
    "each failure": "simulate-failure --each node -f example:shop",
    "hostile names": f"why -f {HOSTILE / 'markup.json'}",
    "hostile manifests": f"check {HOSTILE / 'markup-manifests.json'} "
    f"-f {HOSTILE / 'markup-node.json'}",
}
VOID: Final = {"input", "line", "meta", "rect"}


class Parsed(HTMLParser):
    """Elements, attributes and text; fails if an element is not closed."""

    def __init__(self, page: str) -> None:
        super().__init__()
        self.open: list[str] = []
        self.elements: list[str] = []
        self.attributes: dict[str, set[str]] = {}
        self.inside: dict[str, str] = {}
        self.text = ""
        self.feed(page)
        self.close()

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.elements.append(tag)
        for name, value in attrs:
            self.attributes.setdefault(name, set()).add(value or "")
        if tag not in VOID:
            self.open.append(tag)

    def handle_startendtag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        assert tag in VOID
        self.handle_starttag(tag, attrs)

    def handle_endtag(self, tag: str) -> None:
        assert self.open.pop() == tag

    def handle_data(self, data: str) -> None:
        if self.open and self.open[-1] in ("script", "style"):
            self.inside[self.open[-1]] = data
        else:
            self.text += data
