"""ClickHouse's engine takes the records, and answers the admin API's queries as the node does."""

import itertools
import json

import pytest
from export_servers import ClickHouse
from exporting_node import HOSTILE, HOSTILE_NAME, MULTILINE, ExportingNode
from record_rows import assert_charges, assert_rows_equal_records

from support.admin import Admin
from support.wait import eventually

pytestmark = pytest.mark.campaign

FIELDS = """key user team organisation tag operation route provider model end_user session api status status_class
    error failed kind node request_id trace_id property.text""".split()
GROUPS = [*FIELDS, f"property.{HOSTILE_NAME}", "property.absent", "", "model,team", "tag,status", "session,tag,route"]
GROUPS += [",".join(FIELDS[:8]), ",".join(FIELDS[-8:])]
# Each matches some of the records.
FILTERS = [
    {"team": "search"},
    {"user": "ada", "organisation": "acme"},
    {"tag": "prod"},
    {"tag": ["batch", "prod"]},
    {"operation": "embeddings"},
    {"route": "failover,shadowed"},
    {"provider": "good"},
    {"model": ["small", "down"]},
    {"end_user": "customer-42"},
    {"api": "anthropic"},
    {"status": "4xx"},
    {"status": "401"},
    {"status_class": "2xx"},
    {"error": "model_not_found"},
    {"failed": "true"},
    {"failed": "false"},
    {"kind": "shadow"},
    {"session": HOSTILE},
    {f"property.{HOSTILE_NAME}": MULTILINE},
    *({field: text} for field in ("session", "property.text") for text in HOSTILE),
]
UNMATCHED = [{"model": "down"}, {"session": "\\"}, {"property.absent": "a"}, {"to": "2020-01-01"}, {"tag": "none"}]


@pytest.fixture(scope="module")
def clickhouse(pytestconfig, tmp_path_factory):
    with ClickHouse(pytestconfig, tmp_path_factory.mktemp("clickhouse") / "server") as server:
        yield server


@pytest.fixture(scope="module")
def node(tmp_path_factory, clickhouse):
    exporters = {
        "warehouse": clickhouse.exporter,
        "wrong-password": {**clickhouse.exporter, "password": "canary-wrong-password"},
        "no-database": {**clickhouse.exporter, "table": "later.requests"},
    }
    with ExportingNode(tmp_path_factory.mktemp("node"), log_level="debug", **exporters) as node:
        node.send_varied_traffic()
        wait_for_rows(clickhouse, "quorate_requests FINAL", len(node.records()))
        yield node


def wait_for_rows(clickhouse, table, count):
    eventually(lambda: int(clickhouse.execute(f"SELECT count() FROM {table}")) == count, 60, f"{count} rows")


def pages(node, path, /, **parameters):
    """Returns each page without the fields that depend on the source, or on the time of the query."""
    found, cursor = [], ""
    while cursor is not None:
        page = node.get(path, cursor=cursor, **parameters)
        varying = {"source", "from", "to", "starts", "notice", "missing_records"}
        found.append({name: page[name] for name in page.keys() - varying})
        cursor = page["next_cursor"]
    return found


def same_items(node, path, /, **parameters):
    of_node = pages(node, path, **parameters)
    assert pages(node, path, source="clickhouse", **parameters) == of_node, parameters
    return [item for page in of_node for item in page["items"]]


def filters(node):
    one = next(record for record in node.records() if record.get("team"))
    budgets = [{"budget": node.token_budget}, {"budget": [node.token_budget, node.usd_budget]}]
    return FILTERS + budgets + [{field: one[field]} for field in ("key", "node", "request_id")]


def test_the_table_holds_the_records_and_no_secret(node, clickhouse):
    rows = clickhouse.rows("SELECT * REPLACE (toUnixTimestamp64Milli(ended_at) AS ended_at) FROM quorate_requests")

    assert_rows_equal_records(rows, node.records())
    assert_charges(rows, node)
    eventually(lambda: "status 403: Code: 516." in node.log(), what="the wrong password in the log")
    node.assert_no_secret_in(json.dumps(rows), [clickhouse.PASSWORD, "canary-wrong-password"])


def test_lists_equal_those_of_the_node(node):
    records = node.records()
    assert same_items(node, "/requests", kind="request,shadow,feedback", limit=3) == records
    for conditions in filters(node):
        assert same_items(node, "/requests", limit=7, **conditions), conditions
    for conditions in UNMATCHED:
        assert same_items(node, "/requests", **conditions) == []
    between = {"from": records[-3]["ended_at"], "to": records[2]["ended_at"]}
    assert 0 < len(same_items(node, "/requests", **between)) < len(records)


def test_the_budget_filter_finds_the_charged_requests_once(node):
    charged = [record for record in node.records() if record.get("budgets")]
    both = {"source": "clickhouse", "budget": [node.token_budget, node.usd_budget]}

    total = node.get("/spend", **both)["total"]

    assert len(charged) == 2 and node.get("/requests", **both)["items"] == charged
    assert (total["requests"], total["total_tokens"]) == (2, sum(record["total_tokens"] for record in charged))


def test_one_request_is_shown_with_its_shadow_and_its_feedback(node):
    for kind, field in (("shadow", "related"), ("feedback", "feedback")):
        (record,) = node.get("/requests", kind=kind)["items"]
        path = f"/requests/{record['request_id']}"

        shown = node.get(path, source="clickhouse")

        assert shown == node.get(path)
        assert shown[field] == [record]


