"""What an API server does to an object before it stores it: defaults and admission.

An object from a manifest has not been through an API server. A pod may still lack its default
requests, its priority or its default tolerations, all of which affect scheduling. Open
`defaults.py` first, and then `admit.py`. The other modules extract further facts from a full
manifest, such as who owns a field, or which ConfigMaps a pod needs.
"""
