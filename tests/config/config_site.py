"""A node whose objects a test edits through its file, `quorate apply` and the admin API."""

import contextlib
import json
import os
import signal
import subprocess

import httpx

from support.admin import Admin
from support.command import run
from support.node_file import NodeFile
from support.wait import eventually

READ = "read the objects of the configuration file"
REJECTED = "cannot apply the configuration file"
DIFFERS = "the configuration file differs from the cluster"
# The fields that the CLI of each release sends back when it changes a key.
KEY_FIELDS_0_2 = """label owner allowed_models expires_at without_quorum on_revocation tags request_tags end_user
passthrough region zero_retention bounds record_bodies guardrails read_bodies""".split()
KEY_FIELDS_0_3 = [*KEY_FIELDS_0_2, "allowed_addresses", "mcp", "class"]


def inline(value):
    if isinstance(value, dict):
        return "{" + ", ".join(f"{json.dumps(name)} = {inline(it)}" for name, it in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(inline, value)) + "]"
    return json.dumps(value)


def toml(document):
    """Renders a document with one line for each object. A text is returned as it is."""
    if isinstance(document, str):
        return document
    lines = []
    for name, value in document.items():
        if isinstance(value, list):
            lines += [f"{name} = [", *(f"  {inline(it)}," for it in value), "]"]
        else:
            lines.append(f"{name} = {inline(value)}")
    return "\n".join(lines) + "\n"


def line_of(text, word):
    """Returns a pattern for a message that names the only line with the word."""
    (number,) = (number for number, line in enumerate(text.splitlines(), 1) if word in line)
    return rf"\bline {number}\b"


def chat_route(provider):
    """Returns the route `chat`, on which each request costs one dollar."""
    price = {"input": "0", "output": "0", "per_request": "1"}
    return {
        "providers": [{"name": "p", "base_url": f"{provider.url}/v1"}],
        "models": [{"name": "m", "provider": "p", "upstream_model": "first", "context_tokens": 9000, "price": price}],
        "routes": [{"name": "chat", "targets": ["m"]}],
    }


def mint():
    return json.loads(run("key", "mint", "-o", "json").stdout)["secret"]


def settings(body):
    return {name: value for name, value in body.items() if name not in ("revision", "created_at", "updated_at")}


def drift(applied):
    return sorted((it["kind"], it["object"], sorted(it["fields"])) for it in applied["drift"])


class File(NodeFile):
    """Leaves out `[cluster]` if that has no settings, as the README's file does."""

    def write(self):
        super().write()
        if not self.cluster:
            self.path.write_text(self.path.read_text().partition("[cluster]")[0])


