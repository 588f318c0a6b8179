"""Vendors that the strict provider imitates, declared as the manual says, and a dollar budget to check the bill."""

import itertools
import json
import re
from dataclasses import dataclass
from decimal import Decimal

from support.admin import PRICE
from support.wait import eventually

VERTEX = "/v1/projects/acme/locations/global/publishers"
TOKEN_PREFIX = "QuorateRsn01"
# Every signature of the strict provider starts with these bytes, in either base64 alphabet.
SIGNATURE = re.compile(r'"(?:\+/\+/|-_-_)[\w+/=-]+"')
# The vendors that sign their reasoning. Azure's model is reached through chat completions, which hide it.
SIGNING = {"openai", "anthropic", "vertex-claude", "gemini", "vertex", "bedrock", "openrouter"}
_numbers = itertools.count(1)


@dataclass(frozen=True)
class Target:
    """A model at a vendor. The strict provider recognises the vendor by the path, the headers and the model's name."""

    vendor: str
    path: str
    model: str

    def declare(self, admin, url, **fields):
        """Creates a provider and a model, and returns their name. It is new, so no circuit breaker is shared."""
        name = f"{self.vendor}-{next(_numbers)}"
        provider = {"name": name, "vendor": self.vendor, "base_url": url + self.path, "credential": "test"}
        admin.call("POST", "/providers", provider)
        sizes = {"context_tokens": 200_000, "output_tokens_max": 32_000}
        admin.model(name, name, **{"upstream_model": self.model, **sizes, **fields})
        return name


TARGETS = {
    target.vendor: target
    for target in (
        Target("openai", "/v1", "gpt-5.6"),
        Target("azure", "/openai/v1", "gpt-5.2"),
        Target("anthropic", "/v1", "claude-opus-5-5"),
        Target("vertex-claude", f"{VERTEX}/anthropic", "claude-sonnet-4-5@20250929"),
        Target("gemini", "/v1beta", "gemini-3.1-pro-preview"),
        Target("vertex", f"{VERTEX}/google", "gemini-2.5-pro"),
        Target("bedrock", "", "us.anthropic.claude-sonnet-4-5-20250929-v1:0"),
        Target("cohere", "/v2", "command-a-reasoning-08-2025"),
        Target("deepseek", "", "deepseek-v4-pro"),
        Target("mistral", "/v1", "magistral-medium-latest"),
        Target("openrouter", "/api/v1", "google/gemini-3.1-pro-preview"),
    )
}
# A vendor for each API that providers have. DeepSeek needs its reasoning back in chat completions.
DIALECTS = {
    "chat": "deepseek",
    "responses": "openai",
    "anthropic": "anthropic",
    "gemini": "gemini",
    "bedrock": "bedrock",
    "cohere": "cohere",
}


def assert_reasoning_returned(vendor, request, turns):
    """Checks that a request to the vendor has its reasoning of so many turns, and no reasoning token.

    A vendor may also accept a history without reasoning, so the lack of a rejection does not show this.
    """
    assert TOKEN_PREFIX not in request
    if vendor in SIGNING:
        assert len(set(SIGNATURE.findall(request))) == turns
    if vendor == "deepseek":
        reasoning = [message.get("reasoning_content", "") for message in json.loads(request)["messages"]]
        assert sum(bool(text.strip()) for text in reasoning) == turns


def budgeted_key(admin):
    """Creates a key with five dollars. The budget has no window, so midnight does not reset it."""
    return admin.key(budgets=[{"unit": "usd", "limit": "5"}])


def assert_charged(admin, key, entries):
    """Waits until the key's ledger equals the price of these entries of the provider's bill."""
    rates = {"prompt_tokens": Decimal(PRICE["input"]), "completion_tokens": Decimal(PRICE["output"])}
    bill = sum(entry[name] * rate for entry in entries for name, rate in rates.items()) / Decimal(1_000_000)
    assert bill > 0
    budget = admin.budget_of(key)

    def is_charged():
        ledger = admin.explain(budget)
        charged = Decimal(ledger["used"]), Decimal(ledger["overrun"])
        assert charged == (bill, 0), f"used and overrun are {charged}"
        return True

    eventually(is_charged, 30, f"a ledger that equals the bill of {bill}")
