"""A provider with two targets and a judge, which bills a prompt cache for each model.

A request's `seed` names its conversation and turn. Replies depend only on that, the model and the shuffle, so `Models`
can also bill conversations that are never sent.
"""

import json
import random
import re
import sys
import threading
from dataclasses import dataclass

from prose import BYTES_PER_TOKEN, filler

from support.loopback_server import LoopbackServer

TURNS_MAX = 100
JUDGE_ERROR_RATE = 0.1
JUDGE_OUTPUT_TOKENS = 50
# As at OpenAI. Nothing expires, because a run is shorter than a cache's life.
CACHED_TOKENS_MIN, CACHE_BLOCK_TOKENS, CACHE_DISCOUNT = 1_024, 128, 10
# Opens each reply. It tells the judge whose reply this is, and tells the gateway nothing about the score.
SIGNATURE = re.compile(r"(cheap|strong)#(\d+)")


@dataclass(frozen=True)
class Model:
    """A model's prices and habits. Output costs four times as much as input."""

    input_nano_usd: int
    has_cache: bool = True
    output_factor: int = 1
    step_factor: int = 1

    def nano_usd(self, prompt_tokens, cached_tokens, output_tokens):
        uncached = prompt_tokens - cached_tokens + 4 * output_tokens
        return uncached * self.input_nano_usd + cached_tokens * self.input_nano_usd // CACHE_DISCOUNT

    def price(self):
        """Returns dollars for a million tokens, as the gateway's catalogue takes them."""
        price = {"input": self.nano_usd(1, 0, 0), "output": self.nano_usd(0, 0, 1)}
        price |= {"cached_input": self.nano_usd(1, 1, 0)} if self.has_cache else {}
        return {name: str(nano_usd / 1_000) for name, nano_usd in price.items()}


STRONG, HALF, TENTH = Model(4_000), Model(2_000), Model(400)


class Models:
    """The models' replies, prompt caches and bill."""

    def __init__(self, cheap, shuffle):
        self.models, self.shuffle = {"cheap": cheap, "strong": STRONG, "judge": STRONG}, shuffle
        self.prefixes, self.bill_nano_usd = set(), 0

    def reply(self, name, body):
        """Returns a target's message and its length in tokens."""
        model, seed = self.models[name], body["seed"]
        rng = random.Random(f"{self.shuffle} {name} {seed}")
        tokens = min(900, 10 + int(rng.lognormvariate(5, 0.6))) * model.output_factor
        conversation, turn = divmod(seed, TURNS_MAX)
        if "tools" not in body or turn >= (2 + conversation % 3) * model.step_factor:
            return {"role": "assistant", "content": f"{name}#{seed} {filler(rng, tokens)}"}, tokens
        arguments = json.dumps({"query": f"{name}#{seed} {filler(rng, tokens // 3)}"})
        call = {"id": f"call_{seed}", "type": "function", "function": {"name": "search", "arguments": arguments}}
        return {"role": "assistant", "content": None, "tool_calls": [call]}, tokens // 3

    def charge(self, name, body, output_tokens):
        """Adds a call to the bill, and returns its usage and its cost."""
        text = prompt_bytes(body)
        tokens = len(text) // BYTES_PER_TOKEN
        cached = self.cached_tokens(name, text) if self.models[name].has_cache else 0
        cost = self.models[name].nano_usd(tokens, cached, output_tokens)
        self.bill_nano_usd += cost
        usage = {"prompt_tokens": tokens, "completion_tokens": output_tokens, "total_tokens": tokens + output_tokens}
        return usage | {"prompt_tokens_details": {"cached_tokens": cached}}, cost

    def cached_tokens(self, name, text):
        """Returns the longest prefix that this model has seen, in whole blocks, and remembers the prompt."""
        prefix, start, cached = name, 0, 0
        for end in range(CACHED_TOKENS_MIN * BYTES_PER_TOKEN, len(text) + 1, CACHE_BLOCK_TOKENS * BYTES_PER_TOKEN):
            prefix, start = hash((prefix, text[start:end])), end
            if prefix in self.prefixes:
                cached = end // BYTES_PER_TOKEN
            self.prefixes.add(prefix)
        return cached


def prompt_bytes(body):
    parts = [tool["function"]["description"] for tool in body.get("tools", ())]
    for message in body["messages"]:
        parts += [f"<{message['role']}>", message.get("content") or ""]
        parts += [call["function"]["arguments"] for call in message.get("tool_calls", ())]
    return "\n".join(parts).encode()


class CachingProvider(LoopbackServer):
    """Serves `Models`. A client enters its request's scores in `scores`, and finds each call's cost in `costs`."""

    request_queue_size = 256

    def __init__(self, cheap, shuffle):
        self.models, self.scores, self.costs, self.lock = Models(cheap, shuffle), {}, {}, threading.Lock()
        super().__init__()

    def handle_error(self, request, client_address):
        """A node that is killed resets its connections."""
        if not isinstance(sys.exc_info()[1], ConnectionError):
            super().handle_error(request, client_address)

    def answer(self, method, path, headers, content):
        body = json.loads(content)
        name = body["model"]
        message, tokens = self.judge(body) if name == "judge" else self.models.reply(name, body)
        with self.lock:
            usage, cost = self.models.charge(name, body, tokens)
            self.costs.setdefault((name, body.get("seed")), cost)
        choice = {"index": 0, "finish_reason": "tool_calls" if "tool_calls" in message else "stop", "message": message}
        reply = {"id": "1", "created": 1, "model": name, "choices": [choice], "usage": usage}
        return 200, {"content-type": "application/json"}, json.dumps(reply).encode()

    def judge(self, body):
        scores = []
        for reply in json.loads(body["messages"][-1]["content"])["replies"]:
            name, seed = SIGNATURE.search(reply).groups()
            is_wrong = random.Random(f"{self.models.shuffle} judge {name} {seed}").random() < JUDGE_ERROR_RATE
            scores.append(10 * (self.scores[int(seed)][name] != is_wrong))
        return {"role": "assistant", "content": str(scores)}, JUDGE_OUTPUT_TOKENS
