"""Background keys use a share of a provider's limits and wait for it, while interactive keys go first."""

import itertools
import json
import socket
import threading
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest

from support.admin import Admin, Refused
from support.command import done
from support.gateway import started
from support.metrics import metric
from support.scripted import ScriptedProvider
from support.wait import eventually

NUMBERS = itertools.count()
HTTP = httpx.Client(timeout=60)
BACKGROUND = {"class": "background"}
NO_WAIT = {"x-quorate-max-wait-ms": "0"}
USAGE = {"prompt_tokens": 1, "completion_tokens": 1, "total_tokens": 2}
ANSWER = {"choices": [{"index": 0, "message": {"role": "assistant", "content": "hi"}, "finish_reason": "stop"}], "usage": USAGE}


class Site:
    """A provider, a model and a route of one name. The provider keeps each prompt that starts with `hold` until it is released."""

    def __init__(self, cluster):
        self.cluster, self.admin, self.node = cluster, cluster.admin, cluster.nodes[0]
        self.name, self.pool = f"classes-{next(NUMBERS)}", ThreadPoolExecutor(32)
        self.held, self.released, self.failures = threading.Semaphore(0), threading.Semaphore(0), []
        self.provider = ScriptedProvider(self.answer)
        self.admin.provider(self.name, self.provider.url)
        self.admin.model(self.name, self.name)
        self.admin.route(self.name, self.name)
        self.background, self.interactive = self.admin.key(**BACKGROUND), self.admin.key()

    def answer(self, request):
        if "input" in request.json():
            return 200, {"data": [{"index": 0, "embedding": [1]}], "model": "m", "usage": {"prompt_tokens": 1, "total_tokens": 1}}
        if request.json()["messages"][0]["content"].startswith("hold"):
            self.held.release()
            self.released.acquire()
        return self.failures.pop() if self.failures else (200, ANSWER)

    def limit(self, limit):
        self.admin.made_known(done(self.cluster, "budget", "create", f"provider:{self.name}", limit))

    def body(self, prompt, model=None):
        return {"model": model or self.name, "max_tokens": 10, "messages": [{"role": "user", "content": prompt}]}

    def ask(self, key, prompt="hello", model=None, node=None, **headers):
        headers["authorization"] = f"Bearer {key['secret']}"
        return HTTP.post(f"{(node or self.node).client_url}/v1/chat/completions", json=self.body(prompt, model), headers=headers)

    def prompts(self):
        return [request.json()["messages"][0]["content"] for request in self.provider.received]

    def waiting(self):
        return metric(self.node, "quorate_background_waiting")

    def hold(self, key, count=1):
        """Returns once the provider keeps this many more requests."""
        for _ in range(count):
            self.pool.submit(self.ask, key, "hold")
            assert self.held.acquire(timeout=30), "a request did not reach the provider"

    def queue(self, key, *arguments):
        """Returns a request once it waits for its turn."""
        expected = self.waiting() + 1
        call = self.pool.submit(self.ask, key, *arguments)
        eventually(lambda: self.waiting() == expected, what="a waiting request")
        return call

    def fill(self):
        """Leaves one permit, which only an interactive request may take."""
        self.limit("2 permits")
        self.hold(self.background)


@pytest.fixture
def sites(cluster):
    made = []
    yield lambda: made.append(Site(cluster)) or made[-1]
    for site in made:
        site.released.release(100)
    for site in made:
        site.pool.shutdown()
        site.provider.stop()


@pytest.fixture
def site(sites):
    return sites()


def code(answer):
    return answer.status_code, answer.json()["error"]["code"]


def test_interactive_requests_overtake_on_every_node_and_background_requests_keep_their_order(cluster, site):
    site.fill()
    calls = [site.queue(site.background, prompt) for prompt in "abc"]
    assert [site.ask(site.interactive, "urgent", node=node).status_code for node in cluster.nodes] == [200] * 3
    site.released.release()
    assert [call.result().status_code for call in calls] == [200] * 3
    assert site.prompts() == ["hold", *["urgent"] * 3, *"abc"]


@pytest.mark.parametrize(("share", "interactive", "background"), [("-", 0, 5), ("-", 6, 2), ("30%", 6, 3), ("0.8", 0, 8)])
def test_background_requests_get_their_share_of_permits_or_fill_half(cluster, site, share, interactive, background):
    done(cluster, "provider", "set", site.name, "--background-share", share)
    site.limit("10 permits")
    site.hold(site.interactive, interactive)
    site.hold(site.background, background)
    refused = site.ask(site.background, **NO_WAIT)
    assert code(refused) == (503, "providers_cooling_down") and refused.headers["retry-after"] == "5"
    assert site.ask(site.interactive).status_code == 200


