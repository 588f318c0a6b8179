"""A reader of the manual: one `bash -e` on a terminal, into which a test pastes the blocks of a page."""

import contextlib
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import termios
from pathlib import Path

import httpx
import pytest
from manual_blocks import runnable

from support.admin import Admin
from support.processes import binary, is_alive
from support.provider import OwnProvider
from support.wait import eventually

BLOCK_S = 150
WAIT_S = 60
CLIENT_URL, ADMIN_URL = "http://127.0.0.1:8080", "http://127.0.0.1:8081"
# The variables that the pages expect the reader to have from the vendors.
CREDENTIALS = (
    "ANTHROPIC_API_KEY AZURE_CLIENT_SECRET GEMINI_API_KEY GROQ_API_KEY OPENAI_API_KEY OPENAI_KEY_A OPENAI_KEY_B"
    " OPENAI_PROJECT"
).split()
# Sources each script that arrives on a pipe, so that variables and background jobs outlive their block.
SHELL = 'while read -r _step <&"$0"; do . "$_step.sh" >"$_step.out" 2>"$_step.err"; : >"$_step.done"; done'


def session_members(session):
    """Returns the ids of the live processes in a session."""
    members = []
    for pid in (int(entry.name) for entry in Path("/proc").iterdir() if entry.name.isdigit()):
        with contextlib.suppress(OSError):
            if os.getsid(pid) == session and is_alive(pid):
                members.append(pid)
    return members


def documents(output):
    """Returns the JSON objects that begin a line of the output."""
    return [json.JSONDecoder().raw_decode(output, start.start())[0] for start in re.finditer(r"(?m)^\{", output)]


def chat(key, model, url=CLIENT_URL, headers=None, **fields):
    body = {"model": model, "max_tokens": 100, "messages": [{"role": "user", "content": "hello"}], **fields}
    headers = {"authorization": f"Bearer {key}", **(headers or {})}
    return httpx.post(f"{url}/v1/chat/completions", json=body, headers=headers, timeout=WAIT_S)


def is_ready(admin_url):
    try:
        return httpx.get(f"{admin_url}/readyz", timeout=WAIT_S).is_success
    except httpx.TransportError:
        return False


class Reader:
    def __init__(self, folder):
        self.folder, self.home, self.bin, self.steps = folder, folder / "home", folder / "bin", folder / "steps"
        for path in (self.home, self.bin, self.steps):
            path.mkdir()
        (self.bin / "quorate").symlink_to(Path(binary("quorate", "QUORATE_BIN")).resolve())
        self.environment = {
            "PATH": f"{self.bin}:/usr/bin:/bin",
            "HOME": str(self.home),
            "SSL_CERT_FILE": os.environ["SSL_CERT_FILE"],
            **{name: f"fake-{name}" for name in CREDENTIALS},
        }
        self.taken, self.ahead, self.count = set(), [], 0
        self.provider = None
        # Called repeatedly while a block runs.
        self.meanwhile = lambda: None
        self.keyboard, self.terminal = os.openpty()
        queue, self.queue = os.pipe()
        self.shell = subprocess.Popen(
            ["bash", "-e", "-o", "pipefail", "-c", SHELL, str(queue)],
            stdin=self.terminal,
            pass_fds=[queue],
            cwd=self.home,
            env=self.environment,
            start_new_session=True,
        )
        os.close(queue)

    def close(self):
        """Kills the shell and what it started, by id. The shell leads a session of its own."""

        def ended():
            members = session_members(self.shell.pid)
            for pid in members:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
            return not members

        eventually(ended, WAIT_S, "the end of the shell's processes")
        self.shell.wait()
        for descriptor in (self.keyboard, self.terminal, self.queue):
            os.close(descriptor)
        if self.provider:
            self.provider.process.kill()

    def open(self, page):
        """Turns to the top of a page."""
        self.ahead = runnable(page)

    def take(self, containing, replace=None):
        """Returns the page's next block that contains a text. Each pattern of `replace` must occur in it."""
        block = next((block for block in self.ahead if containing in block.text), None)
        assert block, f"no further block contains {containing!r}"
        self.ahead = self.ahead[self.ahead.index(block) + 1 :]
        self.taken.add(block)
        text = block.runnable
        for pattern, replacement in (replace or {}).items():
            text, count = re.subn(pattern, str(replacement), text)
            assert count, f"{block} does not contain {pattern!r}"
        return self.localise(text)

    def localise(self, text):
        """Moves the example machines to loopback, and the vendors to the fake provider if one runs."""
        text = re.sub(r"\b10\.0\.0\.(\d)\b", r"127.0.0.\1", text)
        if self.provider:
            url = f"{self.provider.url}/v1"
            text = re.sub(r'(\{ name = "\w+", vendor = "\w+")', rf'\1, base_url = "{url}"', text)
            text = re.sub(r"(--vendor \w+)", rf"\1 --base-url {url}", text)
        return text

    def run(self, containing, replace=None, typing=""):
        """Runs the page's next block that contains a text, and returns its standard output."""
        return self.sh(self.take(containing, replace), typing)

    def save(self, containing, name, replace=None):
        path = self.home / name
        path.write_text(self.take(containing, replace))
        return path

    def sh(self, script, typing=""):
        """Runs a script in the shell. `typing` answers its prompts."""
        self.count += 1
        step = self.steps / str(self.count)
        step.with_suffix(".sh").write_text(script)
        termios.tcflush(self.terminal, termios.TCIFLUSH)
        os.write(self.keyboard, typing.encode())
        os.write(self.queue, f"{step}\n".encode())
        done = step.with_suffix(".done")

        def ended():
            self.meanwhile()
            return done.exists() or not is_alive(self.shell.pid)

        with contextlib.suppress(AssertionError):
            eventually(ended, BLOCK_S)
        output, errors = (step.with_suffix(suffix).read_text() for suffix in (".out", ".err"))
        assert done.exists(), f"failed or timed out:\n{script}\n{output[-3000:]}\n{errors[-3000:]}"
        return output

    def variable(self, name):
        return self.sh(f'printf %s "${name}"')

    def python(self, containing):
        return self.sh(shlex.join([sys.executable, str(self.save(containing, "example.py"))]))

    def validate(self, text):
        (self.home / "validated.toml").write_text(text)
        self.sh("quorate config validate validated.toml")

    def start_provider(self):
        self.provider = OwnProvider(self.folder, "provider")

    def start_node(self, configuration=""):
        """Starts one node on the default ports, points the CLI at it, and returns its admin API."""
        (self.home / "node.toml").write_text(configuration)
        self.sh("quorate serve --config node.toml &\nexport QUORATE_TOKEN_FILE=quorate-data/admin-token")
        eventually(lambda: is_ready(ADMIN_URL), WAIT_S, "a ready node")
        return self.admin()

    def admin(self, token_file="quorate-data/admin-token", url=ADMIN_URL):
        return Admin(url, (self.home / token_file).read_text().strip())


@pytest.fixture(name="reader")
def reader_fixture(tmp_path):
    reader = Reader(tmp_path)
    yield reader
    reader.close()


@pytest.fixture(name="own_network")
def own_network_fixture(request):
    """Requires a loopback-only network, because the examples use fixed ports and name real vendors."""
    if not hasattr(request.config, "workerinput"):
        reason = "this test needs a network namespace of its own: run pytest as root with -n 1"
        (pytest.fail if os.environ.get("CI") == "true" else pytest.skip)(reason)
