"""Hides credentials in the messages of kubelets, container runtimes and storage drivers.

kschedx quotes such messages from events and statuses, and users paste its answers into tickets and
CI logs. A failed mount may print "password=hunter2", for example, which becomes
"password=[hidden]". `without_credentials` first applies patterns for known forms, and then hides
long words that look random.
"""

import re
from functools import lru_cache
from typing import Final

from kschedx.base.addresses import HIDDEN, hide_in_addresses

_MAX_CHARACTERS: Final = 8192
"""Longer messages are cut at a space before this length, which bounds the time for matching."""
_SECRET_WORD: Final = (
    r"(?:pass(?:word|wd|phrase)?|pwd|secret|token|key|sig(?:nature)?"
    r"|credentials?|auth|sas|_session)"
)
"""Matches a word that announces a secret value, such as "token" in "token=abc"."""
_SECRET_NAME: Final = r"(?:pass(?:word|wd|phrase)|secret|token|(?:api|_)key)"
"""Matches the end of a secret's name in a phrase such as `DB_PASSWORD has value "abc"`."""
_VALUE: Final = r"""(?:\\?"[^"]*"|'[^']*'|\S+)"""
"""Matches a quoted string or a single word."""
_NESTED_ERROR: Final = r"(?:unexpected|failed|error|context|Get|Post|secrets?|serviceaccounts?) "
"""Matches the start of the error that follows a phrase such as "failed to fetch token: "."""
_TOPOLOGY_KEY: Final = r"(?:(?<=topology spread, )|(?<=affinity, ))key="
"""Matches the label in Karpenter's message about a spread rule or an affinity. It is no secret."""
_TOKEN_PREFIXES: Final = (
    r"xox[a-z]-|xapp-\d-|gl(?:pat|dt|rt|ptt|cbt|ffct|ft|imt|oas|soat|agent)-|glc_|GR1348941|AIza|"
    r"sha256~|hv[sb]\.|[sr]k_(?:live|test|prod)_|sk-ant-|dp\.pt\.|dt0c01\.|sq0...-|PMAK-|HRKU-|"
    r"pscale_|sntry[su]_|xkeysib-|sm_[aps]at_|FLW(?:SEC|PUB)K|fio-u-|duffel_|pypi-AgE|fo1_|"
    r"fm(?:1[ar]|2)_|sk-(?:proj|svcacct|admin)-"
)
"""The prefixes of tokens that vendors document for secret scanners."""
_SHORT_PREFIXES: Final = (
    r"SG\.|A3-(?=\w{6}-\w{5,11}-)|(?:dapi|pul-|p8e-|s-s4t2(?:ud|af)-|v1\.0-)(?=[a-z\d]{24})|"
    r"s\.(?=[A-Za-z\d]{24}\b)"
)
"""Token prefixes that do not count after a dot or a hyphen, as they may be part of a name."""
_TOKEN_SHAPES: Final = frozendict() | {
    "Airtable": r"pat\w{14}\.[a-f\d]{64}[\w~=.-]*",
    "Alibaba Cloud": r"LTAI[A-Za-z\d]{20}\b",
    "Authress": r"(?:sc|ext|scauth|authress)_\w{5,30}\.\w{4,6}\.acc[_-][\w+/=.-]{30,}",
    "AWS": r"(?:A3T[A-Z\d]|AKIA|ASIA|ABIA|ACCA)[A-Z\d]{16}\b",
    "Azure AD": r"\w{0,3}\dQ~[\w~=.-]{30,}",
    "Facebook": r"\d{15,16}[|%][\w-]{27,}",
    "Harness": r"[ps]at\.[\w-]{22}\.\w{24}\.\w{20,}",
    "Infracost": r"ico-[A-Za-z\d]{32,}",
    "JSON Web Token": r"ey(?:J|[A-Za-z\d]{17,200}\.ey)[\w.\\/-]{16,}",
    "JSON Web Token in base64": r"ZXlK[\w+\\/=-]{5,}(?:[\r\n]+[\w+\\/=-]*)*",
    "Scalingo": r"tk-us-(?=[\w-]{0,47}[A-Z_])[\w-]{48,}",
    "Square": r"EAAA[\w-]{22,}",
    "Terraform Cloud": r"\w{14}\.atlasv1\.[\w~=.-]{30,}",
}
"""Patterns for whole tokens, by vendor. Their prefixes alone could also begin an ordinary name."""
_QUOTED_COMMANDS: Final = (
    (r'exec: \\*"', r'\\*": '),  # runc
    (r'": stat ', r": (?:no such file|not a directory|permission denied|file name too long)"),
    (r"executable file `", r"` not found"),  # crun
    (r"Exec lifecycle hook \(\[", r"\]\) for Container"),
    (r"command '", r"' exited with"),
    (r'command \\*"', r'\\*" timed out'),
)
"""What precedes and what follows a container's command in the error of a runtime or a kubelet."""
_PROGRAM: Final = r"""[^\s"'`=\\\]]*"""
"""Matches the first word of a command. In `PGPASSWORD=x psql`, that is the name of the variable."""
_PATTERNS: Final = (
    # What follows the first word of a quoted command.
    *(rf"(?s)({start}{_PROGRAM}(?<!:)[\s=]).*?(?={end})" for start, end in _QUOTED_COMMANDS),
    # A private key in PEM format.
    r"(?i)()-----BEGIN[\w -]{0,100}PRIVATE KEY(?s:.*?)(?:-----END[A-Z ]{0,50}-----|$)",
    # The path of a chat webhook's URL.
    r"(hooks\.slack\.com/|\.webhook\.office\.com/|discord\.com/api/webhooks/)[^\s\"']+",
    # The password in curl's `-u user:password`, with and without quotes around both.
    r"""((?<!\S)(?:--user|-u)[ =]{0,5}\\?(["'])[^:"']{0,64}:)(?:(?!\2).)+""",
    r"""((?<!\S)(?:--user[ ='"]|-u)[ =]{0,5}["']?[^\s:]{0,64}:)(?:"[^"]*"|'[^']*'|\S+)""",
    # HTTP headers, such as `Authorization: Bearer TOKEN`.
    r"""(?i)((?:-H|--header)[ =]{0,5}["']key: {0,5})[^\s"']+""",
    r"(?i)(\b(?:Bearer|Basic|Authorization:\s{0,5}(?:Api-)?Token)[ \t])(?!auth\b|token\b)\S+",
    r"(?i)(\bAuthorization:\s{0,5})(?!(?-i:[A-Za-z][a-z]*\b(?!\.?[\w=~@+/-])))[\w=~@.+/-]{8,}",
    # The options of a failed mount, which the kubelet prints.
    r"(?i)(Mounting arguments: ).*",
    # A URL's query string.
    r"""(\w\?)[^\s"']*=[^\s"']*""",
    # A value after a telling name: `token=x`, `"token": x`, `--token x` and `api-key: x`.
    rf"""(?i)(?!{_TOPOLOGY_KEY})({_SECRET_WORD}\w{{0,8}}(?:["']? ?=>| ?=) ?){_VALUE}""",
    rf"""(?i)({_SECRET_WORD}\\?["']: ?|{_SECRET_WORD}:(?! )|pass(?:word|wd|phrase): ){_VALUE}""",
    rf"(?i)(--[\w-]{{0,30}}{_SECRET_WORD} ){_VALUE}",
    rf"(?i)((?:(?:api[-_]?|\bx-(?:[a-z]+-)?)key|secret|token):\s{{1,5}})(?!{_NESTED_ERROR}){_VALUE}",
    # A value in a sentence: `password is "x"`, `token was "x"` and `TOKEN has value x`.
    r"""(\b[Pp]ass(?:word|phrase) (?:is |was )?)(?:"[^"]*"|'[^']*'|(?=\S{0,40}[A-Z\d])\S{5,})""",
    r"""(?i)(\b(?:token|api[-_ ]?key) (?:is |was )?)(?:"[^"]*"|'[^']*')""",
    rf"""(?i)({_SECRET_NAME}\W{{1,8}}(?:has |with |invalid )?value\\?["']?(?:[:=] ?| )){_VALUE}""",
    # The password options of clients: `mysql -pX`, `redis-cli -a X` and `docker login -p X`.
    r"(\b(?:mysql|mariadb)\w{0,8} .{0,200}?(?<= )-p)\S+",
    rf"(\b(?:redis-cli .{{0,200}}?-a|(?:sshpass|mongo\w*|\w+ login) .{{0,200}}?-p) ){_VALUE}",
    # Tokens with a known prefix, with a short prefix and an underscore (ghp_), or of a known shape.
    rf"()(?:(?<![^\W_])(?:{_TOKEN_PREFIXES})|(?<![\w.-])(?:{_SHORT_PREFIXES}))[\w+/=.-]{{5,}}",
    r"()(?<![\w-])[a-z]{2,8}_(?:[a-z\d]{1,6}_)?[A-Za-z\d]{30}[\w=-]*",
    rf"()\b(?:{'|'.join(_TOKEN_SHAPES.values())})",
)
"""Patterns of credentials. The first group is kept, and the rest of the match is hidden."""
_LONG_WORD: Final = r"[\w+~][\w+~/=.-]{19,}"
"""Matches a word of at least 20 characters, which is then tested for looking random."""
_KEY_MATERIAL: Final = (
    r"(?<![\w+])(?!Standard_)(?=[\w+]{0,80}[A-Z])(?=[\w+]{0,80}\d)[\w+]{24,}[\w+/=]*"
)
"""Matches a long run with capitals and digits, except an Azure machine size (Standard_...)."""
GOOGLE_QUOTA: Final = r"[A-Z][A-Z\d]{1,13}(?:_(?:[A-Z]{1,14}|[A-Z]{0,3}\d{1,4}[A-Z]{0,3})){0,7}"
"""Matches the name of a Google Cloud quota, such as NVIDIA_A100_GPUS."""
AZURE_QUOTA: Final = r"(?:[Ss]tandard ?\w{1,16} ?Family|Total Regional|LowPriorityCores)"
"""Matches the name of an Azure quota, such as standardNCASv3Family."""
_QUOTA: Final = rf"(?<=Quota '){GOOGLE_QUOTA}(?=' exceeded)|(?<=approved ){AZURE_QUOTA}(?= Cores)"
"""Matches a quota's name in a cloud's error message. It may look like a key, but is not hidden."""


