"""Every command of every answer is a `CommandLine`, and gets the options that select the cluster.

A plain string would not get them, and would then act on the user's current context.
"""

import re
from unittest import mock

import pytest

from kschedx.advice.edits.edit import Step
from kschedx.advice.fix import Fix
from kschedx.cli.arguments.options import Sources
from kschedx.cli.sources.live_cluster import add_cluster_options
from kschedx.model.cluster.wording.command_line import CommandLine
from kschedx.output.reports.printable import printable_report, replace_parts
from kschedx.rows.row import Label, Row
from tests.questions import QUESTIONS, ask, shared_work

WITHOUT_CONTEXT = re.compile(
    r"(^|[&|;] |while |do )"
    r"(kubectl (?!--context=)|helm (?!--kube-context=)|kschedx [\w-]+( (?!--context=)|$))"
)


def report_of(name):
    target = "kschedx.output.reports.printable.printable_report"
    with shared_work(name), mock.patch(target, side_effect=printable_report) as printing:
        ask(*QUESTIONS[name])
    return [call.args[0] for call in printing.call_args_list]


def parts_of(report, kind):
    parts = []
    replace_parts(report, kind, lambda part: parts.append(part) or part)
    return parts


def commands_of(report):
    rows = [*parts_of(report, Row), *(row for fix in parts_of(report, Fix) for row in fix.rows)]
    commands = [line for row in rows if row.label in (Label.RUN, Label.CHECK) for line in row.lines]
    for step in parts_of(report, Step):
        commands += step.command, step.combined_command, step.prerequisite, step.confirm_command
    return commands


@pytest.mark.parametrize("name", QUESTIONS)
def test_every_command_is_a_value_that_gets_the_context(name):
    report = add_cluster_options(report_of(name), Sources(context="prod"))

    commands = commands_of(report)

    assert [line for line in commands if not isinstance(line, CommandLine)] == []
    assert [line for line in commands if WITHOUT_CONTEXT.search(line)] == []


def test_row_with_a_plain_string_is_not_printed_without_the_context():
    row = Row(Label.RUN, "", ("kubectl delete pod web",))

    with pytest.raises(TypeError, match="no CommandLine"):
        add_cluster_options(row, Sources(context="prod"))
