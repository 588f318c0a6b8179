"""A provider of the Messages, Responses and Gemini APIs that leads an agent through a task and keeps its own bill.

It has the agent read `note.txt`, then `picture.png`, and then answers with the word from the note. Each step follows
from what the request holds, so an agent only gets to the end if its tool results arrive.
"""

import itertools
import json
import re
from dataclasses import dataclass
from decimal import Decimal

from support.loopback_server import LoopbackServer

# US dollars per million tokens.
PRICE = {"input": "5", "cached_input": "0.5", "cache_write": "6.25", "output": "25"}
IMAGE_TOKENS = 1_000
BASE64_PNG = re.compile(r"iVBORw0KGgo[A-Za-z0-9+/=]*")
NOTE = re.compile(r"The word is (\w+)\.")


@dataclass
class Usage:
    """Tokens by price. No token is in two classes."""

    input: int
    cached_input: int = 0
    cache_write: int = 0
    output: int = 30
    reasoning: int = 12

    @property
    def prompt(self):
        return self.input + self.cached_input + self.cache_write

    @property
    def usd(self):
        tokens = {**vars(self), "output": self.output + self.reasoning}
        return sum(tokens[name] * Decimal(price) for name, price in PRICE.items()) / 1_000_000


@dataclass
class Step:
    """A file for the agent to read or to fill with `content`, a tool of its MCP server `quorate`, or the final text."""

    number: int
    file: str | None = None
    text: str | None = None
    tool: str | None = None
    content: str | None = None


def prompt_tokens(body):
    text, images = BASE64_PNG.subn("", body)
    return len(text) // 4 + images * IMAGE_TOKENS


def events(items):
    stream = ""
    for item in items:
        if "type" in item:
            stream += f"event: {item['type']}\n"
        stream += f"data: {json.dumps(item)}\n\n"
    return 200, {"content-type": "text/event-stream"}, stream.encode()


def whole(value, status=200):
    return status, {"content-type": "application/json"}, json.dumps(value).encode()


def messages_reply(request, step, usage):
    if step.file:
        name, more = ("Write", {"content": step.content}) if step.content else ("Read", {})
        block = {"type": "tool_use", "id": f"toolu_{step.number}", "name": name, "input": {}}
        delta = {"type": "input_json_delta", "partial_json": json.dumps({"file_path": step.file, **more})}
    elif step.tool:
        block = {"type": "tool_use", "id": f"toolu_{step.number}", "name": f"mcp__quorate__{step.tool}", "input": {}}
        delta = {"type": "input_json_delta", "partial_json": "{}"}
    else:
        block, delta = {"type": "text", "text": ""}, {"type": "text_delta", "text": step.text}
    counts = {
        "input_tokens": usage.input,
        "cache_read_input_tokens": usage.cached_input,
        "cache_creation_input_tokens": usage.cache_write,
        "output_tokens": 1,
    }
    message = {"id": f"msg_{step.number}", "type": "message", "role": "assistant", "model": request["model"]}
    stop = {"stop_reason": "end_turn" if step.text else "tool_use", "stop_sequence": None}
    return events(
        [
            {"type": "message_start", "message": {**message, "content": [], "usage": counts}},
            {"type": "content_block_start", "index": 0, "content_block": block},
            {"type": "content_block_delta", "index": 0, "delta": delta},
            {"type": "content_block_stop", "index": 0},
            {"type": "message_delta", "delta": stop, "usage": {"output_tokens": usage.output + usage.reasoning}},
            {"type": "message_stop"},
        ]
    )


