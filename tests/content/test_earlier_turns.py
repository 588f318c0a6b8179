"""A turn costs what is new in it: in a guardrail's service, and on the disk (docs/guardrails.md#earlier-turns)."""

import random

import pytest
from content_clients import Model, chat, content, create, error_of, route_to

from support.command import done, shown
from support.scripted import ScriptedProvider
from support.wait import eventually

pytestmark = pytest.mark.one_node


@pytest.fixture
def model():
    model = Model(lambda _: "Done.")
    yield model
    model.stop()


def judge(request):
    texts = request.json()["texts"]
    if any("forbidden" in text for text in texts):
        return 200, {"action": "BLOCKED", "blocked_reason": "no"}
    if any("falcon" in text for text in texts):
        return 200, {"action": "GUARDRAIL_INTERVENED", "texts": [text.replace("falcon", "***") for text in texts]}
    return 200, {"action": "NONE"}


class Screened:
    """A route whose webhook masks one word and blocks another."""

    def __init__(self, cluster, model, service, **fields):
        self.cluster, self.model, self.service, self.key = cluster, model, service, cluster.admin.key()
        provider = create(cluster.admin, "/providers", base_url=service.url)
        fields = {"kind": "webhook", "action": "mask", "applies_to": "input", "only_new_messages": True} | fields
        self.guardrail = create(cluster.admin, "/guardrails", provider=provider, **fields)
        self.route = route_to(cluster.admin, model.url, guardrails=[self.guardrail])

    def send(self, *texts, key=None, **fields):
        messages = [{"role": ["user", "assistant"][n % 2], "content": text} for n, text in enumerate(texts)]
        self.service.received.clear()
        return chat(self.cluster.nodes[0], key or self.key, self.route, messages=messages, **fields)

    def asked(self, *texts, **fields):
        """Sends a conversation, and returns the texts that the service got."""
        content(self.send(*texts, **fields))
        return [text for call in self.service.received for text in call.json()["texts"]]

    def set(self, *flags):
        self.cluster.admin.made_known(done(self.cluster, "guardrail", "set", self.guardrail, *flags))


@pytest.fixture
def screened(cluster, model):
    service = ScriptedProvider(judge)
    yield lambda **fields: Screened(cluster, model, service, **fields)
    service.stop()


def test_a_service_gets_the_new_messages_and_those_that_it_has_changed(screened, model):
    route = screened()
    assert route.asked("one", "a falcon", "two") == ["one", "a falcon", "two"]
    assert route.asked("one", "a falcon", "two", "three", "four") == ["a falcon", "three", "four"]
    assert [it["content"] for it in model.sent()["messages"]] == ["one", "a ***", "two", "three", "four"]
    (call,) = route.service.received
    assert [it["content"] for it in call.json()["structured_messages"]] == ["a falcon", "three", "four"]
    assert route.asked("one", "edited", "two") == ["edited"]
    assert route.asked("one") == [] and route.service.received == []


def test_a_value_that_was_found_by_its_neighbour_stays_masked(screened, model):
    def by_context(request):
        texts = request.json()["texts"]
        masked = [text.replace("912803456", "***") for text in texts]
        return 200, {"action": "GUARDRAIL_INTERVENED", "texts": masked if "Your passport?" in texts else texts}

    route = screened()
    route.service.script = by_context
    for later in [[], [], ["Thanks", "Go on"]]:
        route.asked("Hello", "Your passport?", "912803456", *later)
        assert model.sent()["messages"][2]["content"] == "***"


def test_a_mask_that_a_later_turn_has_added_stays_and_each_turn_takes_one_call(screened, model):
    def by_context(request):
        texts = [text.replace("Zelda", "[name]") for text in request.json()["texts"]]
        masked = [text.replace("Rivendell", "[place]") for text in texts]
        return 200, {"action": "GUARDRAIL_INTERVENED", "texts": masked if "That is her home" in texts else texts}

    route = screened()
    route.service.script = by_context
    turns = ["Zelda is at Rivendell", "Noted", "That is her home", "Yes", "Thanks", "Welcome", "Bye"]
    route.asked(*turns[:1])
    route.asked(*turns[:3])
    for length in (5, 7):
        assert route.asked(turns[0], "Noted", "Go on") == [turns[0], "Noted", "Go on"]
        assert model.sent()["messages"][0]["content"] == "[name] is at Rivendell"
        assert route.asked(*turns[:length]) == turns[:length]
        assert model.sent()["messages"][0]["content"] == "[name] is at [place]"


