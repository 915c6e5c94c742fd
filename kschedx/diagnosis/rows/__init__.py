"""The labelled rows of a card, and those that several commands share."""
