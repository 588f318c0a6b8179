"""LiteLLM's proxy: three processes with Redis, or one with its Rust front. docs/comparison.md explains the settings."""

import hashlib
import json
import shutil
from collections.abc import AsyncIterator, Mapping
from contextlib import ExitStack, asynccontextmanager, closing
from dataclasses import dataclass, replace
from decimal import Decimal
from pathlib import Path
from uuid import uuid4

from .answers import CONTEXT_TOKENS, OUTPUT_TOKENS_MAX, USD_PER_MILLION, Api
from .connection import Connection, Key
from .gateway import MODELS, VENDORS, Gateway, Member, Table
from .processes import ROOT, Process, family, free_port, running
from .wire import HOST

PROGRAM = ROOT / ".venv-litellm/bin/litellm"
REDIS = ROOT / ".conda-compare/bin/redis-server"
MASTER_KEY = "sk-master-0123456789abcdef0123456789"
# What LiteLLM reserves for a request without an output limit.
RESERVED_TOKENS = 16_384
VARIABLES = {
    "PATH": f"{PROGRAM.parent}:/usr/bin:/bin",
    "LITELLM_MODE": "PRODUCTION",
    "LITELLM_LOG": "ERROR",
    "LITELLM_TELEMETRY": "False",
    "LITELLM_TELEMETRY_DISABLED": "true",
    "LITELLM_LOCAL_MODEL_COST_MAP": "True",
    "LITELLM_LOCAL_ANTHROPIC_BETA_HEADERS": "True",
}
# With the defaults of 5 s, 5 s and 60 s, requests wait longer for a Redis that hangs, and ignore it long after its return.
REDIS_TIMEOUT_S = 0.5
BREAKER = {"REDIS_CIRCUIT_BREAKER_TIMEOUT_MIN_DURATION": "1", "REDIS_CIRCUIT_BREAKER_RECOVERY_TIMEOUT": "5"}


@dataclass
class WithRedis(Gateway):
    """`pids` has Redis first, and then the process of each port."""

    redis_port: int
    models: Mapping[Api, str]

    async def key(self, budget_usd: Decimal, api: Api = Api.CHAT) -> Key:
        secret = f"sk-{budget_usd}-{uuid4().hex}"
        counter = f"spend:key:{hashlib.sha256(secret.encode()).hexdigest()}"
        # LiteLLM would load this zero from the key's row in its database.
        await redis(self.redis_port, f"SET {counter} 0")
        return Key({"authorization": f"Bearer {secret}"}, self.models, counter)

    async def charged(self, key: Key) -> Decimal:
        return Decimal(await redis(self.redis_port, f"GET {key.id}"))

    async def members(self) -> list[Member]:
        return [Member(pid, port) for pid, port in zip(self.pids, [None, *self.ports], strict=True)]


class RustFront(Gateway):
    async def key(self, budget_usd: Decimal, api: Api = Api.CHAT) -> Key:
        """Returns the master key, because the Rust process passes a key with a budget on to Python."""
        return Key({"authorization": f"Bearer {MASTER_KEY}"}, VENDORS, expected_headers={"x-litellm-gateway": "rust"})


async def redis(port: int, command: str) -> str:
    with closing(await Connection.open(port)) as connection:
        connection.writer.write(f"{command}\r\n".encode())
        line = (await connection.reader.readline()).decode().strip()
        if line.startswith(("-", "$-")):
            raise RuntimeError(f"Redis answered {command} with {line}")
        return (await connection.reader.readline()).decode().strip() if line.startswith("$") else line[1:]


def target(api: Api, provider_url: str) -> dict[str, str]:
    base = f"{provider_url}/v1" if api is Api.CHAT else provider_url
    return {"model": f"{VENDORS[api]}/{MODELS[api]}", "api_base": base, "api_key": "none"}


