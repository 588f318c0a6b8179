"""The API behind a team's page and the first steps: invitations, visible limits, connection tests and the playground."""

import json
import socket
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import httpx
import pytest
from access_contract import Contract
from access_site import bearer, chat, refusal, unique

from support.admin import Admin
from support.canned import HANG, Canned, event, head, whole
from support.command import done, quorate, shown
from support.nodes import Member
from support.wait import eventually


@pytest.fixture(scope="module")
def connect(cluster):
    """Makes clients whose responses are checked against the OpenAPI document."""
    hooks, transport = {"response": [Contract(cluster.nodes[0].admin_url).check]}, httpx.HTTPTransport()
    cluster.serve("chat")

    def client(secret=None, node=0):
        url, headers = f"{cluster.nodes[node].admin_url}/admin/v1", bearer(secret) if secret else {}
        return httpx.Client(base_url=url, headers=headers, event_hooks=hooks, timeout=30, transport=transport)

    return client


@pytest.fixture
def team(cluster, connect):
    """A team in an organisation of the same name, with its lead and one pending invitation."""
    name, user = unique("team"), f"{unique('ann')}@example.com"
    tenants = {"organisations": [{"name": name}], "teams": [{"name": name, "organisation": name}]}
    cluster.admin.call("POST", "/apply", tenants)
    key = cluster.admin.key(role="team_admin", owner={"team": name}, label=f"lead of {name}", region="eu")
    team = SimpleNamespace(name=name, user=user, key=key, lead=connect(key["secret"]))
    team.invite = lambda **fields: team.lead.post("/invitations", json={"user": user, "team": name} | fields)
    team.invitation = team.invite().json()
    return team


@pytest.fixture
def server():
    canned = Canned()
    yield canned
    canned.stop()


def accept(client, invitation):
    return client.post("/invitations/accept", json={"token": invitation["token"]})


def column(client, path, field):
    return sorted(item[field] for item in client.get(path).json()["items"])


def test_an_invitation_works_once_in_a_race_and_gives_a_login_and_a_key(cluster, connect, team):
    token = team.invitation["token"]
    assert column(team.lead, "/invitations", "state") == ["pending"]
    browsers = [connect(node=number % 3) for number in range(6)]
    with ThreadPoolExecutor(6) as pool:
        responses = list(pool.map(lambda browser: accept(browser, team.invitation), browsers))
    assert [refusal(it) for it in responses if not it.is_success] == ["410 invitation_used"] * 5
    ((browser, joined),) = [(one, it.json()) for one, it in zip(browsers, responses, strict=True) if it.is_success]
    assert joined == {"user": team.user, "team": team.name, "role": "member", "secret": joined["secret"]}
    member = connect(joined["secret"])
    for client in (browser, member):
        assert client.get("/me").json()["owner"] == {"user": team.user, "team": team.name, "organisation": team.name}
    assert connect(token).get("/me").status_code == 401
    assert (column(team.lead, "/invitations", "state"), column(member, "/invitations", "state")) == (["used"], [])
    assert refusal(team.lead.delete(f"/invitations/{team.invitation['id']}")) == "410 invitation_used"

    entries = cluster.admin.items(f"/audit?object=invitation {team.invitation['id']}")
    assert [(it["action"], it["actor_label"], it["object_label"]) for it in entries] == [
        ("accept", f"key:{team.user} ({entries[0]['actor'].removeprefix('key:')})", f"invitation {team.user}"),
        ("create", f"key:lead of {team.name} ({team.key['id']})", f"invitation {team.user}"),
    ]
    assert "qk_" not in json.dumps(cluster.admin.items("/audit"))
    cluster.admin.call("POST", f"/keys/{team.key['id']}/revoke")
    assert member.get("/me").status_code == 401


