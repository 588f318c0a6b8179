"""Presidio's analyzer and llama-server with all-MiniLM-L6-v2, for the campaign."""

import contextlib
import os
from pathlib import Path

import httpx
import pytest

from support.processes import Process, free_ports
from support.wait import eventually

ROOT = Path(__file__).parents[2]
PYTHON, SPACY_MODEL = ROOT / ".venv-presidio/bin/python", ROOT / ".conda-presidio"
LLAMA, EMBEDDER = ROOT / ".conda-llama/bin/llama-server", ROOT / ".model-embedder/model.gguf"


def require(config, *paths):
    """These programs must be able to reach nothing but the test."""
    missing = None
    if not hasattr(config, "workerinput"):
        missing = "a network namespace of its own: run pytest as root with -n 1"
    elif not all(path.exists() for path in paths):
        missing = "its tools: run `make campaign-tools`"
    if missing:
        (pytest.fail if os.environ.get("CI") == "true" else pytest.skip)(f"this test needs {missing}")


@contextlib.contextmanager
def server(command, folder, **environment):
    """Runs a command that ends with its port, and yields its address once it is no longer loading."""
    (port,) = free_ports(1)
    process = Process([*command, str(port)], folder / "server.log", env={"HOME": str(folder), **environment})
    url = f"http://127.0.0.1:{port}"

    def is_ready():
        process.check_alive()
        with contextlib.suppress(httpx.TransportError):
            return httpx.get(f"{url}/health").status_code != 503

    try:
        eventually(is_ready, 120, f"a ready server in {folder}")
        yield url
    finally:
        process.kill()


def presidio(folder):
    return server([PYTHON, Path(__file__).with_name("presidio_server.py")], folder, PYTHONPATH=str(SPACY_MODEL))


def embedder(folder):
    options = "--embeddings --ctx-size 512 --parallel 1 --threads 1 --offline --no-webui --host 127.0.0.1 --port"
    return server([LLAMA, "--model", EMBEDDER, *options.split()], folder)