class Site:
    """One node. `objects` is written to its file at each start and reload."""

    def __init__(self, folder, objects=None, token=None, **cluster):
        self.folder, self.objects, self.token = folder, objects or {}, token
        self.file = File(folder, **cluster)
        self.file.node = {"unready_ms": 0}
        self.file.env = {"SSL_CERT_FILE": os.environ["SSL_CERT_FILE"]}
        self.admin_url = f"http://{self.file.admin}"
        self.cli = self.file.command[0]
        self.process = self.admin = None
        self._n_older_lines = 0

    def log(self):
        path = self.folder / "node.log"
        return path.read_text() if path.exists() else ""

    def logged(self, message):
        """Returns the lines with this message since the last start or reload."""
        return [line for line in self.log().split("\n")[self._n_older_lines : -1] if message in line]

    def write(self):
        self._n_older_lines = self.log().count("\n")
        self.file.before = toml(self.objects)
        self.file.write()

    def launch(self):
        """Starts the node, and waits only until it is ready."""
        self.write()
        self.process = self.file.start()
        self.file.wait_for(self.process, "/readyz")
        self.token = self.token or (self.file.data / "admin-token").read_text().strip()
        self.admin = Admin(self.admin_url, self.token)
        return self

    def start(self, outcome=READ):
        return self.launch()._wait_for(outcome)

    def stop(self):
        assert self.process.stop(), self.process.tail()

    def kill(self):
        if self.process:
            self.process.kill()

    def restart(self, outcome=READ):
        self.stop()
        return self.start(outcome)

    def reload(self, outcome=READ, text=None):
        """Sends SIGHUP. A `text` replaces the whole file."""
        self.write()
        if text is not None:
            self.file.path.write_text(text)
        os.kill(self.process.pid, signal.SIGHUP)
        return self._wait_for(outcome)

    def _wait_for(self, outcome):
        lines = eventually(lambda: self.process.check_alive() or self.logged(REJECTED) or self.logged(READ), 60, READ)
        assert outcome in lines[0], lines
        return self

    def secret(self, name, value):
        """Stores a secret, and returns the reference to it."""
        path = self.folder / f"{name}.secret"
        path.with_suffix(".new").write_text(value)
        path.with_suffix(".new").replace(path)
        return f"${{file:{path}}}"

    def save(self, document, name="objects.toml"):
        path = self.folder / name
        path.parent.mkdir(exist_ok=True)
        path.with_suffix(".new").write_text(toml(document))
        path.with_suffix(".new").replace(path)
        return path

    def run(self, *words, cli=None):
        env = {**self.file.env, "QUORATE_SERVER": self.admin_url, "QUORATE_TOKEN": self.token or ""}
        command = [cli or self.cli, *map(str, words)]
        return subprocess.run(command, env=env, capture_output=True, text=True, timeout=120)

    def shown(self, *words, cli=None):
        done = self.run(*words, "-o", "json", cli=cli)
        assert done.returncode == 0, f"{words}: {done.stderr}"
        return json.loads(done.stdout)

    def apply(self, document, *flags, name="objects.toml"):
        return self.shown("apply", self.save(document, name), *flags)

    def get(self, path):
        return self.admin.get(path)

    def has(self, path):
        status = self.admin.http.get(path).status_code
        assert status in (200, 404)
        return status == 200

    def edit(self, path, **fields):
        """Writes an object back with some fields changed, as the console does."""
        return self.admin.call("PUT", path, settings(self.get(path)) | fields)

    def key(self, label):
        """Returns the only key with this label that is not revoked."""
        (key,) = (it for it in self.admin.items(f"/keys?label={label}") if it["state"] != "revoked")
        return key

    def budgets(self, subject):
        return self.admin.items(f"/budgets?subject={subject}")

    def managed(self, name):
        return {it["source"]: set(it["fields"]) for it in self.get(f"/managed-fields?object={name}")["files"]}

    def differences(self):
        """Returns the differences of this node's file."""
        nodes = self.get("/file-differences")["nodes"]
        return [text for it in nodes if it["file"] == str(self.file.path) for text in it["differences"]]

    def doctor(self):
        """Returns the text of the doctor's findings that are not `ok`."""
        findings = json.loads(self.run("doctor", "-o", "json").stdout)
        return "\n".join(it["said"] for it in findings if it["state"] != "ok")

    def chat(self, secret):
        """Returns the status of a request to the route `chat`."""
        body = {"model": "chat", "max_tokens": 10, "messages": [{"role": "user", "content": "hello"}]}
        url, headers = f"http://{self.file.client}/v1/chat/completions", {"authorization": f"Bearer {secret}"}
        return httpx.post(url, json=body, headers=headers, timeout=60).status_code


@contextlib.contextmanager
def many_sites(folder):
    """Yields a function that prepares a node, and kills all its nodes at the end."""
    made = []

    def prepare(objects=None, **settings):
        made.append(Site(folder / f"node-{len(made) + 1}", objects, **settings))
        return made[-1]

    try:
        yield prepare
    finally:
        for site in made:
            site.kill()


def three_nodes(sites, objects):
    """Starts a founder and two more voters, each with its own copy of the objects."""
    nodes = [sites(objects, found=True).start()]
    for _ in range(2):
        node = sites(json.loads(json.dumps(objects)), token=nodes[0].token)
        node.file.join_by(nodes[0].admin.join_token())
        nodes.append(node.start())
    eventually(lambda: sum(it["is_voter"] for it in nodes[0].admin.status()["members"]) == 3, 60, "three voters")
    return nodes
