"""The server that recorded data points to: a provider with batches, an MCP server, its OAuth issuer and a webhook.

Its address must never change. A user's grant is encrypted for the MCP server's URL, and a new URL would end the login.
"""

import base64
import json
import threading
from urllib.parse import parse_qsl

from support.mcp import Server, text_result
from support.wait import eventually

# Below the ports that other tests and outgoing connections get.
HOST, PORT = "127.0.0.1", 10_204
URL = f"http://{HOST}:{PORT}"
CLIENT_ID, CLIENT_SECRET = "quorate", "oauth-secret-of-the-release"
USAGE = {"prompt_tokens": 7, "completion_tokens": 3, "total_tokens": 10}
# The prompt whose response waits for `may_respond`.
SLOW_PROMPT = "Take your time."


class FixedServer(Server):
    """A batch has one request, whose `custom_id` is also the batch's id. It runs until that id is in `ended`."""

    def __init__(self):
        self.ended, self.uploaded, self.webhooks = set(), b"", []
        self.has_slow_request, self.may_respond = threading.Event(), threading.Event()
        super().__init__()
        self.add_tool("whoami", lambda exchange: text_result(exchange.headers["authorization"]))

    def server_bind(self):
        """Waits for the port, which another run of the tests in the same network may have."""
        self.server_address, bind = (HOST, PORT), super().server_bind
        eventually(lambda: bind() is None, 120, f"a free port {PORT}")

    def answer(self, exchange):
        match exchange.path.strip("/").split("/"):
            case ["mcp"]:
                super().answer(exchange)
            case ["token"]:
                exchange.reply(*tokens(exchange))
            case ["hook", name]:
                self.webhooks.append((name, exchange.body, dict(exchange.headers)))
                exchange.reply(200)
            case ["v1", *path]:
                exchange.reply(200, self.provide(path, exchange.body))
            case _:
                exchange.reply(404)

    def provide(self, path, body):
        match path:
            case ["chat", "completions"]:
                if SLOW_PROMPT.encode() in body:
                    self.has_slow_request.set()
                    self.may_respond.wait()
                return completion(json.loads(body)["model"])
            case ["files"]:
                self.uploaded = b"".join(line for line in body.splitlines() if line.startswith(b"{"))
                return {"object": "file", "id": "file-input", "purpose": "batch" if self.uploaded else "user_data"}
            case ["files", "file-input", "content"]:
                return self.uploaded
            case ["files", file, "content"]:
                response = {"status_code": 200, "body": completion("cheap")}
                return {"custom_id": file.removeprefix("file-"), "response": response}
            case ["files", file]:
                return {"object": "file", "id": file}
            case ["batches"]:
                return self.batch(json.loads(self.uploaded)["custom_id"])
            case ["batches", id]:
                return self.batch(id)

    def batch(self, id):
        end = {"status": "completed", "output_file_id": f"file-{id}", "request_counts": {"completed": 1}}
        return {"object": "batch", "id": id, **(end if id in self.ended else {"status": "in_progress"})}


def completion(model):
    """Returns a response whose text is the model's name."""
    choice = {"index": 0, "message": {"role": "assistant", "content": model}, "finish_reason": "stop"}
    return {"object": "chat.completion", "model": model, "choices": [choice], "usage": USAGE}


def tokens(exchange):
    """Issues tokens for a day. Their text shows the code or the refresh token for which they were issued."""
    if (
        exchange.headers["authorization"]
        != "Basic " + base64.b64encode(f"{CLIENT_ID}:{CLIENT_SECRET}".encode()).decode()
    ):
        return 401, {"error": "invalid_client"}
    form = dict(parse_qsl(exchange.body.decode()))
    proof = form.get("code") or form["refresh_token"]
    return 200, {"access_token": f"access-for-{proof}", "refresh_token": f"refresh-for-{proof}", "expires_in": 86_400}
