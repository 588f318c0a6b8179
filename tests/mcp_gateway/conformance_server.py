"""The tools, prompts and resources that the conformance suite's required scenarios ask for."""

import contextlib
import json
import queue
import uuid

from support.mcp import META, RpcError, Server, text_result

IMAGE = {"type": "image", "mimeType": "image/png", "data": "iVBORw0KGgo="}
TEXT = {"type": "text", "text": "some text"}
ROOTS = {"method": "roots/list", "params": {}}
SAMPLING = {
    "method": "sampling/createMessage",
    "params": {"messages": [{"role": "user", "content": TEXT}], "maxTokens": 100},
}


def form(**properties):
    schema = {"type": "object", "properties": properties}
    return {"method": "elicitation/create", "params": {"message": "Fill this in.", "requestedSchema": schema}}


def embedded(uri):
    return {"type": "resource", "resource": {"uri": uri, "mimeType": "text/plain", "text": f"the text of {uri}"}}


NAME = form(name={"type": "string"})
CHOICE = {"type": "string", "enum": ["option1", "option2"]}
TITLED = [{"const": f"value{number}", "title": f"Value {number}"} for number in (1, 2)]
CONTENT = {
    "simple_text": [TEXT],
    "logging_tool": [TEXT],
    "image_content": [IMAGE],
    "audio_content": [{"type": "audio", "mimeType": "audio/wav", "data": "UklGRg=="}],
    "embedded_resource": [embedded("test://embedded-resource")],
    "multiple_content_types": [TEXT, IMAGE, embedded("test://mixed-content-resource")],
}
# What a tool asks a client with a session.
QUESTIONS = {
    "sampling": SAMPLING,
    "elicitation": form(username={"type": "string"}, email={"type": "string"}),
    "elicitation_sep1034_defaults": form(
        name={"type": "string", "default": "John Doe"},
        age={"type": "integer", "default": 30},
        score={"type": "number", "default": 95.5},
        status={"type": "string", "enum": ["active", "inactive", "pending"], "default": "active"},
        verified={"type": "boolean", "default": True},
    ),
    "elicitation_sep1330_enums": form(
        untitledSingle=CHOICE,
        titledSingle={"type": "string", "oneOf": TITLED},
        legacyEnum={"type": "string", "enum": ["opt1", "opt2"], "enumNames": ["One", "Two"]},
        untitledMulti={"type": "array", "items": CHOICE},
        titledMulti={"type": "array", "items": {"anyOf": TITLED}},
    ),
}
# What a tool asks a stateless client, round by round.
ROUNDS = {
    "elicitation": [{"user_name": NAME}],
    "sampling": [{"capital_question": SAMPLING}],
    "list_roots": [{"client_roots": ROOTS}],
    "request_state": [{"confirm": form(ok={"type": "boolean"})}],
    "multiple_inputs": [{"user_name": NAME, "greeting": SAMPLING, "client_roots": ROOTS}],
    "multi_round": [{"step1": NAME}, {"step2": form(color={"type": "string"})}],
    "tampered_state": [{"confirm": NAME}],
}
PROMPTS = {
    "test_simple_prompt": lambda _: [TEXT],
    "test_prompt_with_arguments": lambda arguments: [{"type": "text", "text": str(arguments)}],
    "test_prompt_with_embedded_resource": lambda arguments: [embedded(arguments["resourceUri"]), TEXT],
    "test_prompt_with_image": lambda _: [IMAGE, TEXT],
    "test_input_required_result_prompt": lambda _: [TEXT],
}
RESOURCES = {
    "test://static-text": {"mimeType": "text/plain", "text": "some text"},
    "test://static-binary": {"mimeType": "image/png", "blob": IMAGE["data"]},
    "test://template/123/data": {"mimeType": "application/json", "text": '{"id":"123"}'},
}


def missing_input(exchange, rounds):
    """The next round's result, or None after the last."""
    states = [f"round-{number}" for number in range(len(rounds))]
    state, answers = exchange.params.get("requestState", states[0]), exchange.params.get("inputResponses")
    if state not in states:
        raise RpcError(-32602, "unknown state")
    number = states.index(state)
    number += isinstance(answers, dict) and all(isinstance(answers.get(name), dict) for name in rounds[number])
    if number == len(rounds):
        return None
    return {"resultType": "input_required", "inputRequests": rounds[number], "requestState": states[number]}