def deployment(name: str, api: Api, provider_url: str, **settings: int) -> dict[str, object]:
    prices = {f"{kind}_cost_per_token": amount / 1e6 for kind, amount in USD_PER_MILLION.items()}
    sizes = {"max_input_tokens": CONTEXT_TOKENS, "max_output_tokens": OUTPUT_TOKENS_MAX}
    return {
        "model_name": name,
        "litellm_params": {**target(api, provider_url), **prices, **settings},
        "model_info": sizes,
    }


async def start_proxy(stack: ExitStack, config: Path, variables: Mapping[str, str]) -> tuple[Process, int]:
    port = free_port()

    async def is_ready() -> bool:
        with closing(await Connection.open(port)) as connection:
            return (await connection.send("GET", "/health/liveliness", {})).status == 200

    command = [PROGRAM, "--config", config, "--host", HOST, "--port", port]
    process = stack.enter_context(running(command, config.with_name(f"{port}.log"), {**VARIABLES, **variables}))
    await process.until(is_ready)
    return process, port


async def start_redis(stack: ExitStack, folder: Path) -> tuple[Process, int]:
    port = free_port()

    async def is_ready() -> bool:
        return await redis(port, "PING") == "PONG"

    process = stack.enter_context(running([REDIS, "--bind", HOST, "--port", port, "--save", ""], folder / "redis.log"))
    await process.until(is_ready)
    return process, port


@asynccontextmanager
async def with_redis(fails_closed: bool, folder: Path, provider_url: str) -> AsyncIterator[list[Gateway]]:
    with ExitStack() as stack:
        store, redis_port = await start_redis(stack, folder)
        deployments = [deployment(vendor, api, provider_url) for api, vendor in VENDORS.items()]
        config = {
            "model_list": [*deployments, deployment("capped", Api.CHAT, provider_url, max_tokens=RESERVED_TOKENS)],
            "litellm_settings": {
                # No database could restore a counter that has expired.
                "default_redis_ttl": 3_600,
                # Clients do not retry the default of 422, even if running requests only hold the budget.
                "budget_exceeded_status_code": 429,
            },
            "general_settings": {
                "master_key": MASTER_KEY,
                "custom_auth": "litellm_hooks.authenticate",
                "custom_auth_run_common_checks": True,
                "coordination_redis": {"host": HOST, "port": redis_port, "socket_timeout": REDIS_TIMEOUT_S},
                "fail_closed_budget_enforcement": fails_closed,
                "cancel_on_disconnect": True,
            },
        }
        shutil.copy(Path(__file__).with_name("litellm_hooks.py"), folder)
        (folder / "config.yaml").write_text(json.dumps(config))
        proxies = [await start_proxy(stack, folder / "config.yaml", BREAKER) for _ in range(3)]
        ports, pids = [port for _, port in proxies], [store.popen.pid, *(process.popen.pid for process, _ in proxies)]
        default = WithRedis("LiteLLM", set(Table), ports, pids, redis_port, VENDORS)
        closed = replace(default, name="LiteLLM, fail-closed", tables={Table.BUDGETS, Table.HANGS})
        capped = replace(
            closed, name=f"{closed.name}, capped", tables={Table.BUDGETS}, models={**VENDORS, Api.CHAT: "capped"}
        )
        yield [closed, capped] if fails_closed else [default]


@asynccontextmanager
async def with_rust_front(folder: Path, provider_url: str) -> AsyncIterator[list[Gateway]]:
    # The Rust process would pass the model on to Python if it had the prices and sizes of `deployment`.
    deployments = [{"model_name": VENDORS[Api.MESSAGES], "litellm_params": target(Api.MESSAGES, provider_url)}]
    config = {"model_list": deployments, "general_settings": {"master_key": MASTER_KEY}}
    (folder / "config.yaml").write_text(json.dumps(config))
    with ExitStack() as stack:
        process, port = await start_proxy(stack, folder / "config.yaml", {"LITELLM_RUST_FIRST": "true"})
        pids = family(process.popen.pid)
        yield [RustFront("LiteLLM, Rust front, no budget", {Table.SPEED}, [port], pids, apis=(Api.MESSAGES,))]
