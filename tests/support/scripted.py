"""A provider that records its requests and answers each with what a test's function returns."""

import contextlib
import json
import ssl
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any


@dataclass
class Received:
    """One request. Header names are in lower case."""

    path: str
    headers: dict[str, str]
    body: bytes

    def json(self) -> Any:
        return json.loads(self.body)


# Returns the status and a JSON object, or a list of objects that are sent as server-sent events. The events of
# an iterator are sent one by one. A function gives the object after the head has been sent.
Script = Callable[[Received], tuple[int, Any]]


class ScriptedProvider:
    """Listens on a free loopback port until `stop`."""

    def __init__(self, script: Script, tls: ssl.SSLContext | None = None) -> None:
        self.script = script
        self.received: list[Received] = []
        self.response_headers: dict[str, str] = {}
        provider = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers["content-length"]))
                request = Received(self.path, {name.lower(): value for name, value in self.headers.items()}, body)
                provider.received.append(request)
                status, reply = provider.script(request)
                self.send_response(status)
                for name, value in provider.response_headers.items():
                    self.send_header(name, value)
                if isinstance(reply, Iterator):
                    self.send_events(reply)
                    return
                if callable(reply):
                    self.send_header("content-type", "application/json")
                    self.end_headers()
                    self.wfile.write(json.dumps(reply()).encode())
                    return
                is_stream = isinstance(reply, list)
                text = "".join(f"data: {json.dumps(event)}\n\n" for event in reply) if is_stream else json.dumps(reply)
                self.send_header("content-type", "text/event-stream" if is_stream else "application/json")
                self.send_header("content-length", str(len(text)))
                self.end_headers()
                self.wfile.write(text.encode())

            def send_events(self, events: Iterator[Any]) -> None:
                self.send_header("content-type", "text/event-stream")
                self.end_headers()
                with contextlib.suppress(ConnectionError):
                    for event in events:
                        self.wfile.write(f"data: {json.dumps(event)}\n\n".encode())

            def log_message(self, format: str, *args: Any) -> None:
                pass

        self._server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        if tls:
            self._server.socket = tls.wrap_socket(self._server.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self._server.server_address[1]}"
        threading.Thread(target=self._server.serve_forever, args=(0.05,), daemon=True).start()

    def stop(self) -> None:
        self._server.shutdown()
        self._server.server_close()
