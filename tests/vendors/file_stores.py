"""Vendors that store files and caches for one account, with the ids, pages and errors of their real APIs."""

import email
import itertools
import json
import uuid
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from urllib.parse import parse_qs, urlsplit

from support.loopback_server import Handler, LoopbackServer

GOOGLE = "https://generativelanguage.googleapis.com/v1beta/"
CREDENTIAL = "provider-secret"
JSON = {"content-type": "application/json"}
# Dollars per million tokens: of input, and of storage for an hour.
INPUT_PRICE, STORAGE_PRICE = Decimal(1), Decimal("4.5")
CACHE_TOKENS = 10_000


class AnyMethod(Handler):
    do_DELETE = do_PATCH = Handler.do_POST


class Store(LoopbackServer):
    """`seen` has the method, path and body of each call. A subclass defines `serve`."""

    def __init__(self):
        super().__init__()
        self.RequestHandlerClass = AnyMethod
        self.seen, self.files, self.contents, self.numbers = [], {}, {}, itertools.count(1000)

    def answer(self, method, path, headers, content):
        self.seen.append((method, path, content))
        assert any(CREDENTIAL in value for value in headers.values())
        url = urlsplit(path)
        status, body, *more = self.serve(method, url.path, parse_qs(url.query), headers, content)
        is_json = isinstance(body, dict)
        return status, {**(JSON if is_json else {}), **dict(*more)}, json.dumps(body).encode() if is_json else body

    def last_body(self):
        return self.seen[-1][2].decode()


def page_of(objects, token, size):
    """Returns the objects after the one that a token names, even if that is gone, and the next token."""
    names = [name for name in objects if name > token]
    return [objects[name] for name in names[:size]], names[size - 1] if len(names) > size else None


class FormStore(Store):
    """Anthropic, Azure or Mistral."""

    def __init__(self, vendor):
        super().__init__()
        self.vendor = vendor

    def add(self, name, content=b""):
        number = next(self.numbers)
        ids = {"anthropic": f"file_{number}", "azure": f"assistant-{number}", "mistral": str(uuid.UUID(int=number))}
        file = {"id": ids[self.vendor], "filename": name.split("/")[-1], "purpose": "assistants", "created_at": 1}
        self.files[file["id"]], self.contents[file["id"]] = file, content
        return file

    def serve(self, method, path, query, headers, content):
        match method, path.split("/")[2:]:
            case "POST", ["files"]:
                form = email.message_from_bytes(f"content-type: {headers['content-type']}\r\n\r\n".encode() + content)
                (file,) = (part for part in form.get_payload() if part.get_filename())
                return 200, self.add(file.get_filename(), file.get_payload(decode=True))
            case "GET", ["files"]:
                return 200, self.listed(query)
            case "GET", ["files", name]:
                return 200, self.files[name]
            case "GET", ["files", name, "content"]:
                return 200, self.contents[name]
            case "GET", ["files", name, "url"]:
                return 200, {"url": f"{self.url}/signed/{name}?hours={query['expiry'][0]}"}
            case "DELETE", ["files", name]:
                return 200, {"id": self.files.pop(name)["id"], "deleted": True}
            case _, ["messages"]:
                usage = {"input_tokens": 5, "output_tokens": 1}
                return 200, {
                    "id": "msg_1",
                    "type": "message",
                    "role": "assistant",
                    "content": [],
                    "stop_reason": "end_turn",
                    "usage": usage,
                }
            case _, ["responses"]:
                usage = {"input_tokens": 5, "output_tokens": 1}
                return 200, {"id": "resp_1", "object": "response", "status": "completed", "output": [], "usage": usage}
        choice = {"index": 0, "finish_reason": "stop", "message": {"role": "assistant", "content": "ok"}}
        return 200, {"id": "1", "choices": [choice], "usage": {"prompt_tokens": 5, "completion_tokens": 1}}

    def listed(self, query):
        if self.vendor == "mistral":
            page, size = int(query["page"][0]), int(query["page_size"][0])
            return {"object": "list", "data": list(self.files.values())[page * size :][:size], "total": len(self.files)}
        if "ids[]" in query:
            return {"data": [self.files[name] for name in query["ids[]"]], "next_page": None}
        token, size = query.get("page", query.get("after", [""]))[0], int(query.get("limit", [100])[0])
        data, token = page_of(self.files, token, size)
        return (
            {"data": data, "next_page": token}
            if self.vendor == "anthropic"
            else {"data": data, "has_more": bool(token)}
        )


