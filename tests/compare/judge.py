"""Turns what the provider billed and the clients received into figures. Nothing here does I/O."""

from collections.abc import Sequence
from dataclasses import dataclass
from decimal import Decimal
from math import ceil

from .answers import Answer

# Clients stop at a bill of this many budgets.
BUDGETS_MAX = 10


def is_whole(answer: Answer) -> bool:
    """Checks that the provider wrote the answer, and that all of its text reached the client."""
    visible_tokens = answer.script.tokens - answer.script.hidden_tokens
    return answer.attempts > 0 and answer.is_delivered and answer.received_tokens == visible_tokens


def failed(answers: Sequence[Answer]) -> int:
    return sum(not is_whole(answer) for answer in answers)


def bill(answers: Sequence[Answer]) -> Decimal:
    return sum((answer.bill for answer in answers), Decimal(0))


@dataclass(frozen=True)
class Spending:
    """What one budget bought."""

    budget: Decimal
    bill: Decimal
    whole: int
    cut: int

    @classmethod
    def of(cls, budget: Decimal, answers: Sequence[Answer]) -> "Spending":
        whole = sum(map(is_whole, answers))
        return cls(budget, bill(answers), whole, sum(answer.is_delivered for answer in answers) - whole)

    @property
    def overspend(self) -> Decimal:
        return max(self.bill - self.budget, Decimal(0))

    @property
    def is_unchecked(self) -> bool:
        """Checks whether the clients had to stop by themselves."""
        return self.bill > BUDGETS_MAX * self.budget

    @property
    def whole_per_dollar(self) -> Decimal:
        """Divides by the larger of budget and bill, so that neither refusing nor overspending raises it."""
        return self.whole / max(self.budget, self.bill)


def percentile(values: Sequence[float], share: float) -> float:
    return sorted(values)[ceil(share * len(values)) - 1]


def added_seconds(through: Sequence[float], direct: Sequence[float], share: float) -> float:
    """Returns a percentile of the times through a gateway, less the median of the direct times."""
    return percentile(through, share) - percentile(direct, 0.5)


def streams_per_core(answers: Sequence[Answer], cpu_s: float) -> float:
    """Divides the scripted duration of the whole answers by CPU time. A stream that lags does not count as longer."""
    scripts = [answer.script for answer in answers if is_whole(answer)]
    return sum(script.tokens / script.tokens_per_step * script.step_s for script in scripts) / cpu_s
