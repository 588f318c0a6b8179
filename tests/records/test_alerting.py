"""Alerts fire once and reach their receivers; soft budgets alert and never refuse (docs/alerts.md)."""

import json
import os
import time
from datetime import datetime, timedelta
from decimal import Decimal
from types import SimpleNamespace
from zoneinfo import ZoneInfo

import pytest
from export_receivers import Receiver, WebhookReceiver
from lone_node import (
    DAY_S,
    SNAPSHOT_OFTEN,
    avoid_midnight,
    force_snapshot,
    lone_node,
    transfer_leadership,
    zone_at_noon,
)
from record_queries import HTTP, billed, chat, pick, query, record_of, serve
from standardwebhooks import Webhook

from support.bad_machine import BadMachine
from support.command import done, quorate, run, shown
from support.provider import OwnProvider
from support.trio import Trio
from support.wait import eventually

SLACK_PATH = "/services/canary-slack-token"
SETTINGS = "[alerts]\ninterval_ms = 100\n"


class Inbox(Receiver):
    """Keeps every delivery, also one that it answers with a failure."""

    def __init__(self):
        super().__init__()
        self.deliveries = []

    def accept(self, path, headers, body):
        self.deliveries.append(SimpleNamespace(path=path, headers=dict(headers), body=body))
        return 200

    def alerts(self, of_type="alert", **fields):
        """Verifies each delivery as a signed webhook, and returns the matching alerts."""
        alerts = []
        for delivery in list(self.deliveries):
            event = Webhook(WebhookReceiver.SECRET).verify(delivery.body, delivery.headers)
            assert event["timestamp"] == event["data"]["at"]
            assert delivery.headers["webhook-id"] == event["data"]["id"]
            if event["type"] == of_type:
                alerts.append(event["data"])
        return matching(alerts, fields)

    def resolved(self, **fields):
        """Returns the ids of the alerts that the matching resolutions end."""
        return [it["details"]["alert_id"] for it in self.alerts("alert_resolved", kind="resolved", **fields)]

    def as_webhook(self):
        fields = f'name = "pager"\nkind = "webhook"\nurl = "{self.url}"\nsecret = "{WebhookReceiver.SECRET}"'
        return f"[[alerts.receivers]]\n{fields}\n"


def matching(alerts, fields):
    return [alert for alert in alerts if pick(alert, *fields) == tuple(fields.values())]


def fired(admin, **fields):
    """Returns the matching alerts, oldest first."""
    return matching(query(admin, "/alerts", limit=1_000)["items"][::-1], fields)


def wait_for_alert(admin, **fields):
    return eventually(lambda: fired(admin, **fields), what=f"an alert with {fields}")[0]


def key_with_budget(admin, limit, **fields):
    key = admin.key(budgets=[{"unit": "requests", "limit": limit, **fields}])
    return key, f"key:{key['id']}"


def send(url, key, count):
    return [chat(url, key, "chat").raise_for_status() for _ in range(count)]


def wait_for_check(admin, url):
    """Waits until the leader has checked all that this node has served, by making another alert fire."""
    key, subject = key_with_budget(admin, 1)
    send(url, key, 1)
    wait_for_alert(admin, subject=subject)


def wait_for_spend_check(admin, url):
    """The same for soft budgets and anomalies, which are checked less often."""
    key = admin.key()
    subject = f"key:{key['id']}"
    admin.call("PUT", "/soft-budgets", {"subject": subject, "unit": "requests", "window": "day", "limit": 1})
    send(url, key, 1)
    wait_for_alert(admin, subject=subject)


def wait_for_delivery(admin, inbox):
    """Waits until all earlier alerts have arrived, and returns the later one that shows it."""
    subject = f"key:{admin.key()['id']}"
    admin.call("POST", "/budgets?spent=1", {"subject": subject, "unit": "requests", "limit": 1})
    return eventually(lambda: inbox.alerts(subject=subject), what="a later alert")[0]


def thresholds(admin, subject):
    alerts = fired(admin, kind="budget_threshold", subject=subject)
    return [tuple(map(int, pick(alert["details"], "threshold_percent", "limit"))) for alert in alerts]


