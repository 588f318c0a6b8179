"""The gateway fetches media for providers with `media_hosts`. Every URL here names a server of the test's own."""

import base64
import itertools
import threading
import urllib.parse

import httpx
import pytest

from support.gateway import echo_model, started
from support.loopback_server import LoopbackServer
from support.scripted import ScriptedProvider
from support.strict_vendors import budgeted_key
from support.wait import eventually

LIMITS = "[limits]\nbody_bytes_max = '2 MiB'\nin_flight_bytes_max = '12 MiB'\n"
PNG, PDF = b"\x89PNG\r\n\x1a\n picture", b"%PDF-1.7 report"
FILES = {
    "png": PNG,
    "pdf": PDF,
    "text": b"<p>Sign in</p>",
    "large": PNG + bytes(1_400_000),
    "medium": PNG + bytes(600_000),
    "huge": PNG + bytes(3_000_000),
}
SIGNATURE = "unguessable"
NUMBERS = itertools.count()
CONVERSED = {
    "output": {"message": {"role": "assistant", "content": [{"text": "seen"}]}},
    "stopReason": "end_turn",
    "usage": {"inputTokens": 5, "outputTokens": 5},
}


class Files(LoopbackServer):
    """Serves files without a useful type, as object stores do."""

    def __init__(self):
        self.requests, self.is_over = [], threading.Event()
        super().__init__()
        self.host = f"127.0.0.1:{self.server_port}"

    def link(self, name, **query):
        return f"{self.url}/{name}?{urllib.parse.urlencode({'signature': SIGNATURE, **query})}"

    def answer(self, _method, path, headers, _content):
        self.requests.append(headers)
        name, _, query = path[1:].partition("?")
        query = dict(urllib.parse.parse_qsl(query))
        if name == "redirect":
            return 302, {"location": query.get("to", path)}, b""
        if name == "slow":
            self.is_over.wait()
        is_found = name in FILES and query["signature"] == SIGNATURE
        return 200 if is_found else 404, {"content-type": "binary/octet-stream"}, FILES.get(name, b"")

    def handle_error(self, *_):
        """The gateway hangs up on what it refuses."""


@pytest.fixture(scope="module")
def gateway(tmp_path_factory):
    with started(tmp_path_factory.mktemp("media"), LIMITS) as gateway:
        yield gateway


@pytest.fixture
def files():
    with Files() as files:
        yield files
        files.is_over.set()


@pytest.fixture
def provider():
    def respond(request):
        if "broken" in request.path:
            return 503, {"message": "outage"}
        return (200, CONVERSED) if request.path.endswith("converse") else echo_model(request)

    provider = ScriptedProvider(respond)
    yield provider
    provider.stop()


def declare(gateway, url, hosts, model="seeing", **fields):
    """Creates a provider, a model and a route, and returns their name."""
    name = f"media-{next(NUMBERS)}"
    gateway.admin.provider(name, url, media_hosts=hosts, **{"dialect": "bedrock", **fields})
    gateway.admin.model(name, name, upstream_model=model, media_tokens_max={"image": 1_000, "file": 9_000})
    return gateway.admin.route(name, name)["name"]


def image(url):
    return {"type": "image_url", "image_url": {"url": url}}


def ask(gateway, model, *parts, api="chat", key=None):
    turns = [{"role": "user", "content": parts}]
    path, body = {
        "chat": ("chat/completions", {"model": model, "messages": turns}),
        "responses": ("responses", {"model": model, "input": turns}),
        "messages": ("messages", {"model": model, "messages": turns, "max_tokens": 50}),
        "gemini": (f"models/{model}:generateContent", {"contents": [{"role": "user", "parts": parts}]}),
    }[api]
    headers = {"authorization": f"Bearer {(key or budgeted_key(gateway.admin))['secret']}"}
    return httpx.post(f"{gateway.url}/v1/{path}", json=body, headers=headers, timeout=60)


def test_images_and_documents_of_every_api_reach_bedrock_as_bytes(gateway, files, provider):
    route = declare(gateway, provider.url, [files.host])
    png, pdf = files.link("redirect", to=files.link("png")), files.link("pdf")
    input_image, block = {"type": "input_image", "image_url": png}, {"source": {"type": "url", "url": png}}
    for api, *parts in [
        ("chat", image(png), {"type": "file", "file": {"file_data": pdf}}),
        ("chat", image(png), {"type": "document_url", "document_url": pdf}),
        ("chat", image(png), image(pdf)),
        ("responses", input_image, {"type": "input_file", "file_url": pdf}),
        ("responses", input_image, {"type": "input_image", "image_url": pdf}),
        ("messages", {"type": "image", **block}, {"type": "document", "source": {"type": "url", "url": pdf}}),
        ("gemini", {"fileData": {"fileUri": png, "mimeType": "image/*"}}, {"file_data": {"file_uri": pdf}}),
    ]:
        reply = ask(gateway, route, *parts, api=api)
        assert reply.status_code == 200, (parts, reply.text)
        (message,) = provider.received[-1].json()["messages"]
        sent = {kind: value for part in message["content"] for kind, value in part.items() if kind != "text"}
        sent = {kind: (value["format"], base64.b64decode(value["source"]["bytes"])) for kind, value in sent.items()}
        assert sent == {"image": ("png", PNG), "document": ("pdf", PDF)}
    assert {name for headers in files.requests for name in headers} == {
        "accept",
        "accept-encoding",
        "host",
        "user-agent",
    }


