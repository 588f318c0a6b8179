"""A real llama-server with SmolLM2-135M-Instruct."""

import contextlib
import os
import re
import ssl
from pathlib import Path

import httpx
import pytest

from support.processes import Process, free_ports
from support.wait import eventually

ROOT = Path(__file__).parents[2]
SERVER, WEIGHTS = ROOT / ".conda-llama/bin/llama-server", ROOT / ".model-llama/model.gguf"


@contextlib.contextmanager
def llama_server(config, folder, context_tokens, *arguments, certificate=None):
    """Yields the address of a llama-server that can reach nothing but this test.

    With `certificate`, it serves HTTPS with the files CERTIFICATE.pem and CERTIFICATE.key.
    """
    missing = None
    if not hasattr(config, "workerinput"):
        missing = "a network namespace of its own: run pytest as root with -n 1"
    elif not (SERVER.exists() and WEIGHTS.exists()):
        missing = "llama.cpp and the model: run `make campaign-tools`"
    if missing:
        (pytest.fail if os.environ.get("CI") == "true" else pytest.skip)(f"this test needs {missing}")
    (port,) = free_ports(1)
    # Its counters leave out cached prompt tokens, so the cache is off.
    options = (
        f"--ctx-size {context_tokens} --parallel 1 --threads 1 --threads-batch 1 --jinja --metrics --no-cache-prompt"
    )
    command = [SERVER, "--model", WEIGHTS, "--host", "127.0.0.1", "--port", str(port), "--offline", "--no-webui"]
    command += arguments
    verify = ssl.create_default_context(cafile=f"{certificate}.pem") if certificate else True
    if certificate:
        command += ["--ssl-cert-file", f"{certificate}.pem", "--ssl-key-file", f"{certificate}.key"]
    process = Process(command + options.split(), folder / "llama.log", env={"HOME": str(folder)})
    url = f"{'https' if certificate else 'http'}://127.0.0.1:{port}"

    def is_ready():
        process.check_alive()
        try:
            return httpx.get(f"{url}/health", verify=verify).is_success
        except httpx.TransportError:
            return False

    try:
        eventually(is_ready, 120, "a loaded model")
        yield url
    finally:
        process.kill()


def own_usage(server):
    """The tokens that the server itself has counted."""
    text = httpx.get(f"{server}/metrics", timeout=120).text
    counts = re.findall(r"^llamacpp:(?:prompt_tokens|tokens_predicted)_total (\S+)$", text, re.MULTILINE)
    assert len(counts) == 2, text
    return sum(int(float(count)) for count in counts)
