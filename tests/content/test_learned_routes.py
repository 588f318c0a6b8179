"""Learned routes on three nodes: training, conversations, samples, feedback and pacing."""

import json
from decimal import Decimal

import pytest

from content_clients import APIS, CARD, Model, ask, chat, content, create, post, record_of, unique
from support.cluster import Cluster
from support.command import done, quorate, shown
from support.wait import eventually

EASY, HARD = "Please greet my friend", "Please prove this lemma"
CALL = {"id": "call_1", "type": "function", "function": {"name": "send", "arguments": "{}"}}
TOOLS = [{"type": "function", "function": {"name": "send", "parameters": {"type": "object"}}}]


def grade(case):
    return json.dumps([0 if reply == "wrong" else 10 for reply in json.loads(case)["replies"]])


class Route:
    """A learned route whose targets reply with their own names. Each call costs 20 or 200 millionths of a dollar."""

    def __init__(self, cluster, name):
        self.cluster, self.admin, self.name, self.names = cluster, cluster.admin, unique(name), {}
        self.cheap, self.strong, self.judge = Model(lambda _: "cheap"), Model(lambda _: "strong"), Model(grade)
        for role, rate in (("cheap", 1), ("strong", 10), ("judge", 1)):
            name = self.names[role] = unique(role)
            self.admin.provider(name, getattr(self, role).url)
            price = {"input": rate, "cached_input": rate / 20, "output": 2 * rate}
            self.admin.model(name, name, price=price, region="eu", zero_retention=True)
        self.path = "/learned-routes/" + self.name.replace("/", "%2F")
        self.admin.route(self.names["judge"], self.names["judge"])
        self.set()
        self.key = self.admin.key()

    def set(self, **fields):
        spec = {"strategy": "learned", "targets": [{"model": self.names[it]} for it in ("cheap", "strong")], **fields}
        self.admin.made_known(self.admin.call("PUT", f"/routes/{self.name}", spec))

    def sample(self, limit="1", **fields):
        self.budget = self.admin.call(
            "POST", "/budgets", {"subject": f"learning:{self.name}", "unit": "usd", "limit": limit}
        )
        self.set(learning={"judge_route": self.names["judge"], "sample_rate": 1}, **fields)

    def examples(self, easy=EASY, count=400):
        prompts = [(EASY, HARD)[number % 2] for number in range(count)]
        lines = ({"prompt": it, "scores": {self.names["cheap"]: it == easy, self.names["strong"]: 1}} for it in prompts)
        return "\n".join(map(json.dumps, lines))

    def train(self, **options):
        return self.admin.made_known(
            self.admin.call("POST", f"{self.path}/train", {"examples": self.examples(**options)})
        )

    def change_model(self, role, *flags):
        self.admin.made_known(done(self.cluster, "model", "set", self.names[role], *flags))

    def chat(self, text=EASY, node=0, key=None, **fields):
        return chat(self.cluster.nodes[node], key or self.key, self.name, text, **fields)

    def outcome(self, *words, **fields):
        response = self.chat(*words, **fields)
        return content(response), record_of(self.admin, response.headers)["routing_reason"]

    def wait_for_alert(self, kind):
        expected = {"kind": kind, "subject": f"learning:{self.name}"}.items()
        eventually(lambda: any(expected <= alert.items() for alert in self.admin.items("/alerts")), 60, kind)

    def report(self, **totals):
        """Returns the report, once it has these totals."""

        def reached():
            report = self.admin.get(self.path)
            return totals.items() <= report["totals"].items() and report

        return eventually(reached, what=f"the totals {totals}")


@pytest.fixture(scope="module")
def three(tmp_path_factory):
    config = tmp_path_factory.mktemp("learned") / "alerts.toml"
    config.write_text("[alerts]\ninterval_ms = 200\n")
    cluster = Cluster(config.parent, config=config)
    yield cluster
    cluster.discard()


@pytest.fixture
def route(three, request):
    route = Route(three, getattr(request, "param", "Auto [EU]/v"))
    yield route
    for model in (route.cheap, route.strong, route.judge):
        model.stop()


def micro_usd(report, *names):
    return [Decimal(report["totals"][f"{name}_usd"]) * 10**6 for name in names]


