"""A provider and a client that hold a conversation in each of the four APIs.

A user's message introduces a value after a tag, such as `item3 ann@example.com`. The model repeats every tag that it
knows with what followed it. Like real vendors, it signs its thinking, stores responses and compacts.
"""

import hashlib
import json
import re

from content_clients import post, unique

from support.scripted import ScriptedProvider

TAGGED = re.compile(r"(item\d+) (?:DB_PASSWORD=)?([^\s\\\"]+)")
VENDORS = {"chat": None, "responses": "openai", "messages": "anthropic", "gemini": "gemini"}
TURNS = {"chat": "messages", "responses": "input", "messages": "messages", "gemini": "contents"}
MODIFIED = "`thinking` or `redacted_thinking` blocks in the latest assistant message cannot be modified."


def signature(text):
    return hashlib.sha256(text.encode()).hexdigest()


def pieces(text):
    return [text[at : at + 17] for at in range(0, len(text), 17)]


def thinking_in(request):
    lists = [message["content"] for message in request["messages"] if isinstance(message["content"], list)]
    return [block for blocks in lists for block in blocks if block["type"] == "thinking"]


class Vendor(ScriptedProvider):
    """`aside` is added to its thinking, and `rejected` counts the requests with edited thinking."""

    def __init__(self, admin, api):
        super().__init__(self.respond)
        self.api, self.name, self.hidden = api, unique("vendor"), {}
        self.is_down, self.aside, self.rejected = False, "", 0
        vendor = {"vendor": VENDORS[api]} if VENDORS[api] else {"dialect": "openai"}
        admin.call("POST", "/providers", {"name": self.name, "base_url": self.url, "credential": "test", **vendor})
        admin.model(self.name, self.name)

    def respond(self, received):
        request, body = received.json(), received.body.decode()
        if self.is_down:
            return 503, {"error": {"message": "outage"}}
        if self.api == "messages" and any(it["signature"] != signature(it["thinking"]) for it in thinking_in(request)):
            self.rejected += 1
            return 400, {"type": "error", "error": {"type": "invalid_request_error", "message": MODIFIED}}
        context = " ".join([*(text for name, text in self.hidden.items() if f'"{name}"' in body), body])
        text = "".join(f"{tag} {value} ; " for tag, value in sorted(set(TAGGED.findall(context))))
        whole, events = getattr(self, self.api)(text, received.path)
        return 200, events if request.get("stream") or "alt=sse" in received.path else whole

    def chat(self, text, _path):
        head, usage = {"id": "1", "model": "m"}, {"prompt_tokens": 5, "completion_tokens": 5}
        end = {"index": 0, "finish_reason": "stop"}
        events = [{**head, "choices": [{"index": 0, "delta": {"content": piece}}]} for piece in pieces(text)]
        whole = {**head, "choices": [{**end, "message": {"role": "assistant", "content": text}}], "usage": usage}
        return whole, [*events, {**head, "choices": [{**end, "delta": {}}], "usage": usage}]

    def gemini(self, text, _path):
        def chunk(text, **end):
            usage = {"promptTokenCount": 5, "candidatesTokenCount": 5, "totalTokenCount": 10}
            content = {"role": "model", "parts": [{"text": text}]}
            return {"candidates": [{"index": 0, "content": content, **end}], "usageMetadata": usage}

        return chunk(text, finishReason="STOP"), [*map(chunk, pieces(text)), chunk("", finishReason="STOP")]

    def messages(self, text, _path):
        thought, usage = text + self.aside, {"input_tokens": 5, "output_tokens": 5}
        blocks = [{"type": "thinking", "thinking": thought, "signature": signature(thought)}]
        blocks.append({"type": "text", "text": text})
        head = {"id": "msg_1", "type": "message", "role": "assistant", "model": "m", "usage": usage}
        events = [{"type": "message_start", "message": {**head, "content": []}}]
        for index, block in enumerate(blocks):
            kind = block["type"]
            deltas = [{"type": f"{kind}_delta", kind: piece} for piece in pieces(block[kind])]
            deltas += [{"type": "signature_delta", "signature": block["signature"]}] if "signature" in block else []
            events.append({"type": "content_block_start", "index": index, "content_block": {"type": kind, kind: ""}})
            events += [{"type": "content_block_delta", "index": index, "delta": delta} for delta in deltas]
            events.append({"type": "content_block_stop", "index": index})
        end = {"stop_reason": "end_turn"}
        events += [{"type": "message_delta", "delta": end, "usage": usage}, {"type": "message_stop"}]
        return {**head, "content": blocks, **end}, events

    def responses(self, text, path):
        name, sealed = unique("resp_"), unique("sealed")
        self.hidden |= {name: text, sealed: text}
        content = [{"type": "output_text", "text": text, "annotations": []}]
        output = [
            {"type": "reasoning", "id": unique("rs_"), "summary": [], "encrypted_content": sealed},
            {"type": "message", "id": unique("msg_"), "role": "assistant", "content": content},
        ]
        if path.endswith("/compact"):
            output = [{"type": "compaction", "id": unique("cmp_"), "encrypted_content": sealed}]
        head = {"id": name, "object": "response", "model": "m"}
        whole = {**head, "status": "completed", "output": output, "usage": {"input_tokens": 5, "output_tokens": 5}}
        return whole, [
            {"type": "response.created", "response": {**head, "status": "in_progress", "output": []}},
            {"type": "response.output_text.delta", "output_index": 1, "content_index": 0, "delta": text},
            {"type": "response.completed", "response": whole},
        ]


