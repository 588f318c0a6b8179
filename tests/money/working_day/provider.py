"""Serves every vendor below `/VENDOR`, generates each turn's planned answer, and bills what it generated."""

import json
import re
import select
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler

from support.loopback_server import LoopbackServer

from .content import WORD, count_tokens, prompt_pieces
from .streams import STREAMS
from .vendors import VENDORS, Usage

TURN = re.compile(rb"\[turn ([\w-]+)\]")
CHUNK_S = 0.1
FIRST_TOKEN_S = 0.5
SPEED_UP = 50
# A vendor that keeps billing speeds up this long after a stop, because its bill no longer depends on time.
SLOW_AFTER_STOP_S = 12
CACHED_TOKENS_MIN = 1_024


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self):
        body, path = self.rfile.read(int(self.headers["content-length"])), self.path.partition("?")[0]
        vendor, request = VENDORS[path.split("/")[1]], json.loads(body)
        stream = next((stream for end, stream in STREAMS.items() if path.endswith(end)), None)
        if stream:
            turn = self.server.turns[TURN.findall(body)[-1].decode()]
            self.answer(vendor, turn, stream(turn.id, request, self.server.read_prompt(vendor, request)))
        elif vendor.counting_path and path.endswith(vendor.counting_path):
            field = "totalTokens" if path.endswith(":countTokens") else "input_tokens"
            self.send_json(200, {field: sum(count_tokens(piece, vendor) for piece in prompt_pieces(request))})
        else:
            self.send_json(404, {"error": {"message": f"no such path: {path}"}})

    def answer(self, vendor, turn, stream):
        self.server.generating.add(self)
        turn.attempts += 1
        self.send_head(200, "text/event-stream")
        if self.generate(vendor, turn, stream):
            # No planned answer exceeds its client's own limit. One that the client had stopped lost nothing.
            is_cut = stream.usage.output < turn.tokens
            turn.cut_at = stream.usage.output if is_cut and not turn.is_stopped else None
            self.send_events(stream.end(is_cut))
            self.send_chunk("")
        turn.bill += vendor.usd(stream.usage)
        self.server.generating.remove(self)

    def generate(self, vendor, turn, stream):
        """Returns whether the answer ran to its end or its limit."""
        usage, tokens = stream.usage, min(turn.tokens, stream.limit() or turn.tokens)
        fate = turn.fate if turn.attempts == 1 else "whole"
        point = turn.interrupted_at(tokens, vendor.tokens_per_s)
        slow_until = tokens if vendor.stops_on_close else point + SLOW_AFTER_STOP_S * vendor.tokens_per_s
        time.sleep(0 if fate == "whole" else FIRST_TOKEN_S)
        self.send_events(stream.start())
        while usage.output < tokens:
            speed = vendor.tokens_per_s * (SPEED_UP if fate == "whole" or usage.output >= slow_until else 1)
            is_reasoning = usage.output < turn.reasoning
            step = min(round(speed * CHUNK_S), (min(turn.reasoning, tokens) if is_reasoning else tokens) - usage.output)
            if usage.output + step > point:
                if fate == "broken":
                    return False
                if fate == "stopped" and not turn.is_stopped:
                    turn.press_stop()
            time.sleep(step / speed)
            usage.output += step
            usage.reasoning += step if is_reasoning else 0
            if vendor.stops_on_close and self.is_closed():
                return False
            if not turn.is_stopped:
                turn.shown_tokens = usage.output - usage.reasoning
            self.send_events((stream.reasoning if is_reasoning else stream.text)(WORD * step))
        return True

    def is_closed(self):
        """A connection carries one request, so only its end can make it readable."""
        return bool(select.select([self.connection], [], [], 0)[0])

    def send_head(self, status, kind):
        self.send_response_only(status)
        for name, value in {"content-type": kind, "transfer-encoding": "chunked", "connection": "close"}.items():
            self.send_header(name, value)
        self.end_headers()

    def send_chunk(self, text):
        with suppress(ConnectionError):
            self.wfile.write(f"{len(text):x}\r\n{text}\r\n".encode())

    def send_json(self, status, value):
        self.send_head(status, "application/json")
        self.send_chunk(json.dumps(value))
        self.send_chunk("")

    def send_events(self, events):
        for event in events:
            name = f"event: {event['type']}\n" if "type" in event else ""
            self.send_chunk(f"{name}data: {event if isinstance(event, str) else json.dumps(event)}\n\n")


class Provider(LoopbackServer):
    request_queue_size = 128

    def __init__(self):
        self.turns, self.generating, self.cached_prompts = {}, set(), set()
        super().__init__()
        self.RequestHandlerClass = Handler

    def expect(self, turn):
        """Returns the words by which the provider knows this turn's request."""
        self.turns[turn.id] = turn
        return f" [turn {turn.id}]"

    def read_prompt(self, vendor, request):
        """The longest earlier prompt with which this one begins is a cache hit, and the rest is written."""
        prefix, tokens, cached = vendor.model, 0, 0
        for piece in prompt_pieces(request):
            prefix, tokens = hash((prefix, piece)), tokens + count_tokens(piece, vendor)
            if prefix in self.cached_prompts:
                cached = tokens
        if tokens < CACHED_TOKENS_MIN:
            return Usage(tokens, 0, 0)
        self.cached_prompts.add(prefix)
        written = tokens - cached if vendor.bills_cache_writes else 0
        return Usage(tokens - cached - written, cached, written)
