"""An idle stream keeps little memory, and a node returns that of a burst to the operating system."""

import json
import socket
from contextlib import ExitStack
from pathlib import Path

import httpx
import pytest

from support.gateway import Gateway
from support.node_file import NodeFile
from support.processes import resident_mib
from support.wait import eventually

HUGE_PAGES = Path("/sys/kernel/mm/transparent_hugepage/enabled")
EVENT = b'data: {"id":"c","choices":[{"index":0,"delta":{"content":"a"}}]}\n\n'
STREAM = b"HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\n\r\n" + EVENT
STREAMS = 200

pytestmark = pytest.mark.timing


@pytest.fixture
def node(tmp_path):
    file = NodeFile(tmp_path, found=True)
    process = file.start()
    try:
        file.wait_for(process, "/readyz")
        yield Gateway(file), process.pid
    finally:
        process.kill()


def post(gateway, key, body, length):
    url = httpx.URL(gateway.url)
    client = socket.create_connection((url.host, url.port), timeout=60)
    head = f"POST /v1/chat/completions HTTP/1.1\r\nhost: x\r\nauthorization: Bearer {key}\r\ncontent-length: {length}"
    client.sendall(f"{head}\r\n\r\n{body}".encode())
    return client


@pytest.mark.skipif(HUGE_PAGES.exists() and "[always]" in HUGE_PAGES.read_text(), reason="unused pages are resident")
def test_an_idle_stream_keeps_neither_its_request_nor_a_grown_buffer(node):
    gateway, pid = node
    messages = [{"role": "user", "content": "x" * 200_000}]
    body = json.dumps({"model": "chat", "max_tokens": 5, "stream": True, "messages": messages})
    with socket.create_server(("127.0.0.1", 0)) as listener, ExitStack() as sockets:
        listener.settimeout(60)
        gateway.admin.serve("chat", f"http://127.0.0.1:{listener.getsockname()[1]}")
        key = gateway.admin.key()["secret"]

        def mib_with_more_streams():
            for _ in range(STREAMS):
                client = sockets.enter_context(post(gateway, key, body, len(body)))
                provider = sockets.enter_context(listener.accept()[0])
                while (received := provider.recv(1 << 20)) and not received.endswith(b"}"):
                    pass
                provider.sendall(STREAM)
                assert client.recv(12) == b"HTTP/1.1 200"
            return resident_mib(pid)

        before = mib_with_more_streams()
        assert (mib_with_more_streams() - before) * 1024 / STREAMS < 80


def test_a_quiet_node_returns_the_memory_of_a_burst(node):
    gateway, pid = node
    key = gateway.admin.key()["secret"]
    before = resident_mib(pid)
    with ExitStack() as uploads:
        for _ in range(20):
            uploads.enter_context(post(gateway, key, " " * 6_000_000, 6_000_001))
        eventually(lambda: resident_mib(pid) > before + 100, what="the uploads")
    eventually(lambda: resident_mib(pid) < before + 30, what="the return of their memory")
