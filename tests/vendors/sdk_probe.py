"""Sends the SDKs' samples through a node, to see whether it treats each as its verdict says."""

import json
import re
from dataclasses import dataclass
from decimal import Decimal

import httpx
from sdk_surface import COUNT, ID

from support.loopback_server import LoopbackServer

# Every rate differs from the others, so that a token in another class changes the charge.
PRICE = {
    **{"input": "1", "cached_input": "0.1", "cache_write": "1.25", "cache_write_1h": "2", "output": "4"},
    **{"reasoning": "5", "audio_input": "3", "cached_audio_input": "0.3", "audio_output": "6"},
    **{"image_input": "1.5", "cached_image_input": "0.15", "image_output": "7"},
    "service_tiers": {"batch": "0.5", "flex": "0.5", "priority": "2", "fast": "2", "ultrafast": "2.5"},
}
UNKNOWN_TIER_TIMES = 3
# More than the bytes of a sample cost.
BYTES_USD = Decimal("0.0009")

HI = [{"role": "user", "content": "Hi"}]
TOKENS = {"input_tokens": 1_000, "output_tokens": 1_000}
PROMPT = {"prompt_tokens": 1_000}
IMAGE_CALL = {"output": [{"type": "image_generation_call", "svg_usage": TOKENS}], "tool_usage": {"image_gen": TOKENS}}
RESPONSE = {"id": "resp_own", "object": "response", "status": "completed", "output": [], "usage": TOKENS}
CANDIDATE = {"content": {"parts": [{"text": "ok"}]}, "finishReason": "STOP"}
GEMINI_USAGE = {"promptTokenCount": 1_000, "candidatesTokenCount": 1_000, "cachedContentTokenCount": 150}
MEDIA = [{"modality": modality, "tokenCount": 200} for modality in ("AUDIO", "IMAGE")]
INTERACTION_USAGE = {"total_input_tokens": 1_000, "total_output_tokens": 1_000, "total_cached_tokens": 150}
INTERACTION_MEDIA = [{"modality": modality, "tokens": 200} for modality in ("audio", "image")]

# The value of a field whose type does not show what switches it on.
VALUES = {
    "context_management": {"context_management": [{"type": "compaction"}]},
    "inference_geo": {"inference_geo": "us"},
    "output_format": {"output_format": "png"},
    "reasoning.experimental": {"reasoning": {"experimental": {"persistent": {"deadline": "24h"}}}},
    "output_config.format": {"output_config": {"format": {"type": "json_schema", "schema": {"type": "object"}}}},
    "responseModalities": {"generationConfig": {"responseModalities": ["IMAGE"]}},
    "interactions.input": {},
    "interactions.tools": {"tools": [{"type": "function"}]},
    "interactions.response_modalities": {"response_modalities": ["image"]},
    "interactions.service_tier": {"service_tier": "priority"},
    **{
        f"interactions.{it}": {"input": [{"type": it, "data": "AAAA"}]}
        for it in ("audio", "document", "image", "video")
    },
}
# How the provider's ids start in a field, where the gateway tells them from labels by that.
GOOGLE_FILE = "https://generativelanguage.googleapis.com/v1beta/files/"
PREFIXES = {"audio.id": "audio_", "image_generation_call.id": "ig_", "reasoning.id": "rs_", "skill_id": "skill_"}
PREFIXES |= dict.fromkeys(("fileUri", "audio.uri", "document.uri", "image.uri", "video.uri"), GOOGLE_FILE)
FOREIGN = "0a" * 25
UPGRADE = {
    **{"connection": "upgrade", "upgrade": "websocket"},
    **{"sec-websocket-version": "13", "sec-websocket-key": "A" * 22 + "=="},
}
# The gateway takes the end of these paths for the name of a model or an interaction, which does not exist.
SHADOWED = {"GET:/models/{}/operations/{}", "WS:/interactions/live"}


@dataclass(frozen=True)
class Call:
    """The least request of an API and its response. `upload` is the field of a form's file."""

    vendor: str
    path: str
    request: dict
    response: dict
    upload: str = ""


