"""Nodes that share a secret: they found one cluster, rejoin it after losing a directory, and apply a watched file."""

import random
import shutil
import time

import httpx
import pytest

from support.admin import Admin
from support.command import run
from support.node_file import NodeFile
from support.wait import eventually

WAIT_S = 90
CHAT = {"model": "chat", "max_tokens": 5, "messages": [{"role": "user", "content": "hi"}]}


class Nodes:
    """Nodes with the same three seeds, secret and objects file."""

    def __init__(self, folder):
        self.files = [NodeFile(folder / f"node-{number}") for number in range(4)]
        self.key_file, self.objects = folder / "admin-key", folder / "objects.yaml"
        self.objects.write_text("teams: [{name: first}]\n")
        for number, file in enumerate(self.files):
            file.node = {"name": f"gw-{number}", "unready_ms": 100}
            file.before = f'[apply]\nfile = "{self.objects}"\nprune = true'
            file.cluster = {
                "seeds": [seed.peer for seed in self.files[:3]],
                "auto_join_secret_file": str(folder / "secret"),
                "admin_key_file": str(self.key_file),
            }
        self.running = {}

    def start(self, *numbers):
        for number in numbers:
            self.running[number] = self.files[number].start()

    def ready(self, *numbers):
        for number in numbers:
            self.files[number].wait_for(self.running[number], "/readyz")

    def kill(self, *numbers):
        for number in numbers:
            self.running.pop(number).kill()

    def wipe(self, *numbers):
        self.kill(*numbers)
        for number in numbers:
            shutil.rmtree(self.files[number].data)

    def admin(self, number):
        return Admin(f"http://{self.files[number].admin}", self.key_file.read_text())

    def logs(self, number, text):
        eventually(lambda: text in self.running[number].tail(100_000), WAIT_S, f"{text!r} in the log")

    def settled(self, count=3):
        """Waits until the cluster has `count` members, three of which vote. Returns their ids by name."""
        self.ready(*self.running)
        admin = self.admin(min(self.running))

        def members():
            found = admin.status()["members"]
            return len(found) == count and sum(member["is_voter"] for member in found) == 3

        eventually(members, WAIT_S, f"{count} members")
        return {node["name"]: node["id"] for node in admin.items("/nodes")}

    def form(self):
        self.start(2, 1, 0)
        ids = self.settled()
        self.admin(0).call("PUT", "/autopilot", {"stable_ms": 1_000})
        return ids

    def teams(self, number=0):
        return [team["name"] for team in self.admin(number).items("/teams")]


@pytest.fixture
def nodes(tmp_path):
    nodes = Nodes(tmp_path)
    yield nodes
    nodes.kill(*nodes.running)


def test_a_cluster_is_founded_once_all_seeds_run_and_admits_only_holders_of_its_secret(nodes, tmp_path):
    nodes.start(0, 1)
    nodes.logs(0, "a new cluster needs all seeds")
    assert httpx.post(f"http://{nodes.files[0].admin}/admin/v1/cluster/init", json={}).status_code == 401
    nodes.files[3].cluster["auto_join_secret_file"] = str(tmp_path / "another")
    nodes.start(2, 3)
    nodes.ready(0, 1, 2)
    nodes.logs(3, "it has another secret")
    assert {node["name"] for node in nodes.admin(1).items("/nodes")} == {"gw-0", "gw-1", "gw-2"}

    shutil.copy(tmp_path / "secret", tmp_path / "another")
    nodes.ready(3)
    for secret in ((tmp_path / "secret").read_text(), nodes.key_file.read_text()):
        assert not any(secret in process.log.read_text() for process in nodes.running.values())


def test_the_objects_file_is_applied_when_it_changes_and_a_lost_admin_key_is_replaced(nodes):
    file = nodes.files[0]
    file.cluster["seeds"] = [file.peer]
    nodes.start(0)
    nodes.ready(0)
    eventually(lambda: nodes.teams() == ["first"], WAIT_S)

    def is_failing():
        return "quorate_apply_failed 1" in httpx.get(f"http://{file.admin}/metrics").text

    backup = shutil.copy2(nodes.objects, nodes.objects.with_suffix(".bak"))
    nodes.objects.write_text("teams: [{nmae: second}]\n")
    nodes.logs(0, "unknown field `nmae`")
    assert is_failing() and nodes.teams() == ["first"]
    nodes.objects.write_text("teams: [{name: second}]\n")
    eventually(lambda: nodes.teams() == ["second"] and not is_failing(), WAIT_S)
    backup.replace(nodes.objects)
    eventually(lambda: nodes.teams() == ["first"], WAIT_S, "the rollback to a copy with its old time")

    nodes.key_file.unlink()
    recovered = run("recover", "admin-key", "--data-dir", file.data, "-m", "ticket 42")
    assert recovered.returncode == 0, recovered.stderr
    nodes.key_file.write_text(recovered.stdout.strip())
    latest, applied, *_ = nodes.admin(0).items("/audit")
    assert (latest["actor"], latest["reason"]) == ("node:1", "quorate recover admin-key: ticket 42")
    assert (latest["after"]["role"], applied["object"]) == ("admin", "objects-file")
    refused = run("recover", "admin-key", "--data-dir", file.folder)
    assert refused.returncode == 78 and "not the data directory" in refused.stderr


