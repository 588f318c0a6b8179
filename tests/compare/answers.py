"""The script of an answer, and what the provider and the client saw of it."""

from dataclasses import dataclass, field
from decimal import Decimal
from enum import Enum
from uuid import uuid4

# Each is one token, also for the real tokenizers. A stream alternates, because LiteLLM ends one that repeats itself.
WORD = " the"
WORDS = (WORD, f"{WORD}n")
USD_PER_MILLION = {"input": 2, "output": 10}
CONTEXT_TOKENS = 200_000
OUTPUT_TOKENS_MAX = 128_000


class Api(Enum):
    CHAT = "/v1/chat/completions"
    MESSAGES = "/v1/messages"


@dataclass(frozen=True)
class Script:
    """A request, and the answer that the model writes unless a limit or a closed connection ends it.

    The model takes `step_s` for each `tokens_per_step`. The first `hidden_tokens` are reasoning, which is not sent.
    """

    tokens: int
    limit: int | None
    prompt_tokens: int = 100
    hidden_tokens: int = 0
    tokens_per_step: int = 1
    step_s: float = 0
    is_streamed: bool = True
    api: Api = Api.CHAT


@dataclass
class Answer:
    """One answer over all of its attempts. The provider writes `bill` and `attempts`, and the client the rest."""

    script: Script
    id: str = field(default_factory=lambda: uuid4().hex[:12])
    bill: Decimal = Decimal(0)
    attempts: int = 0
    received_tokens: int = 0
    is_delivered: bool = False
    seconds: float = 0
    error: str = ""


def usd(input_tokens: int, output_tokens: int) -> Decimal:
    return Decimal(input_tokens * USD_PER_MILLION["input"] + output_tokens * USD_PER_MILLION["output"]) / 1_000_000
