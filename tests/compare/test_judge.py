"""The figures of the comparison, and the provider's bill from which they come."""

import asyncio
from contextlib import suppress
from dataclasses import replace
from decimal import Decimal

import pytest

from compare import judge, speed
from compare.answers import Answer, Api, Script, usd
from compare.client import Client
from compare.connection import Key
from compare.gateway import MODELS, Table
from compare.provider import Provider
from compare.report import Report, bill_cell

SCRIPT = Script(100, limit=None, tokens_per_step=2, step_s=0.1)
DOLLAR = Decimal(1)


def answer(bill, **fields):
    whole = Answer(SCRIPT, bill=Decimal(bill), attempts=1, received_tokens=SCRIPT.tokens, is_delivered=True)
    return replace(whole, **fields)


def report_of(*answers):
    report = Report()
    report.add(Table.BUDGETS, "Gateway", bill_cell("burst", judge.Spending.of(DOLLAR, answers)))
    return report


def test_a_bill_over_the_budget_is_shown_and_fails():
    report = report_of(answer("0.75"), answer("0.5", is_delivered=False))
    assert report.overspent("Gateway") == ["burst"]
    assert "| burst | Bill on a budget of $1 | **$1.250, 25.0 % over** |" in report.markdown()


def test_a_bill_of_exactly_the_budget_passes_and_a_millionth_more_fails():
    assert not report_of(answer("1")).overspent("Gateway")
    assert report_of(answer("1.000001")).overspent("Gateway")


def test_a_bill_that_only_the_clients_ended_is_shown_as_a_lower_bound():
    assert "**over $10**" in report_of(answer("11")).markdown()


def test_cut_failed_and_invented_answers_are_not_whole():
    answers = [answer(0), answer(0, received_tokens=99), answer(0, is_delivered=False)]
    spending = judge.Spending.of(DOLLAR, answers)
    assert (spending.whole, spending.cut, judge.failed(answers)) == (1, 1, 2)
    assert not judge.is_whole(answer(0, attempts=0))


@pytest.mark.parametrize("count, per_dollar", [(1, 1), (4, 4), (8, 4)])
def test_neither_refusing_nor_overspending_raises_the_answers_per_dollar(count, per_dollar):
    assert judge.Spending.of(DOLLAR, [answer("0.25")] * count).whole_per_dollar == per_dollar


def test_added_latency_is_counted_from_the_direct_median():
    through, direct = range(100, 0, -1), [1, 2, 50]
    assert [judge.added_seconds(through, direct, share) for share in (0.5, 0.99)] == [48, 97]


def test_only_whole_streams_count_per_core_and_lag_does_not():
    answers = [answer(0, seconds=60), answer(0, is_delivered=False)]
    assert judge.streams_per_core(answers, cpu_s=0.5) == 10


@pytest.mark.parametrize("api", Api)
@pytest.mark.parametrize("is_streamed", [False, True])
def test_the_provider_obeys_the_limit_and_bills_what_it_wrote(api, is_streamed):
    async def ask():
        provider, script = Provider(), Script(100, limit=30, api=api, is_streamed=is_streamed)
        async with provider.listening():
            return await Client(provider, [provider.port]).ask(Key({}, MODELS), script)

    cut = asyncio.run(ask())
    assert (cut.is_delivered, cut.received_tokens, cut.bill) == (True, 30, usd(100, 30))


def test_the_provider_stops_billing_when_its_connection_closes():
    async def stop():
        provider = Provider()
        endless = provider.expect(Script(100_000, limit=None, step_s=0.01))
        async with provider.listening():
            task = asyncio.create_task(Client(provider, [provider.port]).fetch(Key({}, MODELS), endless))
            while not endless.attempts and not task.done():
                await asyncio.sleep(0)
            task.cancel()
            with suppress(asyncio.CancelledError):
                await task
            await provider.idle()
        return endless

    assert usd(100, 0) < asyncio.run(stop()).bill < usd(100, 100_000)


@pytest.mark.parametrize(
    ("count", "per_core", "more"),
    [(16, 17, None), (16, 463, 139), (139, 500, None), (16, 2_700, 200), (200, 2_700, None), (16, -900, 200)],
)
def test_streams_are_added_until_they_take_a_measurable_share_of_a_core(count, per_core, more):
    assert speed.next_count(count, per_core) == more
