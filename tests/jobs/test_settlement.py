"""A job holds its bound, and is then charged exactly what the provider bills, whether or not its client asks."""

import json
import re
from decimal import Decimal
from pathlib import Path

import pytest
from job_clients import KINDS, OUTPUT_TOKENS_MAX, PROMPT, SDK_ERRORS, Anthropic, Background, Gemini, OpenAi, messages, team

from support.command import done, quorate, shown
from support.gateway import started
from support.wait import eventually


@pytest.mark.parametrize("kind", KINDS)
def test_a_job_is_held_and_then_charged_its_bill_without_its_client(cluster, jobs, kind):
    own, admin = team(kind, cluster), cluster.admin
    own.create()

    held = own.books("held")
    assert own.books() == held and held[1] > OUTPUT_TOKENS_MAX
    (job,) = own.open_jobs()
    assert Decimal(job["held_usd"]) == held[0] and job["id"] in done(cluster, "job", "list")
    assert "held by running jobs" in done(cluster, "budget", "explain", own.usd["id"])
    lines = shown(cluster, "budget", "reconcile", own.usd["id"])
    assert (Decimal(lines["held"]), Decimal(lines["unrecorded"])) == (held[0], 0)

    jobs.finish()
    own.wait_until_settled()
    usd, tokens = own.bill(jobs)
    assert (own.books(), own.books("held")) == ((usd, tokens), (0, 0)) and tokens > 0

    query = f"/spend?team={own.name}&group_by=model,route,tag"
    (row,) = eventually(lambda: [it for it in admin.items(query) if Decimal(it["cost_usd"])], what="the record")
    assert (Decimal(row["cost_usd"]), row["assumed_cost_usd"]) == (usd, "0")
    assert row["model"] == row["route"] == row["tag"] == own.name
    (record,) = shown(cluster, "requests", "show", job["request_id"])["related"]
    assert (record["job"], Decimal(record["cost_usd"])) == (job["id"], usd)
    lines = shown(cluster, "budget", "reconcile", own.usd["id"])
    assert (Decimal(lines["recorded"]), Decimal(lines["unrecorded"])) == (usd, 0)


@pytest.mark.parametrize(
    "kind, ending",
    [
        (OpenAi, {"outcome": "failed"}),
        (OpenAi, {"outcome": "expired", "completed": 1}),
        (OpenAi, {"errored": 2}),
        (OpenAi, {"errored": 3}),
        (Anthropic, {"outcome": "expired", "completed": 2}),
        (Anthropic, {"errored": 1}),
        (Gemini, {"errored": 1}),
        (Background, {"outcome": "failed"}),
    ],
)
def test_work_that_does_not_complete_costs_what_is_billed(cluster, jobs, kind, ending):
    own = team(kind, cluster)
    own.create()
    jobs.finish(**ending)
    own.wait_until_settled()
    assert own.books() == own.bill(jobs)


@pytest.mark.parametrize("kind", [OpenAi, Anthropic, Background])
def test_cancelled_work_costs_what_is_billed(cluster, jobs, kind):
    own = team(kind, cluster)
    own.cancel(own.create())
    jobs.finish(completed=1)
    own.wait_until_settled()
    assert own.books() == own.bill(jobs) != (0, 0)


@pytest.mark.parametrize("outcome", ["failed", "expired", "cancelled"])
def test_a_gemini_batch_that_ends_without_results_stays_held(cluster, jobs, outcome):
    own = team(Gemini, cluster)
    id, held = own.create(), own.books()
    jobs.finish(outcome=outcome, completed=2)
    assert own.results(id) == []
    # This batch is settled after the first has been read.
    later = own.create()
    jobs.finish()
    assert all(own.results(later))
    eventually(lambda: len(own.open_jobs()) <= 1, what="the later batch's settlement")
    assert own.books("held") == held and own.books()[0] > own.bill(jobs)[0]


def test_a_denial_names_the_hold_and_the_refund_lifts_it(cluster, jobs):
    own = team(OpenAi, cluster, usd="0.005")
    own.create()
    with pytest.raises(SDK_ERRORS, match="running batches and background responses hold"):
        own.create()
    jobs.finish()
    own.wait_until_settled()
    assert own.create()


