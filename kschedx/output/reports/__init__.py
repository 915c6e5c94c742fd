"""The report types, one for each kind of answer. Their fields are published as JSON."""
