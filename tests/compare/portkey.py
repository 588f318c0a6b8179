"""One process of Portkey's open-source gateway, which has neither keys nor budgets."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path

from .answers import Api
from .connection import Connection, Key
from .gateway import MODELS, VENDORS, Gateway, Table
from .processes import ROOT, free_port, running

NODE = ROOT / ".node/bin/node"
PROGRAM = ROOT / ".npm-compare/node_modules/@portkey-ai/gateway/build/start-server.js"


@dataclass
class Portkey(Gateway):
    provider_url: str

    async def key(self, budget_usd: Decimal, api: Api = Api.CHAT) -> Key:
        target = {"x-portkey-provider": VENDORS[api], "x-portkey-custom-host": f"{self.provider_url}/v1"}
        return Key({"authorization": "Bearer none", **target}, MODELS)


@asynccontextmanager
async def start(folder: Path, provider_url: str) -> AsyncIterator[list[Gateway]]:
    port = free_port()

    async def is_ready() -> bool:
        with closing(await Connection.open(port)) as connection:
            return (await connection.send("GET", "/", {})).status == 200

    with running(
        [NODE, PROGRAM, "--headless", f"--port={port}"], folder / "log", {"NODE_ENV": "production"}
    ) as process:
        await process.until(is_ready)
        yield [Portkey("Portkey, no budget", {Table.SPEED}, [port], [process.popen.pid], provider_url)]
