"""How a change of a custom resource reaches a pod that its operator has already created."""

from enum import Enum, auto


class TakesEffect(Enum):
    """What it takes for a Pending pod to get the new settings of its custom resource."""

    BY_ITSELF = auto()
    """The operator replaces the pod."""
    AFTER_DELETION = auto()
    """The user may have to delete the pod."""
    IN_NEW_RUN = auto()
    AFTER_RESTART = auto()
    """The user must restart the virtual machine."""
    BY_RESTARTING = auto()
    """The operator stops the whole application, and starts it again."""
