"""What the scenarios need of a running gateway. Each instance is a column of the tables."""

from abc import ABC, abstractmethod
from dataclasses import dataclass, field
from decimal import Decimal
from enum import Enum

from .answers import Api
from .connection import Key

# Real names, so that each gateway applies what it knows of these models. All gateways are given the same prices.
MODELS = {Api.CHAT: "gpt-6.1-sol", Api.MESSAGES: "claude-sonnet-5-5"}
VENDORS = {Api.CHAT: "openai", Api.MESSAGES: "anthropic"}
AMPLE_USD = Decimal(1_000)


class Table(Enum):
    BUDGETS = "budgets"
    STOPS = "stops"
    HANGS = "hangs"
    SPEED = "speed"


@dataclass(frozen=True)
class Member:
    """A process of a gateway. A store has no `port` for clients."""

    pid: int
    port: int | None


@dataclass
class Gateway(ABC):
    """A gateway with one choice of settings, which appears in `tables`. `pids` includes its store."""

    name: str
    tables: set[Table]
    ports: list[int]
    pids: list[int]
    apis: tuple[Api, ...] = field(default=tuple(Api), kw_only=True)

    @abstractmethod
    async def key(self, budget_usd: Decimal, api: Api = Api.CHAT) -> Key:
        """Creates a key with that budget, if the gateway has budgets."""

    async def charged(self, key: Key) -> Decimal:
        """Returns what the gateway has counted against the key's budget."""
        raise NotImplementedError

    async def members(self) -> list[Member]:
        """Returns the store or the leader first, and then the other processes."""
        return [Member(self.pids[0], self.ports[0])]
