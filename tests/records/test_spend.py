"""Spend reports equal the records and the provider's bill, however they are grouped (docs/records.md)."""

import csv
import io
import json
from collections import defaultdict
from datetime import datetime, timedelta
from decimal import Decimal
from types import SimpleNamespace

import pytest
from record_queries import billed, chat, cost, pick, post, query, record_of, records, serve

from support.command import done, quorate, shown

AMOUNTS = ("input_tokens", "output_tokens", "total_tokens", "cost_usd")
FROM_TOTALS = ["key", "user", "team", "organisation", "tag", "operation", "route", "provider", "model"]
FROM_RECORDS = "end_user session property.stage api status status_class error failed kind node request_id".split()
TEXTS = ["=1+1", "+1", "-1", "@SUM(A1)", 'a, "quoted" text']


@pytest.fixture(scope="module")
def traffic(cluster):
    """Requests of three keys on all nodes, with their records and the bill. The tests only read them."""
    admin, urls = cluster.admin, [node.client_url for node in cluster.nodes]
    admin.call("POST", "/organisations", {"name": "acme"})
    admin.call("POST", "/teams", {"name": "search", "organisation": "acme"})
    for path, name in [("/teams", "ads"), ("/teams", "idle"), ("/users", "ann")]:
        admin.call("POST", path, {"name": name})
    keys = [
        admin.key(owner={"team": "search", "user": "ann"}, tags=["blue", "green"]),
        admin.key(owner={"team": "ads"}, tags=["blue"]),
        admin.key(),
    ]
    routes = [serve(admin, name, cluster.provider.url) for name in ("small", "large")]
    sent = []
    for number, text in enumerate(TEXTS * 2):
        labels = {"x-quorate-session": f"s{number % 4}", "x-quorate-property-stage": text}
        fields = {"max_tokens": number + 1, "stream": number % 4 == 0, "user": f"u{number % 2}"}
        sent.append(chat(urls[number % 3], keys[number // 4], routes[number % 2], labels, **fields).raise_for_status())
    sent.append(post(urls[1], keys[0], "/v1/responses", {"model": "small", "input": "hi"}).raise_for_status())
    sent.append(post(urls[2], keys[1], "/v1/embeddings", {"model": "small", "input": "hi"}).raise_for_status())
    sent += [chat(urls[0], keys[0], "absent"), chat(urls[1], {"secret": "wrong"}, "small")]
    for response in sent:
        record_of(admin, response)
    return SimpleNamespace(keys=keys, records=records(admin), bill=cluster.provider.entries())


def values_of(record, field):
    """Returns the groups that a record is in."""
    if field == "tag":
        return record["tags"] or [None]
    derived = {
        "property.stage": record["properties"].get("stage"),
        "status_class": f"{record['status'] // 100}xx",
        "failed": "true" if record["error"] else "false",
    }
    return [{**record, **derived}[field]]


def amounts(item):
    return (item["requests"], item["errors"], *(Decimal(item[name]) for name in AMOUNTS))


def summed(group):
    errors = sum(record["error"] is not None for record in group)
    return (len(group), errors, *(sum(Decimal(record[name]) for record in group) for name in AMOUNTS))


def assert_groups(report, all_records, field, groups_of):
    groups = defaultdict(list)
    for record in all_records:
        for group in groups_of(record):
            groups[group].append(record)
    assert len(report["items"]) == len(groups)
    assert {field(item): amounts(item) for item in report["items"]} == {
        name: summed(group) for name, group in groups.items()
    }
    assert amounts(report["total"]) == summed(all_records)


def rows_of(text):
    return list(csv.DictReader(io.StringIO(text)))


def test_every_node_reports_the_providers_bill(cluster, traffic):
    for node in cluster.nodes:
        report = query(node.admin, "/spend")

        assert pick(report, "source", "partial", "missing_nodes") == ("totals", False, [])
        assert cost(report["total"]) == billed(traffic.bill)
        assert report["total"]["requests"] - report["total"]["errors"] == len(traffic.bill)


@pytest.mark.parametrize("field", FROM_TOTALS + FROM_RECORDS)
def test_each_group_is_the_sum_of_its_records(cluster, traffic, field):
    report = query(cluster.admin, "/spend", group_by=field)

    assert report["source"] == ("totals" if field in FROM_TOTALS else "records")
    assert_groups(report, traffic.records, lambda item: item[field], lambda record: values_of(record, field))


@pytest.mark.parametrize(("filters", "source"), [({}, "totals"), ({"kind": "request"}, "records")])
def test_a_report_groups_by_eight_fields(cluster, traffic, filters, source):
    fields = [field for field in FROM_TOTALS if field != "tag"]

    report = query(cluster.admin, "/spend", group_by=",".join(fields), **filters)

    assert report["source"] == source
    assert_groups(report, traffic.records, lambda item: pick(item, *fields), lambda record: [pick(record, *fields)])


@pytest.mark.parametrize("filters", [{}, {"kind": "request"}], ids=["totals", "records"])
@pytest.mark.parametrize("interval", ["hour", "day", "week", "month"])
def test_an_interval_groups_by_when_requests_ended(cluster, traffic, interval, filters):
    def start(record):
        hour = datetime.fromisoformat(record["ended_at"]).replace(minute=0, second=0, microsecond=0)
        day = hour.replace(hour=0)
        return [
            {"hour": hour, "day": day, "week": day - timedelta(day.weekday()), "month": day.replace(day=1)}[interval]
        ]

    report = query(cluster.admin, "/spend", interval=interval, **filters)

    assert_groups(report, traffic.records, lambda item: datetime.fromisoformat(item["start"]), start)


@pytest.mark.parametrize(
    ("field", "values"),
    [("team", ["ads"]), ("tag", ["blue", "green"]), ("model", ["large-0"]), ("session", ["s1", "s2"])],
)
def test_a_filter_counts_each_matching_request_once(cluster, traffic, field, values):
    matching = [record for record in traffic.records if set(values) & set(values_of(record, field))]

    assert matching and amounts(query(cluster.admin, "/spend", **{field: values})["total"]) == summed(matching)


def test_a_range_of_totals_is_widened_and_a_date_includes_its_day(cluster, traffic):
    first, last = traffic.records[-1]["ended_at"], traffic.records[0]["ended_at"]

    for start, end in [(first, last), (first[:10], last[:10]), ("400d", last[:10])]:
        report = query(cluster.admin, "/spend", **{"from": start, "to": end})
        assert cost(report["total"]) == billed(traffic.bill)
        assert report["from"].endswith(":00:00Z") and report["to"].endswith(":00:00Z")
    assert query(cluster.admin, "/spend", to="3d")["total"]["requests"] == 0


def test_pages_of_a_report_have_each_row_once(cluster, traffic):
    whole, items, cursor = query(cluster.admin, "/spend", group_by="request_id"), [], ""
    for node in cluster.nodes:
        page = query(node.admin, "/spend", group_by="request_id", limit=len(traffic.records) // 3 + 1, cursor=cursor)
        items, cursor = items + page["items"], page["next_cursor"]
        assert page["total"] == whole["total"]

    assert (items, cursor) == (whole["items"], None)


def test_csv_has_the_reports_rows_and_no_formula(cluster, traffic):
    rows = rows_of(done(cluster, "spend", "--group-by", "property.stage", "--format", "csv"))

    escaped = {text: text if text[0] == "a" else f"'{text}" for text in TEXTS} | {None: ""}
    items = query(cluster.admin, "/spend", group_by="property.stage")["items"]
    assert {row["property.stage"] for row in rows} == set(escaped.values())
    assert rows == [
        {**{name: str(value) for name, value in item.items()}, "property.stage": escaped[item["property.stage"]]}
        for item in items
    ]


def test_focus_has_the_charges_by_day_model_route_and_key(cluster, traffic):
    rows = rows_of(done(cluster, "spend", "--format", "focus"))

    expected, reported = defaultdict(Decimal), defaultdict(Decimal)
    for record in filter(cost, traffic.records):
        expected[record["ended_at"][:10], record["model"], record["route"], str(record["key"])] += cost(record)
    for row in rows:
        reported[row["ChargePeriodStart"][:10], *pick(row, "x_Model", "x_Route", "x_Key")] += Decimal(row["BilledCost"])
        assert pick(row, "BillingCurrency", "ChargeCategory", "EffectiveCost") == ("USD", "Usage", row["BilledCost"])
        assert row["BillingPeriodStart"] <= row["ChargePeriodStart"] < row["ChargePeriodEnd"] <= row["BillingPeriodEnd"]
        assert json.loads(row["Tags"])["key"] == row["x_Key"]
    assert reported == expected and sum(reported.values()) == billed(traffic.bill)


@pytest.mark.parametrize(
    "parameters",
    [
        "group_by=colour",
        f"group_by={','.join(FROM_TOTALS)}",
        "interval=year",
        "interval=hour&from=90d",
        "from=1h&to=2h",
        "format=xml",
        "format=csv&limit=1",
        "format=focus&group_by=team",
    ],
)
def test_a_bad_parameter_is_named_in_a_400(cluster, parameters):
    response = cluster.admin.http.get(f"/spend?{parameters}")

    assert response.status_code == 400 and f" {parameters.split('=')[0]}: " in response.json()["error"]["message"]


def test_the_cli_prints_the_report(cluster, traffic):
    items = query(cluster.admin, "/spend", group_by="model,team")["items"]

    header, *lines = done(cluster, "spend", "--group-by", "model,team", "--from", "7d").splitlines()

    assert header.split() == ["MODEL", "TEAM", "REQUESTS", "ERRORS", "INPUT", "OUTPUT", "USD"]
    columns = ("model", "team", "requests", "errors", "input_tokens", "output_tokens")
    expected = [["-" if value is None else str(value) for value in pick(item, *columns)] for item in items]
    assert [line.split()[:6] for line in lines[: len(items)]] == expected
    rounded = [float(line.split()[6].lstrip("$")) for line in lines[: len(items)]]
    assert rounded == pytest.approx([float(cost(item)) for item in items], rel=0.05)
    search = [record for record in traffic.records if record["team"] == "search"]
    assert amounts(shown(cluster, "spend", "--interval", "day", "--team", "search")["total"]) == summed(search)


def test_an_unknown_team_exits_3_and_an_idle_one_has_spent_nothing(cluster, traffic):
    for words in (["usage", "--subject", "team:absent"], ["spend", "--team", "absent"]):
        ended = quorate(cluster, *words)
        assert (ended.returncode, ended.stdout) == (3, "") and "absent" in ended.stderr
    assert shown(cluster, "usage", "--subject", "team:idle") == []
    assert shown(cluster, "spend", "--team", "idle")["total"]["cost_usd"] == "0"