CHAT = {"choices": [], "usage": PROMPT | {"completion_tokens": 1_000}}
IMAGES = {"data": [{"b64_json": "AAAA"}], "usage": TOKENS}
CALLS = {
    "chat": Call("openai", "v1/chat/completions", {"messages": HI}, CHAT),
    "responses": Call("openai", "v1/responses", {"input": HI}, RESPONSE),
    "compact": Call("openai", "v1/responses/compact", {"input": HI}, RESPONSE),
    "completions": Call("openai", "v1/completions", {"prompt": "Hi", "max_tokens": 1_000}, CHAT),
    "embeddings": Call("openai", "v1/embeddings", {"input": "Hi"}, {"data": [], "usage": PROMPT}),
    "moderations": Call("openai", "v1/moderations", {"input": "Hi"}, {"results": []}),
    "images": Call("openai", "v1/images/generations", {"prompt": "Hi"}, IMAGES),
    "edits": Call("openai", "v1/images/edits", {"prompt": "Hi"}, IMAGES, upload="image"),
    "speech": Call("openai", "v1/audio/speech", {"input": "Hi"}, {}),
    "transcriptions": Call("openai", "v1/audio/transcriptions", {}, {"text": "", "usage": TOKENS}, upload="file"),
    "messages": Call(
        "anthropic",
        "v1/messages",
        {"messages": HI, "max_tokens": 1_000},
        {"id": "msg_own", "model": "m", "content": [], "usage": TOKENS},
    ),
    "gemini": Call(
        "gemini",
        "v1beta/models/gemini:generateContent",
        {"contents": [{"role": "user", "parts": [{"text": "Hi"}]}]},
        {"candidates": [CANDIDATE], "usageMetadata": GEMINI_USAGE | {"promptTokensDetails": MEDIA}},
    ),
    "interactions": Call(
        "gemini",
        "v1beta/interactions",
        {"input": "Hi"},
        {
            **{"id": "i1", "status": "completed", "steps": []},
            "usage": INTERACTION_USAGE | {"input_tokens_by_modality": INTERACTION_MEDIA},
        },
    ),
}


def merged(base, sample):
    if isinstance(base, dict) and isinstance(sample, dict):
        return base | {name: merged(base.get(name), value) for name, value in sample.items()}
    if not (isinstance(base, list) and isinstance(sample, list)):
        return sample
    is_same_item = base and "type" in base[0] and base[0]["type"] == sample[0].get("type")
    return [merged(base[0], sample[0])] if is_same_item else base + sample


def form_fields(value, name=""):
    """Flattens nested values as OpenAI's SDK does."""
    if isinstance(value, dict):
        return [it for key, inner in value.items() for it in form_fields(inner, f"{name}[{key}]" if name else key)]
    if isinstance(value, list):
        return [it for inner in value for it in form_fields(inner, f"{name}[]")]
    return [(name, (None, value if isinstance(value, str) else json.dumps(value)))]


class Provider(LoopbackServer):
    """Sends `response` to every request, and keeps the bodies of the last call."""

    response, received = {}, []

    def answer(self, method, _path, _headers, content):
        # A background response is polled.
        if method != "GET":
            self.received.append(content.decode())
        return 200, {"content-type": "application/json", "connection": "close"}, json.dumps(self.response).encode()


