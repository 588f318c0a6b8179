"""The data directory and the backup that each release wrote open whole. `record.py` says what is in them."""

import json
import tarfile
import time
from decimal import Decimal
from pathlib import Path

import level_4_data
import pytest
from fixed_server import FixedServer
from level_4_checks import OrganisationChecks, check_files_from_level_3
from record import RELEASES
from stored_state import (
    ALL_TIME,
    CREDENTIAL,
    REQUEST_LIMIT,
    SNAPSHOT_ENTRIES,
    SPEND,
    SPENT,
    ask,
    assert_within,
    force_snapshot,
    listed,
    responses,
    use_secrets_key,
)
from upgrading import finalize

from support.admin import Admin
from support.bad_machine import BadMachine
from support.command import run
from support.node_file import NodeFile

# Neither their age nor a full disk may delete the recorded files.
KEEP_RECORDS = """
[records]
retention_days = 100000
body_retention_days = 100000
spend_retention_days = 100000
[disk]
headroom_bytes = 0
"""


class Release:
    def __init__(self, name):
        self.folder = Path(__file__).parent / name
        self.recorded = json.loads((self.folder / "contents.json").read_text())
        self.level = self.recorded.get("level", 2)

    def node(self, folder):
        """Returns the file of a node that can open this release's data."""
        node = NodeFile(folder, snapshot_entries=SNAPSHOT_ENTRIES)
        node.objects = KEEP_RECORDS
        if "secrets_key" in self.recorded:
            use_secrets_key(node, self.recorded["secrets_key"])
        return node


def unpack_data_directory(release, node):
    with tarfile.open(release.folder / "data.tar.gz") as archive:
        # The Python of Debian 12 has no filters.
        archive.extraction_filter = getattr(tarfile, "data_filter", None)
        archive.extractall(node.folder)


def restore_backup(release, node):
    backup = release.folder / "backup.snapshot"
    options = ("--data-dir", node.data, "--name", "new", "--peer-address", node.peer)
    restored = run("snapshot", "restore", backup, *options, **(node.env or {}))
    assert restored.returncode == 0, restored.stderr


@pytest.fixture
def server():
    with FixedServer() as server:
        yield server


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    return BadMachine(tmp_path_factory.mktemp("clock"))


@pytest.fixture
def start(server):
    """Starts a node on the given file, after killing the one that it started before. Its data may call `server`."""
    running = []

    def start(node):
        for process in running:
            process.kill()
        running[:] = [node.start()]
        node.wait_for(running[0], "/readyz")

    yield start
    for process in running:
        process.kill()


def check_stored(release, prepare, node, admin):
    recorded = release.recorded
    for path, now in listed(admin).items():
        assert_within(recorded["listed"][path], now, path)
    if release.level >= 3:
        check_level_3_state(recorded, node, admin)
        # A backup has no records.
        if prepare is unpack_data_directory:
            check_records(recorded, node, admin)
    if release.level >= 4:
        for path, now in level_4_data.shown(admin).items():
            assert_within(recorded["level_4"]["shown"][path], now, path)


def check_level_3_state(recorded, node, admin):
    for path, now in responses(admin).items():
        assert_within(recorded["responses"][path], now, path)
    alerts = {alert["id"]: alert for alert in admin.items("/alerts")}
    for alert in recorded["alerts"]:
        assert_within(alert["shown"], alerts.get(alert["shown"]["id"]), "an alert")

    # The hash of the last recorded entry covers all entries before it.
    entries = {entry["number"]: entry for entry in admin.items("/audit?limit=1000")}
    assert sorted(entries) == list(range(1, len(entries) + 1))
    assert_within(recorded["audit"], entries.get(recorded["audit"]["number"]), "the audit log's last entry")
    verified = run("audit", "verify", QUORATE_SERVER=f"http://{node.admin}", QUORATE_TOKEN=recorded["admin_token"])
    assert verified.returncode == 0, verified.stdout + verified.stderr

    for label, key, caller in callers(recorded, node):
        me, (kind, name) = caller.get("/me"), narrowest(key["owner"])
        scope = f"{'org' if kind == 'organisation' else kind}:{name}"
        assert (me["role"], me["scope"]) == (key["role"], scope), label
        assert ("read_bodies" in me["permissions"]) == key["read_bodies"], label