def test_a_failover_fetches_once_and_other_providers_get_the_url(gateway, files, provider):
    first, second = (
        declare(gateway, provider.url, [files.host], "broken"),
        declare(gateway, provider.url, [], "broken", dialect="openai"),
    )
    gateway.admin.route("failover", first, second, declare(gateway, provider.url, [files.host], dialect="openai"))

    assert ask(gateway, "failover", *[image(files.link("png"))] * 2).status_code == 200

    sent = [(each.body.count(base64.b64encode(PNG)), each.body.count(SIGNATURE.encode())) for each in provider.received]
    assert (sent, len(files.requests)) == ([(2, 0), (0, 2), (2, 0)], 1)


def test_a_failed_fetch_is_not_repeated_and_skips_only_targets_that_need_it(gateway, files, provider):
    fetching = [declare(gateway, provider.url, [files.host]) for _ in range(2)]
    gateway.admin.route("skipping", *fetching, declare(gateway, provider.url, [], dialect="openai"))
    reply = ask(gateway, "skipping", image(files.link("missing")))
    assert (reply.status_code, len(files.requests), len(provider.received)) == (200, 1, 1)


def test_nothing_is_fetched_until_an_operator_lists_the_host(gateway, files, provider):
    name = declare(gateway, provider.url, [])
    assert ask(gateway, name, image(files.link("png"))).json()["error"]["code"] == "unsupported_parameter"
    assert "without a scheme" in gateway.run("provider", "set", name, "--media-host", files.url).stderr
    for host, status in ((files.host, 200), ("-", 400)):
        gateway.shown("provider", "set", name, "--media-host", host)
        assert ask(gateway, name, image(files.link("png"))).status_code == status
    assert len(files.requests) == 1


def test_nothing_is_fetched_for_a_key_with_an_empty_budget(gateway, files, provider):
    route = declare(gateway, provider.url, [files.host])
    key = gateway.admin.key(budgets=[{"unit": "requests", "limit": 1}])
    first, second = (ask(gateway, route, image(files.link("png")), key=key) for _ in range(2))
    assert (first.status_code, second.is_client_error, len(files.requests)) == (200, True, 1)


def test_a_refused_url_names_its_cause_costs_nothing_and_keeps_its_query_secret(gateway, files, provider):
    key = budgeted_key(gateway.admin)
    with Files() as other:
        listed = declare(gateway, provider.url, [files.host])
        any_public = declare(gateway, provider.url, [files.host, f"*:{other.server_port}"])
        hasty = declare(gateway, provider.url, [files.host], timeouts={"total_ms": 100})
        by_name = other.link("png").replace("127.0.0.1", "localhost")
        for route, urls, cause in [
            (listed, [files.link("png"), other.link("png")], f"URL 2: the host {other.host} is not among"),
            (listed, [files.link("redirect", to=other.link("png"))], f"redirect, the host {other.host} is not among"),
            (any_public, [files.link("redirect", to=other.link("png"))], "has a private or forbidden address"),
            (any_public, [files.link("redirect", to=by_name)], "has a private or forbidden address"),
            (listed, [files.link("png").replace("//", "//user@")], "without a user"),
            (listed, [files.link("png").replace("http:", "https:")], f"the connection to {files.host} failed"),
            (listed, [files.link("redirect")], "redirects more than 3 times"),
            (listed, [files.link("missing")], "status 404"),
            (listed, [files.link("text")], "not the image"),
            (listed, [files.link("huge")], "too large"),
            (listed, [files.link("medium")] * 3, "too large"),
            (listed, [files.link("png", n=n) for n in range(1001)], "more than 1000"),
            (hasty, [files.link("slow")], "too slow"),
        ]:
            reply = ask(gateway, route, *map(image, urls), key=key)
            error = reply.json()["error"]
            assert error["code"] == "media_not_fetched" and cause in error["message"], error
            assert SIGNATURE not in reply.text
    assert (other.requests, provider.received) == ([], [])
    assert float(gateway.admin.explain(gateway.admin.budget_of(key))["used"]) == 0
    log = gateway.file.folder / "node.log"
    eventually(lambda: "is not among" in log.read_text(), what="the warning")
    assert SIGNATURE not in log.read_text()


@pytest.mark.campaign
def test_fetched_media_hold_the_nodes_memory_until_their_request_ends(gateway, files, provider):
    route, key = declare(gateway, provider.url, [files.host]), gateway.admin.key()
    part, meanwhile = image(files.link("large")), []

    def ask_meanwhile(_request):
        provider.script = lambda _: (200, CONVERSED)
        meanwhile.append(ask(gateway, route, part, key=key))
        return 200, CONVERSED

    provider.script = ask_meanwhile
    assert [ask(gateway, route, part, key=key).status_code for _ in range(2)] == [200, 200]
    assert meanwhile[0].json()["error"]["code"] == "overloaded"


@pytest.mark.campaign
def test_a_listed_host_cannot_be_private_on_a_node_that_forbids_that(tmp_path, files, provider):
    with started(tmp_path, private_providers=False) as gateway:
        route = declare(gateway, provider.url.replace("127.0.0.1", "localhost"), [files.host])
        assert "has a private or forbidden address" in ask(gateway, route, image(files.link("png"))).text
    assert files.requests == []


def test_a_long_conversation_keeps_all_of_its_images(gateway, files, provider):
    route = declare(gateway, provider.url, [files.host])
    reply = ask(gateway, route, *(image(files.link("png", n=n)) for n in range(40)))
    assert reply.status_code == 200 and len(files.requests) == 40, reply.text
