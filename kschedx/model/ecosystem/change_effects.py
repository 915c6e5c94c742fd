"""How a change of a custom resource reaches a pod that its operator has already created.

After a fix such as "lower the request in the custom resource", some operators replace the Pending
pod, and others leave it. The advice then has to tell the user what else to do.
"""

from enum import Enum, auto


class TakesEffect(Enum):
    """What it takes for a Pending pod to get the new settings of its custom resource."""

    BY_ITSELF = auto()
    """The operator replaces the pod."""
    AFTER_DELETION = auto()
    """The user may have to delete the pod."""
    IN_NEW_RUN = auto()
    """The pod stays as it is. Only a new run, such as a new Workflow, gets the change."""
    AFTER_RESTART = auto()
    """The user must restart the virtual machine."""
    BY_RESTARTING = auto()
    """The operator stops the whole application, and starts it again."""
    AFTER_RECREATION = auto()
    """A webhook refuses the change, so the user must delete the resource and create it anew."""
