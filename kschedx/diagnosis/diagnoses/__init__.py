"""The diagnoses: one class for each problem that a pod can have, such as "the nodes are full".

Each class recognizes its problem in the evidence about a pod, and words the answer. There is a file
or a folder for each family of problems. Start with `diagnosis.py`, which has the base class.
`table.py` lists the diagnoses in the order in which they are tried.
"""