def test_reports_equal_those_of_the_node(node):
    intervals, groups = itertools.cycle(["", "hour", "day", "week", "month"]), itertools.cycle(GROUPS)
    for group_by in GROUPS:
        assert same_items(node, "/spend", group_by=group_by, limit=10)
        assert same_items(node, "/spend", group_by=group_by, interval=next(intervals))
    for conditions in filters(node):
        for group_by in (next(groups), "tag,model"):
            assert same_items(node, "/spend", group_by=group_by, interval=next(intervals), **conditions), conditions
    for conditions, group_by in itertools.product(UNMATCHED, ("", "model")):
        assert same_items(node, "/spend", group_by=group_by, **conditions) == []


def test_a_missing_database_is_logged_and_the_records_wait_for_it(node, clickhouse):
    eventually(lambda: "status 404: Code: 81." in node.log(), what="the missing database in the log")

    clickhouse.execute("CREATE DATABASE later")

    wait_for_rows(clickhouse, "later.requests FINAL", len(node.records()))


def test_repeated_records_are_counted_once(node, clickhouse):
    records = node.records()
    clickhouse.execute("SYSTEM STOP MERGES quorate_requests")
    n_rows = int(clickhouse.execute("SELECT count() FROM quorate_requests"))
    assert node.process.stop()
    (node.records_folder / "cursors/warehouse").unlink()
    node.start_again()

    wait_for_rows(clickhouse, "quorate_requests", n_rows + len(records))

    assert node.records(source="clickhouse") == records
    assert same_items(node, "/spend", group_by="model")


def test_intervals_are_in_utc_and_a_password_alone_is_the_default_users(pytestconfig, tmp_path):
    with ClickHouse(pytestconfig, tmp_path / "server", user="default") as clickhouse:
        exporter = {name: value for name, value in clickhouse.exporter.items() if name != "user"}
        with ExportingNode(tmp_path / "node", warehouse=exporter) as node:
            node.chat()
            wait_for_rows(clickhouse, "quorate_requests", 1)
            # A Sunday's last millisecond, and the first of the Monday that begins a month.
            for time in ("2024-03-31 23:59:59.999", "2024-04-01 00:00:00.000"):
                copy = f"SELECT * REPLACE (toDateTime64('{time}', 3, 'UTC') AS ended_at) FROM quorate_requests LIMIT 1"
                clickhouse.execute(f"INSERT INTO quorate_requests {copy}")
            query = {"source": "clickhouse", "from": "2024-01-01", "to": "2024-12-31"}

            for interval, first in {"hour": "31T23", "day": "31T00", "week": "25T00", "month": "01T00"}.items():
                items = node.get("/spend", interval=interval, **query)["items"]
                assert [item["start"] for item in items] == [f"2024-03-{first}:00:00Z", "2024-04-01T00:00:00Z"]
            # London's clocks went forward on that Sunday, and this range has 8,784 hours.
            for interval, start in {"hour": ["00", "01"], "day": ["00"], "month": ["00"]}.items():
                items = node.get("/spend", interval=interval, time_zone="Europe/London", **query)["items"]
                assert [item["start"] for item in items] == [f"2024-04-01T{hour}:00:00+01:00" for hour in start]


@pytest.mark.parametrize("is_queried_first", [False, True])
def test_a_table_from_an_earlier_release_gets_the_new_columns(pytestconfig, tmp_path, is_queried_first):
    with ClickHouse(pytestconfig, tmp_path / "server") as clickhouse:
        with ExportingNode(tmp_path / "node", warehouse=clickhouse.exporter) as node:
            node.chat()
            wait_for_rows(clickhouse, "quorate_requests", 1)
            assert node.process.stop()
            clickhouse.execute("ALTER TABLE quorate_requests DROP COLUMN saved_nano_usd, DROP COLUMN guardrails")
            node.start_again()

            if is_queried_first:
                assert same_items(node, "/spend", group_by="model")
            node.chat()

            wait_for_rows(clickhouse, "quorate_requests", 2)
            assert len(same_items(node, "/requests")) == 2 and same_items(node, "/spend", group_by="model")


def test_a_scoped_role_sees_no_row_of_an_earlier_team_of_its_name(pytestconfig, tmp_path):
    with ClickHouse(pytestconfig, tmp_path / "server") as clickhouse:
        with ExportingNode(tmp_path / "node", warehouse=clickhouse.exporter) as node:
            admin, earlier = node.admin, node.chat()
            admin.call("POST", "/offboard", {"subject": "team:search"})
            admin.call("POST", "/teams", {"name": "search", "organisation": "acme"})
            later = node.chat(key=admin.key(owner={"team": "search"}))
            wait_for_rows(clickhouse, "quorate_requests FINAL", 2)

            def check(owner, expected):
                reader = Admin(node.admin_url, admin.key(role="viewer", owner=owner)["secret"])
                assert [it["request_id"] for it in reader.items("/requests?source=clickhouse")] == expected
                assert reader.get("/spend?source=clickhouse&group_by=team")["total"]["requests"] == len(expected)

            check({"team": "search"}, [later])
            check({"organisation": "acme"}, [later, earlier])
