"""A conversation's growing history, as a request body of each client API."""

import json
from dataclasses import dataclass

SCHEMA = {"type": "object", "properties": {"path": {"type": "string"}}}
ARGUMENTS = {"path": "src/main.rs"}
CACHE_MARK = {"cache_control": {"type": "ephemeral"}}
PNG_URL, PDF_URL = "data:image/png;base64,", "data:application/pdf;base64,"


@dataclass
class Question:
    """A person's words with their attachment, or the result of a tool."""

    text: str
    photo: str | None = None
    pdf: str | None = None
    is_result: bool = False


class Conversation:
    """`tools` has descriptions by name. Without a `limit`, none is sent unless the API requires it."""

    def __init__(self):
        self.system, self.tools, self.limit, self.history = "", {}, None, []

    def add_answer(self, text):
        self.history.append({"role": "assistant", "content": text})


class Messages(Conversation):
    path = "messages"

    def __init__(self):
        super().__init__()
        self.limit = 8_192

    def add_answer(self, text):
        self.history.append({"role": "assistant", "content": [{"type": "text", "text": text}]})

    def add_question(self, question):
        parts = [{"type": "text", "text": question.text}]
        if question.is_result:
            call = f"toolu_{len(self.history)}"
            self.history[-1]["content"].append({"type": "tool_use", "id": call, "name": "tool_0", "input": ARGUMENTS})
            parts = [{"type": "tool_result", "tool_use_id": call, "content": question.text}]
        for kind, media, data in ("image", "image/png", question.photo), ("document", "application/pdf", question.pdf):
            if data:
                parts.insert(0, {"type": kind, "source": {"type": "base64", "media_type": media, "data": data}})
        self.history.append({"role": "user", "content": parts})

    def body(self):
        """One cache mark stays on the system prompt, and one moves to the newest block."""
        *parts, newest = self.history[-1]["content"]
        return {
            "max_tokens": self.limit,
            "system": [{"type": "text", "text": self.system, **CACHE_MARK}],
            "tools": [{"name": name, "description": it, "input_schema": SCHEMA} for name, it in self.tools.items()],
            "messages": [*self.history[:-1], {"role": "user", "content": [*parts, newest | CACHE_MARK]}],
        }


class Responses(Conversation):
    path = "responses"

    def add_question(self, question):
        if question.is_result:
            call = {"call_id": f"call_{len(self.history)}"}
            self.history.append({"type": "function_call", **call, "name": "tool_0", "arguments": json.dumps(ARGUMENTS)})
            self.history.append({"type": "function_call_output", **call, "output": question.text})
        else:
            self.history.append({"role": "user", "content": [{"type": "input_text", "text": question.text}]})

    def body(self):
        function = {"type": "function", "parameters": SCHEMA}
        return {
            "max_output_tokens": self.limit,
            "store": False,
            "instructions": self.system,
            "tools": [{**function, "name": name, "description": it} for name, it in self.tools.items()],
            "input": self.history,
        }


class Chat(Conversation):
    path = "chat/completions"

    def add_question(self, question):
        parts = [{"type": "text", "text": question.text}]
        if question.photo:
            parts.insert(0, {"type": "image_url", "image_url": {"url": PNG_URL + question.photo}})
        if question.pdf:
            parts.insert(0, {"type": "file", "file": {"filename": "report.pdf", "file_data": PDF_URL + question.pdf}})
        self.history.append({"role": "user", "content": parts})

    def body(self):
        messages = [{"role": "system", "content": self.system}, *self.history]
        return {"max_completion_tokens": self.limit, "messages": messages}
