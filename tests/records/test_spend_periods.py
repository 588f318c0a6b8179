"""Spend by calendar period and time zone equals a plain sum over the requests, and names keys by label."""

import csv
import io
import random
from collections import Counter
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest
from record_queries import HTTP, bearer, pick, query, records

from support.admin import Admin
from support.command import done, quorate
from support.past_spend import node_with_last_month, past_node
from support.wait import eventually

# The last day of a month, when last month is oldest. Clocks changed in September, October and November.
NOW = datetime(2025, 12, 31, 9, 5, tzinfo=UTC)
NEW_YORK = "America/New_York"
ZONES = ["UTC", NEW_YORK, "Asia/Kolkata", "Europe/Berlin", "America/Havana", "America/St_Johns", "Pacific/Auckland"]
ZONES += ["Australia/Lord_Howe", "Pacific/Pago_Pago"]
HALF_HOUR = timedelta(minutes=30)
parse = datetime.fromisoformat


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """A node with four months of requests in `spent`, many of them close to a local midnight."""
    draw = random.Random(1)
    days = [(10, 1), (11, 1), (11, 3), (12, 1)]
    midnights = [datetime(2025, *day, tzinfo=ZoneInfo(zone)).astimezone(UTC) for day in days for zone in ZONES]
    times = [at + timedelta(minutes=minutes) for at in midnights for minutes in (-10, 1)]
    times += [NOW - timedelta(minutes=draw.randrange(10, days * 1_440)) for days in [120, 120, 10] * 15]
    with past_node(tmp_path_factory.mktemp("past"), NOW - timedelta(125)) as node:
        node.keys, node.spent = {}, []
        for team, label in {"search": "help-desk", "ads": "=SUM(1), é", "gone": "Old app"}.items():
            node.admin.call("POST", "/teams", {"name": team})
            node.keys[team] = node.admin.key(label=label, owner={"team": team})
        for at in sorted(set(times)):
            team, dollars = (
                draw.choice(["search", "ads", "gone"][: 3 if at < NOW - timedelta(70) else 2]),
                draw.randint(1, 16),
            )
            node.set_clock(at)
            node.spent.append((node.spend(node.keys[team], dollars), team, dollars))
        node.set_clock(NOW)
        node.admin.revoke(node.keys["gone"])
        eventually(lambda: spend(node, period="2025-09", interval="day")["notice"], 60, "the expiry of old hours")
        yield node


def spend(node, **parameters):
    return query(node.admin, "/spend", **{"time_zone": NEW_YORK, **parameters})


def model(node, start, end, group=lambda at, team: team):
    sums = Counter()
    for at, team, dollars in node.spent:
        if start <= at < end:
            sums[group(at, team)] += dollars
    return sums


def bounds(report):
    return parse(report["from"]), parse(report["to"])


def dollars(item):
    return int(item["cost_usd"])


