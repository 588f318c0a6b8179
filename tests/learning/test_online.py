"""Three nodes learn from a judge that errs, lose their leader, and notice that the cheap model has got worse.

The prompts are generated, unless ROUTING_EXAMPLES names a gzipped file of examples. ROUTING_SHUFFLE seeds their order and the
judge's errors. Run it with `-rP` to see the figures.
"""

import gzip
import itertools
import json
import os
import random
import socket
import string
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

import httpx
import pytest

from support.loopback_server import LoopbackServer
from support.wait import eventually

pytestmark = pytest.mark.campaign

SHUFFLE = int(os.environ.get("ROUTING_SHUFFLE", "0"))
FLOOR = 0.95
JUDGE_ERROR_RATE = 0.1
# The manual's bound.
DRIFT_SAMPLES_MAX = 1_000
# Dollars for a million tokens.
PRICES = {"cheap": 1, "strong": 10, "judge": 3}
REPORT = "/learned-routes/auto"


def generated(rng):
    task, right = rng.choice(
        [("Greet", 85), ("Spell", 83), ("List", 79), ("Explain", 73), ("Solve", 62), ("Prove", 45)]
    )
    topic, difficulty = "".join(rng.choices(string.ascii_lowercase, k=rng.randint(5, 9))), rng.randrange(100)
    return {"prompt": f"{task} {topic}.", "scores": {"cheap": int(difficulty < right), "strong": int(difficulty < 85)}}


def distinct_examples():
    rng = random.Random(SHUFFLE)
    if path := os.environ.get("ROUTING_EXAMPLES"):
        with gzip.open(path) as lines:
            examples = [json.loads(line) for line in lines]
    else:
        examples = [generated(rng) for _ in range(7_000)]
    rng.shuffle(examples)
    return list({example["prompt"]: example for example in examples}.values())


