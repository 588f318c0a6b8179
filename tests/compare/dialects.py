"""The provider's responses in the two APIs, with the usage where the real vendors report it."""

import json
from dataclasses import dataclass
from typing import Any

Json = dict[str, Any]


@dataclass
class Chat:
    id: str
    request: Json
    prompt_tokens: int

    def whole(self, text: str, tokens: int, is_cut: bool) -> Json:
        choice = {"index": 0, "message": {"role": "assistant", "content": text}, "finish_reason": self._reason(is_cut)}
        return self._object("chat.completion", choices=[choice], usage=self._usage(tokens))

    def start(self) -> str:
        return self._delta({"role": "assistant", "content": ""})

    def text(self, text: str) -> str:
        return self._delta({"content": text})

    def end(self, tokens: int, is_cut: bool) -> str:
        events = self._delta({}, self._reason(is_cut))
        if self.request.get("stream_options", {}).get("include_usage"):
            events += self._event(choices=[], usage=self._usage(tokens))
        return events + "data: [DONE]\n\n"

    def _reason(self, is_cut: bool) -> str:
        return "length" if is_cut else "stop"

    def _usage(self, tokens: int) -> Json:
        total = self.prompt_tokens + tokens
        return {"prompt_tokens": self.prompt_tokens, "completion_tokens": tokens, "total_tokens": total}

    def _object(self, kind: str, **fields: object) -> Json:
        return {"id": f"chatcmpl-{self.id}", "object": kind, "created": 1, "model": self.request["model"], **fields}

    def _delta(self, delta: Json, reason: str | None = None) -> str:
        return self._event(choices=[{"index": 0, "delta": delta, "finish_reason": reason}])

    def _event(self, **fields: object) -> str:
        return f"data: {json.dumps(self._object('chat.completion.chunk', **fields))}\n\n"


@dataclass
class Messages:
    id: str
    request: Json
    prompt_tokens: int

    def whole(self, text: str, tokens: int, is_cut: bool) -> Json:
        return self._message(tokens, content=[{"type": "text", "text": text}], stop_reason=self._reason(is_cut))

    def start(self) -> str:
        events = self._event("message_start", message=self._message(1, content=[], stop_reason=None))
        return events + self._event("content_block_start", index=0, content_block={"type": "text", "text": ""})

    def text(self, text: str) -> str:
        return self._event("content_block_delta", index=0, delta={"type": "text_delta", "text": text})

    def end(self, tokens: int, is_cut: bool) -> str:
        last = self._event(
            "message_delta", delta={"stop_reason": self._reason(is_cut)}, usage={"output_tokens": tokens}
        )
        return self._event("content_block_stop", index=0) + last + self._event("message_stop")

    def _reason(self, is_cut: bool) -> str:
        return "max_tokens" if is_cut else "end_turn"

    def _message(self, tokens: int, **fields: object) -> Json:
        message = {"id": f"msg_{self.id}", "type": "message", "role": "assistant", "model": self.request["model"]}
        return {**message, **fields, "usage": {"input_tokens": self.prompt_tokens, "output_tokens": tokens}}

    def _event(self, kind: str, **fields: object) -> str:
        return f"event: {kind}\ndata: {json.dumps({'type': kind, **fields})}\n\n"
