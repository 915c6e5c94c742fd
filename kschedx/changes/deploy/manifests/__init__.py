"""Works out what applying a set of manifests does to a cluster, as for `kschedx check`.

The manifests may be deployed by kubectl, Helm, Argo CD or Flux, which differ in how they merge
fields, what they delete and when they run hooks. Start with `plan.py`, whose `ApplyPlan` lists the
writes and deletions. `simulated.py` then simulates their effect on pods.
"""