class Models(LoopbackServer):
    """Both targets and the judge. A request's `seed` is its number, so any later call with that number is a sample's."""

    request_queue_size = 256

    def __init__(self):
        self.scores, self.served, self.lock = {}, set(), threading.Lock()
        self.sample_bill, self.n_judged = Decimal(0), 0
        super().__init__()
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def handle_error(self, request, client_address):
        """A node that is killed resets its connections."""
        if not isinstance(sys.exc_info()[1], ConnectionError):
            super().handle_error(request, client_address)

    def answer(self, method, path, headers, content):
        body = json.loads(content)
        model, prompt = body["model"], body["messages"][-1]["content"]
        usage = {"prompt_tokens": 1 + len(prompt) // 8, "completion_tokens": 5}
        with self.lock:
            if model == "judge" or body["seed"] in self.served:
                self.sample_bill += Decimal(sum(usage.values()) * PRICES[model]) / 1_000_000
            self.served.add(body.get("seed"))
            self.n_judged += model == "judge"
        if model == "judge":
            text = str([10 * (score != is_misjudged(case)) for *case, score in replies(prompt)])
        else:
            text = json.dumps([model, prompt, self.scores[body["seed"]][model]])
        choice = {"index": 0, "finish_reason": "stop", "message": {"role": "assistant", "content": text}}
        reply = {"id": "1", "created": 1, "model": model, "choices": [choice], "usage": usage}
        return 200, {"content-type": "application/json"}, json.dumps(reply).encode()


def is_misjudged(case):
    return random.Random(f"{SHUFFLE}{case}").random() < JUDGE_ERROR_RATE


def replies(case):
    return map(json.loads, json.loads(case)["replies"])


class Route:
    """The learned route, as its operator and its clients use it."""

    def __init__(self, cluster, models, http):
        self.cluster, self.models, self.http, self.numbers = cluster, models, http, itertools.count()
        admin = cluster.admin
        admin.provider("models", models.url)
        for name, price in PRICES.items():
            admin.model(name, "models", price={"input": str(price), "output": str(price)})
        admin.route("judge", "judge")
        self.sample(1)
        self.budget = admin.call("POST", "/budgets", {"subject": "learning:auto", "unit": "usd", "limit": "1000"})
        self.http.headers["authorization"] = f"Bearer {admin.key()['secret']}"

    def sample(self, rate):
        admin, learning = self.cluster.admin, {"judge_route": "judge", "sample_rate": rate}
        route = {
            "name": "auto",
            "targets": ["cheap", "strong"],
            "strategy": "learned",
            "quality_min": FLOOR,
            "learning": learning,
        }
        admin.made_known(admin.call("POST", "/apply", {"routes": [route]}))

    def report(self):
        return self.cluster.admin.get(REPORT)

    def ask(self, example, node):
        """Returns the model that has responded, or None."""
        number = next(self.numbers)
        self.models.scores[number] = example["scores"]
        body = {
            "model": "auto",
            "seed": number,
            "max_tokens": 10,
            "messages": [{"role": "user", "content": example["prompt"]}],
        }
        try:
            response = self.http.post(f"{node.client_url}/v1/chat/completions", json=body)
        except httpx.TransportError:
            return None
        return json.loads(response.json()["choices"][0]["message"]["content"])[0] if response.is_success else None

    def send(self, examples, nodes=None):
        """Spreads requests over the nodes, and repeats a failed one on the next."""
        turns = itertools.cycle(nodes or self.cluster.nodes)
        with ThreadPoolExecutor(3) as pool:
            return list(pool.map(lambda it: eventually(lambda: self.ask(it, next(turns)), 60, "a response"), examples))

    def teach(self, examples, nodes=None):
        """Also waits for most of the samples. A busy node may skip or lose some."""
        n_samples = self.report()["totals"]["samples"] + len(examples) * 0.8
        chosen = self.send(examples, nodes)
        eventually(lambda: self.report()["totals"]["samples"] >= n_samples, 60, "the samples")
        return chosen

    def measure(self, what, examples):
        """Returns the true quality and the strong model's share. The route does not learn from these requests."""
        self.sample(0)
        chosen = self.send(examples)
        self.sample(1)
        found, share = quality(examples, chosen), chosen.count("strong") / len(chosen)
        print(f"{what}: quality {found:.1%} on {len(examples)} held-out prompts, {share:.1%} to the strong model")
        return found, share

    def overcharge(self):
        """Returns by how much the learning budget's spend exceeds the provider's bill for samples."""
        return Decimal(self.cluster.admin.explain(self.budget)["used"]) - self.models.sample_bill


def quality(examples, chosen):
    return sum(it["scores"][model] for it, model in zip(examples, chosen, strict=True)) / sum(
        it["scores"]["strong"] for it in examples
    )


def learn_through_a_failover(route, examples):
    cluster = route.cluster
    assert set(route.teach(examples[:199])) == {"strong"}
    route.teach(examples[199:1_500])
    eventually(lambda: route.overcharge() == 0, 60, "a learning budget that equals the bill")
    leader, followers = cluster.leader(), cluster.followers()
    n_examples, n_judged = route.report()["examples"], route.models.n_judged
    with ThreadPoolExecutor(1) as pool:
        traffic = pool.submit(route.send, examples[1_500:1_650])
        eventually(lambda: route.models.n_judged > n_judged + 10, 60, "samples in flight")
        leader.kill()
        traffic.result()
    cluster.leader()
    for node in followers:
        node.wait_until_ready()
    assert route.report()["examples"] >= n_examples
    route.teach(examples[1_650:2_500], followers)
    eventually(lambda: route.report()["versions"][0]["examples"] > 2_000, 60, "a router from the new leader")
    leader.start_again()
    leader.wait_until_ready()
    route.teach(examples[2_500:])


def check_that_all_nodes_have_one_router(route, examples):
    def choices(node):
        """A request in the control group goes to the strong model whatever the router chooses, so each is tried thrice."""
        return [min(models) for models in zip(*(route.send(examples, [node]) for _ in range(3)), strict=True)]

    def views():
        return [(node.admin.get(REPORT)["versions"], choices(node)) for node in route.cluster.nodes]

    route.sample(0)
    # The leader may still publish a router between two nodes' turns.
    eventually(
        lambda: (it := views()) == [it[0]] * 3 and set(it[0][1]) == {"cheap", "strong"},
        120,
        "the same choices on all nodes",
    )


def requests_until_retreat(route, examples):
    """A retreat discards the examples."""
    before = route.report()["examples"]
    for end in range(50, len(examples) + 1, 50):
        route.teach(examples[end - 50 : end])
        if route.report()["examples"] < before:
            return end
    pytest.fail(f"no retreat within {len(examples)} samples")


@pytest.mark.timeout(1_200)
def test_the_floor_holds_through_a_failover_and_is_restored_after_the_cheap_model_gets_worse(own_cluster):
    examples, rng = distinct_examples(), random.Random(1)
    training, held_out = examples[:3_500], examples[3_500:]
    worse = [it | {"scores": it["scores"] | {"cheap": it["scores"]["cheap"] * rng.randrange(2)}} for it in held_out]
    with Models() as models, httpx.Client(timeout=60) as http:
        route = Route(own_cluster, models, http)
        learn_through_a_failover(route, training)
        check_that_all_nodes_have_one_router(route, held_out[:100])
        found, share = route.measure(f"after {route.report()['examples']} samples", held_out)
        assert found >= FLOOR and share <= 0.85
        assert route.measure("with half of the cheap model's right answers lost", worse[-1_000:])[0] < FLOOR

        # A crash charges the calls in flight at their bounds: at most 32 of the judge's, of about 5,000 tokens.
        of_crash = route.overcharge()
        assert 0 <= of_crash < Decimal("0.5")
        count = requests_until_retreat(route, worse[:DRIFT_SAMPLES_MAX])
        print(f"retreat within {count} requests, all of them sampled")
        assert route.report()["state"] == "retreated"
        assert route.measure("after the retreat", worse[-100:]) == (1, 1)
        route.teach(worse[count : count + 600])
        eventually(lambda: route.report()["state"] == "active", 60, "a new router")
        assert route.measure("after 600 more samples", worse[-1_500:])[0] >= FLOOR
        eventually(lambda: route.overcharge() == of_crash, 60, "a learning budget that has grown by the bill")
        print(f"samples were billed ${models.sample_bill}, and the crash cost the budget ${of_crash} more")