@pytest.mark.parametrize("cause", ["deleted", "revoked", "rotated", "disabled", "moved back", "recreated"])
def test_an_invitation_ends_with_what_it_depends_on(cluster, connect, team, cause):
    user, lead, home = f"/users/{team.user}", f"/keys/{team.key['id']}", {"team": team.name}
    if cause == "recreated":
        # An admin's invitation does not end with the team's lead.
        team.invitation = cluster.admin.call("POST", "/invitations", home | {"user": team.user})
    steps = {
        "deleted": [("DELETE", f"/invitations/{team.invitation['id']}")],
        "revoked": [("POST", f"{lead}/revoke")],
        "rotated": [("POST", f"{lead}/rotate")],
        "disabled": [("PUT", user, home | {"disabled": True})],
        "moved back": [("PUT", user, {}), ("PUT", user, home)],
        "recreated": [
            ("POST", "/offboard", {"subject": f"org:{team.name}"}),
            ("POST", "/teams", {"name": team.name}),
            ("PUT", user, home),
        ],
    }
    for step in steps[cause]:
        cluster.admin.call(*step)
    assert refusal(accept(connect(node=1), team.invitation)) == "410 invitation_withdrawn"
    states = column(cluster.admin.http, f"/invitations?team={team.name}", "state")
    assert states == (["expired"] if cause in ("revoked", "rotated", "disabled") else [])


def test_an_invitation_expires_and_grants_no_more_than_a_key(cluster, connect, team):
    short = team.invite(expires_in_ms=1).json()
    eventually(lambda: column(team.lead, "/invitations", "state") == ["expired"])
    assert accept(connect(), team.invitation).status_code == 404
    assert refusal(accept(connect(), short)) == "410 invitation_expired"
    assert refusal(accept(connect(), {"token": team.key["secret"]})) == "404 not_found"
    assert "whole link" in accept(connect(), {"token": short["token"][:-1]}).text
    for field, value in (("expires_in_ms", 0), ("expires_in_ms", 31 * 86_400_000), ("role", "admin")):
        assert f": {field}: " in team.invite(**{field: value}).json()["error"]["message"]

    other = cluster.admin.call("POST", "/teams", {"name": unique("other"), "organisation": team.name})["name"]
    cluster.admin.call("POST", "/invitations", {"user": other, "team": other})
    assert column(team.lead, f"/invitations?team={other}", "id") == []
    assert refusal(team.invite(user=other)) == "403 forbidden"
    assert "outside team" in cluster.admin.http.post("/invitations", json={"user": other, "team": team.name}).text
    second = connect(accept(connect(), team.invite(role="team_admin").json()).json()["secret"])
    third = {"user": unique("bob"), "team": team.name}
    assert refusal(second.post("/invitations", json=third | {"role": "team_admin"})) == "403 forbidden"
    assert column(second, "/users", "name") == [team.user]
    assert second.post("/invitations", json=third).status_code == 201


def test_a_lead_who_accepts_their_own_link_keeps_no_key_after_the_user_moves(cluster, connect, team):
    member = connect(accept(connect(), team.invitation).json()["secret"])
    second = connect(member.post("/keys", json={"role": "member"}).json()["secret"])
    keys = [it.post("/keys", json={"owner": {"user": team.user}}).json() for it in (member, second)]
    other = cluster.admin.call("POST", "/teams", {"name": f"next-{team.name}", "organisation": team.name})
    cluster.admin.call("PUT", f"/users/{team.user}", {"team": other["name"]})
    assert [cluster.admin.get(f"/keys/{key['id']}")["state"] for key in keys] == ["revoked"] * 2


def test_the_cookie_of_an_invitation_covers_the_api_behind_a_prefix(connect, team):
    browser = connect()
    browser.headers["referer"] = "https://example.com/tools/gateway/console/"
    assert accept(browser, team.invitation).headers["set-cookie"].endswith("; Path=/tools/gateway/admin/v1")


def test_the_command_line_prints_a_link(cluster, connect, team):
    printed = quorate(cluster, "invitation", "create", team.user, token=team.key["secret"]).stdout
    url, token = printed.split("/console/#/join?token=")
    assert url in [node.admin_url for node in cluster.nodes] and accept(connect(), {"token": token}).is_success
    done(cluster, "invitation", "delete", team.invite(user=f"other-{team.user}").json()["id"])
    assert [it["state"] for it in shown(cluster, "invitation", "list", "--team", team.name)] == ["used"]
    assert "--team" in quorate(cluster, "invitation", "create", team.user).stderr


