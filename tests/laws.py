"""Hypothesis settings for laws that take long, or hold only under a condition."""

from hypothesis import HealthCheck, Phase, settings


def costly_law(*, examples: int, random_examples: int) -> settings:
    """Settings for a law that takes long: few examples unless --random-laws is given."""
    return settings(
        max_examples=examples if settings().derandomize else random_examples,
        phases=[Phase.explicit, Phase.reuse, Phase.generate],
        suppress_health_check=[HealthCheck.too_slow, HealthCheck.function_scoped_fixture],
    )


def conditional_law(*, examples: int) -> settings:
    """Settings for a law whose `assume` rejects most draws; `examples` counts the accepted ones.

    Hypothesis fails the law if it accepts none.
    """
    return settings(
        max_examples=examples,
        suppress_health_check=[HealthCheck.too_slow, HealthCheck.filter_too_much],
    )
