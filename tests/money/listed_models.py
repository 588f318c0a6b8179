"""A model of the catalogue in front of a scripted provider, with a key that has a dollar budget."""

from collections.abc import Iterator
from contextlib import contextmanager
from decimal import Decimal
from itertools import count
from typing import Any

import httpx

from support.scripted import Script, ScriptedProvider
from support.wait import eventually

_NUMBERS = count()


class ListedModel:
    """`name` is the route, and `sdk` is OpenAI's client with the key."""

    def __init__(
        self, cluster: Any, provider: ScriptedProvider, target: str, usd: str = "100", model: Any = None, **key: Any
    ) -> None:
        vendor, upstream = target.split("/", 1)
        self.admin, self.provider, self.name = cluster.admin, provider, f"listed-{next(_NUMBERS)}"
        self.admin.provider(self.name, provider.url, vendor=vendor, credential="sk-test")
        name = f"{self.name}/{upstream}"
        if model:
            self.admin.call("POST", "/models", {"name": name, "provider": self.name, "upstream_model": upstream, **model})
        self.admin.route(self.name, name)
        self.key = self.admin.key(budgets=[{"unit": "usd", "limit": usd}], **key)
        self.sdk, self.url = cluster.nodes[0].sdk(self.key), cluster.nodes[0].client_url

    def request(self, path: str, headers: dict[str, str] | None = None, **body: Any) -> dict[str, Any]:
        """Returns httpx's arguments for a request to this path below `/v1`."""
        headers = {"authorization": f"Bearer {self.key['secret']}", **(headers or {})}
        body = {"model": self.name, **body}
        return {"url": f"{self.url}/v1/{path}", "json": body, "headers": headers, "timeout": 60}

    def post(self, path: str, headers: dict[str, str] | None = None, **body: Any) -> httpx.Response:
        return httpx.post(**self.request(path, headers, **body))

    def assert_used(self, dollars: str) -> None:
        """Waits until this much is charged within the reservations, and nothing beyond them."""
        eventually(lambda: self.charged() == (Decimal(dollars), 0), what=f"USD {dollars} used")

    def charged(self) -> tuple[Decimal, Decimal]:
        """Returns the dollars that were charged within the reservations, and the overrun."""
        budget = self.admin.explain(self.admin.budget_of(self.key))
        return Decimal(budget["used"]), Decimal(budget["overrun"])


@contextmanager
def listed_model(cluster: Any, target: str, script: Script, **settings: Any) -> Iterator[ListedModel]:
    """Serves `VENDOR/MODEL` with the script's responses. `settings` are the budget in `usd`, the `model`'s and the key's."""
    provider = ScriptedProvider(script)
    try:
        yield ListedModel(cluster, provider, target, **settings)
    finally:
        provider.stop()
