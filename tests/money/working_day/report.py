"""Prints the day's tables, and compares its figures with the targets."""

from decimal import Decimal

from .vendors import VENDORS

CHARGE_RATIO_MAX = Decimal("1.1")
CUT_SHARE_MAX = Decimal("0.01")
USABLE_SHARE_MIN = Decimal("0.9")
BUDGET_COLUMNS = "limit answers stopped broken retries bill charged charged/bill cut usable".split()
CAUSE_COLUMNS = ["answers", "bill", "charged", "charged/bill", "overcharge", "of the whole bill"]


class Totals:
    """The sums over these budgets' turns, or over those with one fate."""

    def __init__(self, budgets, fate=None):
        turns = [turn for budget in budgets for turn in budget.turns if fate in (None, turn.fate)]
        self.answers = [turn for turn in turns if turn.attempts]
        self.retries = sum(turn.requests - 1 for turn in turns)
        self.limit = sum(budget.usd for budget in budgets)
        self.bill, self.charge = sum(turn.bill for turn in turns), sum(turn.charge for turn in turns)
        self.ratio = share(self.charge, self.bill)
        self.cut = share(sum(turn.bill for turn in turns if turn.cut_at), self.bill)
        self.usable = share(self.bill, self.limit)

    def money(self):
        return [f"${self.bill:.3f}", f"${self.charge:.3f}", f"{self.ratio:.3f}"]


def share(part, whole):
    return part / whole if whole else 0


def print_table(rows):
    first, *widths = (max(len(str(cell)) for cell in column) for column in zip(*rows, strict=True))
    print()
    for name, *cells in rows:
        print(name.ljust(first), *(str(cell).rjust(width) for cell, width in zip(cells, widths, strict=True)), sep="  ")


def budget_row(name, budgets):
    it = Totals(budgets)
    counts = [len(Totals(budgets, fate).answers) for fate in (None, "stopped", "broken")]
    return [name, f"${it.limit}", *counts, it.retries, *it.money(), f"{it.cut:.2%}", f"{it.usable:.1%}"]


def cause_rows(budgets):
    causes, bill = {"whole": Totals(budgets, "whole")}, Totals(budgets).bill
    for fate in ("stopped", "broken"):
        for vendor in VENDORS:
            causes[f"{fate} at {vendor}"] = Totals([it for it in budgets if it.vendor == vendor], fate)
    for name, it in causes.items():
        if it.answers:
            excess = it.charge - it.bill
            yield [name, len(it.answers), *it.money(), f"${excess:.3f}", f"{share(excess, bill):.1%}"]


def cut_rows(day):
    for budget in day:
        left = budget.usd
        for turn in budget.turns:
            if turn.cut_at:
                yield [turn.id, turn.tokens, turn.cut_at, f"${turn.bill:.3f}", f"${left:.2f}"]
            left -= turn.charge


def show_groups(title, groups):
    budgets = [budget for group in groups.values() for budget in group]
    print_table([[title.upper(), *BUDGET_COLUMNS], *(budget_row(*it) for it in {**groups, "all": budgets}.items())])
    print_table([["cause", *CAUSE_COLUMNS], *cause_rows(budgets)])


def show(day):
    workloads = {}
    for budget in day:
        workloads.setdefault(budget.workload.__name__, []).append(budget)
    for name, budgets in workloads.items():
        show_groups(name, {f"{it.vendor}, {it.api.__name__}": [it] for it in budgets})
    show_groups("total", workloads)
    print_table([["cut answer", "tokens", "cut at", "bill", "left by earlier turns"], *cut_rows(day)])


def missed_targets(day):
    total = Totals(day)
    if total.ratio > CHARGE_RATIO_MAX:
        yield f"charges are {total.ratio:.3f} times the bill"
    if total.cut >= CUT_SHARE_MAX:
        yield f"{total.cut:.2%} of the bill went on answers that the gateway cut"
    for budget in day:
        if (it := Totals([budget])).usable < USABLE_SHARE_MIN:
            yield f"{budget.name}: {it.usable:.1%} was usable, and ${it.charge - it.bill:.2f} overcharged"


def ratio_without_breaks(day):
    total, broken = Totals(day), Totals(day, "broken")
    return share(total.charge - broken.charge, total.bill - broken.bill)


def failures(day):
    total = Totals(day)
    if ratio_without_breaks(day) > CHARGE_RATIO_MAX:
        yield f"charges exceed {CHARGE_RATIO_MAX} times the bill even without the broken streams"
    for turn in total.answers:
        if turn.charge < turn.bill:
            yield f"{turn.id} ({turn.fate}) was charged ${turn.charge} for a bill of ${turn.bill}"
    for budget in day:
        it = Totals([budget])
        if it.bill > it.limit:
            yield f"{budget.name} is over: a bill of ${it.bill} on ${it.limit}"
        if it.charge < it.limit * USABLE_SHARE_MIN:
            yield f"{budget.name} refused with ${it.limit - it.charge:.2f} left: {budget.last_refusal}"