def wait_for_thresholds(admin, subject, *expected):
    eventually(lambda: len(thresholds(admin, subject)) >= len(expected), what=f"the thresholds {expected}")
    assert thresholds(admin, subject) == list(expected)


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    provider = OwnProvider(tmp_path_factory.mktemp("provider"), "provider")
    yield provider
    provider.process.kill()


@pytest.fixture(scope="module")
def pager():
    with Inbox() as inbox:
        yield inbox


@pytest.fixture(scope="module")
def slack():
    with Inbox() as inbox:
        yield inbox


@pytest.fixture(scope="module")
def node(tmp_path_factory, provider, pager, slack):
    settings = f"""{SETTINGS}outage_ms = 200\n{pager.as_webhook()}
[[alerts.receivers]]
name = "finance"
kind = "slack"
url = "${{env:SLACK_WEBHOOK_URL}}"
only = ["budget_forecast"]
"""
    env = {**os.environ, "SLACK_WEBHOOK_URL": slack.url + SLACK_PATH}
    with lone_node(tmp_path_factory.mktemp("alerts"), settings, env) as node:
        serve(node.admin, "chat", provider.url)
        yield node


def test_each_threshold_fires_once_also_after_a_restart_from_a_snapshot_and_again_for_a_new_limit(node, pager):
    key, subject = key_with_budget(node.admin, 5)
    budget = node.admin.budget_of(key)["id"]
    send(node.url, key, 3)
    wait_for_check(node.admin, node.url)
    assert thresholds(node.admin, subject) == []

    send(node.url, key, 1)
    details = {"budget": str(budget), "unit": "requests", "limit": "5", "spent": "4", "threshold_percent": "80"}
    assert wait_for_alert(node.admin, subject=subject)["details"] == details
    send(node.url, key, 1)
    wait_for_thresholds(node.admin, subject, (80, 5), (100, 5))

    wait_for_delivery(node.admin, pager)
    force_snapshot(node.admin)
    node.restart()
    wait_for_check(node.admin, node.url)
    assert thresholds(node.admin, subject) == [(80, 5), (100, 5)]

    done(node, "budget", "set", budget, "6 requests")
    wait_for_thresholds(node.admin, subject, (80, 5), (100, 5), (80, 6))
    done(node, "budget", "set", budget, "4 requests")
    wait_for_thresholds(node.admin, subject, (80, 5), (100, 5), (80, 6), (100, 4))
    wait_for_delivery(node.admin, pager)
    alerts = fired(node.admin, subject=subject)
    assert pager.alerts(subject=subject) == [it | {"state": "firing", "resolved_at": None} for it in alerts]
    assert [it["state"] for it in alerts] == ["firing", "resolved", "firing", "firing"]
    assert pager.resolved(subject=subject) == [alerts[1]["id"]]


def test_a_forecast_fires_for_a_budget_that_will_run_out_and_slack_gets_only_its_kinds(node, slack):
    # Between 50 % and 55 % of this day has passed.
    today = {"window": "day", "time_zone": zone_at_noon()}
    (fast, subject), (slow, other) = key_with_budget(node.admin, 3, **today), key_with_budget(node.admin, 5, **today)
    send(node.url, slow, 2)
    wait_for_check(node.admin, node.url)

    send(node.url, fast, 2)

    alert = wait_for_alert(node.admin, subject=subject)
    start = datetime.fromisoformat(node.admin.budget_of(fast)["window_start"])
    elapsed_ms = (datetime.fromisoformat(alert["at"]) - start) / timedelta(milliseconds=1)
    assert alert["kind"] == "budget_forecast" and fired(node.admin, subject=other) == []
    assert int(alert["details"]["exhausted_in_ms"]) == pytest.approx(elapsed_ms / 2, rel=0.01)

    def texts():
        return [json.loads(delivery.body)["text"] for delivery in slack.deliveries]

    eventually(lambda: f"Quorate: {alert['message']}" in texts(), what="the message in Slack")
    wanted = fired(node.admin, kind="budget_forecast") + fired(node.admin, kind="test")
    assert set(texts()) == {f"Quorate: {alert['message']}" for alert in wanted}
    last = slack.deliveries[-1]
    assert (last.path, json.loads(last.body)["mrkdwn"]) == (SLACK_PATH, False)


