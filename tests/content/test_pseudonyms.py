"""A placeholder keeps its meaning through the turns of a conversation, and is useless outside it."""

import random
import re

import pytest
from content_clients import APIS, PLACEHOLDER, create, unique
from conversations import TAGGED, TURNS, Conversation, Vendor, thinking_in

from support.command import done
from support.wait import eventually

ANN = "item1 ann@mail.test ; "


@pytest.fixture
def serve():
    """Returns a route that pseudonymizes, and its providers of these APIs."""
    started = []

    def serve(admin, *apis, guardrails=()):
        started.extend(vendors := [Vendor(admin, api) for api in apis])
        own = [create(admin, "/guardrails", kind=kind, action="pseudonymize") for kind in ("pii", "secrets")]
        admin.route(route := unique("route"), *(vendor.name for vendor in vendors), guardrails=[*own, *guardrails])
        return route, *vendors

    yield serve
    for vendor in started:
        vendor.stop()


def new_value(rng):
    """Returns the context that a detector needs, and a value."""
    number = rng.randrange(10**5, 10**6)
    address = f"93.184.{rng.randrange(100, 200)}.{rng.randrange(100, 200)}"
    return rng.choice([("", f"user{number}@mail.test"), ("", address), ("DB_PASSWORD=", f"xK{number}qZ7v")])


def introduction(values, tags):
    return "".join(f"{tag} {''.join(values[tag])}\n" for tag in tags)


def prompt_of(vendor):
    request = vendor.received[-1].json()
    return [request.get(name) for name in ("system", "instructions", "systemInstruction")] + request[TURNS[vendor.api]]


@pytest.mark.parametrize("seed", [0, 1, *(pytest.param(it, marks=pytest.mark.campaign) for it in range(2, 25))])
@pytest.mark.parametrize("api", APIS)
def test_each_value_comes_back_and_no_turn_changes_the_prompt_before_it(cluster, serve, api, seed):
    rng = random.Random(f"{api}{seed}")
    route, native, fallback = serve(cluster.admin, api, "chat")
    values, prompts, is_pinned = {"item0": new_value(rng)}, {}, False
    talk, known = Conversation(api, route, cluster.admin.key(), introduction(values, values)), {"item0"}
    for turn in range(1, 13):
        values[f"item{turn}"] = new_value(rng)
        tags = [f"item{turn}", rng.choice(list(values))]
        known |= set(tags)
        native.is_down = not is_pinned and turn % 3 == 1 and rng.random() < 0.6
        native.aside = f"Try 151.101.{turn}.69 first." if rng.random() < 0.2 else ""
        calls = len(fallback.received)
        reply = talk.say(rng.choice(cluster.nodes), introduction(values, tags), rng.random() < 0.5, rng.shuffle)
        assert TAGGED.findall(reply) == sorted((tag, values[tag][1]) for tag in known)

        vendor = fallback if len(fallback.received) > calls else native
        before, prompts[vendor] = prompts.get(vendor, []), prompt_of(vendor)
        assert prompts[vendor][: len(before)] == before

        step = rng.choice(["summarise", "compact", "refer", None, None, None])
        if step == "summarise":
            kept = rng.sample(sorted(known), len(known) // 2)
            talk.turns, known, is_pinned = [], {"item0", *kept}, False
            talk.fields.pop("previous_response_id", None)
            talk.add("user", introduction(values, kept))
        elif step and vendor.api == "responses":
            is_pinned = True
            talk.compact(rng.choice(cluster.nodes)) if step == "compact" else talk.continue_by_id()
        else:
            continue
        # Only the system prompt is left of the old prefix.
        prompts = {vendor: prompt[: 4 if vendor.api == "chat" else 3] for vendor, prompt in prompts.items()}

    sent = b" ".join(request.body for request in native.received + fallback.received).decode()
    assert [value for _, value in values.values() if value in sent] == []
    assert (len(set(TAGGED.findall(sent))), native.rejected) == (len(values), 0)


def test_a_placeholder_reads_nothing_from_another_conversation_or_owner(cluster, serve):
    (route, vendor), node = serve(cluster.admin, "responses"), cluster.nodes[0]
    key, other = cluster.admin.key(), cluster.admin.key()
    talk = Conversation("responses", route, key)
    assert talk.say(node, ANN) == ANN
    stolen = f"item1 {re.search(PLACEHOLDER, vendor.received[-1].body.decode())[0]} ; "
    assert Conversation("responses", route, key).say(node, stolen) == stolen
    # A right guess is not confirmed either.
    guess = stolen + ANN.replace("item1", "item2")
    assert Conversation("responses", route, other).say(node, guess) == guess
    talk.compact(node)
    thief = Conversation("responses", route, other)
    thief.turns = list(talk.turns)
    assert (thief.say(node, "Who?"), talk.say(node, "Who?")) == (stolen, ANN)


def test_a_purged_value_stays_a_placeholder(cluster, serve):
    (route, _), node = serve(cluster.admin, "responses"), cluster.nodes[0]
    talk = Conversation("responses", route, cluster.admin.key())
    talk.say(node, ANN)
    talk.compact(node)
    done(cluster, "cache", "purge", "--route", route)
    assert re.fullmatch(f"item1 {PLACEHOLDER} ; item2 bob@mail.test ; ", talk.say(node, "item2 bob@mail.test"))


@pytest.mark.campaign
def test_values_outlive_a_node(own_cluster, serve):
    (route, _), (survivor, _, lost) = serve(own_cluster.admin, "responses"), own_cluster.nodes
    key = own_cluster.admin.key()
    talks = [Conversation("responses", route, key) for _ in range(10)]
    for talk in talks:
        talk.say(lost, ANN)
        talk.continue_by_id()
    lost.kill()
    eventually(lambda: Conversation("responses", route, key).say(survivor, ANN), 30, "a new leader")
    assert {talk.say(survivor, "Who?") for talk in talks} == {ANN}


def test_only_the_thinking_that_a_guardrail_changed_is_left_out(cluster, serve):
    (route, vendor), node = serve(cluster.admin, "messages"), cluster.nodes[0]
    talk = Conversation("messages", route, cluster.admin.key())
    for vendor.aside in ("first", "Ask bob@mail.test", "third", ""):
        talk.say(node, ANN)
    assert [it["thinking"].split()[-1] for it in thinking_in(vendor.received[-1].json())] == ["first", "third"]
    assert (vendor.rejected, talk.last.headers["x-quorate-ignored"]) == (0, "messages.content.thinking")


@pytest.mark.parametrize("stream", [False, True])
def test_a_conversation_goes_on_after_its_thinking_was_masked(cluster, serve, stream):
    mask = create(cluster.admin, "/guardrails", kind="words", words=["heron"], action="mask", applies_to="output")
    route, vendor = serve(cluster.admin, "messages", guardrails=[mask])
    talk, vendor.aside = Conversation("messages", route, cluster.admin.key()), "a heron"
    assert [talk.say(node, ANN, stream) for node in cluster.nodes] == [ANN] * 3
    assert "heron" not in str(talk.turns)