def test_background_requests_leave_half_of_a_rate_limit(cluster, site):
    budget = {"subject": f"model:{site.name}", "unit": "requests", "limit": 8, "bucket": "day"}
    site.admin.made_known(site.admin.call("POST", "/budgets", budget))
    assert [site.ask(site.background).status_code for _ in range(4)] == [200] * 4
    assert site.ask(site.background, **{"x-quorate-max-wait-ms": "200"}).status_code == 503
    assert [site.ask(site.interactive, node=cluster.nodes[1]).status_code for _ in range(5)] == [200] * 4 + [503]


@pytest.mark.parametrize("order", [1, -1])
def test_a_waiting_request_takes_the_first_target_that_has_room(sites, order):
    first, second = sites(), sites()
    first.admin.route(f"{first.name}-both", *[first.name, second.name][::order])
    first.fill()
    second.fill()
    call = first.queue(first.background, "either", f"{first.name}-both")
    first.released.release()
    assert call.result().status_code == 200
    assert (first.prompts(), second.prompts()) == (["hold", "either"], ["hold"])


def test_a_waiting_request_holds_neither_budget_nor_permit_and_must_still_fit_afterwards(sites):
    site, other = sites(), sites()
    key = site.admin.key(**BACKGROUND, budgets=["1 permits", "1 requests"])
    site.fill()
    call = site.queue(key)
    assert other.ask(key).status_code == 200
    site.released.release()
    assert call.result().status_code == 429 and site.prompts() == ["hold"]


def test_a_wait_ends_with_a_revocation_a_new_class_or_a_disconnect(cluster, site):
    site.fill()
    keys = [site.admin.key(**BACKGROUND) for _ in range(2)]
    revoked, raised = site.queue(keys[0], "revoked"), site.queue(keys[1], "raised")
    body, url = json.dumps(site.body("gone")), httpx.URL(site.node.client_url)
    with socket.create_connection((url.host, url.port)) as client:
        head = f"host: a\r\nauthorization: Bearer {site.background['secret']}\r\ncontent-length: {len(body)}"
        client.sendall(f"POST /v1/chat/completions HTTP/1.1\r\n{head}\r\n\r\n{body}".encode())
        eventually(lambda: site.waiting() == 3, what="a third waiting request")
    site.admin.revoke(keys[0])
    done(cluster, "key", "set", keys[1]["id"], "--class", "interactive")
    assert (revoked.result().status_code, raised.result().status_code) == (401, 200)
    eventually(lambda: site.waiting() == 0, what="an empty queue")
    site.released.release()
    assert site.ask(site.background, "next").status_code == 200
    assert site.prompts() == ["hold", "raised", "next"]


def test_only_a_background_request_waits_out_a_429_and_it_waits_for_no_other_error(site):
    for key, failure, status in [(site.background, 429, 200), (site.interactive, 429, 429), (site.background, 500, 500)]:
        site.failures.append((failure, {"error": {"message": "no"}}))
        assert site.ask(key).status_code == status
    assert len(site.prompts()) == 4


@pytest.mark.parametrize("limit", ["5 tpm", "1 requests"])
@pytest.mark.timing
def test_a_request_does_not_wait_for_a_limit_that_will_never_cover_it(site, limit):
    site.limit(limit)
    site.ask(site.interactive)
    # The client's timeout is shorter than the longest wait.
    assert code(site.ask(site.background)) == (503, "providers_cooling_down")


@pytest.mark.timing
def test_each_part_of_an_embeddings_request_waits_for_its_turn(site):
    name = f"{site.name}-vectors"
    site.admin.model(name, site.name, output_tokens_max=0, request_rules={"embedding_inputs_max": 1})
    site.admin.route(name, name)
    budget = site.admin.call("POST", "/budgets", {"subject": f"model:{name}", "unit": "requests", "limit": 2, "bucket": "day"})
    site.admin.made_known(budget)
    embed = site.node.sdk(site.background).embeddings.create
    call = site.pool.submit(embed, model=name, input=["a", "b"], encoding_format="float")
    eventually(lambda: site.waiting() == 1, what="a waiting part")
    site.admin.call("PUT", f"/budgets/{budget['id']}", {"limit": 100})
    assert len(call.result().data) == 2
    assert [request.json()["input"] for request in site.provider.received] == [["a"], ["b"]]


