"""The degrees of certainty with which an answer blames something for a stuck pod.

A "lead" is a finding on whose fault a problem is, such as a crashing CSI driver. Its certainty
decides whether the answer states it as a fact, or only asks the user to check it.
"""

import enum


class Certainty(enum.StrEnum):
    """How sure it is that a lead has to do with the diagnosis."""

    SEEN = "seen"
    """The cluster's objects show the connection, or a well-known product is identified."""
    PROBABLE = "probable"
    """The connection is inferred from similar names or from a comparison."""
    POSSIBLE = "possible"
