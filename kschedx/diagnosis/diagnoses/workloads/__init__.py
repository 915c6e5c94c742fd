"""The diagnoses of a workload or another object as a whole, rather than of one Pending pod.

They answer questions such as "why does this Deployment have 2 of its 5 pods?", where the missing
pods were never created. Start with table.py, which lists the diagnoses in the order in which they
are tried. states.py has their base class.
"""
