"""The command line as people use it: names in place of ids, readable output, and errors that name a flag."""

import json
import re
import shlex

import pytest

from support.cluster import Cluster
from support.command import done, quorate, run, shown
from support.wait import eventually


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    single = Cluster(tmp_path_factory.mktemp("command-line"), nodes=1)
    single.admin.provider("own", single.provider.url)
    yield single
    single.discard()


def refused(cluster, code, *words, token=None):
    ended = quorate(cluster, *words, token=token)
    assert (ended.returncode, ended.stdout) == (code, ""), ended
    return ended.stderr


def test_the_help_groups_commands_and_lists_common_flags_first():
    assert "BUDGETS AND SPEND\n  budget " in run("--help").stdout
    text = run("key", "create", "-h").stdout
    places = [text.index(part) for part in ("--label", "--budget", "Restrictions:", "Cost bounds:", "--server")]
    assert places == sorted(places)


def test_a_key_is_named_by_its_label_and_its_secret_has_its_own_line(cluster):
    label = "help desk & más"
    cluster.admin.key(label=f"{label} 2")
    for words in (("create", "--label", label), ("rotate", label)):
        assert re.fullmatch(r"qk_\w{58}", secret := done(cluster, "key", *words).splitlines()[-1])
    assert secret not in refused(cluster, 2, "key", "show", secret)
    key = shown(cluster, "key", "set", label, "--tag", "support")
    assert (key["label"], key["tags"]) == (label, ["support"])
    subject = f"key:{label}/model:gpt-4o-mini"
    assert shown(cluster, "budget", "create", subject, "$5")["subject"] == f"key:{key['id']}/model:gpt-4o-mini"
    for words in (
        ("budget", "list"),
        ("budget", "explain", subject),
        ("budget", "reconcile", subject),
        ("usage", "--subject", subject),
        ("soft-budget", "set", subject, "$4/day"),
        ("soft-budget", "list"),
        ("cache", "purge", "--key", label),
        ("audit", "list", "--object", f"key:{label}"),
    ):
        text = done(cluster, *words)
        assert label in text and str(key["id"]) not in text, text
    done(cluster, "soft-budget", "delete", subject)
    assert cluster.admin.items("/soft-budgets") == shown(cluster, "requests", "list", "--budget", subject) == []
    assert f'"{label}"' in refused(cluster, 3, "key", "revoke", "Help Desk")
    numbered = cluster.admin.key(label="2027")
    assert shown(cluster, "key", "show", "2027")["id"] == numbered["id"]


def test_a_shared_label_is_ambiguous_among_the_live_keys_that_the_caller_sees(cluster):
    done(cluster, "team", "create", "own")
    own, other = cluster.admin.key(label="twin", owner={"team": "own"}), cluster.admin.key(label="twin")
    message = refused(cluster, 2, "key", "revoke", "twin")
    assert str(own["id"]) in message and str(other["id"]) in message and "team:own" in message
    assert [key["state"] for key in cluster.admin.items("/keys?search=twin")] == ["active", "active"]
    lead = cluster.admin.key(label="lead", role="team_admin", owner={"team": "own"})["secret"]
    assert json.loads(quorate(cluster, "key", "revoke", "twin", "-o", "json", token=lead).stdout)["id"] == own["id"]
    assert shown(cluster, "key", "show", "twin")["id"] == other["id"]
    assert [entry["object"] for entry in shown(cluster, "audit", "list", "--actor", "lead")] == [f"key {own['id']}"]


def test_unit_and_window_choose_among_the_budgets_of_a_subject(cluster):
    def limits():
        return [budget["limit"] for budget in cluster.admin.items("/budgets?subject=tag:many")]

    for limit in ("$500/month", "$50/day", "60 rpm", "90 requests/minute", "5M/day"):
        done(cluster, "budget", "create", "tag:many", limit)
    message = refused(cluster, 2, "budget", "set", "tag:many", "$800")
    assert "$500 per month" in message and "$50 per day" in message and "requests" not in message
    # A shell makes this of "$80/day".
    refused(cluster, 2, "budget", "set", "tag:many", "0/day")
    refused(cluster, 2, "budget", "delete", "tag:many")
    refused(cluster, 3, "budget", "set", "tag:many", "$1/week")
    assert limits() == ["500", "50", 60, 90, 5_000_000]
    for limit in ("$800/month", "70 rpm", "6M tokens"):
        done(cluster, "budget", "set", "tag:many", limit)
    done(cluster, "budget", "delete", "tag:many", "--unit", "usd", "--window", "day")
    done(cluster, "budget", "increase", "tag:many", "$1", "--for", "1h")
    assert limits() == ["801", 70, 90, 6_000_000]


