"""The scripted provider with one answer at a model's real speed, so that a test can interrupt it."""

import contextlib
import json
import math
import threading
import time
from pathlib import Path

from scripted_provider import NOTE, ScriptedProvider, Step, events, messages_reply, responses_reply

from support.loopback_server import Handler

TOKENS_PER_S = 50
# One token.
WORD = " the"
OPENING = "Let me explain"
MESSAGES_WORD = {"type": "content_block_delta", "index": 0, "delta": {"type": "text_delta", "text": WORD}}
RESPONSES_WORD = {"type": "response.output_text.delta", "output_index": 0, "content_index": 0, "delta": WORD}


class SlowHandler(Handler):
    def do_POST(self):
        content = self.rfile.read(int(self.headers["content-length"]))
        status, headers, body = self.server.answer(self.command, self.path, self.headers, content)
        self.send_response_only(status)
        for name, value in {**headers, "connection": "close"}.items():
            self.send_header(name, value)
        self.end_headers()
        if OPENING.encode() not in body:
            self.wfile.write(body)
            return
        with contextlib.suppress(ConnectionError):
            for chunk in self.server.slow_answer(self.path, json.loads(content)):
                self.wfile.write(chunk)
        self.server.ended.set()


class SlowProvider(ScriptedProvider):
    """Once the note has arrived, it writes until its connection closes or `slow_usage` has `length` output tokens."""

    def __init__(self, workspace):
        self.slow_usage, self.length, self.ended, self.files_read = None, math.inf, threading.Event(), []
        super().__init__(workspace)
        self.RequestHandlerClass = SlowHandler

    def slow_answer(self, path, request):
        reply, word = (messages_reply, MESSAGES_WORD) if "/messages" in path else (responses_reply, RESPONSES_WORD)
        usage = self.billed[-1]
        usage.output = usage.reasoning = 0
        self.slow_usage = usage

        def whole_answer():
            *_, body = reply(request, Step(0, text=OPENING), usage)
            return [event + b"\n\n" for event in body.split(b"\n\n")[:-1]]

        # In both APIs, two events open the response and its text.
        yield from whole_answer()[:2]
        while usage.output < self.length:
            time.sleep(1 / TOKENS_PER_S)
            usage.output += 1
            yield events([word])[-1]
        yield from whole_answer()[2:]

    def _step(self, body):
        if NOTE.search(body) and not self.slow_usage:
            return Step(0, text=OPENING)
        step = super()._step(body)
        if step.file:
            self.files_read.append(Path(step.file).name)
        return step
