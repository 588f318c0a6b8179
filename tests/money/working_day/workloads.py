"""The day's budgets and conversations. A workload yields one conversation's questions, each with its answer's tokens."""

from collections.abc import Callable
from dataclasses import dataclass, field
from math import log

from .content import pdf, photo, text
from .conversations import Chat, Messages, Question, Responses


def around(random, median, sigma, most):
    return max(10, min(most, round(random.lognormvariate(log(median), sigma))))


def agents(random, conversation, _vendor):
    """A task of 10 to 50 tool calls, after 14,000 tokens of instructions and tools."""
    conversation.system, conversation.limit = text(random, 6_000), 128_000
    conversation.tools = {f"tool_{number}": text(random, 500) for number in range(16)}
    yield Question(text(random, 150)), around(random, 300, 1, 8_000)
    for _ in range(random.randint(10, 50)):
        yield Question(text(random, around(random, 700, 1, 10_000)), is_result=True), around(random, 300, 1, 8_000)


def chats(random, conversation, vendor):
    """Two to eight questions. A fifth have a photo, and a tenth a PDF if the model reads those."""
    conversation.system = text(random, 300)
    for _ in range(random.randint(2, 8)):
        question, draw = Question(text(random, around(random, 50, 0.8, 1_000))), random.random()
        if draw < 0.2:
            question.photo = photo(random)
        elif draw < 0.3 and vendor.page_tokens:
            question.pdf = pdf(random, random.randint(1, 12))
        yield question, around(random, 600, 0.7, 4_000)


def documents(random, conversation, _vendor):
    """A text of 15,000 to 80,000 tokens and up to two further questions. One answer in 20 exceeds 16,000 tokens."""
    conversation.system, conversation.limit = text(random, 200), 32_000
    for tokens in [random.randint(15_000, 80_000)] + [80] * random.randint(0, 2):
        yield Question(text(random, tokens)), around(random, 6_000, 0.6, 30_000)


@dataclass
class Budget:
    """A key's budget, who works on it, and what came of that."""

    workload: Callable
    vendor: str
    api: type
    usd: int
    clients: int
    key: dict | None = None
    turns: list = field(default_factory=list)
    last_refusal: str = ""

    @property
    def name(self):
        return f"{self.workload.__name__}-{self.vendor}"


def budgets():
    return [
        Budget(agents, "anthropic", Messages, usd=5, clients=4),
        Budget(agents, "openai", Responses, usd=5, clients=4),
        Budget(agents, "gemini", Responses, usd=5, clients=4),
        Budget(agents, "deepseek", Messages, usd=2, clients=4),
        Budget(chats, "anthropic", Messages, usd=2, clients=3),
        Budget(chats, "openai", Chat, usd=2, clients=3),
        Budget(chats, "gemini", Chat, usd=2, clients=3),
        Budget(chats, "mistral", Chat, usd=2, clients=3),
        Budget(documents, "anthropic", Messages, usd=5, clients=2),
        Budget(documents, "openai", Responses, usd=5, clients=2),
        Budget(documents, "gemini", Chat, usd=5, clients=2),
        Budget(documents, "mistral", Chat, usd=5, clients=2),
    ]