def programs_quoted_in(message: str) -> set[str]:
    """Return the first word of each command that a runtime or a kubelet quotes in a message."""
    starts = "|".join(start for start, _ in _QUOTED_COMMANDS)
    return set(re.findall(rf"(?:{starts})({_PROGRAM})", message))


def _hide_if_random(match: re.Match[str]) -> str:
    """Return the replacement for a long word: hidden if it looks random, and else unchanged."""
    word = match[0]
    if re.compile(_QUOTA, re.ASCII).match(match.string, match.start()):
        return word
    # A CamelCase name changes case too, but consists mostly of runs of lowercase letters.
    readable_length = sum(map(len, re.findall(r"[A-Z]?[a-z]{3,}", word)))
    case_changes = len(re.findall(r"[a-z][A-Z]", word))
    if case_changes > 1 and readable_length < 0.4 * len(word):
        return HIDDEN
    return re.sub(_KEY_MATERIAL, HIDDEN, word)


@lru_cache(maxsize=1024)  # Events repeat their messages, and matching all patterns is slow.
def without_credentials(message: str) -> str:
    """Return the message on one line, with its credentials replaced by "[hidden]".

    Passwords, tokens, keys, URL query strings and the arguments of a quoted command count.
    """
    if len(message) > _MAX_CHARACTERS:
        message = message[:_MAX_CHARACTERS].rpartition(" ")[0]
    if not message:
        return ""  # This saves compiling the patterns.
    message = hide_in_addresses(message)
    for pattern in _PATTERNS:
        message = re.sub(pattern, rf"\1{HIDDEN}", message)
    return re.sub(_LONG_WORD, _hide_if_random, " ".join(message.split()))
