"""The base class of all causes that keep a pod from being scheduled.

Where the real scheduler's filter plugins return a message such as "Insufficient cpu", those of
kschedx return a `Cause`: a record with the numbers behind the message, which can describe itself to
users. This module also has the causes that any rule can report, such as `NotModelled`.
"""

import enum
from collections.abc import Hashable, Sequence
from typing import Any, ClassVar, Final, Self

from kschedx.base.record import Record


class FilterResult(enum.IntEnum):
    """The result of a filter rule for a pod on a node. Values are ordered from best to worst.

    NOT_CHECKED means that the result is unknown, which does not count as a fit.
    """

    FITS = 0
    NOT_CHECKED = 1
    UNSCHEDULABLE = 2
    """The node rejects the pod, but evicting pods might help. Upstream: Unschedulable."""
    UNRESOLVABLE = 3
    """The node rejects the pod, and evicting pods cannot help.

    Upstream: UnschedulableAndUnresolvable.
    """


# For code that runs for every node: a global name is found faster than a member of an enum.
FITS: Final = FilterResult.FITS
NOT_CHECKED: Final = FilterResult.NOT_CHECKED
UNSCHEDULABLE: Final = FilterResult.UNSCHEDULABLE
UNRESOLVABLE: Final = FilterResult.UNRESOLVABLE


class Cause(Record):
    """One reason why a pod cannot be scheduled. Each subclass holds the details in its fields.

    Every subclass sets `code`, a kebab-case identifier that appears in the JSON output. A subclass
    also sets `default_outcome` if evicting pods can help.
    """

    code: ClassVar[str]
    default_outcome: ClassVar[FilterResult] = FilterResult.UNRESOLVABLE
    fixed_sentence: ClassVar[str]
    """A template for `sentence`, in which a placeholder such as {queue} stands for a field.

    A subclass either sets this template or overrides `sentence`.
    """
    has_detail: ClassVar[bool] = True
    """Whether `detail` adds anything to `short_label`."""
    internal_fields: ClassVar[tuple[str, ...]] = ()
    """The fields that are not among the `facts`."""

    @property
    def outcome(self) -> FilterResult:
        return self.default_outcome

    def sentence(self) -> str:
        """Describe the cause in one sentence, without advice or a full stop.

        The sentence gives the needed and the available amounts with their units.
        """
        return self.fixed_sentence.format_map(self.facts())

    def clauses(self) -> tuple[str, ...]:
        """Return the independent clauses of `sentence`. Most causes have one."""
        return (self.sentence(),)

    def pod_independent_sentence(self) -> str:
        """Describe the cause without pod-specific names, so that similar pods get the same text."""
        return self.sentence()

    def facts(self) -> dict[str, Any]:
        """Return the cause's values by field name, for JSON reports and for `fixed_sentence`."""
        names = (name for name in self.__struct_fields__ if name not in self.internal_fields)
        return {name: getattr(self, name) for name in names}

    def short_label(self) -> str:
        """Return the cause's short label for a table row, such as "insufficient cpu".

        Nodes whose causes have the same code and subject share one row.
        """
        return self.code.replace("-", " ")

    def generic_label(self) -> str:
        """Return a short label for the cause that omits node-specific values.

        An example is "untolerated taint team=...:NoSchedule". If many nodes differ only in the
        omitted value, they share one table row with this label.
        """
        return self.short_label()

    def detail(self) -> str:
        """Return details of the cause on one node, which a table shows below the cause's label."""
        return self.sentence() if self.has_detail else ""

    def grouping_key(self) -> Hashable:
        """Return a key that is equal for causes that differ only in their amounts.

        Nodes are grouped by this key. Causes with equal keys must therefore have the same label,
        outcome and category, and lead to the same message of the real scheduler.
        """
        return self

    def missing_amount(self) -> int | None:
        """Return how much the node lacks for the pod to fit, such as the missing bytes of memory.

        This is used to find the node that comes closest to fitting. Return None for a cause without
        an amount, such as a taint.
        """
        return None


class CompoundCause(Cause):
    """Base class of the causes whose sentence may have several independent clauses."""

    def clauses(self) -> tuple[str, ...]:
        raise NotImplementedError

    def sentence(self) -> str:
        return "; ".join(self.clauses())


def prefix_clauses(prefix: str, clauses: Sequence[str]) -> tuple[str, ...]:
    """Return the clauses with `prefix` and a space put before the first clause."""
    return f"{prefix} {clauses[0]}", *clauses[1:]


class AnyClaimCause(Cause):
    """Base class of the causes that concern one claim of the pod, for a volume or for devices."""

    claim_kind: ClassVar[str]
    """"PersistentVolumeClaim" or "ResourceClaim"."""

    claim: str
    """The claim's "namespace/name"."""

    def describe(self, claim: str) -> str:
        """Return the cause's sentence, with `claim` as the text that names the claim."""
        return self.fixed_sentence.format_map(self.facts() | {"claim": claim})

    def sentence(self) -> str:
        return self.describe(f"{self.claim_kind} {self.claim}")

    def short_label(self) -> str:
        return self.describe(f"claim {self.claim}")


class SnapshotLacks(Cause):
    """A scheduling rule cannot be checked, because it needs a kind of object that was not read.

    The snapshot is the set of objects that kschedx has read from the cluster or from files.
    """

    code = "snapshot-lacks"
    default_outcome = FilterResult.NOT_CHECKED
    has_detail = False
    internal_fields = ("is_named",)
    kind: str
    what: str = ""
    """The object that the rule needs, such as "PersistentVolumeClaim prod/data"."""
    namespace: str = ""
    """The namespace in which the snapshot lacks the needed objects.

    Empty if they are cluster-scoped, or are missing in all namespaces.
    """
    is_named: bool = False
    """Whether `what` is the kind and name of one object, and not a description."""

    @classmethod
    def for_object(cls, kind: str, key: str) -> Self:
        """Create a cause that says that one object is missing from the snapshot.

        `key` is the object's "namespace/name", or only its name if it is cluster-scoped.
        """
        return cls(kind, f"{kind} {key}", key.rpartition("/")[0], is_named=True)

    @property
    def _missing_objects(self) -> str:
        place = f" of namespace {self.namespace}" if self.namespace else ""
        return f"{self.kind} objects{place}"

    def sentence(self) -> str:
        looked_up = f" ({self.what})" if self.what else ""
        return f"no {self._missing_objects} were read{looked_up}"

    def describe_lack(self) -> str:
        """Return words such as "no Namespace objects were read"."""
        return f"no {self._missing_objects} were read"

    def short_label(self) -> str:
        return f"not checked: {self.describe_lack()}"


class NotModelled(Cause):
    """The pod is subject to a scheduling rule that kschedx does not model."""

    code = "not-modelled"
    default_outcome = FilterResult.NOT_CHECKED
    fixed_sentence = "{what} is not modelled"
    has_detail = False
    what: str
    """A description of the unmodelled rule, such as "allocation of device claims (gpu)"."""

    def short_label(self) -> str:
        return f"not modelled: {self.what}"


class FilterFailed(Cause):
    """A filter plugin fails with an error on one node.

    The error does not end the scheduling cycle.
    """

    code = "filter-failed"
    internal_fields = ("cause",)
    error: str
    cause: Cause | None = None
    """The cause behind the error, if there is one. The sentence then describes it instead."""

    def sentence(self) -> str:
        reason = self.error if self.cause is None else self.cause.sentence()
        return f"a filter fails ({reason})"
