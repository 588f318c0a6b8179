"""Three nodes of Quorate."""

import json
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, closing
from dataclasses import dataclass, field, replace
from decimal import Decimal
from pathlib import Path
from typing import Any

from .answers import CONTEXT_TOKENS, OUTPUT_TOKENS_MAX, USD_PER_MILLION, Api
from .connection import Connection, Key
from .gateway import MODELS, VENDORS, Gateway, Member, Table
from .processes import running

NAME = "Quorate"


def port_of(url: str) -> int:
    return int(url.rpartition(":")[2])


@dataclass
class Quorate(Gateway):
    """`ready` is the ready file of `quorate dev`."""

    ready: dict[str, Any]
    routes: str = "default"
    key_settings: Mapping[str, str] = field(default_factory=dict)

    async def key(self, budget_usd: Decimal, api: Api = Api.CHAT) -> Key:
        budgets = [{"unit": "usd", "limit": str(budget_usd)}]
        key = await self.admin("POST", "/keys", {"budgets": budgets, **self.key_settings})
        # A read waits until its node knows all that was written.
        for node in range(len(self.ports)):
            found = await self.admin("GET", f"/budgets?subject=key:{key['id']}", node=node)
        models = {api: f"{self.routes}-{vendor}" for api, vendor in VENDORS.items()}
        return Key({"authorization": f"Bearer {key['secret']}"}, models, found["items"][0]["id"])

    async def charged(self, key: Key) -> Decimal:
        budget = await self.admin("GET", f"/budgets/{key.id}/explain")
        return Decimal(budget["used"]) + Decimal(budget["overrun"])

    async def members(self) -> list[Member]:
        leader = (await self.admin("GET", "/cluster"))["leader"]
        nodes = sorted(self.ready["nodes"], key=lambda node: node["id"] != leader)
        if nodes[0]["id"] != leader:
            raise RuntimeError("the cluster has no leader")
        return [Member(node["pid"], port_of(node["client_url"])) for node in nodes]

    async def admin(self, method: str, path: str, body: object = None, node: int = 0) -> Any:
        headers = {"authorization": f"Bearer {self.ready['admin_token']}"}
        with closing(await Connection.open(port_of(self.ready["nodes"][node]["admin_url"]))) as connection:
            response = await connection.finish(await connection.send(method, f"/admin/v1{path}", headers, body))
        if response.status >= 300:
            raise RuntimeError(f"{method} {path}: {response.status} {response.body!r}")
        return json.loads(response.body)

    async def declare_routes(self, provider_url: str, **settings: str) -> None:
        price = {kind: str(amount) for kind, amount in USD_PER_MILLION.items()}
        sizes = {"context_tokens": CONTEXT_TOKENS, "output_tokens_max": OUTPUT_TOKENS_MAX}
        for api, vendor in VENDORS.items():
            name = f"{self.routes}-{vendor}"
            provider = {"vendor": vendor, "base_url": f"{provider_url}/v1", "credential": "none", **settings}
            model = {"provider": name, "upstream_model": MODELS[api], "price": price, **sizes}
            await self.admin("POST", "/providers", {"name": name, **provider})
            await self.admin("POST", "/models", {"name": name, **model})
            await self.admin("POST", "/routes", {"name": name, "targets": [{"model": name}]})


@asynccontextmanager
async def cluster(binary: Path, folder: Path, provider_url: str, config: str = "") -> AsyncIterator[Quorate]:
    file = folder / "ready.json"

    async def is_ready() -> bool:
        return file.exists()

    (folder / "node.toml").write_text(config)
    command = [binary, "dev", "--nodes", 3, "--config", "node.toml", "--data-dir", "data", "--ready-file", file]
    with running(command, folder / "log") as process:
        await process.until(is_ready)
        ready = json.loads(file.read_text())
        ports, pids = [port_of(it["client_url"]) for it in ready["nodes"]], [it["pid"] for it in ready["nodes"]]
        gateway = Quorate(NAME, set(Table), ports, pids, ready)
        await gateway.declare_routes(provider_url)
        yield gateway


@asynccontextmanager
async def with_defaults(binary: Path, folder: Path, provider_url: str) -> AsyncIterator[list[Gateway]]:
    """Also yields the columns that differ only in a setting of the provider or the key."""
    async with cluster(binary, folder, provider_url) as default:
        cancel = replace(default, name=f"{NAME}, `cancel`", tables={Table.STOPS}, routes="cancel")
        await cancel.declare_routes(provider_url, when_client_leaves="cancel")
        settings = {"without_quorum": "open"}
        yield [default, cancel, replace(default, name=f"{NAME}, `open`", tables={Table.HANGS}, key_settings=settings)]


@asynccontextmanager
async def with_high_minimum(binary: Path, folder: Path, provider_url: str) -> AsyncIterator[list[Gateway]]:
    async with cluster(binary, folder, provider_url, "[limits]\noutput_tokens_min = 32000\n") as gateway:
        yield [replace(gateway, name=f"{NAME}, high minimum", tables={Table.BUDGETS})]
