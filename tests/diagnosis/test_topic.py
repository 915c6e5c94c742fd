"""The codes of topics, which agents read in the answers of `kschedx mcp`."""

from kschedx.diagnosis.topic import Topic

PROMISED = """
also assumed budgets could-go decided-by details differs drift error first ignored kubelet no-help
no-victims node nominated not-checked not-compared not-known not-replayed open phase preemption
reserved retry rollout room scheduler shortlist skipped stays still-rejected then tie tried victim
waits-for
"""


def test_no_code_of_a_topic_changes() -> None:
    assert set(PROMISED.split()) - {topic.code for topic in Topic} == set()