def joined_blocks(events):
    blocks = [event["content_block"] for event in events if event["type"] == "content_block_start"]
    for event in events:
        if event["type"] == "content_block_delta":
            (field,), block = event["delta"].keys() - {"type"}, blocks[event["index"]]
            block[field] = block.get(field, "") + event["delta"][field]
    return blocks


class Conversation:
    """Sends the model's turns back unchanged. `fields` go into each request, and `last` is the latest response."""

    def __init__(self, api, route, key, system="Be brief."):
        self.api, self.route, self.key, self.turns, self.last = api, route, key, [], None
        self.start = [{"role": "system", "content": system}] if api == "chat" else []
        self.fields = {
            "chat": {"model": route},
            "responses": {"model": route, "instructions": system},
            "messages": {"model": route, "system": system, "max_tokens": 999},
            "gemini": {"systemInstruction": {"parts": [{"text": system}]}},
        }[api]

    def say(self, node, text, stream=False, shuffle=lambda _: None):
        self.add("user", text)
        fields = [(TURNS[self.api], self.start + self.turns), *self.fields.items()]
        if self.api == "gemini":
            path = f"/v1beta/models/{self.route}:{'streamGenerateContent?alt=sse' if stream else 'generateContent'}"
        else:
            path = "/v1/chat/completions" if self.api == "chat" else f"/v1/{self.api}"
            fields.append(("stream", stream))
        shuffle(fields)
        self.last = post(node, self.key, path, dict(fields))
        assert self.last.status_code == 200, self.last.text
        lines = self.last.text.splitlines()
        return self.read([json.loads(it[6:]) for it in lines if it.startswith("data: {")] or [self.last.json()], stream)

    def read(self, events, stream):
        if self.api == "responses":
            response = events[-1]["response"] if stream else events[0]
            self.turns, self.response_id = self.turns + response["output"], response["id"]
            return response["output"][-1]["content"][0]["text"]
        if self.api == "messages":
            return self.add("assistant", joined_blocks(events) if stream else events[0]["content"])[-1]["text"]
        if self.api == "chat":
            parts = [choice["delta" if stream else "message"] for it in events for choice in it["choices"]]
            return self.add("assistant", "".join(part.get("content") or "" for part in parts))
        parts = [part for it in events for part in it["candidates"][0].get("content", {}).get("parts", [])]
        return self.add("model", "".join(part.get("text", "") for part in parts if not part.get("thought")))

    def add(self, role, content):
        self.turns.append(
            {"role": role, **({"parts": [{"text": content}]} if self.api == "gemini" else {"content": content})}
        )
        return content

    def continue_by_id(self):
        self.turns, self.fields["previous_response_id"] = [], self.response_id

    def compact(self, node):
        response = post(node, self.key, "/v1/responses/compact", {**self.fields, "input": self.turns})
        assert response.status_code == 200, response.text
        self.turns = response.json()["output"]
        self.fields.pop("previous_response_id", None)