def responses_reply(request, step, usage):
    if not step.text:
        # Codex offers one tool that runs JavaScript, which calls the others.
        if step.tool:
            script = f"text(await tools.mcp__quorate__{step.tool}({{}}))"
        elif step.content:
            lines = "".join(f"+{line}\n" for line in step.content.splitlines())
            patch = f"*** Begin Patch\n*** Add File: {step.file}\n{lines}*** End Patch"
            script = f"text(await tools.apply_patch({json.dumps(patch)}))"
        elif step.file.endswith(".png"):
            script = f"image(await tools.view_image({json.dumps({'path': step.file})}))"
        else:
            script = f"text(await tools.exec_command({json.dumps({'cmd': f'cat {step.file}', 'login': False})}))"
        item = {"type": "custom_tool_call", "call_id": f"call_{step.number}", "name": "exec", "input": script}
    else:
        content = [{"type": "output_text", "text": step.text, "annotations": []}]
        item = {"type": "message", "role": "assistant", "content": content}
    item |= {"id": f"{'msg' if step.text else 'ctc'}_{step.number}", "status": "completed"}
    counts = {
        "input_tokens": usage.prompt,
        "input_tokens_details": {"cached_tokens": usage.cached_input},
        "output_tokens": usage.output + usage.reasoning,
        "output_tokens_details": {"reasoning_tokens": usage.reasoning},
        "total_tokens": usage.prompt + usage.output + usage.reasoning,
    }
    response = {"id": f"resp_{step.number}", "object": "response", "created_at": 1, "model": request["model"]}
    completed = {**response, "status": "completed", "output": [item], "usage": counts}
    items = [
        {"type": "response.created", "response": {**response, "status": "in_progress", "output": []}},
        {"type": "response.output_item.added", "output_index": 0, "item": item},
        {"type": "response.output_item.done", "output_index": 0, "item": item},
        {"type": "response.completed", "response": completed},
    ]
    return events([{**event, "sequence_number": number} for number, event in enumerate(items)])


def gemini_reply(step, usage):
    call = {"functionCall": {"name": "read_file", "args": {"file_path": step.file}}, "thoughtSignature": "c2lnbmVk"}
    if step.tool:
        call["functionCall"] = {"name": f"mcp_quorate_{step.tool}", "args": {}}
    content = {"role": "model", "parts": [{"text": step.text} if step.text else call]}
    counts = {
        "promptTokenCount": usage.prompt,
        "cachedContentTokenCount": usage.cached_input,
        "candidatesTokenCount": usage.output,
        "thoughtsTokenCount": usage.reasoning,
        "totalTokenCount": usage.prompt + usage.output + usage.reasoning,
    }
    return {"candidates": [{"index": 0, "finishReason": "STOP", "content": content}], "usageMetadata": counts}


class ScriptedProvider(LoopbackServer):
    """`billed` has the usage of every request that it has answered."""

    def __init__(self, workspace):
        self.workspace = workspace
        self.billed = []
        self._numbers = itertools.count(1)
        super().__init__()

    def answer(self, method, path, _headers, content):
        body, operation = content.decode(), path.partition("?")[0]
        tokens = prompt_tokens(body)
        if operation.endswith(("/count_tokens", "/input_tokens")):
            return whole({"input_tokens": tokens})
        if operation.endswith(":countTokens"):
            return whole({"totalTokens": tokens})
        if operation == "/v1/messages":
            return messages_reply(json.loads(body), self._step(body), self._bill(tokens, cache_write=tokens // 4))
        if operation == "/v1/responses":
            return responses_reply(json.loads(body), self._step(body), self._bill(tokens))
        if operation.endswith(":streamGenerateContent"):
            return events([gemini_reply(self._step(body), self._bill(tokens))])
        if operation.endswith(":generateContent"):
            # Gemini CLI has a small model rate the task, and chooses the model for it by that.
            rating = json.dumps({"complexity_reasoning": "It needs tools.", "complexity_score": 95})
            return whole(gemini_reply(Step(0, text=rating), self._bill(tokens)))
        return whole({"error": {"message": f"no script for {method} {path}"}}, 404)

    def _bill(self, tokens, cache_write=0):
        cached = tokens // 2 if self.billed else 0
        usage = Usage(tokens - cached - cache_write, cached, cache_write)
        self.billed.append(usage)
        return usage

    def _step(self, body):
        number, note = next(self._numbers), NOTE.search(body)
        if number > 8:
            return Step(number, text="The tool results did not arrive.")
        if not note:
            return Step(number, file=str(self.workspace / "note.txt"))
        if not BASE64_PNG.search(body):
            return Step(number, file=str(self.workspace / "picture.png"))
        return Step(number, text=f"I saw the picture, and the note says {note[1]}")
