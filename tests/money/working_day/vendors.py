"""What the simulated vendors bill and how they behave. Nothing here is read from the gateway."""

from collections.abc import Callable
from dataclasses import dataclass
from decimal import Decimal
from math import ceil


@dataclass
class Usage:
    """Tokens by price. `output` includes `reasoning`."""

    input: int
    cached: int
    written: int
    output: int = 0
    reasoning: int = 0

    @property
    def prompt(self):
        return self.input + self.cached + self.written


@dataclass
class Vendor:
    """`prices` are dollars for a million tokens of input, cache reads, cache writes and output."""

    model: str
    prices: tuple[str, str, str | None, str]
    tokens_per_s: int
    stops_on_close: bool
    reasons: bool = True
    counting_path: str | None = None
    image_tokens: Callable[[int, int], int] | None = None
    page_tokens: int | None = None

    @property
    def bills_cache_writes(self):
        return self.prices[2] is not None

    def usd(self, usage):
        tokens = (usage.input, usage.cached, usage.written, usage.output)
        return sum(count * Decimal(price or 0) for count, price in zip(tokens, self.prices, strict=True)) / 1_000_000


def patches(side, factor=1):
    return lambda width, height: ceil(ceil(width / side) * ceil(height / side) * factor)


VENDORS = {
    "anthropic": Vendor(
        "claude-sonnet-5-5",
        ("2", "0.1", "2.5", "10"),
        tokens_per_s=70,
        stops_on_close=True,
        counting_path="/messages/count_tokens",
        image_tokens=patches(28),
        page_tokens=2_300,
    ),
    "openai": Vendor(
        "gpt-6.1-sol",
        ("2", "0.1", "2.5", "10"),
        tokens_per_s=80,
        stops_on_close=True,
        counting_path="/responses/input_tokens",
        image_tokens=patches(32, 1.2),
        page_tokens=1_500,
    ),
    "gemini": Vendor(
        "gemini-3.5-flash",
        ("1.5", "0.15", None, "9"),
        tokens_per_s=180,
        stops_on_close=False,
        counting_path=":countTokens",
        image_tokens=lambda _width, _height: 1_120,
        page_tokens=560,
    ),
    "mistral": Vendor(
        "mistral-medium-latest",
        ("1.5", "0.15", None, "7.5"),
        tokens_per_s=80,
        stops_on_close=False,
        reasons=False,
        image_tokens=patches(28),
    ),
    "deepseek": Vendor("deepseek-v4-pro", ("1.32", "0.044", None, "3.96"), tokens_per_s=50, stops_on_close=True),
}
