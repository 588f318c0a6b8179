"""A person or an agent who holds conversations until the budget finally refuses a request."""

import itertools
import json
import socket
import time
from contextlib import closing, suppress
from dataclasses import dataclass
from decimal import Decimal
from http.client import HTTPConnection, HTTPException
from random import Random

from .content import WORD
from .vendors import VENDORS

FATES = ["stopped"] * 5 + ["broken"] + ["whole"] * 44
INTERRUPTED_WITHIN_S = 20
REASONING_SHARE_MAX = 0.6
PATIENCE_S = 300


@dataclass
class Turn:
    """The plan for one answer, and what came of it. `point` says how far into the answer its `fate` strikes."""

    id: str
    tokens: int
    reasoning: int
    fate: str
    point: float
    connection: socket.socket | None = None
    requests: int = 0
    attempts: int = 0
    shown_tokens: int = 0
    is_stopped: bool = False
    cut_at: int | None = None
    bill: Decimal = Decimal(0)
    charge: Decimal = Decimal(0)

    def interrupted_at(self, tokens, tokens_per_s):
        return int(self.point * min(tokens, INTERRUPTED_WITHIN_S * tokens_per_s))

    def press_stop(self):
        self.is_stopped = True
        with suppress(OSError):
            self.connection.shutdown(socket.SHUT_RDWR)


def should_retry(response):
    """The rule of OpenAI's and Anthropic's SDKs."""
    advice = response.getheader("x-should-retry")
    return advice == "true" if advice else response.status in (408, 409, 429) or response.status >= 500


class Client:
    def __init__(self, budget, number, seed, urls, provider):
        self.budget, self.provider, self.vendor = budget, provider, VENDORS[budget.vendor]
        self.name = f"{budget.name}-{number}"
        # The number of retries depends on timing, and must not change the requests.
        self.random, self.jitter = Random(f"{seed} {self.name}"), Random(f"{seed} {self.name} jitter")
        self.urls = itertools.islice(itertools.cycle(urls), number, None)
        self.fates = enumerate(fate for _ in itertools.count() for fate in self.random.sample(FATES, len(FATES)))

    def work(self):
        while self.converse():
            pass

    def converse(self):
        """Returns whether the budget lasted. What arrived of an interrupted answer stays in the history."""
        conversation = self.budget.api()
        for question, tokens in self.budget.workload(self.random, conversation, self.vendor):
            turn = self.plan(tokens)
            question.text += self.provider.expect(turn)
            conversation.add_question(question)
            if not self.ask(conversation, turn):
                return False
            conversation.add_answer(WORD * turn.shown_tokens or "Interrupted.")
        return True

    def plan(self, tokens):
        number, fate = next(self.fates)
        reasoning = int(tokens * self.random.uniform(0, REASONING_SHARE_MAX)) if self.vendor.reasons else 0
        turn = Turn(f"{self.name}-{number}", tokens, reasoning, fate, self.random.random())
        self.budget.turns.append(turn)
        return turn

    def ask(self, conversation, turn):
        """Backs off as the SDKs do, but for as long as the gateway advises it. Returns false on a final refusal."""
        fields = {name: value for name, value in conversation.body().items() if value not in (None, [])}
        body = json.dumps({"model": self.budget.vendor, "stream": True, **fields}).encode()
        deadline = time.monotonic() + PATIENCE_S
        for retry in itertools.count():
            try:
                response, content = self.send(conversation.path, body, turn)
            except (OSError, HTTPException):
                if turn.is_stopped:
                    return True
                raise
            if response.status == 200:
                return True
            if should_retry(response) and time.monotonic() < deadline:
                backoff = min(0.5 * 2**retry, 8) * self.jitter.uniform(0.75, 1)
                time.sleep(float(response.getheader("retry-after", backoff)))
            elif turn.fate == "broken" and turn.attempts:
                return True
            elif response.status in (402, 429):
                self.budget.last_refusal = json.loads(content)["error"]["message"]
                return False
            else:
                raise RuntimeError(f"{turn.id} got {response.status}: {content.decode()}")

    def send(self, path, body, turn):
        headers = {
            "authorization": f"Bearer {self.budget.key['secret']}",
            "content-type": "application/json",
            "x-quorate-property-turn": turn.id,
        }
        with closing(HTTPConnection(next(self.urls).removeprefix("http://"), timeout=PATIENCE_S)) as connection:
            connection.connect()
            turn.connection = connection.sock
            turn.requests += 1
            connection.request("POST", f"/v1/{path}", body, headers)
            response = connection.getresponse()
            return response, response.read()