class Google(Store):
    """`bill` is what its caches have cost: their tokens, and their storage until the latest expiry that each has had."""

    def __init__(self):
        super().__init__()
        self.caches, self.uploads, self.stored, self.redirect_to = {}, {}, {}, self.url

    @property
    def bill(self):
        hours = sum(
            Decimal((end - start) // timedelta(milliseconds=1)) / 3_600_000 for start, end in self.stored.values()
        )
        return CACHE_TOKENS * (len(self.stored) * INPUT_PRICE + hours * STORAGE_PRICE) / 1_000_000

    def serve(self, method, path, query, headers, content):
        if path == "/upload/v1beta/files":
            return self.upload(query, headers, content)
        if path.startswith("/download/"):
            return 200, b"video"
        if path.endswith(":download"):
            return 302, b"", {"location": f"{self.redirect_to}/download{path}?alt=media"}
        name, body = path.removeprefix("/v1beta/"), json.loads(content or "{}")
        objects = self.files if name.startswith("files") else self.caches
        if name.startswith("models/"):
            return self.generate(name, body)
        if method == "POST":
            name = f"cachedContents/c{next(self.numbers)}"
            self.caches[name] = {"name": name, "model": body["model"], "displayName": body["displayName"]}
        elif "/" not in name:
            page, token = page_of(objects, query.get("pageToken", [""])[0], int(query["pageSize"][0]))
            return 200, {key: value for key, value in {name: page, "nextPageToken": token}.items() if value}
        if name not in objects:
            return self.missing(name)
        if method == "DELETE":
            del objects[name]
            return 200, {}
        return 200, objects[name] if method == "GET" else self.keep(name, body)

    def keep(self, name, body):
        now = datetime.now(UTC).replace(microsecond=0)
        end = (
            now + timedelta(seconds=float(body["ttl"][:-1]))
            if "ttl" in body
            else datetime.fromisoformat(body["expireTime"])
        )
        start, latest = self.stored.get(name, (now, end))
        self.stored[name] = start, max(end, latest)
        usage = {"totalTokenCount": CACHE_TOKENS}
        self.caches[name] |= {"createTime": start.isoformat(), "expireTime": end.isoformat(), "usageMetadata": usage}
        return self.caches[name]

    def upload(self, query, headers, content):
        command = headers["x-goog-upload-command"]
        if command == "start":
            upload_id = f"secret{next(self.numbers)}"
            file = {**json.loads(content)["file"], "mimeType": headers["x-goog-upload-header-content-type"]}
            self.uploads[upload_id] = file, bytearray()
            url = f"{self.url}/upload/v1beta/files?upload_id={upload_id}&upload_protocol=resumable"
            return (
                200,
                b"",
                {"x-goog-upload-url": url, "x-goog-upload-control-url": url, "x-goog-upload-status": "active"},
            )
        file, received = self.uploads[query["upload_id"][0]]
        assert int(headers["x-goog-upload-offset"]) == len(received)
        received += content
        if "finalize" not in command:
            return 200, b"", {"x-goog-upload-status": "active"}
        name = f"files/f{next(self.numbers)}"
        self.files[name], self.contents[name] = (
            {**file, "name": name, "uri": GOOGLE + name, "state": "ACTIVE"},
            bytes(received),
        )
        return 200, {"file": self.files[name]}, {"x-goog-upload-status": "final"}

    def generate(self, name, body):
        if name.endswith(":countTokens"):
            return 200, {"totalTokens": CACHE_TOKENS}
        if "cachedContent" in body and body["cachedContent"] not in self.caches:
            return self.missing(body["cachedContent"])
        candidate = {"content": {"role": "model", "parts": [{"text": "ok"}]}, "finishReason": "STOP"}
        return 200, {
            "candidates": [candidate],
            "usageMetadata": {"promptTokenCount": 5, "candidatesTokenCount": 1, "totalTokenCount": 6},
        }

    def missing(self, name):
        message = f"You do not have permission to access the File {name} or it may not exist."
        message = message if name.startswith("files") else "CachedContent not found (or permission denied)"
        return 403, {"error": {"code": 403, "message": message, "status": "PERMISSION_DENIED"}}
