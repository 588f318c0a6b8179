"""A new learned route with a provider of its own, its clients, and what they were billed and got."""

import contextlib
import http.client
import itertools
import json
import math
import statistics
from collections import deque
from dataclasses import dataclass, field
from urllib.parse import urlsplit

from caching_provider import SIGNATURE, CachingProvider, Models

from support.wait import eventually

FLOOR = 0.95
CONVERSATIONS_AT_ONCE = 4
# A node commits its totals once a second, and routers learn from those. Real traffic would not outrun them, so a trial
# waits for the totals after these numbers of conversations, and after each multiple of the last.
PAUSES = (20, 50, 100, 200, 600)
NAMES = (f"auto-{number}" for number in itertools.count())


@dataclass
class Outcome:
    """One conversation's serving models and their scores, and the scores that the strong model would have got."""

    models: list = field(default_factory=list)
    scores: list = field(default_factory=list)
    best_scores: list = field(default_factory=list)


class Served(list):
    """The outcomes of some conversations. Each counts once, however many requests a model has needed for it."""

    def strong_share(self):
        return statistics.fmean(it.models.count("strong") / len(it.models) for it in self)

    def quality(self):
        """Returns the true share of the strong model's score, and its standard error."""
        pairs = [(statistics.fmean(it.scores), statistics.fmean(it.best_scores)) for it in self]
        got, best = map(sum, zip(*pairs, strict=True))
        deviation = statistics.stdev(score - got / best * best_score for score, best_score in pairs)
        return got / best, deviation * math.sqrt(len(pairs)) / best

    def keeps_the_floor(self):
        """Allows two standard errors, because the floor holds for all traffic and this is a sample of it."""
        quality, error = self.quality()
        return quality + 2 * error >= FLOOR

    def cells(self):
        quality, error = self.quality()
        return f"{self.strong_share():.0%} strong | quality {quality:.1%} ± {2 * error:.1%}"


class Trial(contextlib.ExitStack):
    """A route over `cheap` and the strong model, with a judge and an ample budget, until its `with` block ends."""

    def __init__(self, cluster, cheap, shuffle, training=(), **learning):
        super().__init__()
        self.admin, self.name = cluster.admin, next(NAMES)
        self.provider, self.alone = self.enter_context(CachingProvider(cheap, shuffle)), Models(cheap, shuffle)
        self.n_conversations = self.n_requests = self.serving_nano_usd = 0
        self.admin.provider(self.name, self.provider.url)
        for role, model in self.alone.models.items():
            self.admin.model(f"{self.name}-{role}", self.name, upstream_model=role, price=model.price())
        self.admin.route(f"{self.name}-grade", f"{self.name}-judge")
        self.configure(**learning)
        self.callback(self.admin.call, "DELETE", f"/routes/{self.name}")
        self.admin.call("POST", "/budgets", {"subject": f"learning:{self.name}", "unit": "usd", "limit": "100000"})
        if training:
            self.train(training)
        self.key = self.admin.key()
        self.address = urlsplit(cluster.nodes[0].client_url).netloc

    def configure(self, **learning):
        route = {
            "name": self.name,
            "targets": [f"{self.name}-cheap", f"{self.name}-strong"],
            "strategy": "learned",
            "quality_min": FLOOR,
            "learning": {"judge_route": f"{self.name}-grade", **learning},
        }
        self.admin.made_known(self.admin.call("POST", "/apply", {"routes": [route]}))

    def train(self, examples):
        lines = (it | {"scores": {f"{self.name}-{role}": n for role, n in it["scores"].items()}} for it in examples)
        self.admin.call("POST", f"/learned-routes/{self.name}/train", {"examples": "\n".join(map(json.dumps, lines))})

    def totals(self):
        """Returns the report's totals, once they include every request."""

        def complete():
            totals = self.admin.get(f"/learned-routes/{self.name}")["totals"]
            assert totals["requests"] == self.n_requests, totals
            return totals

        return eventually(complete, 60, f"totals of {self.n_requests} requests")

    def run(self, shape, examples, count, key=None):
        """Sends `count` conversations, with the `PAUSES`."""
        served, end = Served(), self.n_conversations + count
        pauses = [*PAUSES[:-1], *range(PAUSES[-1], end, PAUSES[-1])]
        for pause in [it for it in pauses if self.n_conversations <= it < end]:
            served += self.send(shape, examples, pause - self.n_conversations, key)
            self.totals()
        served += self.send(shape, examples, end - self.n_conversations, key)
        return served

    def send(self, shape, examples, count, key=None):
        """Sends `count` conversations without a pause, a few at a time and in turns."""
        served, running = Served(), deque()
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=60)) as connection:
            while running or len(served) < count:
                if len(served) < count and len(running) < CONVERSATIONS_AT_ONCE:
                    conversation = shape(examples, self.n_conversations)
                    self.n_conversations += 1
                    self.bill_alone(conversation)
                    served.append(Outcome())
                    running.append((conversation.requests(), None, served[-1]))
                    continue
                requests, reply, outcome = running.popleft()
                if request := following(requests, reply):
                    running.append((requests, self.ask(connection, key or self.key, *request, outcome), outcome))
        return served

    def ask(self, connection, key, body, scores, outcome):
        self.provider.scores[body["seed"]] = scores
        headers = {"authorization": f"Bearer {key['secret']}", "content-type": "application/json"}
        connection.request("POST", "/v1/chat/completions", json.dumps(body | {"model": self.name}).encode(), headers)
        response = connection.getresponse()
        text = response.read().decode()
        assert response.status == 200, text
        model = SIGNATURE.search(text)[1]
        self.n_requests += 1
        self.serving_nano_usd += self.provider.costs[model, body["seed"]]
        outcome.models.append(model)
        outcome.scores.append(scores[model])
        outcome.best_scores.append(scores["strong"])
        return json.loads(text)["choices"][0]["message"]

    def bill_alone(self, conversation):
        """Bills a conversation as if the strong model had served all traffic, without sending it."""
        requests, reply = conversation.requests(), None
        while request := following(requests, reply):
            reply, tokens = self.alone.reply("strong", request[0])
            self.alone.charge("strong", request[0], tokens)

    @property
    def alone_usd(self):
        return self.alone.bill_nano_usd / 1e9

    @property
    def serving_usd(self):
        return self.serving_nano_usd / 1e9

    @property
    def learning_usd(self):
        """The provider's bill for every call whose response no client got: samples and the judge."""
        return (self.provider.models.bill_nano_usd - self.serving_nano_usd) / 1e9


def following(requests, reply):
    """Returns the request that follows a reply, or None at the conversation's end."""
    try:
        return requests.send(reply)
    except StopIteration:
        return None
