"""Validation of custom resources against their CustomResourceDefinitions."""
