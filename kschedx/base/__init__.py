"""General helpers that know nothing about Kubernetes objects.

Open `record.py` first: its `Record` is the base of most data classes in kschedx. `errors.py` has
the exceptions that users see, `words.py` builds English phrases, `nested_values.py` reads and
writes parsed YAML or JSON, and `work.py` limits how long the searches for fixes run. This package
imports no other package of kschedx.
"""
