"""A client's connection to one process of a gateway, or to the provider."""

import asyncio
import json
from collections.abc import Mapping
from dataclasses import dataclass, field

from . import wire
from .answers import WORD, Answer, Api

# The tokens of a prompt that its mark and the chat template take.
FRAME_TOKENS = 15


@dataclass(frozen=True)
class Key:
    """What a request needs to be served. `id` names the key's budget in its gateway.

    `expected_headers` in a response show that the intended process has served it.
    """

    headers: Mapping[str, str]
    models: Mapping[Api, str]
    id: str = ""
    expected_headers: Mapping[str, str] = field(default_factory=dict)


@dataclass
class Response:
    status: int
    headers: dict[str, str] = field(default_factory=dict)
    body: bytes = b""


@dataclass
class Connection:
    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter
    port: int

    @classmethod
    async def open(cls, port: int) -> "Connection":
        return cls(*await asyncio.open_connection(wire.HOST, port), port)

    def close(self) -> None:
        self.writer.close()

    async def send(self, method: str, path: str, headers: Mapping[str, str], body: object = None) -> Response:
        """Sends a request, and returns when the response's headers have arrived."""
        data = b"" if body is None else json.dumps(body).encode()
        frame = {
            "host": f"{wire.HOST}:{self.port}",
            "content-type": "application/json",
            "content-length": str(len(data)),
        }
        self.writer.write(wire.head(f"{method} {path} HTTP/1.1", {**frame, **headers}) + data)
        words, received = await wire.read_head(self.reader)
        return Response(int(words[1]), received)

    async def finish(self, response: Response) -> Response:
        response.body = b"".join([piece async for piece in wire.read_body(self.reader, response.headers)])
        return response

    async def ask(self, key: Key, answer: Answer) -> Response:
        script = answer.script
        prompt = f"answer-{answer.id}{WORD * (script.prompt_tokens - FRAME_TOKENS)}"
        body: dict[str, object] = {"model": key.models[script.api], "messages": [{"role": "user", "content": prompt}]}
        if script.limit:
            body["max_tokens"] = script.limit
        if script.is_streamed:
            body["stream"] = True
        if script.is_streamed and script.api is Api.CHAT:
            body["stream_options"] = {"include_usage": True}
        return await self.send("POST", script.api.value, {"anthropic-version": "2023-06-01", **key.headers}, body)

    async def receive(self, response: Response, answer: Answer) -> None:
        """Reads the body, and notes in `answer` what arrived."""
        body = (await self.finish(response)).body
        answer.is_delivered = response.status == 200 and b'"error"' not in body
        answer.received_tokens = body.count(WORD.encode()) if answer.is_delivered else 0
        answer.error = "" if answer.is_delivered else f"{response.status} {body[-400:].decode(errors='replace')}"