@pytest.mark.parametrize("kind", KINDS)
def test_a_job_that_the_provider_rejects_is_free(cluster, jobs, kind):
    own = team(kind, cluster)
    cluster.provider.behave(job_create_fault="reject")
    with pytest.raises(SDK_ERRORS):
        own.create()
    own.wait_until_settled()
    assert own.books() == (0, 0)


@pytest.mark.parametrize("kind", [OpenAi, Gemini])
def test_a_batch_whose_response_is_lost_is_found_and_not_sent_again(cluster, jobs, kind):
    own = team(kind, cluster)
    cluster.provider.behave(job_create_fault="drop_reply")
    with pytest.raises(SDK_ERRORS):
        own.create()
    assert len(jobs.finish()) == 1
    own.wait_until_settled()
    assert own.books() == own.bill(jobs)


@pytest.mark.parametrize("then", [[], [{"type": "error", "code": "server_error", "message": "stream failed"}]])
def test_a_background_response_whose_stream_fails_stays_held_and_is_not_sent_again(cluster, scripted, then):
    queued = {"id": "resp_1", "object": "response", "status": "queued", "output": [], "usage": None}
    provider = scripted(lambda _: (200, [{"type": "response.created", "response": queued}, *then]))
    own = Background(cluster.admin, provider.url, cluster.nodes[0].client_url)
    cluster.admin.model(f"{own.name}-spare", own.name)
    cluster.admin.made_known(done(cluster, "route", "set", own.name, "--target", own.name, "--target", f"{own.name}-spare"))
    with pytest.raises(SDK_ERRORS):
        own.sdk.responses.create(model=own.name, input="hello", background=True, stream=True)
    eventually(lambda: [job["provider_id"] for job in own.open_jobs()] == ["resp_1"], what="one open job")
    assert len(provider.received) == 1


def test_a_batch_is_charged_the_search_that_its_model_always_makes(cluster, jobs):
    own = team(OpenAi, cluster)
    cluster.admin.made_known(done(cluster, "model", "set", own.name, "--upstream-model", "gpt-4o-search-preview"))
    own.create()
    jobs.finish()
    own.wait_until_settled()
    assert own.books()[0] == own.bill(jobs)[0] + 3 * Decimal("0.025")


def test_only_the_request_with_the_preview_search_pays_its_fee(cluster, jobs):
    own = team(OpenAi, cluster)
    cluster.admin.made_known(done(cluster, "model", "set", own.name, "--upstream-model", "gpt-4o-search-api"))
    url, body = "/v1/responses", {"model": own.name, "input": PROMPT, "max_output_tokens": 100, "max_tool_calls": 1}
    bodies = [body | {"tools": [{"type": tool}]} for tool in ("web_search_preview", "web_search", "web_search")]
    lines = [json.dumps({"custom_id": f"r{n}", "method": "POST", "url": url, "body": it}) for n, it in enumerate(bodies)]
    file = own.sdk.files.create(file=("in.jsonl", "\n".join(lines).encode()), purpose="batch")
    own.sdk.batches.create(input_file_id=file.id, endpoint=url, completion_window="24h")
    jobs.finish()
    own.wait_until_settled()
    assert own.books()[0] == own.bill(jobs)[0] + Decimal("0.025") + 2 * Decimal("0.01")


def test_a_batch_holds_the_hidden_prompt_that_its_node_has_learned(cluster, jobs, scripted):
    choice = {"index": 0, "message": {"role": "assistant", "content": "ok"}, "finish_reason": "stop"}
    hiding = scripted(lambda _: (200, {"choices": [choice], "usage": {"prompt_tokens": 700, "completion_tokens": 1}}))
    own = OpenAi(cluster.admin, hiding.url, cluster.nodes[1].client_url)
    own.sdk.chat.completions.create(model=own.name, messages=messages(PROMPT), max_tokens=1)
    cluster.admin.made_known(done(cluster, "provider", "set", own.name, "--base-url", f"{cluster.provider.url}/v1"))
    own.create()
    assert own.books("held")[1] >= 3 * (700 + OUTPUT_TOKENS_MAX)