class Probe:
    """A node with one route for each vendor. Each `check_` method returns whether a verdict holds."""

    def __init__(self, cluster, provider):
        self.provider, self.node, admin = provider, cluster.nodes[0], cluster.admin
        for vendor in ("openai", "anthropic", "gemini"):
            admin.provider(vendor, provider.url, vendor=vendor, credential="sk-test")
            admin.model(vendor, vendor, price=PRICE, output_tokens_max=1_000, media_tokens_max={"image": 5_000})
            admin.route(vendor, vendor)
        admin.model("gpt-image-2.6-sunburst", "openai", price=PRICE)
        budgets = [{"unit": "usd", "limit": "1000000"}]
        self.strict = admin.key(budgets=budgets, bounds={"unknown_fields": "refuse"})
        self.free, self.other = admin.key(), admin.key()
        self.client = httpx.Client(base_url=self.node.client_url, timeout=60)
        self.admin = httpx.Client(base_url=self.node.admin_url, timeout=60)

    def send(self, api, key, request=None, response=None):
        call = CALLS[api]
        self.provider.response, self.provider.received = response or call.response, []
        body = merged(call.request, request or {}) | ({} if api == "gemini" else {"model": call.vendor})
        files = [*form_fields(body), (call.upload, ("a.png", b"data"))]
        content = {"files": files} if call.upload else {"json": body}
        return self.client.post(call.path, headers={"x-quorate-key": key["secret"]}, **content)

    def reserved(self, api, request):
        """Returns a request's status, and its reservation: a response without usage is charged that."""
        response = {name: it for name, it in CALLS[api].response.items() if "usage" not in name}
        reply = self.send(api, self.strict, request, response)
        return reply, Decimal(reply.headers.get("x-quorate-cost-usd", 0))

    def charged(self, api, response):
        return Decimal(self.send(api, self.free, response=response).raise_for_status().headers["x-quorate-cost-usd"])

    def unknown_counters(self):
        found = re.findall(r"^quorate_unknown_usage_total\S* (\d+)$", self.admin.get("/metrics").text, re.MULTILINE)
        return sum(map(int, found))

    def check_endpoints(self, sdk, name, _samples, verdict):
        method, path = name.replace("{}", "openai").split(":", 1)
        path = re.sub("^(/upload)?", r"\1/v1beta", path) if sdk == "google" else f"/v1{path}"
        headers = {"x-quorate-key": self.free["secret"]} | (UPGRADE if method == "WS" else {})
        with self.client.stream(method.replace("WS", "GET"), path, headers=headers) as reply:
            is_unknown = reply.status_code == 404 and (name in SHADOWED or b"unknown_url" in reply.read())
        is_refused = is_unknown or reply.status_code == 405
        return verdict == ("refused" if is_refused else "served")

    def check_fields(self, api, name, samples, verdict):
        """A field of several tools or objects is refused only if it is in all of them."""
        usual, seen = self.reserved(api, {})[1], set()
        for sample in [VALUES[it] for it in (name, f"{api}.{name}") if it in VALUES] or samples:
            reply, reserved = self.reserved(api, sample)
            if self.provider.received:
                seen |= {"served", "priced" if reserved > usual + BYTES_USD else "harmless"}
            elif reply.status_code in (400, 404):
                seen.add("refused")
        return seen == {"refused"} if verdict == "refused" else verdict in seen

    check_tools = check_items = check_fields

    def check_tiers(self, api, name, samples, verdict):
        usual, seen = self.charged(api, None), set()
        for is_response, sample in samples:
            if is_response:
                times = self.charged(api, merged(CALLS[api].response, sample)) / usual
                seen.add({1: "harmless", UNKNOWN_TIER_TIMES: "unknown"}.get(times, "priced"))
            elif not self.reserved(api, sample)[0].is_success:
                seen.add("refused")
        # A tier that no response names must only be served.
        return ({"refused"} if "refused" in seen else seen or {"served"}) == {verdict}

    def check_ids(self, api, name, samples, verdict):
        """Tries the provider's own id, and the gateway's id of another owner's response."""
        others = self.send("responses", self.other).json()["id"]
        ids = [PREFIXES[name] + FOREIGN] if name in PREFIXES else [FOREIGN, others]
        passed = []
        for request in (json.dumps(sample).replace(ID, it) for sample in samples for it in ids):
            reply = self.send(api, self.free, json.loads(request))
            # A sample that lacks some other field shows nothing.
            if reply.status_code == 400 and "must be" not in reply.text:
                continue
            passed.append(any(it in body for it in (*ids, "resp_own") for body in self.provider.received))
        return any(passed) if verdict == "harmless" else verdict != "priced" and set(passed) == {False}

    def check_counters(self, api, name, samples, verdict):
        usual = merged(CALLS[api].response, IMAGE_CALL if "image_gen" in name or "svg" in name else {})
        if api == "images":
            usual = CALLS[api].response | {"svg_usage": TOKENS}
        unknown, cost = self.unknown_counters(), self.charged(api, usual)
        # A total counts only where it exceeds what is known already, and seconds only without tokens.
        if re.search("total_tokens|totalTokenCount|iterations", name):
            samples = json.loads(json.dumps(samples).replace(f": {COUNT}", f": {COUNT * 100}"))
        base = {"text": ""} if name == "seconds" else usual
        seen = {"harmless" if self.charged(api, merged(base, it)) == cost else "priced" for it in samples}
        # A counter of work that the gateway refuses must raise the alert if it appears anyway.
        return verdict == "refused" if self.unknown_counters() > unknown else seen == {verdict}
