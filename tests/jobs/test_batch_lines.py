"""Each line of a batch is a request, judged by what its provider receives."""

import gzip
import http.client
import json
import re
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from batch_inputs import FORM, ITEM, Inbox, file_of, form_of, post, question, send, start, upload
from job_clients import BATCHES, CHAT, Anthropic, Gemini, OpenAi

from support.gateway import started
from support.wait import eventually

MAIL = "ann@example.com"
LIMIT = "x-quorate-max-tokens"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with started(tmp_path_factory.mktemp("lines"), "[limits]\nbody_bytes_max = 400000") as node:
        yield node


@pytest.fixture
def inbox():
    with Inbox() as inbox:
        yield inbox


@pytest.fixture
def team(node, inbox):
    return lambda kind=OpenAi, **fields: kind(node.admin, inbox.url, node.url, **fields)


def route(own, **fields):
    own.admin.call("PUT", f"/routes/{own.name}", {"name": own.name, "targets": [{"model": own.name}], **fields})


def limit(own, subject, text):
    return own.admin.call("POST", "/budgets", {"subject": subject, "limit": text})


def resell(own):
    own.admin.call("POST", "/organisations", {"name": own.name})
    own.key = own.new_key(owner={"organisation": own.name})


def refusal(response):
    line = re.match(r"line (\d+) of the batch: ", response.json()["error"]["message"])
    return response.status_code, line and int(line[1])


def limits(inbox):
    found = (re.findall(r'"max\w+okens": (\d+)', json.dumps(it)) for it in inbox.requests())
    return [int(*it) for it in found]


@pytest.mark.parametrize("kind", BATCHES)
def test_lines_get_their_template_guardrail_and_parameters(team, inbox, kind):
    own = team(kind)
    own.admin.call("POST", "/prompts", {"name": own.name, "messages": [{"role": "system", "content": "Be brief."}]})
    own.admin.call("POST", "/guardrails", {"name": own.name, "kind": "pii", "action": "mask"})
    route(own, parameters={"forced": {"temperature": 0.25, "service_tier": "priority"}})
    created = send(own, [question(own, MAIL, prompt={"id": own.name}, guardrails=[own.name]), question(own, MAIL)])
    assert created.is_success and len(inbox.files) <= 1, created.text
    words = ("Be brief.", MAIL, "0.25", "guardrails", "priority")
    found = [[word for word in words if word in json.dumps(it)] for it in inbox.requests()]
    assert found == [["Be brief.", "0.25"], [MAIL, "0.25"]]


@pytest.mark.parametrize("kind", BATCHES)
def test_a_batch_exceeds_the_body_limit_and_a_bad_line_is_named(team, inbox, kind):
    own = team(kind)
    lines = [question(own, f"{n} " + 'é"]}\\' * 1_000) for n in range(70)]
    own.admin.call("POST", "/guardrails", {"name": own.name, "kind": "pii", "action": "block"})
    for status, bad in ((400, question(own, MAIL, guardrails=[own.name])), (413, question(own, "a" * 400_000)), (400, 7)):
        assert refusal(send(own, [*lines, bad, bad])) == (status, 71)
    assert inbox.posts == [] and own.books() == (0, 0)
    assert send(own, lines).is_success
    assert [it.get("messages") or it["contents"] for it in inbox.requests()] == [it.get("messages") or it["contents"] for it in lines]


@pytest.mark.parametrize("kind", [OpenAi, Anthropic])
def test_the_first_line_chooses_the_provider_and_conditions_bind_the_others(team, inbox, kind):
    own, other = team(kind), team(kind)
    route(own, strategy="weighted", targets=[{"model": own.name, "weight": 0}, {"model": other.name}])
    assert send(own, [question(own)]).is_success and inbox.requests()[0]["model"] == f"upstream-{other.name}"
    route(own, strategy="weighted", targets=[{"model": own.name}, {"model": other.name}])
    assert send(own, [question(own)] * 40).is_success and len({it["model"] for it in inbox.requests()}) == 1
    targets = [{"model": other.name, "fields": {"metadata.kind": ["health"]}}, {"model": own.name}]
    route(own, targets=targets, parameters={"drop": ["metadata"]})
    plain, health = question(own), question(own, metadata={"kind": "health"})
    assert refusal(send(own, [plain, health])) == refusal(send(own, [health, plain])) == (400, 2)
    assert send(own, [health]).is_success and inbox.requests()[0]["model"] == f"upstream-{other.name}"


def test_a_line_cannot_name_an_adviser_outside_its_keys_models(team, inbox):
    own = team(Anthropic)
    advised = question(own, tools=[{"type": "advisor_20260301", "name": "advisor", "model": "dear"}])
    assert refusal(send(own, [question(own), advised])) == (403, 2) and inbox.posts == []


