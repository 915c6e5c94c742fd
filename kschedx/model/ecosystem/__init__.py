"""Tables of facts about cloud providers and add-ons."""
