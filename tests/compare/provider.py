"""The scripted provider. It bills each token as it generates it, and stops when its connection closes."""

import asyncio
import json
import re
import time
from asyncio import StreamReader, StreamWriter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing, suppress
from itertools import cycle

from . import wire
from .answers import OUTPUT_TOKENS_MAX, WORDS, Answer, Api, Script, usd
from .dialects import Chat, Messages

MARK = re.compile(rb"answer-([0-9a-f]{12})")
DIALECTS: dict[str, type[Chat] | type[Messages]] = {Api.CHAT.value: Chat, Api.MESSAGES.value: Messages}
IDLE_WITHIN_S = 30


class Provider:
    def __init__(self) -> None:
        self.port = 0
        self._answers: dict[str, Answer] = {}
        self._generating = 0

    @property
    def url(self) -> str:
        return f"http://{wire.HOST}:{self.port}"

    @asynccontextmanager
    async def listening(self) -> AsyncIterator[None]:
        with closing(await asyncio.start_server(self._serve, wire.HOST, 0)) as server:
            self.port = server.sockets[0].getsockname()[1]
            yield

    def expect(self, script: Script) -> Answer:
        answer = Answer(script)
        self._answers[answer.id] = answer
        return answer

    async def idle(self) -> None:
        """Waits until the model writes no answer, so that the bill is final."""
        async with asyncio.timeout(IDLE_WITHIN_S):
            while self._generating:
                await asyncio.sleep(0.05)

    async def _serve(self, reader: StreamReader, writer: StreamWriter) -> None:
        with closing(writer), suppress(EOFError, ConnectionError, asyncio.CancelledError):
            while True:
                (_, target, _), headers = await wire.read_head(reader)
                body = b"".join([piece async for piece in wire.read_body(reader, headers)])
                dialect, mark = DIALECTS.get(target.partition("?")[0]), MARK.search(body)
                if not dialect or not mark:
                    writer.write(wire.head("HTTP/1.1 404 Not Found", {"content-length": "0"}))
                    continue
                answer = self._answers[mark[1].decode()]
                self._generating += 1
                try:
                    await respond(
                        answer, dialect(answer.id, json.loads(body), answer.script.prompt_tokens), reader, writer
                    )
                finally:
                    self._generating -= 1


async def respond(answer: Answer, dialect: Chat | Messages, reader: StreamReader, writer: StreamWriter) -> None:
    script, request = answer.script, dialect.request
    tokens = min(script.tokens, request.get("max_completion_tokens") or request.get("max_tokens") or OUTPUT_TOKENS_MAX)
    is_cut, is_streamed = tokens < script.tokens, request.get("stream")
    if is_streamed:
        headers = {"content-type": "text/event-stream", "transfer-encoding": "chunked"}
        writer.write(wire.head("HTTP/1.1 200 OK", headers) + wire.chunk(dialect.start().encode()))
    text = ""
    async for piece in generate(answer, tokens):
        if reader.at_eof() or writer.is_closing():
            raise ConnectionResetError
        text += piece
        if is_streamed and piece:
            writer.write(wire.chunk(dialect.text(piece).encode()))
    if is_streamed:
        writer.write(wire.chunk(dialect.end(tokens, is_cut).encode()) + wire.chunk(b""))
    else:
        body = json.dumps(dialect.whole(text, tokens, is_cut)).encode()
        headers = {"content-type": "application/json", "content-length": str(len(body))}
        writer.write(wire.head("HTTP/1.1 200 OK", headers) + body)


async def generate(answer: Answer, tokens: int) -> AsyncIterator[str]:
    """Bills the prompt and then each step, and yields the step's visible text."""
    script, due = answer.script, time.monotonic()
    answer.attempts += 1
    answer.bill += usd(script.prompt_tokens, 0)
    for before, word in zip(range(0, tokens, script.tokens_per_step), cycle(WORDS)):
        if script.step_s:
            due += script.step_s
            await asyncio.sleep(due - time.monotonic())
        after = min(before + script.tokens_per_step, tokens)
        answer.bill += usd(0, after - before)
        yield word * (after - max(before, script.hidden_tokens))