def test_a_budget_leads_with_rounded_dollars(cluster):
    budget = {"subject": "tag:spent", "unit": "usd", "window": "lifetime", "limit": "25"}
    cluster.admin.call("POST", "/budgets?spent=6.4312", budget)
    for verb in ("show", "explain"):
        lines = done(cluster, "budget", verb, "tag:spent").splitlines()
        assert lines[:3] == ["tag:spent: $25 in total", "spent      $6.43", "remaining  $18.57"]
    heading, row = map(str.split, done(cluster, "usage", "--subject", "tag:spent").splitlines())
    assert (heading, row[:3]) == (["SUBJECT", "SPENT", "REMAINING", "LIMIT", "ID"], ["tag:spent", "$6.43", "$18.57"])


def test_empty_fields_are_left_out_unless_they_forbid_everything(cluster):
    cluster.admin.key(label="locked", allowed_models=[])
    assert re.search(r"(?m)^allowed_models +none$", done(cluster, "key", "show", "locked"))
    for kind, name in (("key", "locked"), ("provider", "own"), ("route", "gpt-4o-mini")):
        assert not re.search(r"(?m) -$|[\[=]|_ms", text := done(cluster, kind, "show", name)), text
    assert shown(cluster, "key", "show", "locked")["expires_at"] is None


@pytest.mark.parametrize(
    ("line", "advice"),
    [
        ("model create m --provider own", "add --input-price and --output-price and --context-tokens"),
        ("provider create p", "add --vendor or --base-url"),
        ("route create r", "add --target"),
        ("route set gpt-4o-mini --cache-scope team", "add --cache-ttl"),
        ("key create --expires someday", "correct --expires"),
        ("key create --role team_admin", "add --team"),
        ("key create --expires 2020-01-01", "correct --expires"),
        ("key create --label a --team absent", "correct --team"),
        ("provider set own --idle-timeout 0s", "correct --idle-timeout"),
        ("spend --group-by colour", "correct --group-by"),
        ("token create --ttl 90d", "correct --ttl"),
        ("cluster expire 99", "add --reason"),
    ],
)
def test_an_error_names_the_flag(cluster, line, advice):
    assert refused(cluster, 7, *shlex.split(line)).endswith(f" {advice}\n")


def test_a_push_keeps_what_its_flags_do_not_change(cluster):
    def push(*flags):
        ended = quorate(cluster, "prompt", "push", "support", *flags)
        assert ended.returncode == 0, ended.stderr
        latest = cluster.admin.get("/prompts/support/versions/latest")
        return [it["content"] for it in latest["messages"]], latest["model"], latest["defaults"], ended.stderr

    texts = {"system": "{{a}} {{b}}", "user": "Q", "assistant": "A"}
    messages = [{"role": role, "content": text} for role, text in texts.items()]
    first = {"messages": messages, "model": "gpt-4o-mini", "defaults": {"a": "1", "b": "2"}}
    cluster.admin.call("PUT", "/prompts/support", first)
    *version, notes = push("--system", r"{{ a }} \{{b}}")
    assert version == [[r"{{ a }} \{{b}}", "Q", "A"], "gpt-4o-mini", {"a": "1"}]
    assert "dropped the default of b" in notes and "kept from version 1: 2 messages" in notes
    assert push("--user", "one")[0][1:] == ["Q", "A", "one"]
    assert push("--user", "two")[0][1:] == ["Q", "A", "two"]
    assert push("--model", "-", "--default", "a=3")[1:3] == (None, {"a": "3"})
    assert push("--system", "new", "--replace") == (["new"], None, {}, "")


def test_a_single_node_is_no_warning(cluster):
    status = eventually(lambda: (ended := quorate(cluster, "cluster", "status")).returncode == 0 and ended)
    assert status.stdout.startswith("HEALTHY  1/1 ") and status.stderr == ""
    findings = json.loads(quorate(cluster, "doctor", "-o", "json").stdout)
    assert [it["state"] for it in findings if it["check"] == "tolerance"] == ["ok"]
