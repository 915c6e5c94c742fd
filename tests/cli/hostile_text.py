"""Text that would be a command to a terminal or a CI system."""

import re

BAD = (
    "\x1b]0;owned\x07\r\n::error::forged\n\u202egnp.exe $(touch owned); `id` | <script>"
    " ::add-mask::e ##[error]e ##vso[task.prependpath]e ##teamcity[buildStop]"
)
"""Steers a terminal, commands a CI server, reorders text, and runs code if a shell sees it."""
CI_COMMAND = re.compile(r"::error::forged|::add-mask|##\w*\[")