def test_a_file_trains_every_node_and_a_rollback_undoes_it(route, tmp_path):
    file, good = tmp_path / "examples.jsonl", route.examples()
    for text, problem in [
        (good + "\n{", "line 401"),
        (route.examples(count=20), "too few examples"),
        (route.examples(easy=None), "no variation"),
    ]:
        file.write_text(text)
        refused = quorate(route.cluster, "route", "train", route.name, "--examples", file)
        assert refused.returncode != 0 and problem in refused.stderr, refused.stderr
    assert route.report()["examples"] == 0 and route.outcome() == ("strong", "no_evidence")

    file.write_text(good, encoding="utf-16", newline="\r\n")
    route.admin.made_known(shown(route.cluster, "route", "train", route.name, "--examples", file))
    for node in range(3):
        assert [route.outcome(it, node) for it in (EASY, HARD)] == [("cheap", "predicted"), ("strong", "predicted")]
    assert micro_usd(route.report(requests=7), "cost", "saved") == [860, 540]

    assert route.train(easy=HARD)["examples"] == 400 and content(route.chat()) == "strong"
    report = route.admin.made_known(shown(route.cluster, "route", "rollback", route.name))
    assert (report["version"], report["pinned"], content(route.chat())) == (1, True, "cheap")
    actions = [it["action"] for it in route.admin.items("/audit") if it["object"] == f"route {route.name}"]
    assert actions.count("train") == 2 and "roll back" in actions


def test_a_target_that_fails_or_is_not_allowed_gives_way_to_the_best(route):
    route.train()
    image = [{"type": "text", "text": EASY}, {"type": "image_url", "image_url": {"url": "https://a.example/a.png"}}]
    assert (
        route.outcome(messages=[{"role": "user", "content": image}, {"role": "user", "content": EASY}])[1] == "not_text"
    )
    route.change_model("cheap", "--region", "us")
    assert route.outcome(provider={"region": "eu"}) == ("strong", "fallback")
    assert route.outcome() == ("cheap", "predicted")
    route.cheap.script = lambda _: (500, {})
    assert route.outcome() == ("strong", "fallback")


def test_a_changed_model_retreats_and_a_reused_name_starts_afresh(route):
    route.train()
    route.change_model("cheap", "--upstream-model", "another")
    assert route.outcome() == ("strong", "retreat")
    assert "other targets" in quorate(route.cluster, "route", "rollback", route.name).stderr
    route.wait_for_alert("route_retreated")
    route.admin.call("DELETE", f"/routes/{route.name}")
    route.set()
    assert route.report()["versions"] == [] and route.outcome() == ("strong", "no_evidence")


def test_shadow_mode_keeps_the_strategy_and_reports_the_saving(route):
    route.set(
        strategy="ordered",
        targets=[{"model": route.names[it]} for it in ("strong", "cheap")],
        learning={"shadow": True},
    )
    route.train()
    record = record_of(route.admin, route.chat().headers)
    assert [record["model"], record["routing_choice"]] == [route.names["strong"], route.names["cheap"]]
    assert micro_usd(route.report(requests=1), "saved", "shadow_saved") == [0, 180]


def test_a_conversation_moves_only_for_quality_or_when_that_pays(route):
    def second_turn(first, second, reply):
        turns = [("system", unique("prompt")), ("user", first), ("assistant", reply), ("user", second)]
        messages = [{"role": role, "content": text} for role, text in turns]
        route.chat(messages=messages[:2])
        return route.outcome(messages=messages)

    route.train()
    new_task = f"{EASY} " * 4
    assert second_turn(HARD, new_task, "short") == ("cheap", "predicted")
    assert second_turn(HARD, new_task, "long " * 20_000) == ("strong", "conversation")
    assert second_turn(EASY, HARD, "long " * 20_000) == ("strong", "predicted")
    assert [second_turn(it, "Yes, go ahead.", "Shall I?")[0] for it in (EASY, HARD)] == ["cheap", "strong"]


def test_a_turn_with_other_instructions_or_another_history_is_not_expected_in_the_cache(route):
    def has_measured_hits(second_system, history, session):
        """The provider reports no cached tokens."""
        session = {"x-quorate-session": unique("session")} if session else {}
        route.admin.call("DELETE", f"/routes/{route.name}")
        route.set()
        system = unique("document") + " text" * 2_000
        later = [("system", system + second_system), *history, ("user", HARD)]
        for turns in ([("system", system), ("user", f"{HARD} (with a hint)")], later):
            body = {"model": route.name, "messages": [{"role": role, "content": text} for role, text in turns]}
            content(post(route.cluster.nodes[0], route.key, "/v1/chat/completions", body, session))
        return any(it["cache_hit_rate"] is not None for it in route.report(requests=2)["targets"])

    route.strong.prompt_tokens = 2_500
    history = [("user", HARD), ("assistant", "Done.")]
    cases = ("more", history), ("", [("user", "An example"), ("assistant", "Done."), *history]), ("", history)
    assert [has_measured_hits(*it, session) for session in (True, False) for it in cases] == [False, False, True] * 2


