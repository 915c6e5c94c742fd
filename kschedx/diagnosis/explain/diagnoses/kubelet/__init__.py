"""Diagnoses for pods that have a node, have ended or are being deleted."""