def test_a_member_edits_their_own_key_and_lists_filter_exactly(cluster, connect, team):
    member = connect(accept(connect(), team.invitation).json()["secret"])
    path = f"/keys/{member.post('/keys', json={'label': 'laptop', 'expires_in_ms': 600_000}).json()['id']}"
    key = member.get(path).json()
    assert key["region"] == "eu" and member.put(path, json=key).json() == key
    assert refusal(member.put(path, json=key | {"role": "admin"})) == "400 invalid_body"
    assert member.put(path, json=key | {"label": "my desk"}).json()["label"] == "my desk"
    assert refusal(member.put(path, json=key)) == "412 revision_conflict"

    admin = cluster.admin.http
    for tenant in ("team", "organisation"):
        assert column(admin, f"/keys?{tenant}={team.name}", "label") == [team.user, team.key["label"], "my desk"]
        assert column(admin, f"/users?{tenant}={team.name}", "name") == [team.user]
    assert column(admin, f"/keys?user={team.user}", "label") == [team.user, "my desk"]
    assert [column(admin, f"/keys?label={label}", "id") for label in ("my desk", "my")] == [[key["id"]], []]
    assert column(admin, f"/teams?organisation={team.name}", "name") == [team.name]


def test_members_and_leads_see_the_limits_that_apply_to_them(cluster, connect, team):
    admin, member = cluster.admin, connect(accept(connect(), team.invitation).json()["secret"])
    key = admin.key(owner={"user": team.user}, label="help-desk", tags=["nightly"])
    colleague = admin.key(owner={"team": team.name}, label="other", tags=["foreign"])
    org, own = f"org:{team.name}", f"team:{team.name}"
    paths = {}
    for subject in (org, own, "tag:nightly", "tag:foreign", f"key:{key['id']}", f"key:{colleague['id']}"):
        budget = admin.call("POST", "/budgets?spent=6", {"subject": subject, "unit": "requests", "limit": 25})
        paths[subject] = f"/budgets/{budget['id']}"
    for path in ("/budgets", "/usage"):
        assert column(member, path, "subject_label") == ["key:help-desk", org, "tag:nightly", own]
        assert column(member, f"{path}?search=help-desk", "subject") == [f"key:{key['id']}"]
        assert column(member, f"{path}?subject={org}", "limit") == [25]
    assert column(member, "/budgets", "editable") == [False] * 4
    editable = {it["subject_label"]: it["editable"] for it in team.lead.get("/budgets").json()["items"]}
    assert editable == {org: False, own: False, "key:help-desk": True, "key:other": True}
    assert refusal(member.get(paths["tag:foreign"])) == "403 forbidden"
    assert admin.items("/audit?object=budget&search=help-desk")[0]["object_label"].startswith("budget key:help-desk ")

    eventually(lambda: chat(cluster.nodes[0].client_url, key["secret"]).is_success)
    balance = ("spent", "remaining", "forecast")
    eventually(lambda: list(map(member.get(paths[own]).json().get, balance)) == [7, 18, None])

    me = member.get("/me").json()
    assert (me["allowed_models"], me["client_url"]) == ("all", cluster.nodes[0].client_url)
    for name in ("a", "b"):
        admin.route(name, "chat-0")
    admin.call("PUT", f"/organisations/{team.name}", {"allowed_models": ["a", "chat"]})
    admin.call("PUT", f"/teams/{team.name}", {"organisation": team.name, "allowed_models": ["b", "chat"]})
    assert member.get("/me").json()["allowed_models"] == ["chat"]


def tried(client, server, **fields):
    provider = {"name": "new", "base_url": f"{server.url}/v1", "credential": "sk-hidden"}
    response = client.post("/provider-test", json=provider | fields)
    assert "sk-hidden" not in response.text
    return response.json()


