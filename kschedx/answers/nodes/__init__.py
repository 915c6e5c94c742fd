"""The answers about nodes that go away: drains, node upgrades and failures."""
