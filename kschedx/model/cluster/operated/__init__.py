"""Derives the pods that an operator will create from a custom resource, such as a Kafka.

With that, kschedx can check a custom resource's manifest before any pod exists, and a fix can name
the field to change, such as `spec.nodeSets[hot].count`. What is known about each operator is in the
tables `OWNER_KINDS`, `POD_RULES` and `COMPARED` in `model/ecosystem/`. Start with `places.py`,
which reads a resource's fields, and then `pod_sets.py`, which derives the pods.
"""