def month(number, zone=NEW_YORK):
    return tuple(
        datetime(2025 + it // 12, it % 12 + 1, 1, tzinfo=ZoneInfo(zone)).astimezone(UTC) for it in (number - 1, number)
    )


def start_of(interval, at, zone, first_weekday):
    local = at.astimezone(ZoneInfo(zone))
    back = {"day": 0, "week": (local.weekday() - first_weekday) % 7, "month": local.day - 1}.get(interval)
    hour = local.replace(minute=0, second=0, microsecond=0)
    return (hour if back is None else hour.replace(hour=0) - timedelta(back)).astimezone(UTC)


def rows_of(node, *words):
    return list(csv.DictReader(io.StringIO(done(node, "spend", "--time-zone", NEW_YORK, *words))))


@pytest.mark.parametrize("zone", ZONES)
@pytest.mark.parametrize(("period", "number"), [("last_month", 11), ("2025-10", 10)])
def test_a_month_and_the_one_before_are_exact(node, zone, period, number):
    report = spend(node, period=period, time_zone=zone, group_by="team", compare="true")

    now, before = model(node, *month(number, zone)), model(node, *month(number - 1, zone))
    assert pick(report, "notice", "time_zone", "partial") == (None, zone, False)
    assert (bounds(report), bounds(report["previous"])) == (month(number, zone), month(number - 1, zone))
    assert (dollars(report["total"]), dollars(report["previous"]["total"])) == (now.total(), before.total())
    assert {it["team"]: (dollars(it), dollars(it["previous"])) for it in report["items"]} == {
        team: (now[team], before[team]) for team in node.keys
    }


def test_a_random_report_is_exact_or_says_what_it_counted(node):
    draw, outcomes = random.Random(2), Counter()
    for _ in range(80):
        zone, interval = draw.choice([*ZONES, "Asia/Kathmandu"]), draw.choice(["hour", "day", "week", "month"])
        weekday, week_starts = draw.choice([(0, "monday"), (6, "sunday")])
        ages = sorted(draw.sample(range(62 if interval == "hour" else draw.choice([62, 120])), 2))
        last, first = (NOW.date() - timedelta(age) for age in ages)
        given = {"from": f"{first}{draw.choice(['', 'T09:30'])}", "to": str(last), "week_starts": week_starts}
        asked = [parse(given["from"]), parse(given["to"]) + timedelta(1)]
        start, end = (at.replace(tzinfo=ZoneInfo(zone)).astimezone(UTC) for at in asked)

        report = spend(node, time_zone=zone, interval=interval, compare="true", **given)

        case, notice = (zone, interval, given), (report["notice"] or "").split("The period before")[0]
        for part in (report, report["previous"]):
            assert dollars(part["total"]) == model(node, *bounds(part)).total(), case
        assert sum(map(dollars, report["items"])) == dollars(report["total"]), case
        assert {item["start"] for item in report["items"]} <= set(report["starts"]), case
        outcomes[bool(notice)] += 1
        if notice:
            assert zone == "Asia/Kathmandu" or ages[1] > 62, case
            continue

        def bucket(at, _=None, interval=interval, zone=zone, weekday=weekday):
            return start_of(interval, at, zone, weekday)

        assert bounds(report) == (start, end), case
        assert {parse(it["start"]): dollars(it) for it in report["items"]} == model(node, start, end, bucket), case
        starts = {bucket(start + step * HALF_HOUR) for step in range((end - start) // HALF_HOUR)}
        assert list(map(parse, report["starts"])) == sorted(starts), case
    assert outcomes[False] > 45 and outcomes[True] > 8, outcomes


@pytest.mark.parametrize("zone", [NEW_YORK, "Asia/Kathmandu"])
def test_old_days_are_rounded_so_that_they_add_up(node, zone):
    days = [spend(node, time_zone=zone, **dict.fromkeys(["from", "to"], f"2025-09-{day:02}")) for day in range(1, 31)]

    assert [day["to"] for day in days[:-1]] == [day["from"] for day in days[1:]]
    assert sum(dollars(day["total"]) for day in days) == dollars(spend(node, time_zone=zone, period="2025-09")["total"])


@pytest.mark.parametrize(
    ("parameters", "hours"),
    [
        ({"period": "today"}, "12-31T00 01-01T00 12-30T00 12-30T05"),
        ({"period": "Yesterday"}, "12-30T00 12-31T00 12-29T00 12-30T00"),
        ({"period": "this week"}, "12-29T00 01-05T00 12-22T00 12-24T05"),
        ({"period": "last-week", "week_starts": "sunday"}, "12-21T00 12-28T00 12-14T00 12-21T00"),
        ({"period": "this_month"}, "12-01T00 01-01T00 11-01T00 12-01T00"),
        ({"from": "2025-12-29 12:00", "to": "yesterday"}, "12-29T12 12-31T00 12-28T00 12-29T12"),
    ],
)
def test_a_period_has_its_range_its_comparison_and_its_requests(node, parameters, hours):
    report = spend(node, compare="true", **parameters)

    assert [it[end][5:13] for it in (report, report["previous"]) for end in ("from", "to")] == hours.split()
    assert sum(map(dollars, records(node.admin, time_zone=NEW_YORK, **parameters))) == dollars(report["total"])


def test_pages_and_files_have_labels_and_the_keys_that_spent_only_before(node):
    asked = {"period": "last_month", "group_by": "key", "compare": "true"}
    items = spend(node, **asked)["items"]
    rows = rows_of(node, "--period", "last-month", "--by", "key", "--compare", "--format", "csv")
    focus = rows_of(node, "--period", "last-month", "--key", "help-desk", "--format", "focus")

    assert [spend(node, limit=1, cursor=cursor, **asked)["items"][0] for cursor in range(3)] == items
    assert spend(node, search="old app", **asked)["items"] == items[2:]
    last = "charge_usd key_label previous_cost_usd previous_requests previous_total_tokens cache_cost_usd net_saved_usd"
    assert list(rows[0])[-7:] == last.split()
    assert pick(rows[2], "key_label", "cost_usd", "previous_cost_usd") == (
        "Old app",
        "0",
        str(model(node, *month(10))["gone"]),
    )
    assert {row["key_label"] for row in rows[:2]} == {"help-desk", "'=SUM(1), é"}
    assert {pick(row, "x_KeyLabel", "BillingPeriodStart", "BillingPeriodEnd") for row in focus} == {
        ("help-desk", "2025-11-01T04:00:00Z", "2025-12-01T05:00:00Z")
    }
    assert sum(float(row["BilledCost"]) for row in focus) == model(node, *month(11))["search"]


def test_the_cli_prints_labels_the_comparison_and_the_notice(node):
    table = done(
        node, "spend", "--period", "last-month", "--time-zone", NEW_YORK, "--by", "key", "--compare"
    ).splitlines()

    before = model(node, *month(10))
    assert table[3].split() == ["Old", "app", "0", "0", "0", "0", "$0.00", f"${before['gone']}.00", "-100%"]
    assert table[5].startswith(f"before: ${before.total()}.00 for ")
    for words in ([], ["--format", "csv"]):
        ended = quorate(node, "spend", "--period", "2025-09", "--time-zone", NEW_YORK, "--interval", "day", *words)
        assert "kept only by UTC day" in ended.stderr
    listed = done(node, "requests", "list", "--period", "last-week", "--time-zone", NEW_YORK, "--key", "help-desk")
    assert "search" in listed and " ads " not in listed
    assert "over 800 days old" in spend(node, period="2023-1")["notice"]


def test_a_label_selects_its_key(node):
    spent = model(node, *month(10))
    for text, teams in {"=SUM(1), é": ["ads"], f" old APP ,{node.keys['ads']['id']}": ["gone", "ads"]}.items():
        assert dollars(spend(node, period="2025-10", key=text)["total"]) == sum(spent[team] for team in teams)


def test_a_team_neither_sees_nor_finds_the_labels_of_another(tmp_path):
    with node_with_last_month(tmp_path, search=12, ads=5) as node:
        lead = Admin(node.admin_url, node.admin.key(role="team_admin", owner={"team": "search"})["secret"])
        own, twin = node.keys["search"], node.admin.key(label="search-app", owner={"team": "ads"})

        def rows(**filters):
            items = query(lead, "/spend", group_by="key", **{"from": "60d"}, **filters)["items"]
            return [pick(item, "key_label", "cost_usd") for item in items]

        assert rows(key="search-app") == [("search-app", "12")]
        assert "no key has the label" in lead.http.get("/requests?key=ads-app").text
        ambiguous = node.admin.http.get("/spend?key=search-app").text
        assert all(str(text) in ambiguous for text in ("2 keys have the label", own["id"], twin["id"]))
        node.admin.call("PUT", f"/keys/{own['id']}", {"label": "plans of ads", "owner": {"team": "ads"}})
        assert (rows(), rows(search="plans")) == ([(None, "12")], [])


@pytest.mark.parametrize("behind", [0, 300, -330])
def test_litellms_daily_activity_is_in_its_time_zone(node, behind):
    asked = {"start_date": "2025-11-01", "end_date": "2025-11-30", "timezone": behind}
    response = HTTP.get(f"{node.admin_url}/user/daily/activity", params=asked, headers=bearer({"secret": node.token}))

    shift = timedelta(minutes=behind)
    expected = model(node, *(at + shift for at in month(11, "UTC")), lambda at, _: str((at - shift).date()))
    assert {day["date"]: day["metrics"]["spend"] for day in response.json()["results"]} == expected


@pytest.mark.parametrize(
    ("parameters", "cause"),
    [
        ("time_zone=Mars/Olympus", "not a time zone"),
        ("period=2025-13", "a month such as"),
        ("period=today&from=7d", "leave out from"),
        ("week_starts=dimanche", "monday"),
        ("from=2025-12-01T09:30", "time_zone"),
        (f"from=2025-11-02T01:30&time_zone={NEW_YORK}", "occurs twice"),
        (f"interval=day&from=1970-01-01&to=9999-12-31&time_zone={NEW_YORK}", "over 10000 intervals"),
        ("key=helpdesk", 'no key has the label "helpdesk"'),
    ],
)
def test_a_bad_parameter_gets_its_cause(node, parameters, cause):
    response = node.admin.http.get(f"/spend?{parameters}")

    message = response.json()["error"]["message"]
    assert response.status_code == 400 and f" {parameters.split('=')[0]}: " in message and cause in message
