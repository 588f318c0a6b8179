"""The cost APIs of OpenAI, Anthropic and OpenRouter on one loopback port, which bill a test's list of usage."""

import json
import threading
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qs, urlsplit

ADMIN_KEY = "sk-admin-canary-3f9a"
ANALYTICS_BETA = "analytics-usage-cost-2026-08-24"
# Every list has several pages, as a vendor may return fewer rows than its limit.
PAGE_SIZE = 3

Json = dict[str, Any]
Query = dict[str, list[str]]


@dataclass(frozen=True)
class Usage:
    """One request, with the dollars that the vendor takes for a million tokens."""

    day: date
    model: str
    input_tokens: int
    output_tokens: int
    prices: tuple[int, int]
    project: str = "ours"
    product: str = "messages_api"

    def classes(self) -> list[tuple[int, Decimal]]:
        """Returns the tokens and dollars of the input, and those of the output."""
        counts = (self.input_tokens, self.output_tokens)
        return [(count, Decimal(count * price) / 10**6) for count, price in zip(counts, self.prices, strict=True)]

    @property
    def usd(self) -> Decimal:
        return sum((usd for _, usd in self.classes()), Decimal(0))


def midnight(day: date) -> datetime:
    return datetime(day.year, day.month, day.day, tzinfo=UTC)


def rfc3339(day: date) -> str:
    return f"{day}T00:00:00Z"


def days_between(start: datetime, end: datetime) -> list[date]:
    return [start.date() + timedelta(number) for number in range((end - start).days)]


def page(rows: list[Json], query: Query) -> Json:
    start = int(query.get("page", ["at=0"])[0].removeprefix("at="))
    has_more = start + PAGE_SIZE < len(rows)
    next_page = f"at={start + PAGE_SIZE}" if has_more else None
    return {"data": rows[start : start + PAGE_SIZE], "has_more": has_more, "next_page": next_page}


def grouped(query: Query, **fields: str) -> Json:
    """Leaves a field empty unless the query groups by it."""
    return {name: value if name in query.get("group_by[]", []) else None for name, value in fields.items()}


def bounds(day: date) -> Json:
    return {"starting_at": rfc3339(day), "ending_at": rfc3339(day + timedelta(1))}


def anthropic_tokens(usage: Usage) -> Json:
    return {
        "uncached_input_tokens": usage.input_tokens,
        "cache_read_input_tokens": 0,
        "cache_creation": {"ephemeral_1h_input_tokens": 0, "ephemeral_5m_input_tokens": 0},
        "output_tokens": usage.output_tokens,
        "server_tool_use": {"web_search_requests": 0},
    }


def anthropic_cents(usage: Usage) -> Iterable[tuple[str, str]]:
    cents = (f"{usd * 100:f}" for _, usd in usage.classes())
    return zip(("uncached_input_tokens", "output_tokens"), cents, strict=True)


