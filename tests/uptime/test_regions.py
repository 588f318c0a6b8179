"""Five voters in three regions, with the manual's settings and round trips of 300 ms between all of them."""

import re
import tomllib
from pathlib import Path

import pytest
from uptime_cluster import Voters, throughout

from support.wait import eventually

pytestmark = pytest.mark.timing
ZONES = ("asia", "europe", "europe", "america", "america")
PREFERRED = "europe"


def recipe():
    page = (Path(__file__).parents[2] / "docs/cluster.md").read_text()
    return tomllib.loads(re.search(r"(?s)## Run in three regions.*?```toml\n(.*?)```", page)[1])


@pytest.mark.timeout(400)
def test_five_voters_keep_a_preferred_leader_and_survive_the_loss_of_any_region(tmp_path, providers):
    voters, settings, regions = Voters(tmp_path, len(ZONES), round_trip_s=0.3), recipe(), {}
    for node, zone in zip(voters.nodes, ZONES, strict=True):
        regions.setdefault(zone, []).append(node)
        node.file.node["zone"] = zone
        node.file.cluster |= {name: settings["cluster"][name] for name in ("heartbeat_ms", "election_ms")}
        node.file.cluster["preferred_leader"] = zone == PREFERRED
        node.file.objects = f"[limits]\nrevocation_bound_ms = {settings['limits']['revocation_bound_ms']}"

    def settle():
        voters.wait_until_healthy()
        eventually(lambda: voters.leader() in regions[PREFERRED], 40, "a leader in the preferred region")

    with voters.serving(providers()):
        settle()
        term = voters.leader().status()["term"]
        throughout(20, lambda: all(node.status()["term"] <= term for node in voters.nodes), "the idle term")
        with voters.unharmed(voters.nodes):
            throughout(10, lambda: all(node.status()["term"] == term for node in voters.nodes), "the busy term")
        assert re.findall(r"(?m)^(\w+) +(?:latency|zones) ", voters.doctor()) == ["ok", "ok"]
        for lost in regions.values():
            others = voters.without(*lost)
            with voters.unharmed(others):
                for node in lost:
                    voters.links.cut_off(node)
                throughout(12, lambda others=others: all(it.admin.is_ready() for it in others), "readiness")
                assert not any(node.admin.is_ready() for node in lost)
                voters.links.heal()
                settle()


def test_the_doctor_warns_of_round_trips_that_the_cluster_still_survives(tmp_path, providers):
    with Voters(tmp_path, round_trip_s=0.11).serving(providers()) as voters, voters.unharmed(voters.nodes):
        findings = voters.doctor()
        assert re.search(r"(?m)^warn +latency .* suit up to 138 ms", findings), findings
