"""Tool loops with thinking on, in the official Python SDKs. Each sends back the objects that its SDK returned."""

import functools
import json
from dataclasses import dataclass

import anthropic
import openai
from google import genai
from openai.lib.streaming.chat import ChatCompletionStreamState

PROMPT = "Is it warmer in Oslo or in Lima?"
SCHEMA = {"type": "object", "properties": {"city": {"type": "string"}}, "required": ["city"]}
TOOL = {"name": "weather", "description": "Returns the weather in a city."}
WEATHER = {"Oslo": "sleet", "Lima": "sunshine"}
FINAL_TEXT = "It is warmer in Lima."
# The behaviour of the strict provider that leads a conversation through two calls.
BEHAVIOUR = {
    "strict": True,
    "script": [{"tool": "weather", "arguments": {"city": city}, "expect": word} for city, word in WEATHER.items()],
    "final_text": FINAL_TEXT,
}


@dataclass
class Turn:
    """One response. `cities` are the arguments of its calls."""

    text: str
    cities: list
    headers: object

    @property
    def model(self):
        return self.headers["x-quorate-model"]

    @property
    def ignored(self):
        return {name.strip() for name in self.headers.get("x-quorate-ignored", "").split(",")} - {""}


# Clients are slow to create, so conversations share them and set their own key for each request.
@functools.cache
def openai_client(url):
    return openai.OpenAI(base_url=f"{url}/v1", api_key="unset", max_retries=0)


@functools.cache
def anthropic_client(url):
    return anthropic.Anthropic(base_url=url, api_key="unset", max_retries=0)


@functools.cache
def google_client(url):
    return genai.Client(api_key="unset", http_options={"base_url": url, "retry_options": {"attempts": 1}})


class Conversation:
    """A history that grows with each `turn`. A subclass defines `send`, which also appends the calls' results."""

    def __init__(self, key, route, is_stream=False):
        self.key, self.route, self.is_stream = key["secret"], route, is_stream
        self.history = [self.prompt()]

    def prompt(self):
        return {"role": "user", "content": PROMPT}

    def turn(self, node, **options):
        return self.send(node.client_url, options)


class Chat(Conversation):
    def send(self, url, options):
        sdk = openai_client(url).with_options(api_key=self.key).chat.completions
        tools = [{"type": "function", "function": {**TOOL, "parameters": SCHEMA}}]
        request = {"model": self.route, "messages": self.history, "tools": tools, "reasoning_effort": "medium"}
        if self.is_stream:
            stream, state = sdk.create(**request | options, stream=True), ChatCompletionStreamState()
            for chunk in stream:
                state.handle_chunk(chunk)
            completion, headers = state.get_final_completion(), stream.response.headers
        else:
            raw = sdk.with_raw_response.create(**request | options)
            completion, headers = raw.parse(), raw.headers
        message = completion.choices[0].message
        calls = [(call.id, json.loads(call.function.arguments)["city"]) for call in message.tool_calls or []]
        self.history.append(message)
        self.history += [{"role": "tool", "tool_call_id": call, "content": WEATHER[city]} for call, city in calls]
        text = message.content or ""
        if isinstance(text, list):
            # Mistral's reasoning models answer with a list of parts, and a native response passes unchanged.
            text = "".join(part["text"] for part in text if part["type"] == "text")
        return Turn(text, [city for _, city in calls], headers)


class Responses(Conversation):
    def send(self, url, options):
        sdk = openai_client(url).with_options(api_key=self.key).responses
        request = {
            "model": self.route,
            "input": self.history,
            "tools": [{"type": "function", **TOOL, "parameters": SCHEMA, "strict": False}],
            "reasoning": {"effort": "medium", "summary": "auto"},
            "store": False,
            "include": ["reasoning.encrypted_content"],
        }
        if self.is_stream:
            with sdk.stream(**request | options) as stream:
                response, headers = stream.get_final_response(), stream._response.headers
        else:
            raw = sdk.with_raw_response.create(**request | options)
            response, headers = raw.parse(), raw.headers
        items = [item for item in response.output if item.type == "function_call"]
        calls = [(item.call_id, json.loads(item.arguments)["city"]) for item in items]
        self.history += response.output
        self.history += [
            {"type": "function_call_output", "call_id": call, "output": WEATHER[city]} for call, city in calls
        ]
        return Turn(response.output_text, [city for _, city in calls], headers)


class Messages(Conversation):
    def send(self, url, options):
        sdk = anthropic_client(url).with_options(api_key=self.key).messages
        request = {
            "model": self.route,
            "messages": self.history,
            "tools": [{**TOOL, "input_schema": SCHEMA}],
            "max_tokens": 4_096,
            "thinking": {"type": "enabled", "budget_tokens": 2_048},
        }
        if self.is_stream:
            with sdk.stream(**request | options) as stream:
                message, headers = stream.get_final_message(), stream.response.headers
        else:
            raw = sdk.with_raw_response.create(**request | options)
            message, headers = raw.parse(), raw.headers
        calls = [(block.id, block.input["city"]) for block in message.content if block.type == "tool_use"]
        results = [{"type": "tool_result", "tool_use_id": call, "content": WEATHER[city]} for call, city in calls]
        self.history += [{"role": "assistant", "content": message.content}, {"role": "user", "content": results}]
        text = "".join(block.text for block in message.content if block.type == "text")
        return Turn(text, [city for _, city in calls], headers)


class Gemini(Conversation):
    def prompt(self):
        return {"role": "user", "parts": [{"text": PROMPT}]}

    def send(self, url, options):
        sdk = google_client(url).models
        config = {
            "http_options": {"headers": {"x-goog-api-key": self.key}},
            "tools": [{"function_declarations": [{**TOOL, "parameters": SCHEMA}]}],
            "automatic_function_calling": {"disable": True},
            "thinking_config": {"include_thoughts": True, "thinking_budget": 2_048},
        }
        request = {"model": self.route, "contents": self.history, "config": config | options}
        chunks = list(sdk.generate_content_stream(**request)) if self.is_stream else [sdk.generate_content(**request)]
        # The SDK's own chat sessions also keep one content for each chunk.
        contents = [chunk.candidates[0].content for chunk in chunks if chunk.parts]
        parts = [part for content in contents for part in content.parts]
        calls = [part.function_call for part in parts if part.function_call]
        results = [{"id": call.id, "name": call.name, "response": {"sky": WEATHER[call.args["city"]]}} for call in calls]
        self.history += [*contents, {"role": "user", "parts": [{"function_response": result} for result in results]}]
        text = "".join(part.text or "" for part in parts if not part.thought)
        return Turn(text, [call.args["city"] for call in calls], chunks[0].sdk_http_response.headers)


CLIENTS = {"chat": Chat, "responses": Responses, "messages": Messages, "gemini": Gemini}