class Vendors:
    """`failures` are the next responses, each a status and a body. `paths` has what was requested."""

    def __init__(self) -> None:
        self.usage: list[Usage] = []
        self.failures: list[tuple[int, Json | str]] = []
        self.paths: list[str] = []
        self.refreshed_at: str | None = None
        vendors = self

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                vendors.paths.append(self.path)
                status, body = vendors.failures.pop(0) if vendors.failures else vendors.respond(self.path, self.headers)
                text = (body if isinstance(body, str) else json.dumps(body)).encode()
                self.send_response(status)
                self.send_header("content-type", "application/json")
                self.send_header("content-length", str(len(text)))
                self.send_header("retry-after", "0")
                self.end_headers()
                self.wfile.write(text)

            def log_message(self, format: str, *args: Any) -> None:
                pass

        self._server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self._server.server_address[1]}"
        threading.Thread(target=self._server.serve_forever, args=(0.05,), daemon=True).start()

    def stop(self) -> None:
        self._server.shutdown()
        self._server.server_close()

    def respond(self, target: str, headers: Message) -> tuple[int, Json]:
        path, query = urlsplit(target).path, parse_qs(urlsplit(target).query)
        is_anthropic = path.startswith("/v1/organizations/")
        is_legacy = is_anthropic and "/analytics/" not in path
        key = headers["x-api-key"] if is_legacy else (headers["authorization"] or "").removeprefix("Bearer ")
        if key != ADMIN_KEY:
            return 401, {"error": {"message": f"Incorrect API key provided: {key}"}}
        lacks_beta = "/analytics/" in path and headers["anthropic-beta"] != ANALYTICS_BETA
        if is_anthropic and (lacks_beta or not headers["anthropic-version"]):
            return 400, {"error": {"message": "a header is missing"}}
        routes = {
            "/v1/organization/costs": self.openai_costs,
            "/v1/organizations/analytics/cost": self.analytics_cost,
            "/v1/organizations/analytics/usage": self.analytics_usage,
            "/v1/organizations/cost_report": self.legacy_cost,
            "/v1/organizations/usage_report/messages": self.legacy_usage,
            "/v1/activity": self.activity,
        }
        return (200, routes[path](query)) if path in routes else (404, {})

    def on(self, day: date) -> list[Usage]:
        return [usage for usage in self.usage if usage.day == day]

    def openai_costs(self, query: Query) -> Json:
        def results(usage: Usage) -> Iterator[Json]:
            for name, (tokens, usd) in zip(("input", "output"), usage.classes(), strict=True):
                group = grouped(query, line_item=f"{usage.model}, {name}", project_id=usage.project)
                quantity = {"quantity": float(tokens), "quantity_unit": "tokens"} if group["line_item"] else {}
                amount = {"value": float(usd), "currency": "usd"}
                yield {"object": "organization.costs.result", "amount": amount, **group, **quantity}

        def bucket(day: date) -> Json:
            start, found = int(midnight(day).timestamp()), [it for usage in self.on(day) for it in results(usage)]
            return {"object": "bucket", "start_time": start, "end_time": start + 86_400, "results": found}

        start, end = (datetime.fromtimestamp(int(query[name][0]), UTC) for name in ("start_time", "end_time"))
        return {"object": "page", **page([bucket(day) for day in days_between(start, end)], query)}

    def anthropic_days(self, query: Query) -> list[date]:
        return days_between(*(datetime.fromisoformat(query[name][0]) for name in ("starting_at", "ending_at")))

    def analytics(self, query: Query, rows_of: Callable[[Usage], Iterable[Json]]) -> Json:
        days = self.anthropic_days(query)
        assert len(days) <= 31 and query["time_bucket_width"] == ["1d"]
        wanted = [it for day in days for it in self.on(day) if it.product in query.get("products[]", [it.product])]
        rows = [bounds(usage.day) | row for usage in wanted for row in rows_of(usage)]
        return page(rows, query) | {"data_refreshed_at": self.refreshed_at}

    def analytics_cost(self, query: Query) -> Json:
        def rows(usage: Usage) -> Iterable[Json]:
            for kind, cents in anthropic_cents(usage):
                group = grouped(query, model=usage.model, workspace_id=usage.project, token_type=kind)
                cost = {"amount": cents, "list_amount": cents, "currency": "USD"}
                yield {"group": group | {"cost_type": "tokens"}, "cost": cost}

        return self.analytics(query, rows)

    def analytics_usage(self, query: Query) -> Json:
        def rows(usage: Usage) -> Iterable[Json]:
            tokens = anthropic_tokens(usage) | {"total_tokens": usage.input_tokens + usage.output_tokens}
            return [{"group": grouped(query, model=usage.model, workspace_id=usage.project), "usage": tokens}]

        return self.analytics(query, rows)

    def legacy(self, query: Query, results_of: Callable[[Usage], Iterable[Json]]) -> Json:
        def results(day: date) -> list[Json]:
            return [result for usage in self.on(day) for result in results_of(usage)]

        return page([bounds(day) | {"results": results(day)} for day in self.anthropic_days(query)], query)

    def legacy_cost(self, query: Query) -> Json:
        def results(usage: Usage) -> Iterator[Json]:
            for kind, cents in anthropic_cents(usage):
                named = {"model": usage.model, "cost_type": "tokens", "token_type": kind}
                named = named if "description" in query["group_by[]"] else {}
                yield {"amount": cents, "currency": "USD", **named, **grouped(query, workspace_id=usage.project)}

        return self.legacy(query, results)

    def legacy_usage(self, query: Query) -> Json:
        return self.legacy(
            query, lambda it: [anthropic_tokens(it) | grouped(query, model=it.model, workspace_id=it.project)]
        )

    def activity(self, query: Query) -> Json:
        def row(usage: Usage) -> Json:
            workspace = {"workspace_id": usage.project} if query.get("group_by") == ["workspace"] else {}
            return workspace | {
                "date": str(usage.day),
                "model": f"maker/{usage.model}",
                "model_permaslug": f"maker/{usage.model}",
                "endpoint_id": "e1",
                "provider_name": "Maker",
                "usage": float(usage.usd),
                "byok_usage_inference": 0.0,
                "requests": 1,
                "prompt_tokens": usage.input_tokens,
                "cached_tokens": 0,
                "completion_tokens": usage.output_tokens,
                "reasoning_tokens": 0,
            }

        return {"data": [row(usage) for usage in self.usage]}
