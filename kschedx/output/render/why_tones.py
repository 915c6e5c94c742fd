"""The colours in which `kschedx why --node` shows the result of each scheduler plugin.

The values are "tones", which both the text and the HTML output map to colours: "right" is good,
"wrong" is bad, "waits" is undecided and "quiet" is less important.

This is separate from the module `tones`, so that `why` need not import the reports of all commands.
"""

from typing import Final

from kschedx.output.reports.node_results import RuleResult

BY_RULE_RESULT: Final = {
    RuleResult.PASSES: "right",
    RuleResult.REJECTS: "wrong",
    RuleResult.NOT_CHECKED: "waits",
    RuleResult.NOT_NEEDED: "quiet",
}