def test_a_blocked_customer_reaches_neither_the_provider_nor_a_guardrail_service(team, inbox, scripted):
    own, service = team(), scripted(lambda it: (200, {"action": "BLOCKED" if b"rude" in it.body else "NONE"}))
    own.admin.provider(f"{own.name}-hook", service.url)
    hook = {"kind": "webhook", "action": "block", "provider": f"{own.name}-hook", "applies_to": "input"}
    own.admin.call("POST", "/guardrails", {"name": own.name, **hook})
    route(own, guardrails=[own.name])
    resell(own)
    limit(own, f"end-user:{own.name}/bob", "0 requests")
    limit(own, f"org:{own.name}", "2 requests")
    assert refusal(send(own, [question(own, user="ann"), question(own, user="bob")])) == (429, 2)
    assert service.received == []
    assert refusal(send(own, [question(own), question(own, "rude")])) == (400, 2) and inbox.posts == []
    assert send(own, [question(own)] * 2).is_success


def test_a_file_cannot_lose_its_end_user(team):
    own = team()
    route(own, parameters={"drop": ["user"]})
    assert refusal(send(own, [question(own, user="ann")])) == (400, 1)
    assert send(own, [question(own, user="ann")], {"x-quorate-end-user": "ann"}).is_success


@pytest.mark.parametrize("kind", [OpenAi, Gemini])
def test_lines_without_a_limit_get_one_that_fits_or_say_what_to_set(team, inbox, kind):
    own = team(kind, usd="0.4")
    lines = [question(own)] * 100
    for tokens in (2_048, 1_024):
        assert send(own, lines).headers[LIMIT] == str(tokens) and limits(inbox) == [tokens] * 100
    assert own.books("held")[1] > 100 * 3_072 and len(inbox.files) <= 2
    refused = send(own, lines)
    assert refused.status_code == 429 and re.search(r"1024 tokens.*set \S+okens in them", refused.text)
    assert send(own, lines, {"x-quorate-min-tokens": "50"}).is_success and limits(inbox) == [50] * 100


@pytest.mark.parametrize("url", [CHAT, "/v1/responses"])
def test_a_file_follows_a_budget_that_changes_before_its_batch(team, inbox, url):
    own = team(usd="0.4")
    line, field = (question(own), "max_tokens") if url == CHAT else ({"model": own.name, "input": "hi"}, "max_output_tokens")
    file = upload(own, file_of([line] * 100 + [line | {field: 3_000}], url))
    assert file.headers[LIMIT] == "2048" and own.books() == (0, 0)
    own.admin.call("PUT", f"/budgets/{own.usd['id']}", {"limit": "0.15"})
    inbox.refuses_batches = True
    assert start(own, file, url=url).status_code == 400
    eventually(lambda: len(inbox.files) == 1, what="the copy's deletion")
    inbox.refuses_batches = False
    assert start(own, file, url=url).headers[LIMIT] == "1024" and limits(inbox) == [1_024] * 100 + [3_000]
    own.admin.call("PUT", f"/budgets/{own.usd['id']}", {"limit": "100"})
    assert LIMIT not in start(own, file, url=url).headers and limits(inbox) == [4_096] * 100 + [3_000]


@pytest.mark.parametrize("stage, is_used", [("files", False), ("batches", False), ("batches", True)])
def test_a_copy_outlasts_a_disconnect_only_if_a_batch_uses_it(team, inbox, stage, is_used):
    own, reached, left = team(), threading.Event(), threading.Event()
    call = {"input_file_id": own.upload(["hi"]), "endpoint": CHAT, "completion_window": "24h"}
    route(own, parameters={"default": {"seed": 7}})

    def pause(method, path):
        if method == "POST" and stage in path:
            reached.set()
            left.wait(20)

    inbox.before_reply, inbox.refuses_batches = pause, not is_used
    with closing(http.client.HTTPConnection(own.url.removeprefix("http://"), timeout=20)) as connection:
        connection.request("POST", "/v1/batches", json.dumps(call), {"x-api-key": own.key["secret"]})
        assert reached.wait(20) and len(inbox.files) == 2
    eventually(lambda: len(own.admin.items(f"/requests?team={own.name}")) == 2, what="the end of the request")
    left.set()
    eventually(lambda: [it["provider_id"] for it in own.open_jobs()] == ["batch_1"] * is_used, what="the job")
    eventually(lambda: list(inbox.files) == ["file-1"] + ["file-2"] * is_used, what="the files")


