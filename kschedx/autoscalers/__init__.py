"""Replays of Karpenter and Cluster Autoscaler: would a new node come for a pod?"""
