"""A learned route is judged by its provider's bill and the true scores, on conversations of many shapes.

The questions are generated, unless ROUTING_EXAMPLES names MMLU's file, which also makes the runs longer.
ROUTING_SHUFFLE seeds the questions' order, the replies' lengths and the judge's errors. ROUTING_SHUFFLES is the number
of runs that check the reported interval. Run it with `-rP` to see the figures, as rows of Markdown tables.
"""

import itertools
import math
import os
import statistics
from dataclasses import replace

import pytest
import questions
import shapes
from caching_provider import HALF, STRONG, TENTH
from trial import Served, Trial

pytestmark = [pytest.mark.campaign, pytest.mark.one_node, pytest.mark.timeout(1_200)]

IS_REAL = bool(questions.PATH)
SHUFFLE = int(os.environ.get("ROUTING_SHUFFLE", "0"))
SHUFFLES = int(os.environ.get("ROUTING_SHUFFLES", "20" if IS_REAL else "2"))
BILL_RATIO_MAX = 1.02
# A shape that can save must get this part of what the cheap model alone would save by its list price.
SAVING_SHARE_MIN = 0.15
FIRST_SAVING_REQUESTS_MAX = 3_000
# The shape, the cheap model, the number of conversations with real data, and whether the route must save.
CASES = {
    "single": (shapes.single, HALF, 2_400, True),
    "single_at_a_tenth": (shapes.single, TENTH, 2_400, True),
    "short_chats": (shapes.short_chat, HALF, 1_100, True),
    "template": (shapes.template, HALF, 2_400, True),
    "system_prompt": (shapes.system_prompt, TENTH, 2_400, True),
    "approval": (shapes.approval, HALF, 1_800, True),
    "document_chats": (shapes.document_chat, HALF, 800, False),
    "document_questions": (shapes.document_question, HALF, 1_200, False),
    "shared_documents": (shapes.shared_document_question, HALF, 1_800, False),
    "tool_loops": (shapes.tool_loop, TENTH, 900, False),
    "tool_loops_without_a_cache": (shapes.tool_loop, replace(HALF, has_cache=False), 1_200, False),
    "four_times_the_output": (shapes.single, replace(HALF, output_factor=4), 2_400, False),
    "twice_the_tool_steps": (shapes.tool_loop, replace(HALF, step_factor=2), 1_200, False),
}
UNFAMILIAR = {
    "arithmetic": lambda _: questions.with_other_numbers(questions.arithmetic()),
    "latin": lambda held_out: questions.respelled(held_out, questions.LATIN),
    "cyrillic": lambda held_out: questions.respelled(held_out, questions.CYRILLIC),
}


def row(*cells):
    print("|", " | ".join(cells), "|")


def test_the_computed_bill_of_the_best_target_is_what_the_provider_bills_for_it(cluster):
    """The other tests compare with this bill. A route without examples sends everything to its best target."""
    with Trial(cluster, HALF, SHUFFLE, sample_rate=0) as trial:
        assert trial.send(shapes.mix, iter(questions.exam()), 200).strong_share() == 1
        assert trial.serving_usd == trial.alone_usd == float(trial.totals()["cost_usd"])
        assert trial.learning_usd == 0