def in_rounds(rounds):
    return lambda it: missing_input(it, rounds) or text_result(f"state-ok {it.params['inputResponses']}")


def needs_sampling(exchange):
    if "sampling" not in exchange.params["_meta"][META + "clientCapabilities"]:
        raise RpcError(-32021, "needs sampling", 400, data={"requiredCapabilities": {"sampling": {}}})
    return in_rounds(ROUNDS["sampling"])(exchange)


def reporting(method, params):
    def tool(exchange):
        for percent in (0, 50, 100):
            exchange.emit({"method": f"notifications/{method}", "params": params(exchange, percent)})
        # The suite's client drops notifications that it reads together with the response.
        exchange.server.stopped.wait(0.3)
        return text_result("done")

    return tool


def progress(exchange, percent):
    return {"progressToken": exchange.params["_meta"]["progressToken"], "progress": percent, "total": 100}


def get_prompt(exchange):
    name = exchange.params["name"]
    if "input_required" in name and (asking := missing_input(exchange, [{"user_context": NAME}])):
        return asking
    return {"messages": [{"role": "user", "content": it} for it in PROMPTS[name](exchange.params.get("arguments"))]}


def read_resource(exchange):
    uri = exchange.params["uri"]
    if uri not in RESOURCES:
        raise RpcError(-32602, "no such resource", data={"uri": uri})
    return {"contents": [{"uri": uri, **RESOURCES[uri]}]}


def only_in_sessions(exchange):
    if exchange.is_new:
        raise RpcError(-32601, "unknown method", 404)
    return {}


class ConformanceServer(Server):
    def __init__(self):
        super().__init__()
        self.answers, self.intercept = {}, self.take_answer
        self.capabilities |= {"prompts": {"listChanged": True}, "resources": {"subscribe": True}}
        self.capabilities |= {"logging": {}, "completions": {}}
        info = {META + "serverInfo": {"name": "conformance", "version": "1"}}
        discovered = {**self.methods["server/discover"](None), "_meta": info}
        template = {"name": "data", "uriTemplate": "test://template/{id}/data"}
        self.methods |= {
            "server/discover": lambda _: discovered,
            "prompts/list": lambda _: {"prompts": [{"name": it, "description": it} for it in PROMPTS]},
            "prompts/get": get_prompt,
            "resources/list": lambda _: {"resources": [{"uri": it, "name": it, "description": it} for it in RESOURCES]},
            "resources/templates/list": lambda _: {"resourceTemplates": [template]},
            "resources/read": read_resource,
            "completion/complete": lambda _: {"completion": {"values": []}},
            **dict.fromkeys(("logging/setLevel", "resources/subscribe", "resources/unsubscribe"), only_in_sessions),
        }
        tools = {
            **{name: lambda _, blocks=blocks: {"content": blocks} for name, blocks in CONTENT.items()},
            **{name: lambda it, asked=asked: self.ask(it, asked) for name, asked in QUESTIONS.items()},
            **{f"input_required_result_{name}": in_rounds(rounds) for name, rounds in ROUNDS.items()},
            "input_required_result_capabilities": needs_sampling,
            "missing_capability": needs_sampling,
            "streaming_elicitation": in_rounds(ROUNDS["elicitation"]),
            "error_handling": lambda _: {**text_result("it failed"), "isError": True},
            "tool_with_logging": reporting("message", lambda _, percent: {"level": "info", "data": f"{percent} %"}),
            "tool_with_progress": reporting("progress", progress),
            "trigger_tool_change": lambda _: self.announce("tools"),
            "trigger_prompt_change": lambda _: self.announce("prompts"),
        }
        for name, handler in tools.items():
            self.add_tool(f"test_{name}", handler)

    def ask(self, exchange, question):
        question_id = uuid.uuid4().hex
        self.answers[question_id] = queue.Queue()
        exchange.emit({"id": question_id, **question})
        return text_result(json.dumps(self.answers[question_id].get(timeout=60)))

    def take_answer(self, exchange):
        message = json.loads(exchange.body or "{}")
        if "result" in message:
            self.answers[message["id"]].put(message["result"])

    def announce(self, kind):
        for listener in list(self.listeners):
            if listener.params.get("notifications", {}).get(f"{kind}ListChanged"):
                with contextlib.suppress(ConnectionError):
                    listener.emit({"method": f"notifications/{kind}/list_changed", "params": listener.tag})
        return text_result("announced")