def test_a_shadow_has_the_class_of_its_key_and_does_not_wait(sites):
    site, shadow = sites(), sites()
    site.admin.route(f"{site.name}-copied", site.name, shadow={"model": shadow.name, "percent": 100})
    shadow.fill()
    held_back = 'quorate_attempt_failures_total{reason="CoolingDown"}'
    before = metric(site.node, held_back)
    assert site.ask(site.background, model=f"{site.name}-copied").status_code == 200
    eventually(lambda: metric(site.node, held_back) > before, what="a dropped shadow")
    assert site.ask(site.interactive, "copy", model=f"{site.name}-copied").status_code == 200
    eventually(lambda: "copy" in shadow.prompts(), what="an interactive key's shadow")
    shadow.released.release()
    assert shadow.ask(shadow.background, "next").status_code == 200
    assert shadow.prompts() == ["hold", "copy", "next"]


def test_only_an_admin_raises_a_class_and_the_audit_log_shows_it(cluster, site):
    admin, owner = site.admin, {"team": site.name}
    admin.call("POST", "/teams", {"name": site.name})
    lead, limited = (Admin(site.node.admin_url, admin.key(role="team_admin", owner=owner, **it)["secret"]) for it in ({}, BACKGROUND))
    key = lead.key()
    path = f"/keys/{key['id']}"
    assert key["class"] == "interactive" and limited.key()["class"] == "background"
    lead.call("PUT", path, {"owner": owner, **BACKGROUND})
    for attempt in (lambda: lead.call("PUT", path, {"owner": owner}), lambda: limited.key(**{"class": "interactive"})):
        with pytest.raises(Refused, match=r"403.*a key's class"):
            attempt()
    done(cluster, "key", "set", key["id"], "--label", site.name)
    assert admin.get(path)["class"] == "background"
    done(cluster, "key", "set", key["id"], "--class", "interactive")
    assert admin.get(path)["class"] == "interactive"
    assert "background" in json.dumps(admin.items("/audit?limit=1"))


def test_invalid_settings_are_rejected(site):
    with pytest.raises(Refused, match=r"interactive.*background"):
        site.admin.key(**{"class": "urgent"})
    for share in (0, "100%", 20, "half"):
        with pytest.raises(Refused, match="background_share"):
            site.admin.provider(f"{site.name}-invalid", site.provider.url, background_share=share)


def test_a_file_sets_the_class_and_only_a_quarter_of_the_connections_may_wait(tmp_path, site):
    tables = f"""
        [limits]
        connections_max = 4
        [[providers]]
        name = "own"
        base_url = "{site.provider.url}/v1"
        background_share = "30%"
        [[keys]]
        secret = "${{env:KEY}}"
        class = "background"
    """
    secret = "sk-" + "nightly" * 5
    with started(tmp_path, tables, {"KEY": secret}) as gateway:
        exported = gateway.run("export").stdout
        assert 'class = "background"' in exported and "background_share = 0.3" in exported
        gateway.admin.model("chat", "own")
        gateway.admin.route("chat", "chat")
        gateway.admin.call("POST", "/budgets", {"subject": "provider:own", "unit": "requests", "limit": 2, "bucket": "day"})
        assert gateway.chat(secret).status_code == 200
        site.pool.submit(gateway.chat, secret)
        eventually(lambda: metric(gateway, "quorate_background_waiting") == 1, what="a waiting request")
        assert code(gateway.chat(secret)) == (503, "providers_cooling_down")


@pytest.mark.timing
def test_background_requests_on_all_nodes_wait_for_a_long_retry_after(cluster, site):
    site.failures.append((429, {"error": {"message": "no"}}))
    site.provider.response_headers["retry-after"] = "5"
    call = site.queue(site.background)
    assert code(site.ask(site.interactive)) == (503, "providers_cooling_down")
    assert site.ask(site.background, node=cluster.nodes[1]).status_code == 200
    assert call.result().status_code == 200 and call.result().elapsed.total_seconds() >= 5
    assert len(site.prompts()) == 3


@pytest.mark.timing
def test_a_drain_sends_waiting_requests_away(cluster, site):
    site.fill()
    call = site.queue(site.background)
    done(cluster, "node", "drain", f"node-{site.node.id}", "--yes", "--detach")
    try:
        assert code(call.result()) == (503, "not_ready")
    finally:
        done(cluster, "node", "undrain", f"node-{site.node.id}", "--yes")
    eventually(site.node.admin.is_ready, what="a node that serves again")
    call = site.queue(site.background)
    site.released.release()
    assert call.result().status_code == 200