@pytest.mark.parametrize("name", ["retried", "never-retried"])
def test_a_provider_that_only_fails_is_reported_once_and_one_that_rejects_requests_is_not(node, providers, name):
    provider, key, rejecting = providers(), node.admin.key(), f"{name}-rejecting"
    for route in (name, rejecting):
        node.admin.provider(route, provider.url, retry={"never": [500] if name == "never-retried" else []})
        node.admin.model(route, route)
        node.admin.route(route, route)

    def call_both_and_find_outage():
        for route, status in [(rejecting, 400), (name, 500)]:
            provider.behave(error_rate=1, error_status=status)
            chat(node.url, key, route)
        return fired(node.admin, subject=f"provider:{name}")

    eventually(call_both_and_find_outage, what="an outage")
    provider.behave(error_status=400)
    assert {chat(node.url, key, rejecting).status_code for _ in range(5)} == {400}
    wait_for_check(node.admin, node.url)
    assert [alert["kind"] for alert in fired(node.admin, subject=f"provider:{name}")] == ["provider_outage"]
    assert fired(node.admin, subject=f"provider:{rejecting}") == []
    if name == "never-retried":
        provider.behave(error_rate=0)
        eventually(lambda: chat(node.url, key, name).is_success, 60, "a success")
        wait_for_alert(node.admin, subject=f"provider:{name}", state="resolved")


def test_a_rejected_credential_fires_once_and_resolves_with_a_success(node, providers):
    provider, key, subject = providers(), node.admin.key(), "provider:mistyped-0"
    serve(node.admin, "mistyped", provider.url)
    provider.behave(error_rate=1, error_status=401)
    assert chat(node.url, key, "mistyped").status_code == 502
    wait_for_alert(node.admin, subject=subject, kind="credentials_rejected", state="firing")

    provider.behave(error_rate=0)
    done(node, "provider", "set", "mistyped-0", "--credential", "corrected")
    chat(node.url, key, "mistyped").raise_for_status()
    wait_for_alert(node.admin, subject=subject, state="resolved")
    assert len(fired(node.admin, subject=subject, kind="credentials_rejected")) == 1


def test_a_failed_delivery_is_retried_with_the_same_id_and_logged_without_secrets(node, pager, slack):
    wait_for_delivery(node.admin, pager)
    pager.failures.append(500)

    alert = wait_for_delivery(node.admin, pager)

    eventually(lambda: pager.alerts(id=alert["id"]) == [alert, alert], what="a retry")
    assert shown(node, "alerts", "list", "-n", 1) == [alert] and alert["message"] in done(node, "alerts", "list")
    eventually(lambda: "cannot deliver an alert" in node.log(), what="a warning")
    slack.failures.append(500)
    test = node.admin.call("POST", "/alerts/test")
    results = [pick(it, "receiver", "delivered", "detail") for it in test.pop("deliveries")]
    assert results == [("pager", True, "the server accepted it"), ("finance", False, "status 500")]
    assert pager.alerts(kind="test") == fired(node.admin, kind="test", state="event") == [test]
    names = [{"name": "pager", "kind": "webhook"}, {"name": "finance", "kind": "slack"}]
    assert node.admin.get("/receivers") == {"items": [], "file_receivers": names}
    visible = node.log() + HTTP.get(f"{node.admin_url}/metrics").text + json.dumps(query(node.admin, "/audit"))
    assert "canary" not in visible and WebhookReceiver.SECRET.removeprefix("whsec_") not in visible


