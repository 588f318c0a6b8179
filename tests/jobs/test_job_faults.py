"""Jobs through crashes and a partition: the bill stays within the budget, and the ledger ends up equal to it."""

import contextlib
import random
from decimal import Decimal

import anthropic
import pytest
from fake_jobs import FakeJobs
from job_clients import BATCHES, SDK_ERRORS, Anthropic, Gemini

from support.command import done
from support.processes import kill_and_wait
from support.wait import eventually


def test_a_job_is_settled_after_its_node_and_then_the_whole_cluster_crashed(own_cluster):
    cluster, jobs = own_cluster, FakeJobs(own_cluster.provider)
    cluster.provider.behave(job_finish_after_ms=None)
    own = Anthropic(cluster.admin, cluster.provider.url, cluster.leader().client_url)
    id, held = own.create(), own.books()
    cluster.kill_all()
    jobs.finish()
    cluster.start_all_again()
    assert own.books("held") == held
    own.url = cluster.followers()[0].client_url
    assert all(own.results(id)) and own.books() == own.bill(jobs)


def test_resolving_a_lost_node_by_the_bill_refunds_its_settled_and_open_jobs_once(own_cluster):
    cluster, jobs, lost = own_cluster, FakeJobs(own_cluster.provider), own_cluster.nodes[2]
    cluster.provider.behave(job_finish_after_ms=None)
    own = Anthropic(cluster.admin, cluster.provider.url, lost.client_url)
    settled = own.create()
    jobs.finish()
    assert all(own.results(settled))
    bill, running = own.bill(jobs)[1], own.create()
    eventually(lambda: own.open_jobs()[0]["provider_id"], what="the provider's id in the ledger")
    lost.kill()
    (held,) = cluster.admin.explain(own.tokens)["holdings"]
    assert held["spent_at_least"] == bill < held["used"]
    done(cluster, "cluster", "expire", held["session"], "-m", "disk lost")
    unreported = 500
    resolve = ["budget", "resolve", own.tokens["id"], "--session", held["session"], "--spent", bill + unreported]
    done(cluster, *resolve, "-m", "from the bill")
    jobs.finish()
    own.url = cluster.nodes[0].client_url
    assert all(own.results(running))
    assert own.books()[1] == own.bill(jobs)[1] + unreported, "I17: each job is refunded once"


def are_settled(site, own, jobs):
    """Checks whether all jobs that the provider got are settled. An operator resolves those that have no results."""
    known = [job for job in own.open_jobs() if job["provider_id"]]
    for job in known if isinstance(own, Gemini) else []:
        id = f"batches/{job['provider_id']}"
        if jobs.get(id)["state"] in ("failed", "expired", "cancelled"):
            site.quorate("job", "resolve", job["id"], "--spent", f"${own.bill(jobs, id)[0]:f}", "-m", "from the bill")
    return not known


@pytest.mark.campaign
@pytest.mark.timeout(600)
@pytest.mark.parametrize("kind", BATCHES)
def test_batches_with_random_outcomes_kills_and_a_partition_spend_a_budget(partitioned, network, kind, record_property):
    rng, site, jobs = random.Random(48), partitioned, FakeJobs(partitioned.provider)
    site.provider.behave(job_random_within_ms=500, completion_tokens=600)
    limit = Decimal("0.35")
    own = kind(site.admins[0], site.provider.url, site.urls[0], usd=str(limit))
    running = [own.create()]
    hold, pids, n_unknown = own.books()[0], list(site.pids), 0

    def crash(node):
        kill_and_wait(pids[node])
        pids[node] = site.start(node).pid

    faults = {
        30: lambda: crash(0),
        60: lambda: network.cut_off(2),
        70: network.heal,
        120: lambda: crash(1),
        160: lambda: crash(2),
    }
    while True:
        faults.pop(len(jobs.all()), lambda: None)()
        own.url = rng.choice(site.urls)
        try:
            running += [own.create()] * (rng.random() < 0.9)
        except SDK_ERRORS as error:
            n_unknown += error.response.status_code != 429
            eventually(lambda: are_settled(site, own, jobs), 120, "the settlements")
            if limit - own.books()[0] < hold:
                break
        if len(running) > 5:
            # A batch that has not ended, or has failed, has no results to read.
            with contextlib.suppress(*SDK_ERRORS, anthropic.AnthropicError):
                rng.choice([own.results] * 5 + [own.cancel])(running.pop(0))
        assert own.bill(jobs)[0] <= limit

    books, bill = site.admins[0].explain(own.usd), own.bill(jobs)[0]
    lost = Decimal(books["used"]) - Decimal(books["crash_charged"]) - bill
    record_property("books", f"{len(jobs.all())} batches, {bill} billed, {books['used']} charged, {lost} lost")
    assert len(jobs.all()) >= 200 and not faults
    assert limit * Decimal("0.9") < bill <= limit
    assert 0 <= lost <= n_unknown * hold and lost % hold == 0