def test_the_task_is_found_in_the_system_prompt_of_every_api_and_other_traffic_is_unfamiliar(route):
    lines = [json.loads(it) for it in route.examples().splitlines()]
    examples = "\n".join(
        json.dumps(it | {"system": it["prompt"], "prompt": f"It is about item {n}."}) for n, it in enumerate(lines)
    )
    route.admin.made_known(route.admin.call("POST", f"{route.path}/train", {"examples": examples}))
    node, question = route.cluster.nodes[0], {"role": "user", "content": "It is about item 999."}
    bodies = {
        "/v1/chat/completions": lambda task: {"messages": [{"role": "developer", "content": task}, question]},
        "/v1/messages": lambda task: {
            "system": [{"type": "text", "text": task}],
            "messages": [question],
            "max_tokens": 9,
        },
        "/v1/responses": lambda task: {"instructions": task, "input": question["content"], "store": False},
    }

    def models(path):
        responses = (post(node, route.key, path, {"model": route.name, **bodies[path](it)}) for it in (EASY, HARD))
        return [it.headers["x-quorate-model"] for it in responses]

    # The node first has to see that both system prompts recur.
    for path in [*bodies] * 2:
        models(path)
    assert [models(path) for path in bodies] == [[route.names["cheap"], route.names["strong"]]] * 3
    for number in range(10):
        assert route.outcome(f"Wie viele Äpfel hat Bauer Nummer {number}?") == ("strong", "unfamiliar")
    report = route.report(requests=28)
    assert report["totals"]["unfamiliar_requests"] >= 10
    assert "cannot learn them" in report["warnings"][1] and "confidence" not in report["summary"]


def test_a_control_group_stays_on_the_best_target_and_bounds_the_saving(route):
    route.train()
    chosen = []
    while route.report(requests=len(chosen))["totals"]["saved_low_usd"] is None and len(chosen) < 2_000:
        chosen += [content(route.chat(node=number % 3)) for number in range(150)]
    totals = route.report()["totals"]
    assert [totals["routed_conversations"], totals["control_conversations"]] == [
        chosen.count(it) for it in ("cheap", "strong")
    ]
    low, saved, high = micro_usd(route.report(), "saved_low", "saved", "saved_high")
    assert low <= saved == 180 * chosen.count("cheap") <= high and len(chosen) > 150
    assert f"with {chosen.count('strong')} at {route.names['strong']}" in done(
        route.cluster, "route", "report", route.name
    )


def test_a_tool_loop_stays_on_its_target_on_every_node_although_the_router_changes(route):
    route.train()
    assert content(route.chat(tools=TOOLS)) == "cheap"
    # A node commits its totals long after it has sent its gossip.
    route.report(requests=1)
    route.train(easy=HARD)
    result = {"role": "tool", "tool_call_id": "call_1", "content": "done"}
    messages = [{"role": "user", "content": EASY}, {"role": "assistant", "tool_calls": [CALL]}, result]
    assert {route.outcome(node=node, messages=messages, tools=TOOLS) for node in (2, 1, 0)} == {
        ("cheap", "conversation")
    }
    assert content(route.chat(key=route.admin.key(), messages=messages, tools=TOOLS)) == "strong"


def test_consistent_spreads_conversations_and_keeps_each_on_one_target(route):
    route.set(strategy="consistent")

    def target(number, turn):
        later = [("assistant", "yes"), ("user", "more")] * turn
        turns = [("system", "the same " * 500), ("user", f"question {number}"), *later]
        return content(route.chat(node=turn, messages=[{"role": role, "content": text} for role, text in turns]))

    assert {tuple(target(number, turn) for turn in range(3)) for number in range(24)} == {
        ("cheap",) * 3,
        ("strong",) * 3,
    }


# Gemini's SDK refuses spaces and brackets in a name.
@pytest.mark.parametrize("route", ["auto"], indirect=True)
def test_samples_of_every_api_reach_the_judge_and_only_their_own_budget_pays(route):
    route.sample()
    key = route.admin.key(budgets=[{"unit": "usd", "limit": "100"}])
    route.cheap.reply = lambda _: {"to": "Ann"}
    for api in APIS:
        for stream in (False, True):
            assert ask(api, route.cluster.nodes[1], key, route.name, EASY, stream).text == "strong"
    report = route.report(samples=8)
    for received in route.judge.received:
        case = json.loads(received.json()["messages"][-1]["content"])
        assert case["conversation"] == [{"role": "user", "content": EASY}]
        assert sorted(it.replace(" ", "") for it in case["replies"]) == ['Toolcall:send{"to":"Ann"}', "strong"]
    assert len(route.strong.received) == 8 and micro_usd(report, "learning_cost", "net_saved") == [320, -320]
    budgets = route.budget, route.admin.budget_of(key)
    eventually(lambda: [Decimal(route.admin.explain(it)["used"]) * 10**6 for it in budgets] == [320, 1600])


