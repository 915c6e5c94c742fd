"""`Struct`, the base class of all API types, including parts such as a container.

msgspec decodes them directly from Kubernetes' JSON.
"""

import msgspec


class Struct(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True, gc=False):
    """Base class of API types: immutable, and encoded as camelCase JSON without default values."""
