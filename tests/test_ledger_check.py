"""A running node checks the ledger's invariants, reports a broken one in every place, and keeps serving."""

import json
import struct
import zlib

import httpx
import pytest

from support.admin import Admin
from support.command import run
from support.node_file import NodeFile
from support.processes import kill_and_wait
from support.wait import eventually

SPENT = 0x01_0203_0405
HEADER_BYTES = 12


def unbalance(snapshot):
    """Changes one of an account's two copies of its spending, and gives the state's record a fitting checksum."""
    data = bytearray(snapshot.read_bytes())
    state = HEADER_BYTES + struct.unpack_from("<I", data, 4)[0]
    data[data.index(struct.pack("<QQ", SPENT, SPENT))] += 1
    struct.pack_into("<I", data, state + 8, zlib.crc32(data[state : state + 8] + data[state + HEADER_BYTES :]))
    snapshot.write_bytes(data)


@pytest.mark.runbook("corruption")
def test_a_broken_invariant_raises_an_alert_and_fails_the_doctor(tmp_path):
    file = NodeFile(tmp_path, found=True, snapshot_entries=100)
    file.objects = "[alerts]\ninterval_ms = 200\n"
    url = f"http://{file.admin}"

    def reports():
        done = run("doctor", "--server", url, "--token-file", file.data / "admin-token", "-o", "json")
        (finding,) = (finding for finding in json.loads(done.stdout) if finding["check"] == "ledger")
        is_counted = "\nquorate_ledger_invariant_broken 1\n" in httpx.get(f"{url}/metrics").text
        return finding, is_counted

    def alerts():
        return [alert["message"] for alert in admin.items("/alerts") if alert["kind"] == "invariant_broken"]

    process = file.start()
    try:
        file.wait_for(process, "/readyz")
        admin = Admin(url, (file.data / "admin-token").read_text().strip())
        admin.call("POST", "/teams", {"name": "a"})
        limit = {"subject": "team:a", "unit": "tokens", "limit": 100 * SPENT}
        budget = admin.call("POST", f"/budgets?spent={SPENT}", limit)
        for _ in range(110):
            admin.key()
        eventually(lambda: admin.get("/machines")["snapshot"], 60, "a snapshot")
        finding, is_counted = reports()
        assert (finding["state"], is_counted, alerts()) == ("ok", False, [])
        kill_and_wait(process.pid)

        for snapshot in file.data.glob("snapshots/*.snapshot"):
            unbalance(snapshot)
        process = file.start()
        file.wait_for(process, "/readyz")

        violation = f"invariant I1 is broken: budget {budget['id']},"
        finding, is_counted = reports()
        assert (finding["state"], is_counted) == ("fail", True)
        assert violation in json.dumps(finding)
        assert violation in eventually(alerts, 60, "the alert")[0]

        # The next snapshot has no such budget.
        admin.call("DELETE", f"/budgets/{budget['id']}")
        for _ in range(110):
            admin.key()
        eventually(lambda: admin.get("/machines")["broken_invariant"] is None, 60, "a sound snapshot")
    finally:
        process.kill()