@pytest.mark.parametrize("usd", ["0.05", "0.4", "100"])
def test_a_legacy_completion_keeps_its_vendors_default_limit(team, inbox, usd):
    own, url = team(usd=usd), "/v1/completions"
    line = {"model": own.name, "prompt": "hi"}
    created = start(own, upload(own, file_of([line] * 100 + [line | {"max_tokens": 50}], url)), url=url)
    assert created.is_success and limits(inbox) == [16] * 100 + [50]
    assert LIMIT not in created.headers and len(inbox.files) == 1


def test_a_tight_budget_does_not_raise_the_default_limit_of_a_single_legacy_completion(team, inbox):
    own = team(usd="0.004")
    body = {"model": own.name, "prompt": "hi"}
    response = post(own, "/v1/completions", json=body)
    assert response.is_success and inbox.call()["max_tokens"] == 16 and LIMIT not in response.headers
    response = post(own, "/v1/completions", json=body | {"max_tokens": 4_000})
    assert 16 < inbox.call()["max_tokens"] == int(response.headers[LIMIT]) < 4_000


def test_a_single_legacy_completion_needs_room_only_for_its_default_limit(team):
    own = team(usd="0.0002")
    body = {"model": own.name, "prompt": "hi"}
    assert post(own, "/v1/completions", json=body | {"max_tokens": 256}).status_code == 429
    assert post(own, "/v1/completions", json=body).is_success


def test_a_refused_upload_states_its_whole_cost_while_other_batches_run(team):
    own = team(usd="0.4")
    large = file_of([question(own, max_tokens=4_000)] * 100)
    alone = upload(own, large).json()["error"]
    assert send(own, [question(own, max_tokens=4_000)] * 10).is_success
    assert upload(own, large).json()["error"] == alone and alone["code"] == "request_exceeds_budget"


def test_a_file_of_release_0_3_gets_todays_parameters_and_limit(team, inbox):
    own = team(usd="0.4")
    file = upload(own, file_of([question(own)]))
    (stored,) = inbox.files.values()
    stored["filename"] = re.sub(r"(routes\.\w{8})\w*", r"\1", stored["filename"])
    stored["content"] = file_of([question(own, model=f"upstream-{own.name}")] * 100).replace(b"\n", b"\r\n")
    route(own, parameters={"default": {"seed": 7}})
    assert start(own, file).is_success and limits(inbox) == [2_048] * 100 and inbox.requests()[0]["seed"] == 7


def test_batches_that_start_together_share_a_budget(team):
    own = team(usd="0.8")
    file = upload(own, file_of([question(own)] * 100))
    with ThreadPoolExecutor(3) as pool:
        assert list(pool.map(lambda _: start(own, file).status_code, range(3))) == [200] * 3


def test_files_are_read_as_people_save_them(team, inbox):
    own = team()
    plain = file_of([question(own)] * 2)
    saved = b"\xef\xbb\xbf\r\n" + plain.strip().replace(b"\n", b" \r\n\t\r\n\xef\xbb\xbf")
    assert upload(own, plain).is_success and upload(own, saved).is_success
    assert post(own, "/v1/files", content=gzip.compress(form_of(plain)), headers=FORM | {"content-encoding": "gzip"}).is_success
    assert len({it["content"] for it in inbox.files.values()}) == 1
    assert refusal(upload(own, saved + b"\n{")) == (400, 5)
    assert "save the file as UTF-8" in upload(own, plain.decode().encode("utf-16")).text


def test_input_past_a_limit_is_refused_before_its_lines_are_read(team, inbox):
    own = team()
    assert refusal(upload(own, b"{}\n" * 100_001)) == (400, 100_001)
    assert post(own, "/v1/files", content=form_of(b"a" * 400_000, b"user_data"), headers=FORM).status_code == 413
    with closing(http.client.HTTPConnection(own.url.removeprefix("http://"), timeout=20)) as connection:
        connection.request("POST", "/v1/files", headers={"x-api-key": own.key["secret"], "content-length": str(2**28 + 1)})
        assert connection.getresponse().status == 413
    assert inbox.posts == []


def test_a_batch_with_full_metadata_is_created_and_listed(team, inbox):
    own, metadata = team(), {f"k{n}": "v" for n in range(16)}
    batch = own.sdk.batches.create(input_file_id=own.upload(["hi"]), endpoint=CHAT, completion_window="24h", metadata=metadata)
    assert inbox.call()["metadata"] == metadata and own.list() == [batch.id]