def test_an_operator_names_the_lost_batch_that_has_no_marker(cluster, jobs):
    own = team(Anthropic, cluster)
    cluster.provider.behave(job_create_fault="drop_reply")
    with pytest.raises(SDK_ERRORS):
        own.create()
    (at_provider,), (job,) = jobs.finish(), own.open_jobs()
    assert job["provider_id"] is None
    done(cluster, "job", "resolve", job["id"], "--provider-id", at_provider["id"], "-m", "found in the console")
    own.wait_until_settled()
    assert own.books() == own.bill(jobs)


def test_an_operator_states_the_cost_of_a_cancelled_gemini_batch(cluster, jobs):
    own = team(Gemini, cluster)
    own.cancel(own.create())
    (job,) = own.open_jobs()
    resolve = ("job", "resolve", job["id"], "--spent")
    assert "reason" in quorate(cluster, *resolve, "0").stderr
    assert "at most" in quorate(cluster, *resolve, "$5", "-m", "from the bill").stderr
    done(cluster, *resolve, "$0.0001", "-m", "from the bill")
    assert own.books()[0] == Decimal("0.0001") and own.open_jobs() == []
    assert quorate(cluster, *resolve, "0", "-m", "again").returncode == 3
    assert "from the bill" in done(cluster, "audit", "list")


@pytest.mark.parametrize("fault", ["unavailable", "results_vanish", "truncated", "lines_missing", "cut", "garbled"])
def test_unreadable_results_keep_the_hold_until_they_can_be_read(cluster, jobs, fault):
    own = team(OpenAi, cluster)
    own.create()
    held, (job,) = own.books(), own.open_jobs()
    jobs.fault(fault)
    jobs.finish()
    logs = list(cluster.folder.glob("data/node-*/log.jsonl"))
    warning = re.compile(f'(?=.*cannot settle a job)(?=.*"{job["id"]}")')
    eventually(lambda: any(map(warning.match, "".join(map(Path.read_text, logs)).splitlines())), what="a warning")
    assert own.books("held") == held
    jobs.fault(None)
    own.wait_until_settled()
    assert own.books() == own.bill(jobs)


def test_a_job_outlives_its_key_its_route_and_a_change_of_price(cluster, jobs):
    own = team(Anthropic, cluster)
    own.create()
    cluster.admin.revoke(own.key)
    done(cluster, "route", "delete", own.name)
    done(cluster, "model", "delete", own.name)
    jobs.finish()
    own.wait_until_settled()
    assert own.books() == own.bill(jobs)


def test_a_vanished_job_is_charged_its_hold_at_the_deadline(tmp_path, cluster, jobs):
    with started(tmp_path, "[limits]\njob_poll_ms = 50\njob_deadline_ms = 1500") as node:
        own = OpenAi(node.admin, cluster.provider.url, node.url)
        own.create()
        held = own.books()
        jobs.fault("job_vanishes")
        own.wait_until_settled()
        assert (own.books(), own.books("held")) == (held, (0, 0))
        (record,) = eventually(lambda: node.admin.items("/requests?kind=job"), what="the record")
        assert (record["error"], Decimal(record["assumed_cost_usd"])) == ("job_deadline", held[0])


def peak_memory(pid):
    return 1024 * int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[1])


@pytest.mark.campaign
@pytest.mark.parametrize("kind", [OpenAi, Anthropic])
def test_results_of_200_mb_take_at_most_64_mib(cluster, jobs, kind, record_property):
    own = team(kind, cluster)
    cluster.provider.behave(job_results_bytes=200_000_000)
    own.create(["hello"] * 2_000)
    for node in cluster.nodes:
        Path(f"/proc/{node.pid}/clear_refs").write_text("5")
    before = [peak_memory(node.pid) for node in cluster.nodes]
    jobs.finish()
    own.wait_until_settled(120)
    extra = max(peak_memory(node.pid) - peak for node, peak in zip(cluster.nodes, before, strict=True))
    record_property("extra_bytes", extra)
    assert own.books() == own.bill(jobs) and extra <= 64 * 2**20