def test_samples_obey_guardrails(route):
    cards = create(route.admin, "/guardrails", kind="pii", action="pseudonymize")
    word = create(route.admin, "/guardrails", kind="words", words=["zebra"], action="mask", applies_to="output")
    route.sample(guardrails=[cards, word])
    route.cheap.reply = route.strong.reply = lambda text: f"zebra {text}"
    assert CARD in content(route.chat(f"Charge {CARD}"))
    route.report(samples=1)
    for sent in map(json.dumps, (route.cheap.sent(), route.judge.sent())):
        assert "Charge [CARD" in sent and CARD not in sent and "zebra" not in sent


def test_requests_that_must_not_be_copied_are_not_sampled(route):
    route.set(learning={"judge_route": route.names["judge"], "sample_rate": 1})
    content(route.chat("without a budget"))
    assert "no budget" in route.report()["warnings"][0]
    route.sample()
    route.change_model("judge", "--region", "us")
    for fields in (
        {"key": route.admin.key(zero_retention=True)},
        {"provider": {"zdr": True}},
        {"key": route.admin.key(region="eu")},
        {"provider": {"ignore": [route.names["cheap"]]}},
        {"enable_code_interpreter": True},
    ):
        content(route.chat("private", **fields))
        content(route.chat("private", **fields))
    route.chat()
    report = route.report(requests=12, samples=1, failed_samples=0)
    assert [len(it.received) for it in (route.cheap, route.judge)] == [1, 1]
    assert (
        report["checked_share"] == pytest.approx(1 / 11)
        and "91% of recent requests is not checked" in report["warnings"][0]
    )


def test_a_failed_judge_and_a_spent_budget_teach_nothing(route):
    route.sample()
    route.judge.reply = lambda _: "Both are fine."
    route.chat()
    assert "no list of scores" in route.report(failed_samples=1)["totals"]["last_failure"]
    route.admin.call("DELETE", f"/budgets/{route.budget['id']}")
    route.sample(limit="0.000001")
    assert content(route.chat()) == "strong"
    report = route.report(failed_samples=2)
    assert report["examples"] == 0 and len(route.cheap.received) == 1
    assert report["checked_share"] == 0 and "a budget has no room for a sample" in report["warnings"][0]


def test_feedback_through_any_node_counts_once_three_clients_give_it(route):
    def counted(total):
        eventually(lambda: route.report()["ratings"] == total, what=f"{total} ratings")
        return route.admin.call("POST", f"{route.path}/train", {})["versions"][0]["ratings"]

    def rate(key, count, sender=None):
        for number in range(count):
            body = {"request_id": route.chat(key=key).headers["x-request-id"], "score": number % 2}
            assert [
                post(node, sender or key, "/v1/feedback", body).status_code for node in route.cluster.nodes[1:]
            ] == [202] * 2

    route.train()
    rate(route.key, 2, sender=route.admin.key())
    rate(route.key, 10)
    assert counted(10) == 0
    for _ in range(2):
        rate(route.admin.key(), 2)
    assert counted(14) == 6


def test_a_budget_ahead_of_its_calendar_lowers_only_its_own_floor(route):
    route.set(learning={"pacing_quality_min": 0.3}, cache={"ttl_ms": 60_000, "scope": "team"})
    route.train()
    owner = {"team": create(route.admin, "/teams")}
    budget = {"unit": "usd", "limit": "100", "window": "month"}
    key = route.admin.key(owner=owner, budgets=[budget])
    subject = f"key:{key['id']}"
    assert route.outcome(HARD, key=key, seed=1) == ("strong", "predicted")
    # This is ahead on any day, because pacing keeps a reserve.
    route.admin.made_known(
        route.admin.call("POST", "/apply", {"budgets": [{"subject": subject, **budget}], "spent": {subject: "99"}})
    )
    assert route.outcome(HARD, key=key) == ("cheap", "pacing")
    assert route.outcome(HARD, key=route.admin.key(owner=owner)) == ("strong", "predicted")
    assert micro_usd(route.report(requests=3, paced_requests=1), "paced_saved") == [180]


def test_samples_that_keep_failing_are_reported(route):
    route.sample()
    route.judge.reply = lambda _: ""
    for _ in range(20):
        route.chat(store=True)
    assert "no list of scores" in route.report(failed_samples=20)["warnings"][0]
    assert [it.sent()["store"] for it in (route.strong, route.cheap)] == [True, False]
    route.wait_for_alert("samples_failing")
