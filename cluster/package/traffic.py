"""The requests that train the packages' build: chats, coding agents and embeddings, in the four main client APIs.

None of it is the benchmark's traffic. The texts are Python's standard library, and the sizes and shapes are drawn at random.
"""

import itertools
import json
import random
import sysconfig
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

Json = dict[str, Any]
SOURCE = "".join(
    path.read_text(errors="replace") for path in sorted(Path(sysconfig.get_path("stdlib")).glob("[a-m]*.py"))
)
PERSONAL = [
    "Write to kim.osei@northwind.example.",
    "Call +44 20 7946 0958.",
    "DB_PASSWORD=q7Lm2xVb91sZ",
    "Grüße aus Köln → 東京",
]


class Request(NamedTuple):
    path: str
    body: bytes
    end_user: str | None = None


class Turn(NamedTuple):
    """A tool call of the model, and the tool's result."""

    call_id: str
    arguments: Json
    result: str


def text(rng: random.Random, size_max: int) -> str:
    start = rng.randrange(len(SOURCE) - size_max)
    return SOURCE[start : start + rng.randint(20, size_max)] + (
        " " + rng.choice(PERSONAL) if rng.random() < 0.04 else ""
    )


def tool(rng: random.Random, number: int) -> Json:
    properties = {f"field_{n}": {"type": "string", "description": text(rng, 150)} for n in range(rng.randint(1, 6))}
    return {
        "name": f"action_{number}",
        "description": text(rng, 900),
        "parameters": {"type": "object", "properties": properties},
    }


def chat(system: str, tools: list[Json], question: str, turns: list[Turn]) -> Json:
    messages: list[Json] = [{"role": "system", "content": system}, {"role": "user", "content": question}]
    for call_id, arguments, result in turns:
        call = {"id": call_id, "type": "function", "function": {"name": "action_0", "arguments": json.dumps(arguments)}}
        messages += [
            {"role": "assistant", "content": None, "tool_calls": [call]},
            {"role": "tool", "tool_call_id": call_id, "content": result},
        ]
    offered = {"tools": [{"type": "function", "function": it} for it in tools]} if tools else {}
    return {"messages": messages, "max_tokens": 2000, **offered}


def anthropic(system: str, tools: list[Json], question: str, turns: list[Turn]) -> Json:
    messages: list[Json] = [{"role": "user", "content": [{"type": "text", "text": question}]}]
    for call_id, arguments, result in turns:
        call = {"type": "tool_use", "id": call_id, "name": "action_0", "input": arguments}
        messages.append({"role": "assistant", "content": [{"type": "text", "text": result[:60]}, call]})
        messages.append(
            {"role": "user", "content": [{"type": "tool_result", "tool_use_id": call_id, "content": result}]}
        )
    messages[-1]["content"][-1]["cache_control"] = {"type": "ephemeral"}
    offered = [{"name": it["name"], "description": it["description"], "input_schema": it["parameters"]} for it in tools]
    return {"messages": messages, "system": [{"type": "text", "text": system}], "tools": offered, "max_tokens": 2000}


def responses(system: str, tools: list[Json], question: str, turns: list[Turn]) -> Json:
    items: list[Json] = [{"type": "message", "role": "user", "content": [{"type": "input_text", "text": question}]}]
    for call_id, arguments, result in turns:
        items.append(
            {"type": "function_call", "call_id": call_id, "name": "action_0", "arguments": json.dumps(arguments)}
        )
        items.append({"type": "function_call_output", "call_id": call_id, "output": result})
    return {
        "instructions": system,
        "input": items,
        "tools": [{"type": "function", **it} for it in tools],
        "store": False,
    }


def gemini(system: str, tools: list[Json], question: str, turns: list[Turn]) -> Json:
    contents: list[Json] = [{"role": "user", "parts": [{"text": question}]}]
    for _, arguments, result in turns:
        contents.append(
            {
                "role": "model",
                "parts": [
                    {
                        "functionCall": {"name": "action_0", "args": arguments},
                        "thoughtSignature": "skip_thought_signature_validator",
                    }
                ],
            }
        )
        contents.append(
            {"role": "user", "parts": [{"functionResponse": {"name": "action_0", "response": {"output": result}}}]}
        )
    offered = {"tools": [{"functionDeclarations": tools}]} if tools else {}
    return {"contents": contents, "systemInstruction": {"parts": [{"text": system}]}, **offered}


# Each API with its path, the route of the same API, and its share of the conversations.
APIS = [
    (chat, "/v1/chat/completions", "openai", 4),
    (anthropic, "/v1/messages", "anthropic", 4),
    (responses, "/v1/responses", "responses", 2),
    (gemini, "", "gemini", 1),
]
ROUTES = [route for _, _, route, _ in APIS]


def conversation(rng: random.Random, n_turns: int) -> Iterator[Request]:
    """One request for each turn. A conversation without turns is a short question."""
    ((write, path, own_route, _),) = rng.choices(APIS, [api[3] for api in APIS])
    route = (own_route if rng.random() < 0.7 else rng.choice(ROUTES)) + rng.choices(
        ["", "-guarded", "-tls", "-cached"], [10, 4, 5, 1]
    )[0]
    is_stream = rng.random() < (0.9 if n_turns else 0.3)
    system, question = text(rng, 12_000 if n_turns else 200), text(rng, 800)
    tools = [tool(rng, number) for number in range(rng.randint(5, 25) if n_turns else 0)]
    turns = [
        Turn(f"call_{rng.getrandbits(80):x}", {"field_0": text(rng, 200)}, text(rng, 6_000)) for _ in range(n_turns)
    ]
    end_user = f"user-{rng.randrange(5_000)}" if rng.random() < 0.15 else None
    separators, is_ascii = rng.choice([(",", ":"), (", ", ": ")]), rng.random() < 0.3
    if write is gemini:
        path = f"/v1beta/models/{route}:" + ("streamGenerateContent?alt=sse" if is_stream else "generateContent")
    for n_sent in range(n_turns + 1):
        body = {} if write is gemini else {"model": route, "stream": is_stream}
        body |= write(system, tools, question, turns[:n_sent])
        yield Request(path, json.dumps(body, separators=separators, ensure_ascii=is_ascii).encode(), end_user)


def requests(seed: int, count: int) -> Iterator[Request]:
    """The requests of one client. About a fifth are an agent's."""
    rng = random.Random(seed)

    def endless() -> Iterator[Request]:
        while True:
            yield from conversation(rng, rng.randint(5, 60) if rng.random() < 0.008 else 0)
            if rng.random() < 0.03:
                yield Request(
                    "/v1/embeddings",
                    json.dumps({"model": "openai", "input": [text(rng, 500) for _ in range(8)]}).encode(),
                )

    return itertools.islice(endless(), count)