def test_a_connection_test_reads_each_kind_of_list(cluster, connect, server):
    for vendor, path, body in (
        ("vllm", "/v1/models", {"data": [{"id": "m", "max_model_len": 4096}, {"id": "bad\n"}]}),
        ("llama-cpp", "/v1/models", {"data": [{"id": "m", "meta": {"n_ctx": 4096, "n_ctx_train": 9000}}]}),
        ("together", "/v1/models", [{"id": "m", "context_length": 4096}]),
        ("anthropic", "/v1/models?limit=1000", {"data": [{"id": "m", "max_input_tokens": 4096}]}),
        ("gemini", "/v1/models?pageSize=1000", {"models": [{"name": "models/m", "inputTokenLimit": 4096}]}),
        ("cohere", "/v1/models?page_size=1000", {"models": [{"name": "m", "context_length": 4096}]}),
    ):
        server.answer(path, whole(200, body))
        result = tried(connect(cluster.token), server, vendor=vendor)
        ok = None if vendor == "llama-cpp" else True
        assert (result["ok"], result["status"], result["models"]) == (ok, 200, [{"id": "m", "context_tokens": 4096}])
    assert tried(connect(cluster.token), server, vendor="bedrock")["ok"] is None and len(server.order()) == 6
    assert cluster.admin.items("/audit?object=provider new")[0]["after"] == {"base_url": f"{server.url}/v1"}
    assert cluster.admin.http.get("/providers/new").status_code == 404


def test_a_failed_connection_test_names_the_cause(cluster, server):
    admin = cluster.admin.http
    for response, cause in (
        (whole(401, {"error": {"message": "sk-hidden is wrong"}}), "rejected the credential"),
        (whole(404, {}), "Check the base URL"),
        (whole(302, {}, location=f"{server.url}/other"), "redirects"),
        (head(200, "text/html") + b"<html>", "not a list of models"),
        (head(200) + b" " * (5 << 20), "more than 4194304 bytes"),
    ):
        server.answer("/v1/models", response)
        result = tried(admin, server)
        assert result["ok"] is False and cause in result["message"], result
    server.answer("/v1/models", HANG)
    assert "did not respond" in tried(admin, server, timeouts={"first_byte_ms": 50})["message"]
    assert "NO_SUCH_KEY" in tried(admin, server, credential="${env:NO_SUCH_KEY}")["message"]
    assert "no stored value" in tried(admin, server, credential="***")["error"]["message"]
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        assert "refused" in tried(admin, server, base_url=f"http://127.0.0.1:{closed.getsockname()[1]}")["message"]


def test_a_stored_provider_is_tested_with_each_of_its_credentials(cluster, server):
    class ByCredential(server.server.RequestHandlerClass):
        def do_GET(self):
            self.answer(self.headers["authorization"])

    server.server.RequestHandlerClass = ByCredential
    cluster.admin.provider("pool", server.url, credential=["one", "two"])
    for credential in ("one", "two"):
        server.answer(f"Bearer {credential}", whole(200, {"data": [{"id": "tiny"}]}))
    assert "tiny" in done(cluster, "provider", "test", "pool")
    server.answer("Bearer two", whole(401, {}))
    failed = quorate(cluster, "provider", "test", "pool")
    assert failed.returncode == 7 and "rejected credential 2 of 2" in failed.stderr


def test_a_node_applies_its_address_rules_client_url_and_login_limit(tmp_path, server):
    node = Member(tmp_path, "strict", {"found": True})
    node.file.node |= {"private_providers": False, "client_url": "https://llm.example/v1"}
    try:
        node.start().wait()
        admin = Admin(node.admin_url, (node.file.data / "admin-token").read_text().strip())
        for url in (server.url, server.url.replace("127.0.0.1", "localhost")):
            result = tried(admin.http, server, base_url=url)
            assert result["ok"] is False and "private" in result["message"] and server.order() == []
        assert admin.get("/me")["client_url"] == "https://llm.example"
        eventually(lambda: 429 in [accept(admin.http, {"token": "cut"}).status_code for _ in range(21)])
    finally:
        node.process.kill()