def test_a_soft_budget_counts_earlier_spend_alerts_never_refuses_and_is_audited(node, provider):
    avoid_midnight()
    provider.reset()
    node.admin.call("POST", "/teams", {"name": "search"})
    key = node.admin.key(owner={"team": "search"})
    for response in [*send(node.url, key, 4), chat(node.url, key, "absent")]:
        record_of(node.admin, response)

    soft = shown(node, "soft-budget", "set", "team:search", "5 requests/month", "-m", "a trial")
    for limit in ("$400/week", "5M/day"):
        done(node, "soft-budget", "set", "team:search", limit)

    wait_for_thresholds(node.admin, "team:search", (80, 5))
    send(node.url, key, 3)
    wait_for_thresholds(node.admin, "team:search", (80, 5), (100, 5))
    assert {alert["details"]["soft_budget"] for alert in fired(node.admin, subject="team:search")} == {str(soft["id"])}
    send(node.url, key, 1)
    used = {"requests": 8, "usd": billed(provider.entries()), "tokens": provider.billed_tokens()}
    eventually(lambda: {it["unit"]: Decimal(it["used"]) for it in shown(node, "soft-budget", "list")} == used)

    assert shown(node, "soft-budget", "set", "team:search", "10 requests/month")["id"] == soft["id"]
    wait_for_thresholds(node.admin, "team:search", (80, 5), (100, 5), (80, 10))
    done(node, "soft-budget", "delete", soft["id"])
    eventually(lambda: not fired(node.admin, subject="team:search", state="firing"), what="their resolutions")
    assert quorate(node, "soft-budget", "delete", soft["id"]).returncode == 3
    entries = query(node.admin, "/audit", object="soft-budget team:search requests")["items"][::-1]
    assert [pick(entry, "action", "reason", "before", "after") for entry in entries] == [
        ("create", "a trial", None, {"limit": "5 requests"}),
        ("update", None, {"limit": "5 requests"}, {"limit": "10 requests"}),
        ("delete", None, {"limit": "10 requests"}, None),
    ]


def test_a_soft_budget_follows_its_time_zone_and_keeps_it(node):
    key = node.admin.key(label="help-desk")
    subject = f"key:{key['id']}"
    record_of(node.admin, send(node.url, key, 1)[0])
    for zone, start in [("Asia/Kolkata", "00:00"), ("Asia/Kathmandu", "00:15"), (zone_at_noon(), "00:00")]:
        soft = shown(node, "soft-budget", "set", subject, "9M requests/day", "--time-zone", zone.lower())
        assert f"{datetime.fromisoformat(soft['window_start']).astimezone(ZoneInfo(zone)):%H:%M}" == start
        assert ("warning" in soft) == (start != "00:00")
    force_snapshot(node.admin)
    node.restart()

    done(node, "soft-budget", "set", subject, "1 requests/day")

    (soft,) = query(node.admin, "/soft-budgets", subject=subject)["items"]
    assert pick(soft, "time_zone", "subject_label", "used") == (zone, "key:help-desk", 1)
    message = f"key:help-desk has reached 100 % of its soft budget of 1 requests (day in {zone}): 1 requests spent"
    assert wait_for_alert(node.admin, subject=subject)["message"] == message


def test_bad_requests_are_refused_and_name_their_field(node):
    valid, before = {"subject": "tag:a", "unit": "usd", "window": "month", "limit": "1"}, query(node.admin, "/audit")

    for field, values in {
        "subject": ["nobody", "end-user:acme/ann", "credential:chat-0/1"],
        "unit": ["permits"],
        "window": ["minute"],
        "limit": ["0", "-1", "much"],
        "time_zone": ["Europe/Atlantis"],
    }.items():
        for value in values:
            response = node.admin.http.put("/soft-budgets", json={**valid, field: value})
            assert response.status_code == 400 and field in response.json()["error"]["message"], response.text
    for subject, limit, said in [
        ("team:absent", "$1/day", "absent"),
        ("tag:a", "60 rpm", "rate"),
        ("tag:a", "$1", "window"),
    ]:
        ended = quorate(node, "soft-budget", "set", subject, limit)
        assert ended.returncode != 0 and said in ended.stderr, ended.stderr
    for parameter in ("limit=0", "limit=1001", "kind=test"):
        response = node.admin.http.get(f"/alerts?{parameter}")
        assert response.status_code == 400 and parameter.split("=")[0] in response.text

    assert query(node.admin, "/audit") == before
    client = node.admin.key()["secret"]
    assert [quorate(node, "alerts", verb, token=client).returncode for verb in ("list", "test")] == [4, 4]