def check_records(recorded, node, admin):
    """Checks the recorded requests. It must run before the test sends any of its own."""
    assert_within(recorded["records"], admin.items("/requests"), "the list of records")
    assert_within(recorded["spend"], admin.get(SPEND), "the spend report")
    for request in recorded["requests"]:
        check_bodies(admin, request)

    costs = {record["request_id"]: Decimal(record["cost_usd"]) for record in recorded["records"]}
    for label, key, caller in callers(recorded, node):
        scope = {kind: name for kind, name in key["owner"].items() if name}
        own = {it["request_id"]: it for it in recorded["requests"] if scope.items() <= it["owner"].items()}
        seen = {record["request_id"] for record in caller.items("/requests")}
        assert own and seen == own.keys(), label
        assert Decimal(caller.get(f"/spend?{ALL_TIME}")["total"]["cost_usd"]) == sum(map(costs.get, own)), label
        if key["read_bodies"]:
            check_bodies(caller, next(iter(own.values())))


def check_bodies(caller, request):
    bodies = caller.get(f"/requests/{request['request_id']}?bodies=true")["bodies"]
    assert request["question"] in bodies["request"] and bodies["response"] == request["response"]


def callers(recorded, node):
    """Yields each key that has a role in the admin API, with its label and a client."""
    for label, key in recorded["keys"].items():
        if key["role"] != "client":
            yield label, key, Admin(f"http://{node.admin}", key["secret"])


def narrowest(owner):
    return next((kind, owner[kind]) for kind in ("user", "team", "organisation") if owner[kind])


def check_serving(release, node, provider):
    """Spends one request of the key's budget."""
    assert ask(node, release.recorded["revoked_key"]).status_code == 401
    assert ask(node, release.recorded["key"]).status_code == 200
    assert provider.last_headers()["authorization"] == f"Bearer {CREDENTIAL}"
    if release.level >= 3:
        secret = release.recorded["keys"]["support-app"]["secret"]
        assert ask(node, secret, "Write to ann@example.com.", prompt={"id": "greeting"}).status_code == 200
        system, user = (message["content"] for message in json.loads(provider.last_request())["messages"])
        assert system == "Greet in English."
        assert user.startswith("Write to ") and "ann@example.com" not in user


@pytest.mark.parametrize("prepare", [unpack_data_directory, restore_backup])
@pytest.mark.parametrize("name", RELEASES)
def test_released_data_opens_whole_and_survives_finalizing(name, prepare, start, providers, tmp_path):
    release, provider = Release(name), providers()
    recorded, node = release.recorded, release.node(tmp_path / "node")
    admin = Admin(f"http://{node.admin}", recorded["admin_token"])

    prepare(release, node)
    start(node)
    assert admin.get("/upgrade")["level"] == release.level
    check_stored(release, prepare, node, admin)

    finalize(admin)
    force_snapshot(admin, node)
    before = listed(admin)
    start(node)
    assert listed(admin) == before
    check_stored(release, prepare, node, admin)

    # `***` keeps the stored credential.
    admin.call("PUT", "/providers/fake", {"name": "fake", "base_url": f"{provider.url}/v1", "credential": "***"})
    check_serving(release, node, provider)
    served = sum(ask(node, recorded["key"]).status_code == 200 for _ in range(REQUEST_LIMIT))
    assert 0 < served <= REQUEST_LIMIT - SPENT - 1, "what the release spent still counts"


@pytest.mark.parametrize("has_expired", [False, True], ids=["a_minute_later", "twenty_years_later"])
@pytest.mark.parametrize("prepare", [unpack_data_directory, restore_backup])
@pytest.mark.parametrize("name", [name for name in RELEASES if Release(name).level >= 4])
def test_released_level_4_state_is_usable(name, prepare, has_expired, start, server, machine, tmp_path):
    """The node's clock is set relative to the recording, so the outcome does not depend on today's date."""
    release = Release(name)
    recorded, node = release.recorded, release.node(tmp_path / "node")
    admin, notes = Admin(f"http://{node.admin}", recorded["admin_token"]), recorded["level_4"]
    age_s = 20 * 365 * 86_400 if has_expired else 60
    machine.suffers(clock_ms=round((recorded["recorded_at"] + age_s - time.time()) * 1_000))
    node.env, node.before = machine.env, "alerts.interval_ms = 100\nlimits.job_poll_ms = 100"

    prepare(release, node)
    start(node)
    finalize(admin)
    check_stored(release, prepare, node, admin)
    check_files_from_level_3(node, notes["early"])
    checks = [OrganisationChecks(it, notes[it], node, admin, server, has_expired) for it in level_4_data.ORGANISATIONS]
    for organisation in checks:
        organisation.use_everything()

    start(node)
    for organisation in checks:
        organisation.check_jobs_are_charged_once()
        organisation.check_grant()
