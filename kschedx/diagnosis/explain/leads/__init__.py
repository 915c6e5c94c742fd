"""The search for whose fault a diagnosis is. No step of it needs the name of a product."""
