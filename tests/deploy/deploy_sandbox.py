"""Sandboxes for a real systemd, Docker engine and Kubernetes, and the packages and images that they install."""

import contextlib
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from support.processes import binary
from support.releases import level_3_binary, released_binary
from support.wait import eventually

HERE = Path(__file__).parent
ROOT = HERE.parents[1]
ROOTS, KUBERNETES = ROOT / ".roots-deploy", ROOT / ".conda-deploy"
PROVIDER = "http://10.77.0.1:9000"
PRICE = {"input": "1", "output": "2"}
MODEL = {"provider": "p", "upstream_model": "m", "context_tokens": 128_000, "output_tokens_max": 4_096, "price": PRICE}
OBJECTS = {
    "providers": [{"name": "p", "base_url": f"{PROVIDER}/v1"}],
    "models": [{"name": "m", **MODEL}],
    "routes": [{"name": "chat", "targets": [{"model": "m"}]}],
}
CHAT = json.dumps({"model": "chat", "max_tokens": 50, "messages": [{"role": "user", "content": "hi"}]})


def require_tools():
    if os.geteuid() != 0:
        pytest.skip("the sandboxes need root")
    if not Path("/sys/fs/cgroup/unified").is_dir():
        pytest.skip("the sandboxes need the hybrid cgroup layout, with a folder for each controller")
    if not (ROOTS.exists() and KUBERNETES.exists()):
        pytest.skip("the tools are not installed: run `make deploy-test`, which needs micromamba")


def prepare_share(folder):
    """Fills the folder that sandboxes see as /share: the deployment files, the packages and two releases."""
    shutil.copytree(ROOT / "cluster", folder / "src/cluster")
    shutil.copytree(HERE / "inside", folder / "inside")
    shutil.copy(ROOTS / "base.tar", folder)
    shutil.copy(binary("quorate-fake-provider", "QUORATE_FAKE_PROVIDER_BIN"), folder / "provider")
    shutil.copy(binary("quorate", "QUORATE_BIN"), folder / "quorate")
    (folder / "objects.json").write_text(json.dumps(OBJECTS))
    build = [sys.executable, "-B", ROOT / "cluster/package/build.py", folder / "quorate", folder / "src/dist"]
    subprocess.run(build, check=True)
    copy_release("cff7d396", released_binary(), folder / "released")
    copy_release("1dc1ea0a", level_3_binary(), folder / "level-3")
    return folder


def copy_release(name, program, folder):
    """Creates a folder with a release's deployment files and its binary."""
    folder.mkdir()
    commit = (ROOT / "tests/released" / name / "commit").read_text().strip()
    archive = subprocess.run(["git", "archive", commit, "cluster"], cwd=ROOT, check=True, capture_output=True)
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
    subprocess.run(["install", "--strip", program, folder / "quorate"], check=True)


class Sandbox:
    """One sandbox, with a fake provider at `PROVIDER`."""

    def __init__(self, state):
        self.state = state
        self.enter = [HERE / "sandbox.sh", state, "in"]

    def run(self, *command, check=True, stdin=None, timeout=900):
        command = [*self.enter, *map(str, command)]
        done = subprocess.run(command, input=stdin or "", capture_output=True, text=True, timeout=timeout, check=False)
        assert not check or done.returncode == 0, f"{command[3:]}: {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout

    def start(self, command):
        """Starts a program that ends with the sandbox."""
        self.run("sh", "-c", f"setsid {command} >>/var/lib/programs.log 2>&1 </dev/null &")

    def start_docker(self):
        self.start("dockerd")
        eventually(lambda: self.run("docker", "info"), 120, "a Docker engine")

    def chat(self, address, key):
        """Returns the status of one request."""
        options = ["-so/dev/null", "-m10", "-w%{http_code}", "--json", CHAT, "--oauth2-bearer", key]
        return int(self.run("curl", *options, f"{address}/v1/chat/completions", check=False))

    def billed_requests(self):
        return len(json.loads(self.run("curl", "-s", f"{PROVIDER}/_bill"))["entries"])


@contextlib.contextmanager
def sandbox(state, share, *kind):
    for name, target in (("tools", ROOTS / "tools"), ("k8s", KUBERNETES), ("share", share)):
        (state / name).symlink_to(target.resolve())
    try:
        subprocess.run([HERE / "sandbox.sh", state, "up", *kind], check=True, timeout=60)
        box = Sandbox(state)
        behaviour = json.dumps({"chunk_delay_ms": 200})
        box.start(f"/share/provider --listen 10.77.0.1:9000 --behaviour '{behaviour}'")
        yield box
    finally:
        subprocess.run([HERE / "sandbox.sh", state, "down"], check=True)
