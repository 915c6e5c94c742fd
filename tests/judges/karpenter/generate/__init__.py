"""Random clusters with Karpenter: one module per kind of object, one function per family."""
