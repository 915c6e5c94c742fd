"""Karpenter's provisioner: would it add a node for these pods, and if not, why not?"""
