"""Base classes for a search or a context that changes only one thing about another."""

from functools import cached_property

from kschedx.advice.fix import Fix, FixContext
from kschedx.advice.fixes import Fixes
from kschedx.advice.pipeline import FixSearch
from kschedx.advice.problem import Problem
from kschedx.advice.repetition import Repetition


class WrappedSearch(FixSearch):
    """A search that adds to the fixes of `inner`, or delivers them in another way."""

    inner: FixSearch

    @cached_property
    def problem(self) -> Problem:
        return self.inner.problem

    def with_remarks(self, fixes: Fixes) -> Fixes:
        return self.inner.with_remarks(fixes)


class WrappedContext(FixContext):
    """A context that leaves to `inner` whatever its subclass does not override."""

    inner: FixContext

    def assess(self, fix: Fix) -> Fix:
        return self.inner.assess(fix)

    def repeat(self, fix: Fix) -> Repetition | None:
        return self.inner.repeat(fix)

    def describe(self, fix: Fix) -> Fix:
        return self.inner.describe(fix)