def test_bad_settings_are_all_named_without_their_secrets(tmp_path):
    file = tmp_path / "node.toml"
    file.write_text("""[alerts]
interval_ms = 99
repeat_ms = 999
thresholds = [0]
anomaly_min_usd = "much"
receivers = [
  { name = "a", kind = "webhook", url = "http://127.0.0.1/canary" },
  { name = "b", kind = "slack", url = "ftp://127.0.0.1/canary" },
  { name = "c", kind = "slack", url = "http://127.0.0.1/canary", secret = "canary" },
  { name = "d", kind = "slack", url = "http://127.0.0.1/canary", only = ["budget"] },
  { name = "e", kind = "slack", url = "http://127.0.0.1/canary" },
  { name = "e", kind = "slack", url = "http://127.0.0.1/canary" },
]
""")

    ended = run("config", "validate", file)

    fields = ["interval_ms", "repeat_ms", "thresholds", "anomaly_min_usd"]
    fields += [f"receivers.{field}" for field in ("a.secret", "b.url", "c.secret", "d.only", "e.name")]
    assert ended.returncode != 0 and [field for field in fields if f"alerts.{field}" not in ended.stderr] == []
    assert "canary" not in ended.stdout + ended.stderr


@pytest.mark.campaign
def test_below_level_3_the_commands_and_the_log_say_what_is_needed(tmp_path, pager):
    with lone_node(tmp_path, SETTINGS + pager.as_webhook(), {**os.environ, "QUORATE_LEVELS": "1-2"}) as node:
        budget = shown(node, "budget", "create", "tag:a", "$1/day")["id"]

        for words in [
            ("alerts", "list"),
            ("alerts", "test"),
            ("soft-budget", "list"),
            ("soft-budget", "set", "tag:a", "$1/day"),
            ("budget", "increase", budget, "$1"),
        ]:
            ended = quorate(node, *words)
            assert ended.returncode != 0 and "upgrade finalize" in ended.stderr, (words, ended.stderr)
        eventually(lambda: "no alert fires before" in node.log(), what="a warning")


@pytest.mark.campaign
def test_a_day_of_three_times_the_usual_spend_is_an_anomaly_once_a_day(tmp_path, provider):
    machine, to_noon_s = BadMachine(tmp_path / "machine"), DAY_S // 2 - int(time.time()) % DAY_S
    machine.suffers(clock_ms=to_noon_s * 1_000)
    with lone_node(tmp_path, SETTINGS + 'anomaly_min_usd = "0.000000001"', machine.env) as node:
        admin = node.admin
        serve(admin, "chat", provider.url)
        # Requests on each day. Of the teams that jump, `new` has too few earlier days.
        requests = {"spiky": [1, 1, 1, 3, 5], "near": [2, 2, 2, 5, 0], "new": [0, 1, 1, 4, 0]}
        keys = {
            team: admin.key(owner={"team": admin.call("POST", "/teams", {"name": team})["name"]}) for team in requests
        }

        subjects = []
        for day in range(5):
            machine.suffers(clock_ms=(to_noon_s + day * DAY_S) * 1_000)
            for team, counts in requests.items():
                for response in send(node.url, keys[team], counts[day]):
                    price = Decimal(record_of(admin, response)["cost_usd"])
            wait_for_spend_check(admin, node.url)
            subjects.append([it["subject"] for it in fired(admin, kind="spend_anomaly") if it["subject"] != "cluster"])

        assert subjects == [[], [], [], ["team:spiky"], ["team:spiky"] * 2]
        details = fired(admin, kind="spend_anomaly", subject="team:spiky")[0]["details"]
        assert Decimal(details["spent"]) == 3 * price
        assert Decimal(details["usual"]) == pytest.approx(price, abs=Decimal("3e-9"))


@pytest.fixture
def watched(tmp_path, provider):
    """Three nodes, and the webhook that all of them have."""
    trio = Trio(tmp_path, provider)
    with Inbox() as inbox:
        for file in trio.files:
            file.objects = f"{SETTINGS}outage_ms = 3000\n{inbox.as_webhook()}"
            file.cluster.update(SNAPSHOT_OFTEN)
        try:
            yield trio.begin(), inbox
        finally:
            trio.end()