def test_only_a_self_hosted_model_is_free_by_default(cluster):
    admin, url = cluster.admin, cluster.nodes[0].client_url
    vendors = {it["name"]: (it["self_hosted"], it["needs_base_url"]) for it in admin.items("/vendors")}
    assert [vendors[name] for name in ("vllm", "azure", "openai")] == [(True, True), (False, True), (False, False)]
    model = {"name": "own", "provider": "own", "upstream_model": "tiny", "context_tokens": 8_000}

    def sold_by(vendor):
        admin.call("PUT", "/providers/own", {"vendor": vendor, "base_url": f"{cluster.provider.url}/v1"})

    sold_by("ollama")
    assert "missing field `price" in admin.http.post("/models", json=model | {"upstream_model": "tiny:cloud"}).text
    for vendor, price in (("openai", {}), ("older-openai", {}), (None, {}), ("vllm", {"price": {"input": "1"}})):
        sold_by(vendor)
        assert "missing field `price" in admin.http.post("/models", json=model | price).text
    made = admin.call("POST", "/models", model)
    assert (made["price"]["input"], made["price"]["output"], made["output_tokens_max"]) == ("0", "0", 8_000)
    written = {name: value for name, value in made.items() if name not in ("revision", "created_at", "updated_at")}
    assert admin.call("PUT", "/models/own", written) == made
    admin.route("own", "own")
    key = admin.key(budgets=[{"unit": "usd", "limit": "0.01"}])
    eventually(lambda: chat(url, key["secret"], "own").is_success)
    assert float(chat(url, key["secret"], "own").headers["x-quorate-cost-usd"]) == 0
    sold_by("groq")
    assert not chat(url, key["secret"], "own").is_success


def test_every_listed_model_of_a_vendor_needs_only_its_name(cluster):
    listed = {it["id"]: it for it in cluster.admin.items("/vendors/openai/models")}
    assert [listed["gpt-4o"][it] for it in ("input", "output", "context_tokens", "chat")] == [
        "2.5",
        "10",
        128_000,
        True,
    ]
    assert listed["text-embedding-3-small"]["chat"] is False
    models = [{"name": f"m{number}", "provider": "p", "upstream_model": name} for number, name in enumerate(listed)]
    provider = {"name": "p", "vendor": "openai", "base_url": cluster.provider.url}
    cluster.admin.call("POST", "/apply?dry_run=true", {"providers": [provider], "models": models})
    assert cluster.admin.http.get("/vendors/nobody/models").status_code == 404


def test_the_playground_relays_a_stream_as_it_comes(cluster, connect, server):
    admin = cluster.admin
    admin.provider("slow", server.url, when_client_leaves="cancel")
    admin.route("slow", admin.model("slow", "slow")["name"])
    chunk = event({"choices": [{"index": 0, "delta": {"content": "first"}}]})
    server.answer("slow", head(200, "text/event-stream"), chunk, HANG)
    request, key = {"stream": True, "messages": [{"role": "user", "content": "Hi"}]}, admin.key()["secret"]
    slow, whole_stream, unknown = ({"key": key, "request": request | {"model": it}} for it in ("slow", "chat", "none"))
    with admin.http.stream("POST", "/playground", json=slow) as response:
        assert response.headers["content-type"].startswith("text/event-stream")
        assert response.headers["x-quorate-provider"] == "slow"
        assert any("first" in line for line in response.iter_lines())
    path = f"/requests/{response.headers['x-request-id']}"
    assert eventually(lambda: admin.get(path))["error"] == "client_closed"
    assert admin.http.post("/playground", json=whole_stream).text.endswith("data: [DONE]\n\n")
    failed = connect(cluster.token).post("/playground", json=unknown).json()
    assert (failed["status"], failed["body"]["error"]["code"]) == (404, "model_not_found")
