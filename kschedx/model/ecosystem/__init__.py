"""Tables of facts about the products around Kubernetes: clouds, operators and add-ons.

They hold what a cluster's objects do not say, such as the command that resizes an EKS node group,
or the field in which an operator takes tolerations. Each file covers one topic and can be read
alone; `gates.py` is a short example. To support another product, add an entry to the matching
table, as docs/development/recipes.md describes.
"""
