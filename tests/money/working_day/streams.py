"""The events of each provider API, with the usage where the real vendor reports it."""


class Stream:
    """`usage` grows while the provider generates. Reasoning is hidden unless a subclass shows it."""

    def __init__(self, name, request, usage):
        self.name, self.request, self.usage = name, request, usage

    def start(self):
        return []

    def reasoning(self, _text):
        return []


class MessagesStream(Stream):
    index, kind = -1, None

    def limit(self):
        return self.request["max_tokens"]

    def start(self):
        usage = {
            "input_tokens": self.usage.input,
            "cache_read_input_tokens": self.usage.cached,
            "cache_creation_input_tokens": self.usage.written,
            "output_tokens": 1,
        }
        message = {"id": f"msg_{self.name}", "type": "message", "role": "assistant", "model": self.request["model"]}
        yield {"type": "message_start", "message": {**message, "content": [], "usage": usage}}

    def enter(self, kind):
        if kind == self.kind:
            return
        if self.kind:
            yield {"type": "content_block_stop", "index": self.index}
        self.index, self.kind = self.index + 1, kind
        if kind:
            yield {"type": "content_block_start", "index": self.index, "content_block": {"type": kind, kind: ""}}

    def reasoning(self, _text):
        return self.enter("thinking")

    def text(self, text):
        yield from self.enter("text")
        yield {"type": "content_block_delta", "index": self.index, "delta": {"type": "text_delta", "text": text}}

    def end(self, is_cut):
        yield from self.enter(None)
        delta = {"stop_reason": "max_tokens" if is_cut else "end_turn"}
        yield {"type": "message_delta", "delta": delta, "usage": {"output_tokens": self.usage.output}}
        yield {"type": "message_stop"}


def openai_usage(usage, prompt, output):
    return {
        f"{prompt}_tokens": usage.prompt,
        f"{prompt}_tokens_details": {"cached_tokens": usage.cached, "cache_write_tokens": usage.written},
        f"{output}_tokens": usage.output,
        f"{output}_tokens_details": {"reasoning_tokens": usage.reasoning},
        "total_tokens": usage.prompt + usage.output,
    }


class ResponsesStream(Stream):
    index, item = -1, None

    def limit(self):
        return self.request.get("max_output_tokens")

    def response(self, **fields):
        return {"id": f"resp_{self.name}", "object": "response", "model": self.request["model"], "output": [], **fields}

    def start(self):
        yield {"type": "response.created", "response": self.response(status="in_progress")}

    def enter(self, item):
        if item == self.item:
            return
        if self.item:
            yield {"type": "response.output_item.done", "output_index": self.index, "item": self.item}
        self.index, self.item = self.index + 1, item
        if item:
            yield {"type": "response.output_item.added", "output_index": self.index, "item": item}

    def reasoning(self, _text):
        return self.enter({"type": "reasoning", "id": f"rs_{self.name}", "summary": []})

    def text(self, text):
        yield from self.enter({"type": "message", "id": f"msg_{self.name}", "role": "assistant", "content": []})
        place = {"item_id": self.item["id"], "output_index": self.index, "content_index": 0}
        yield {"type": "response.output_text.delta", **place, "delta": text}

    def end(self, is_cut):
        yield from self.enter(None)
        status, details = ("incomplete", {"reason": "max_output_tokens"}) if is_cut else ("completed", None)
        usage = openai_usage(self.usage, "input", "output")
        response = self.response(status=status, incomplete_details=details, usage=usage)
        yield {"type": f"response.{status}", "response": response}


class ChatStream(Stream):
    def limit(self):
        return self.request.get("max_completion_tokens") or self.request.get("max_tokens")

    def chunk(self, finish=None, **delta):
        choices = [{"index": 0, "delta": delta, "finish_reason": finish}]
        return {"id": self.name, "object": "chat.completion.chunk", "model": self.request["model"], "choices": choices}

    def start(self):
        yield self.chunk(role="assistant", content="")

    def reasoning(self, text):
        if self.request["model"].startswith("deepseek"):
            yield self.chunk(reasoning_content=text)

    def text(self, text):
        yield self.chunk(content=text)

    def end(self, is_cut):
        last, usage = self.chunk("length" if is_cut else "stop"), openai_usage(self.usage, "prompt", "completion")
        if self.request["model"].startswith("gpt"):
            yield last
            if self.request.get("stream_options", {}).get("include_usage"):
                yield {**last, "choices": [], "usage": usage}
        else:
            yield {**last, "usage": usage}
        yield "[DONE]"


class GeminiStream(Stream):
    def limit(self):
        return self.request.get("generationConfig", {}).get("maxOutputTokens")

    def text(self, text, **finish):
        usage = {
            "promptTokenCount": self.usage.prompt,
            "candidatesTokenCount": self.usage.output - self.usage.reasoning,
            "thoughtsTokenCount": self.usage.reasoning,
            "totalTokenCount": self.usage.prompt + self.usage.output,
            **({"cachedContentTokenCount": self.usage.cached} if finish else {}),
        }
        candidate = {"index": 0, "content": {"role": "model", "parts": [{"text": text}]}, **finish}
        yield {"candidates": [candidate], "usageMetadata": usage}

    def end(self, is_cut):
        return self.text("", finishReason="MAX_TOKENS" if is_cut else "STOP")


STREAMS = {
    "/messages": MessagesStream,
    "/responses": ResponsesStream,
    "/chat/completions": ChatStream,
    ":streamGenerateContent": GeminiStream,
}
