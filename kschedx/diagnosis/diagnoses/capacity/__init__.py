"""The diagnoses for nodes that lack cpu, memory, pod slots or another countable resource.

The nodes may be full (`full.py`), too small (`large_request.py`), at a maximum (`at_maximum.py`),
or without the resource (`not_offered.py`). Start with `lacks_room.py`, which has the base class.
"""