@pytest.mark.filterwarnings("ignore:.*experimental")
def test_geminis_sdk_sets_a_webhook_and_embeds(team, inbox):
    own, webhook = team(Gemini), {"uris": [f"{inbox.url}/done"]}
    own.sdk.create(model=own.name, src=[{"contents": "hi"}], config={"webhook_config": webhook})
    assert inbox.call()["batch"]["webhookConfig"] == webhook
    route(own, parameters={"default": {"dimensions": 256}})
    own.sdk.create_embeddings(model=own.name, src={"inlined_requests": {"contents": ["one", "two"]}})
    assert inbox.posts[-1][0] == f"/v1beta/models/upstream-{own.name}:asyncBatchEmbedContent"
    assert ['"outputDimensionality": 256' in json.dumps(it) for it in inbox.requests()] == [True, True]


@pytest.mark.parametrize("count", [300, pytest.param(3_000, marks=pytest.mark.campaign)])
def test_each_of_a_resellers_customers_has_its_line_held(team, count):
    own = team()
    resell(own)
    limit(own, f"end-user:{own.name}/*", "1 requests")
    lines = [question(own, user=f"c{n}", max_tokens=10) for n in range(count)]
    created = send(own, lines)
    assert created.is_success, created.text
    assert refusal(send(own, [question(own, user="new"), lines[-1]])) == (429, 2)


@pytest.mark.campaign
def test_more_customers_budgets_than_a_job_can_hold_are_refused_at_the_upload(team, inbox):
    own = team()
    resell(own)
    limit(own, f"end-user:{own.name}/*", "$1")
    assert "split it" in send(own, [question(own, user=f"c{n}") for n in range(4_000)]).text and inbox.posts == []


def test_limits_get_the_name_that_the_vendor_heeds(team, inbox):
    own = team(type("Together", (OpenAi,), {"vendor": "together"}), usd="0.005")
    assert send(own, [question(own, max_completion_tokens=5), question(own)]).is_success and len(inbox.files) == 1
    assert [it["max_tokens"] for it in inbox.requests()] == [5, 1_024]


def test_an_anthropic_batch_keeps_the_longer_output_of_its_beta(team, inbox):
    own = team(Anthropic)
    own.admin.model(f"{own.name}-opus", own.name, upstream_model="claude-opus-5-5", context_tokens=1_000_000)
    route(own, targets=[{"model": f"{own.name}-opus"}])
    assert send(own, [question(own, max_tokens=300_000)], {"anthropic-beta": "output-300k-2026-03-24"}).is_success
    assert limits(inbox) == [300_000] and own.books("held")[1] > 300_000


def test_an_output_guardrail_that_a_files_line_names_screens_the_results(node):
    choice = {"index": 0, "message": {"role": "assistant", "content": MAIL}, "finish_reason": "stop"}
    with Inbox() as inbox:
        own = OpenAi(node.admin, inbox.url, node.url)
        own.admin.call("POST", "/guardrails", {"name": own.name, "kind": "pii", "action": "mask", "applies_to": "output"})
        id = send(own, [question(own, guardrails=[own.name])]).json()["id"]
        result = {"custom_id": "r0", "response": {"status_code": 200, "body": {"choices": [choice]}}}
        inbox.files["file-9"] = {"id": "file-9", "purpose": "batch_output", "content": json.dumps(result).encode()}
        inbox.state = {"status": "completed", "output_file_id": "file-9"}
        assert own.results(id) == ["[EMAIL]"]


@pytest.mark.parametrize("field", ["max_completion_tokens", "n_predict"])
def test_a_second_limit_in_a_line_is_held_although_the_first_equals_the_added_one(team, inbox, field):
    own = team(usd="0.4")
    file = upload(own, file_of([question(own)] * 100))
    (stored,) = inbox.files.values()
    line = question(own, model=f"upstream-{own.name}", max_tokens=int(file.headers[LIMIT]), **{field: 4_000})
    stored["content"] = file_of([line] * 70)
    assert start(own, file).is_success and inbox.requests()[0][field] == 4_000
    assert own.books("held")[1] > 70 * 4_000, "I16: the provider may write more than is held"


def test_a_referenced_item_stays_on_its_line(team, inbox):
    own, url = team(), "/v1/responses"
    reference = {"type": "item_reference", "id": own.sdk.responses.create(model=own.name, input="hi").output[0].id}
    created = start(own, upload(own, file_of([{"model": own.name, "input": [reference]}], url)), url=url)
    assert created.is_success, created.text
    assert inbox.requests()[0]["input"] == [ITEM]


def test_full_metadata_cannot_carry_another_jobs_marker(team, inbox):
    own = team()
    own.create()
    ((field, marker),) = inbox.call()["metadata"].items()
    metadata = {f"k{n}": "v" for n in range(16)} | {field: marker}
    own.sdk.batches.create(input_file_id=own.upload(["hi"]), endpoint=CHAT, completion_window="24h", metadata=metadata)
    assert inbox.call()["metadata"][field] != marker