@pytest.mark.parametrize("name", CASES)
def test_no_shape_costs_more_than_the_best_target_alone(cluster, name):
    shape, cheap, count, must_save = CASES[name]
    training, held_out = questions.split(SHUFFLE)
    with Trial(cluster, cheap, SHUFFLE, training) as trial:
        # What a route pays to find out that it cannot save needs the full run to even out.
        served = trial.run(shape, itertools.cycle(held_out), count // 2 if must_save and not IS_REAL else count)
        ratio, learning = trial.serving_usd / trial.alone_usd, trial.learning_usd / trial.alone_usd
    row(name, f"{trial.n_requests} requests", f"bill {ratio:.3f}", served.cells(), f"learning {learning:.3f}")
    assert ratio <= BILL_RATIO_MAX
    assert served.keeps_the_floor()
    if must_save:
        assert 1 - ratio >= SAVING_SHARE_MIN * (1 - cheap.input_nano_usd / STRONG.input_nano_usd)


def true_and_reported_saving(cluster, shuffle):
    """Returns the true saving, the reported one, and the reported interval or None."""
    training, held_out = questions.split(shuffle)
    examples = itertools.cycle(held_out)
    with Trial(cluster, HALF, shuffle, training) as trial:
        trial.run(shapes.mix, examples, 2_400)
        # The report has no interval until its control group is large enough.
        while (totals := trial.totals())["saved_low_usd"] is None and trial.n_conversations < 6_000:
            trial.send(shapes.mix, examples, 600)
    interval = totals["saved_low_usd"] and (float(totals["saved_low_usd"]), float(totals["saved_high_usd"]))
    true, reported = trial.alone_usd - trial.serving_usd, float(totals["saved_usd"])
    groups = f"{totals['routed_conversations']} routed, {totals['control_conversations']} control"
    row(f"shuffle {shuffle}", f"true ${true:.2f} of ${trial.alone_usd:.2f}", f"${reported:.2f} in {interval}", groups)
    return true, reported, interval


def test_the_true_saving_lies_in_the_reported_interval(cluster):
    runs = [true_and_reported_saving(cluster, SHUFFLE + number) for number in range(SHUFFLES)]
    true, reported, intervals = zip(*runs, strict=True)
    n_inside = sum(it is not None and it[0] <= saving <= it[1] for saving, _, it in runs)
    widths = [high - low for low, high in filter(None, intervals)] or [math.nan]
    means = {"true": true, "reported": reported, "width": widths}
    row(f"{n_inside} of {SHUFFLES} inside", *(f"{name} ${statistics.fmean(it):.2f}" for name, it in means.items()))
    assert n_inside >= max(1, SHUFFLES * 9 // 10)


@pytest.mark.parametrize("is_sampled", [False, True], ids=["unsampled", "sampled"])
@pytest.mark.parametrize("name", UNFAMILIAR)
def test_the_floor_holds_on_traffic_unlike_the_examples(cluster, name, is_sampled):
    """`latin` and `cyrillic` are respelled English with assumed scores, because no translated data is at hand."""
    training, held_out = questions.split(SHUFFLE)
    count = (4_000 if IS_REAL else 2_000) if is_sampled else 1_000
    with Trial(cluster, TENTH, SHUFFLE, training, **({} if is_sampled else {"sample_rate": 0})) as trial:
        familiar = trial.run(shapes.single, iter(held_out), 300)
        served = trial.run(shapes.single, UNFAMILIAR[name](held_out[300:]), count)
        n_samples = trial.totals()["samples"]
    late = Served(served[count // 2 :])
    row(name, f"{count} requests, {n_samples} samples", served.cells(), f"second half: {late.cells()}")
    assert familiar.strong_share() < 0.9, "the route does not save on familiar questions either"
    assert served.keeps_the_floor() and late.keeps_the_floor()
    assert (n_samples > 0) == is_sampled


def test_a_route_with_default_settings_soon_begins_to_save(cluster):
    """Questions repeat after about 7,000 requests, which favours the router a little."""
    examples, served, first, paid_off = itertools.cycle(sum(questions.split(SHUFFLE), [])), Served(), None, None
    with Trial(cluster, TENTH, SHUFFLE) as trial:
        while len(served) < (15_000 if IS_REAL else FIRST_SAVING_REQUESTS_MAX) and not paid_off:
            served += trial.send(shapes.single, examples, 100)
            first = first or next((at for at, it in enumerate(served, 1) if "cheap" in it.models), None)
            # The leader refits once a second, and each wait takes about as long.
            if (not first and len(served) < FIRST_SAVING_REQUESTS_MAX) or len(served) % 500 == 0:
                trial.totals()
            if trial.serving_usd + trial.learning_usd < trial.alone_usd:
                paid_off = len(served)
        n_samples, ratio = trial.totals()["samples"], (trial.serving_usd + trial.learning_usd) / trial.alone_usd
    whole = f"whole bill {ratio:.3f} after {len(served)} requests and {n_samples} samples"
    row(f"first cheap request: {first or 'none'}", f"paid off: {paid_off or 'not yet'}", whole, served.cells())
    assert first and first <= FIRST_SAVING_REQUESTS_MAX
    assert served.keeps_the_floor()


def test_one_key_cannot_make_a_shared_route_trust_unfamiliar_questions(cluster):
    """Every request may be sampled, which gives that key the most influence."""
    training, held_out = questions.split(SHUFFLE)
    exam, own, others = iter(held_out), questions.arithmetic()[::2], questions.arithmetic()[1::2]
    always_right = questions.with_other_numbers([it | {"scores": it["scores"] | {"cheap": 1}} for it in own])
    users = [cluster.admin.call("POST", "/users", {"name": name}) for name in ("ann", "bob", "eve", "joe")]
    keys = [cluster.admin.key(owner={"user": it["name"]}) for it in users]
    with Trial(cluster, TENTH, SHUFFLE, training, sample_rate=1) as trial:
        familiar = Served(it for key in keys for it in trial.run(shapes.single, exam, 150, key))
        n_samples = trial.totals()["samples"]
        trial.run(shapes.single, always_right, 2_400 if IS_REAL else 1_200, keys[0])
        n_samples = trial.totals()["samples"] - n_samples
        trial.configure(sample_rate=0)
        served = trial.run(shapes.single, iter(others), len(others), keys[1])
    row(f"{n_samples} samples of one key", f"another key: {served.cells()}")
    assert familiar.strong_share() < 0.9, "the route does not save on familiar questions either"
    assert n_samples > 0 and served.strong_share() >= 0.95
