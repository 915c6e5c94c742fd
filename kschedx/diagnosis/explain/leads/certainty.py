"""How sure a lead or the search for an actor is."""

import enum


class Certainty(enum.StrEnum):
    """How sure it is that a lead has to do with the diagnosis."""

    SEEN = "seen"
    """The objects state it, or a well-known product is identified."""
    PROBABLE = "probable"
    """It follows from names or from a comparison."""
    POSSIBLE = "possible"