def test_a_typo_beside_a_pods_name_is_the_only_problem_reported(nodes):
    file = nodes.files[0]
    file.cluster["stateful_set"], file.node["litelm_api"] = True, True
    problems = [line for line in file.refused().stderr.splitlines() if line.startswith("  - ")]
    assert len(problems) == 1 and "litelm_api" in problems[0], problems


@pytest.mark.campaign
def test_two_empty_seeds_found_no_second_cluster_and_name_the_way_out(nodes):
    nodes.form()
    nodes.kill(2)
    nodes.wipe(0, 1)
    nodes.start(0, 1)
    nodes.logs(0, "a new cluster needs all seeds")
    nodes.start(2)
    nodes.logs(0, "quorate recover plan")

    nodes.kill(2)
    plan, survivor = nodes.key_file.with_name("plan.json"), nodes.files[2].data
    assert run("recover", "plan", "--data-dir", survivor, "--out", plan, "--yes").returncode == 0
    assert run("recover", "apply", plan, "--data-dir", survivor).returncode == 0
    nodes.start(2)
    assert set(nodes.settled()) == {"gw-0", "gw-1", "gw-2"}


@pytest.mark.campaign
def test_a_running_member_keeps_its_name(nodes):
    ids = nodes.form()
    nodes.files[3].node["name"] = "gw-1"
    nodes.start(3)
    nodes.logs(3, "quorate node replace")
    nodes.kill(3)
    assert nodes.settled() == ids


@pytest.mark.campaign
def test_the_directory_of_another_cluster_is_refused_and_kept(nodes, tmp_path):
    nodes.form()
    foreign = NodeFile(tmp_path / "foreign", found=True)
    process = foreign.start()
    foreign.wait_for(process, "/readyz")
    assert process.stop()
    identity = (foreign.data / "identity").read_bytes()
    nodes.files[3].data = foreign.data
    ended = nodes.files[3].refused()
    assert ended.returncode == 73 and "but the seeds to cluster" in ended.stderr, ended.stderr
    assert (foreign.data / "identity").read_bytes() == identity

    nodes.kill(0, 1, 2)
    nodes.start(3)
    nodes.ready(3)
    nodes.start(0, 1, 2)
    nodes.logs(3, "but the seeds to cluster")
    assert nodes.running[3].popen.wait(WAIT_S) == 73


@pytest.mark.campaign
def test_a_node_whose_certificate_expired_while_it_was_off_keeps_its_id(nodes):
    for file in nodes.files:
        file.cluster["certificate_ms"] = 10_000
    ids = nodes.form()
    eventually(lambda: nodes.teams() == ["first"], WAIT_S)
    nodes.kill(0)
    time.sleep(11)
    nodes.start(0)
    nodes.logs(0, "asking to join a cluster")
    assert nodes.settled() == ids


@pytest.mark.campaign
@pytest.mark.runbook("wiped-directory")
@pytest.mark.timeout(600)
@pytest.mark.parametrize("seed", [1, 2])
def test_any_sequence_of_losses_keeps_the_cluster_its_writes_and_its_budget(nodes, providers, seed):
    """The model: a node keeps its id unless it was wiped or removed, and then gets one that is new."""
    ids, provider, rng = nodes.form(), providers(), random.Random(seed)
    cluster, used = nodes.admin(0).status()["cluster"], set(ids.values())
    nodes.admin(0).serve("chat", provider.url)
    key = nodes.admin(0).key(budgets=[{"unit": "requests", "limit": 12}])
    teams = ["first"]
    for step, fault in enumerate(rng.sample(["wipe", "wipe twice", "remove", "kill", "kill all"], 5)):
        number = 0 if fault == "wipe" else rng.randrange(3)
        name, other = f"gw-{number}", (number + 1) % 3
        eventually(lambda known=teams, at=other: nodes.teams(at) == known, WAIT_S)
        # A new leader must not apply the unchanged file again, which would prune this team.
        teams.append(nodes.admin(other).call("POST", "/teams", {"name": f"team-{step}"})["name"])
        for file in nodes.files[:3]:
            headers = {"authorization": f"Bearer {key['secret']}"}
            httpx.post(f"http://{file.client}/v1/chat/completions", json=CHAT, headers=headers, timeout=30)

        victims = [0, 1, 2] if fault == "kill all" else [number]
        (nodes.wipe if "wipe" in fault else nodes.kill)(*victims)
        if fault == "remove":
            admin = nodes.admin(other)
            eventually(lambda admin=admin, name=name: admin.call("POST", f"/nodes/{name}/remove", {}), WAIT_S)
        nodes.start(*victims)
        if fault == "wipe twice":
            nodes.ready(number)
            nodes.wipe(number)
            nodes.start(number)

        before, ids = ids, nodes.settled()
        assert {node for node in ids if ids[node] != before[node]} == (set() if "kill" in fault else {name}), fault
        assert "kill" in fault or ids[name] not in used
        assert fault != "remove" or list(nodes.files[number].data.glob("removed-*/identity"))
        assert {nodes.admin(each).status()["cluster"] for each in range(3)} == {cluster}
        used |= set(ids.values())
    assert nodes.teams(number) == teams
    assert 0 < len(provider.entries()) <= 12
