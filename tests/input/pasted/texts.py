"""Short pasted texts, and the answer of `why` to them."""

from tests.questions import ask
from tests.screens import flat


def why(folder, text, *options):
    file = folder / "paste.txt"
    file.write_text(text)
    return flat(ask("why", "-f", str(file), *options).out)


def events(*rows):
    lines = [f"5m          Warning   FailedScheduling   pod/{pod:14} {text}" for pod, text in rows]
    header = "LAST SEEN   TYPE      REASON             OBJECT             MESSAGE"
    return "\n".join(("$ kubectl get events -n ci", header, *lines, ""))


def nodes(*statuses):
    lines = [f"n{i}     {state:26} <none>   20d   v1.33.2" for i, state in enumerate(statuses, 1)]
    header = "NAME   STATUS                     ROLES    AGE   VERSION"
    return "\n".join(("$ kubectl get nodes", header, *lines, ""))
