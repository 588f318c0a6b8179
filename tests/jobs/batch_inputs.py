"""A provider that keeps the files and batches that it gets, and a client that sends them as bytes."""

import contextlib
import json
import re
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from canned_batches import client
from job_clients import CHAT, Anthropic, Gemini, messages

FORM = {"content-type": "multipart/form-data; boundary=cut"}
ITEM = {"type": "message", "id": "msg_1", "role": "assistant", "content": [{"type": "output_text", "text": "a\nb"}]}


class Inbox(ThreadingHTTPServer):
    """Its batches run until a test sets their `state`. `posts` has the path and the body of each call with content."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.posts, self.files, self.state, self.refuses_batches = [], {}, {}, False
        self.before_reply = lambda method, path: None
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def call(self):
        return json.loads(self.posts[-1][1])

    def requests(self):
        """Returns the requests of the latest batch."""
        call = self.call()
        if "input_file_id" in call:
            return [json.loads(line)["body"] for line in self.files[call["input_file_id"]]["content"].splitlines()]
        if "batch" in call:
            return [it["request"] for it in call["batch"]["inputConfig"]["requests"]["requests"]]
        return [it["params"] for it in call["requests"]]


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["content-length"]))
        self.server.posts.append((self.path, body))
        if self.path.endswith("/files"):
            id, name = f"file-{len(self.server.posts)}", re.search(rb'filename="(.*?)"', body)[1].decode()
            content = body[body.index(b"{") : body.rindex(b"}") + 1]
            self.server.files[id] = {"id": id, "purpose": "batch", "filename": name, "content": content}
            self.path += f"/{id}"
        self.do_GET()

    def do_DELETE(self):
        del self.server.files[self.path.rpartition("/")[2]]
        self.reply(200, b"{}")

    def do_GET(self):
        if self.path.endswith("/responses"):
            response = {"id": "resp_1", "object": "response", "status": "completed", "output": [ITEM]}
            return self.reply(200, json.dumps(response, indent=2).encode())
        if self.path == "/v1/completions":
            choices = [{"index": 0, "text": "a", "finish_reason": "length"}]
            usage = {"prompt_tokens": 1, "completion_tokens": 16}
            return self.reply(200, json.dumps({"choices": choices, "usage": usage}).encode())
        if named := re.search(r"file-\d+", self.path):
            file = dict(self.server.files[named[0]])
            content = file.pop("content")
            return self.reply(200, content if self.path.endswith("/content") else json.dumps(file).encode())
        batch = {"id": "batch_1", "name": "batches/b1", "status": "in_progress", "processing_status": "in_progress"}
        batch |= {"metadata": {"state": "BATCH_STATE_RUNNING"}, **self.server.state}
        shown = {"data": [batch]} if "?" in self.path else batch
        return self.reply(400 if self.server.refuses_batches else 200, json.dumps(shown).encode())

    def reply(self, status, body):
        self.server.before_reply(self.command, self.path)
        self.send_response(status)
        self.send_header("content-type", "application/json")
        with contextlib.suppress(ConnectionError):
            self.end_headers()
            self.wfile.write(body)

    def log_message(self, *_):
        pass


def question(own, text="hi", **fields):
    if isinstance(own, Gemini):
        return {"contents": [{"role": "user", "parts": [{"text": text}]}], **fields}
    limit = {"max_tokens": 10} if isinstance(own, Anthropic) else {}
    return {"model": own.name, "messages": messages(text), **limit, **fields}


def file_of(bodies, url=CHAT):
    lines = ({"custom_id": f"r{n}", "method": "POST", "url": url, "body": it} for n, it in enumerate(bodies))
    return "".join(f"{json.dumps(it)}\n" for it in lines).encode()


def form_of(file, purpose=b"batch"):
    """Its purpose comes last."""
    part = b"--cut\r\nContent-Disposition: form-data; name=%s\r\n\r\n%s\r\n"
    return part % (b'"file"; filename="in.jsonl"', file) + part % (b'"purpose"', purpose) + b"--cut--\r\n"


def post(own, path, **request):
    with client(own) as http:
        return http.post(path, timeout=None, **request)


def upload(own, file, headers=None):
    return post(own, "/v1/files", content=form_of(file), headers=FORM | (headers or {}))


def start(own, uploaded, headers=None, url=CHAT):
    assert uploaded.is_success, uploaded.text
    call = {"input_file_id": uploaded.json()["id"], "endpoint": url, "completion_window": "24h"}
    return post(own, "/v1/batches", json=call, headers=headers)


def send(own, bodies, headers=None):
    """Returns the first refusal, or else the created batch."""
    if isinstance(own, Gemini):
        call = {"batch": {"inputConfig": {"requests": {"requests": [{"request": it} for it in bodies]}}}}
        return post(own, f"/v1beta/models/{own.name}:batchGenerateContent", json=call, headers=headers)
    if isinstance(own, Anthropic):
        call = {"requests": [{"custom_id": f"r{n}", "params": it} for n, it in enumerate(bodies)]}
        return post(own, "/v1/messages/batches", json=call, headers=headers)
    uploaded = upload(own, file_of(bodies), headers)
    return uploaded if uploaded.is_error else start(own, uploaded, headers)