@pytest.mark.campaign
def test_an_alert_fires_once_whichever_node_leads_and_a_new_leader_delivers_it(watched):
    trio, inbox = watched

    def leader():
        file = trio.leader()
        return trio.admin_of(file), f"http://{file.client}"

    admin, url = leader()
    key, subject = key_with_budget(admin, 5)
    send(url, key, 4)
    wait_for_thresholds(admin, subject, (80, 5))
    wait_for_delivery(admin, inbox)
    transfer_leadership(trio)
    wait_for_check(*leader())
    wait_for_delivery(leader()[0], inbox)

    inbox.stop()
    send(url, key, 1)
    wait_for_thresholds(admin, subject, (80, 5), (100, 5))
    trio.kill(killed := trio.leader())
    inbox.start()
    wait_for_check(*leader())
    wait_for_delivery(leader()[0], inbox)

    trio.start(killed)
    for file in trio.files:
        force_snapshot(trio.admin_of(file))
    trio.kill(*trio.files)
    for file in trio.files:
        trio.start(file, "/livez")
    for file in trio.files:
        file.wait_for(trio.running[file], "/readyz")
    wait_for_check(*leader())
    wait_for_delivery(leader()[0], inbox)

    assert [thresholds(trio.admin_of(file), subject) for file in trio.files] == [[(80, 5), (100, 5)]] * 3
    assert inbox.alerts(subject=subject) == fired(leader()[0], subject=subject)

    admin = leader()[0]
    admin.call("PUT", f"/budgets/{admin.budget_of(key)['id']}", {"limit": 100})
    wait_for_delivery(admin, inbox)
    wait_for_delivery(admin, inbox)
    transfer_leadership(trio)
    wait_for_delivery(leader()[0], inbox)
    assert inbox.resolved(subject=subject) == [it["id"] for it in fired(admin, subject=subject)]


@pytest.mark.campaign
def test_a_dead_node_and_a_lost_quorum_are_reported_but_a_drained_node_is_not(watched):
    trio, inbox = watched
    leader = trio.leader()
    admin, (drained, dead) = trio.admin_of(leader), (file for file in trio.files if file is not leader)
    ids = {file: trio.admin_of(file).status()["node"] for file in trio.files}

    def silence_ms(file):
        return next(member["silent_ms"] for member in admin.status()["members"] if member["node"] == ids[file])

    trio.done("node", "drain", ids[drained], "--yes", at=leader)
    trio.kill(drained)
    eventually(lambda: silence_ms(drained) > 3_000, what="a silence beyond outage_ms")
    wait_for_check(admin, f"http://{leader.client}")
    assert fired(admin, kind="node_unreachable") == []
    trio.start(drained, "/livez")
    eventually(lambda: silence_ms(drained) < 1_000, what="the drained node's return")
    eventually(lambda: trio.quorate("node", "undrain", ids[drained], "--yes", at=leader).returncode == 0, 60)
    drained.wait_for(trio.running[drained], "/readyz")

    trio.kill(dead)
    eventually(lambda: inbox.alerts(kind="node_unreachable"), what="an unreachable node")
    wait_for_check(admin, f"http://{leader.client}")
    assert [alert["subject"] for alert in fired(admin, kind="node_unreachable")] == [f"node:{ids[dead]}"]
    assert inbox.alerts(kind="no_quorum") == []

    trio.kill(drained)
    eventually(lambda: inbox.alerts(kind="no_quorum"), what="a lost quorum")
    trio.start(dead)
    wait_for_delivery(trio.admin_of(trio.leader()), inbox)
    assert len(inbox.alerts(kind="no_quorum", subject=f"node:{ids[leader]}")) == 1
    assert fired(admin, kind="no_quorum") == []
    for kind, file in [("no_quorum", leader), ("node_unreachable", dead)]:
        alert = inbox.alerts(kind=kind, subject=f"node:{ids[file]}")[0]
        eventually(lambda alert=alert: inbox.resolved().count(alert["id"]) == 1, what=f"the end of {kind}")
