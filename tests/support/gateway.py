"""One node with its CLI, and a provider whose responses name the model that it was asked for."""

import contextlib
import json
import os

import httpx

from support.admin import Admin
from support.command import run
from support.node_file import NodeFile


def echo_model(request):
    """The model `broken` fails."""
    body = request.json()
    if body["model"] == "broken":
        return 500, {"error": {"message": "broken"}}
    message = {"role": "assistant", "content": body["model"]}
    choice = {"index": 0, "finish_reason": "stop", "delta" if body.get("stream") else "message": message}
    usage = {"prompt_tokens": 10, "completion_tokens": 10, "total_tokens": 20}
    reply = {"id": "1", "created": 1, "model": body["model"], "choices": [choice], "usage": usage}
    return 200, [{**reply, "object": "chat.completion.chunk"}] if body.get("stream") else reply


class Gateway:
    def __init__(self, file):
        self.file, self.url, self.admin_url = file, f"http://{file.client}", f"http://{file.admin}"
        self.token = (file.data / "admin-token").read_text().strip()
        self.admin = Admin(self.admin_url, self.token)

    def run(self, *words, **environment):
        return run(*words, QUORATE_SERVER=self.file.admin, QUORATE_TOKEN=self.token, **environment)

    def shown(self, *words, **environment):
        done = self.run(*words, "-o", "json", **environment)
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    def chat(self, key, model="chat", **fields):
        body = {"model": model, "max_tokens": 10, "messages": [{"role": "user", "content": "hello"}], **fields}
        headers = {"authorization": f"Bearer {key}"}
        return httpx.post(f"{self.url}/v1/chat/completions", json=body, headers=headers, timeout=60)


@contextlib.contextmanager
def started(folder, tables="", environment=None, **node):
    file = NodeFile(folder, found=True)
    file.node, file.objects = node, tables
    file.env = {"SSL_CERT_FILE": os.environ["SSL_CERT_FILE"], **(environment or {})}
    process = file.start()
    try:
        file.wait_for(process, "/readyz")
        yield Gateway(file)
    finally:
        process.kill()