@pytest.mark.parametrize("seed", range(4))
def test_a_growing_conversation_never_loses_a_mask(screened, model, seed):
    def by_context(request):
        texts = request.json()["texts"]
        hidden = {"a"} | {text[-1] for text in texts if "hide" in text}
        masked = [" ".join("*" if word in hidden else word for word in text.split()) for text in texts]
        return 200, {"action": "GUARDRAIL_INTERVENED", "texts": masked}

    route, rng = screened(), random.Random(seed)
    route.service.script = by_context
    conversations = [(["a b c"], set()) for _ in range(3)]
    for turn in range(30):
        texts, masks = rng.choice(conversations)
        texts += [f"{turn}.{n} " + rng.choice(["fine", "a b", "a c d", "hide-b", "hide-c", "hide-d"]) for n in range(2)]
        route.asked(*texts)
        sent = [it["content"].split() for it in model.sent()["messages"]]
        now = {(n, place) for n, words in enumerate(sent) for place, word in enumerate(words) if word == "*"}
        assert masks <= now and not any("a" in words for words in sent)
        masks |= now


def test_a_mask_stays_if_the_service_fails_open_on_the_whole_conversation(model, screened):
    def by_context(request):
        texts = request.json()["texts"]
        if "Your passport?" in texts and "a falcon" in texts:
            return 500, {}
        secret = "912803456" if "Your passport?" in texts else "falcon"
        return 200, {"action": "GUARDRAIL_INTERVENED", "texts": [text.replace(secret, "***") for text in texts]}

    route = screened(fail_open=True)
    route.service.script = by_context
    route.asked("Hello", "Your passport?", "912803456")
    response = route.send("Hello", "Your passport?", "912803456", "Thanks", "a falcon")
    assert "=failed" in response.headers["x-quorate-guardrails"]
    assert model.sent()["messages"][-1]["content"] == "a ***"


def test_another_key_end_user_or_version_of_the_guardrail_starts_afresh(cluster, screened):
    route = screened()
    assert (route.asked("one"), route.asked("one")) == (["one"], [])
    assert route.asked("one", key=cluster.admin.key()) == route.asked("one", user="ann") == ["one"]
    assert route.asked("one", headers={"helicone-user-id": "bob"}) == ["one"]
    route.set("--timeout", "9s")
    assert (route.asked("one"), route.asked("one")) == (["one"], [])
    route.set("--only-new-messages", "false")
    assert route.asked("one") == route.asked("one") == ["one"]


def test_what_a_service_has_blocked_observed_or_failed_on_is_never_skipped(screened):
    blocking, observing, failing = screened(), screened(action="observe"), screened(fail_open=True)
    for _ in range(2):
        assert error_of(blocking.send("forbidden")) == (400, "guardrail_blocked")
        assert observing.send("a falcon").headers["x-quorate-guardrails"].endswith("=observed")
    failing.service.script = lambda _: (500, {})
    assert failing.asked("forbidden") == ["forbidden"]
    failing.service.script = judge
    assert error_of(failing.send("forbidden")) == (400, "guardrail_blocked")


def test_nothing_is_remembered_with_zero_retention_or_after_an_erasure(cluster, screened):
    route = screened(zero_retention=True)
    cluster.admin.made_known(done(cluster, "model", "set", route.route, "--zero-retention", "true"))
    zero = cluster.admin.key(zero_retention=True)
    assert route.asked("one", key=zero) == route.asked("one", key=zero) == ["one"]
    assert (route.asked("one", user="zed"), route.asked("one", user="zed")) == (["one"], [])
    shown(cluster, "erase", "end-user:*/zed", "--yes")
    assert route.asked("one", user="zed") == ["one"]


def test_a_built_in_guardrail_refuses_the_setting(cluster):
    wrong = {"name": "wrong", "kind": "pii", "action": "mask", "only_new_messages": True}
    response = cluster.admin.http.post("/guardrails", json=wrong)
    assert response.is_client_error and "takes no `only_new_messages`" in response.text


def test_a_conversation_is_stored_once_and_another_persons_outlives_its_erasure(cluster, model):
    node, rng = cluster.nodes[0], random.Random(1)
    route, key = route_to(cluster.admin, model.url, record_bodies=True), cluster.admin.key()
    messages = [{"role": ["user", "assistant"][n % 2], "content": rng.randbytes(1500).hex()} for n in range(61)]

    def disk():
        return sum(file.stat().st_size for file in cluster.folder.glob("data/**/records/bodies/*"))

    def recorded(response):
        bodies = shown(cluster, "requests", "show", response.headers["x-request-id"], "--bodies")["bodies"]
        return bodies and bodies["request"].encode()

    before = disk()
    turns = [chat(node, key, route, messages=messages[:n], user=it) for n in range(1, 62, 2) for it in ("eve", "kim")]
    eventually(lambda: recorded(turns[-1]) == turns[-1].request.content, what="the last turn's bodies")
    both = disk() - before
    assert 0 < both < 2 * len(turns[-1].request.content)
    assert all(recorded(turn) == turn.request.content for turn in turns[::11])

    shown(cluster, "erase", "end-user:*/eve", "--yes")
    eventually(lambda: disk() - before < 0.6 * both, what="the erasure")
    assert recorded(turns[0]) is None and all(recorded(turn) == turn.request.content for turn in turns[1::12])
