"""The official SDKs of the four client APIs behind one function, and a model whose replies a test chooses."""

import itertools
import json
from dataclasses import dataclass

import anthropic
import httpx
import openai
from google import genai
from google.genai import errors, types

from support.scripted import ScriptedProvider
from support.wait import eventually

APIS = ["chat", "responses", "messages", "gemini"]
SDK_ERRORS = (openai.APIError, anthropic.APIError, errors.APIError, RuntimeError)
CARD = "4111 1111 1111 1111"
PLACEHOLDER = r"\[[A-Z_]+_[A-Z]{14}\]"
HTTP = httpx.Client(timeout=60)
NUMBERS = itertools.count()


@dataclass
class Reply:
    text: str
    headers: dict

    @property
    def cache(self):
        return self.headers.get("x-quorate-cache")


def unique(prefix):
    return f"{prefix}-{next(NUMBERS)}"


def ask(api, node, key, route, text, stream=False, body=None):
    """Sends one user message through an SDK. `body` has more fields for the request."""
    seen = {}
    hooks = {"response": [lambda response: seen.update(response.headers)]}
    messages, url, secret = [{"role": "user", "content": text}], node.client_url, key["secret"]
    if api == "gemini":
        options = types.HttpOptions(base_url=url, extra_body=body, client_args={"event_hooks": hooks})
        client = genai.Client(api_key=secret, http_options=options)
        request = {"model": route, "contents": text}
        models = client.models
        chunks = models.generate_content_stream(**request) if stream else [models.generate_content(**request)]
        return Reply("".join(chunk.text or "" for chunk in chunks), seen)
    if api == "messages":
        http = anthropic.DefaultHttpxClient(event_hooks=hooks)
        sdk = anthropic.Anthropic(base_url=url, api_key=secret, max_retries=0, http_client=http).messages
        request = {"model": route, "messages": messages, "max_tokens": 500, "extra_body": body}
        if not stream:
            return Reply(sdk.create(**request).content[0].text, seen)
        with sdk.stream(**request) as events:
            return Reply(events.get_final_text(), seen)
    sdk = node.sdk(key, http_client=openai.DefaultHttpxClient(event_hooks=hooks))
    if api == "responses":
        request = {"model": route, "input": text, "extra_body": body}
        if not stream:
            return Reply(sdk.responses.create(**request).output_text, seen)
        with sdk.responses.stream(**request) as events:
            deltas = "".join(event.delta for event in events if event.type == "response.output_text.delta")
            assert events.get_final_response().output_text == deltas
            return Reply(deltas, seen)
    answer = sdk.chat.completions.create(model=route, messages=messages, stream=stream, extra_body=body)
    if not stream:
        return Reply(answer.choices[0].message.content, seen)
    return Reply("".join(choice.delta.content or "" for chunk in answer for choice in chunk.choices), seen)


def post(node, key, path, body, headers=None):
    headers = {"authorization": f"Bearer {key['secret']}", **(headers or {})}
    return HTTP.post(node.client_url + path, json=body, headers=headers)


def chat(node, key, route, text="Hello", headers=None, **fields):
    body = {"model": route, "messages": [{"role": "user", "content": text}], **fields}
    return post(node, key, "/v1/chat/completions", body, headers)


def cache_status(response):
    assert response.status_code == 200, response.text
    return response.headers["x-quorate-cache"]


def content(response):
    assert response.status_code == 200, response.text
    return response.json()["choices"][0]["message"]["content"]


def error_of(response):
    return response.status_code, response.json()["error"]["code"]


def record_of(admin, headers, query=""):
    def found():
        response = admin.http.get(f"/requests/{headers['x-request-id']}{query}")
        return response.status_code == 200 and response.json()

    return eventually(found, what="the record")


def create(admin, path, **fields):
    """Creates an object with a new name, which all nodes then know."""
    return admin.made_known(admin.call("POST", path, {"name": unique(path.strip("/")), **fields}))["name"]


def route_to(admin, url, **fields):
    """Creates a provider, a model and a route of one new name."""
    name = unique("route")
    admin.provider(name, url)
    admin.model(name, name)
    admin.route(name, name, **fields)
    return name


def last_text(request):
    text = request["messages"][-1]["content"]
    return text if isinstance(text, str) else "".join(part["text"] for part in text)


class Model(ScriptedProvider):
    """Replies with what `reply` makes of the last message. It streams three characters at a time."""

    def __init__(self, reply=lambda text: text):
        super().__init__(self.respond)
        self.reply, self.prompt_tokens = reply, 10

    def sent(self):
        return self.received[-1].json()

    def respond(self, received):
        request = received.json()
        reply = self.reply(last_text(request))
        head = {"id": unique("chatcmpl"), "created": 1, "model": request["model"]}
        usage = {"prompt_tokens": self.prompt_tokens, "completion_tokens": 5, "total_tokens": self.prompt_tokens + 5}
        if isinstance(reply, dict):
            text, finish = json.dumps(reply), "tool_calls"
            call = {"index": 0, "id": "call_1", "type": "function", "function": {"name": "send", "arguments": ""}}
            first = {"role": "assistant", "tool_calls": [call]}
            whole = {**first, "tool_calls": [{**call, "function": {"name": "send", "arguments": text}}]}
            pieces = [text[at : at + 3] for at in range(0, len(text), 3)]
            deltas = [{"tool_calls": [{"index": 0, "function": {"arguments": piece}}]} for piece in pieces]
        else:
            first, whole, finish = {"role": "assistant"}, {"role": "assistant", "content": reply}, "stop"
            deltas = [{"content": reply[at : at + 3]} for at in range(0, len(reply), 3)]
        if not request.get("stream"):
            choice = {"index": 0, "message": whole, "finish_reason": finish}
            return 200, {**head, "object": "chat.completion", "choices": [choice], "usage": usage}
        choices = [{"index": 0, "delta": delta, "finish_reason": None} for delta in [first, *deltas]]
        choices.append({"index": 0, "delta": {}, "finish_reason": finish})
        head["object"] = "chat.completion.chunk"
        return 200, [*({**head, "choices": [choice]} for choice in choices), {**head, "choices": [], "usage": usage}]
