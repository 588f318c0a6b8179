"""Encryption at rest: a canary credential is in no byte on disk, and still reaches its provider."""

import contextlib
import json
import secrets

import pytest
from access_site import chat

from support.command import run
from support.nodes import Town
from support.wait import eventually

# Random, so that no compression could hide it.
CANARY = secrets.token_urlsafe(32)


@pytest.fixture
def town(tmp_path):
    for name in ("old", "new"):
        (tmp_path / name).write_text(run("secrets", "generate-key").stdout)
    town = Town(tmp_path)
    yield town
    town.stop()


def keys(town, *names):
    return f"[secrets]\nkeys = {json.dumps([f'${{file:{town.folder / name}}}' for name in names])}\n"


def restart(member, objects):
    member.process.kill()
    member.file.objects = objects
    return member.start()


def places_of_canary(town):
    found = ["backup"] * (CANARY.encode() in town.admin.http.get("/snapshot").raise_for_status().content)
    for member in town.members.values():
        for path in [member.process.log, *member.file.data.rglob("*")]:
            with contextlib.suppress(FileNotFoundError, IsADirectoryError):
                found += [path] * (CANARY.encode() in path.read_bytes())
    return found


def assert_it_reaches_the_provider(town, provider):
    secret = town.admin.key()["secret"]
    for member in town.members.values():
        eventually(lambda member=member: chat(member.url, secret).is_success)
        sent = provider.last_headers()
        assert (sent["authorization"], sent["x-team"]) == (f"Bearer {CANARY}", CANARY)


def add_route(admin):
    admin.model("chat", "vendor")
    admin.route("chat", "chat")


def test_a_new_cluster_never_stores_plain_text_and_a_wrong_key_damages_nothing(town, providers):
    provider = providers()
    spec = {"name": "vendor", "base_url": f"{provider.url}/v1", "credential": CANARY}
    in_file = "".join(f'{name} = "{value}"\n' for name, value in spec.items())
    node = town.come("a", objects=f"{keys(town, 'old')}[[providers]]\n{in_file}")
    add_route(town.admin)
    writes = [spec | {"credential": value, "headers": {"x-team": CANARY}} for value in ("***", CANARY)]
    first, second = (town.admin.call("PUT", "/providers/vendor", body) for body in writes)
    assert first == second and first["credential"] == first["headers"]["x-team"] == "***"
    assert places_of_canary(town) == []
    for objects in (keys(town, "new"), ""):
        node.process.kill()
        node.file.objects = objects
        ended = node.file.refused()
        assert ended.returncode == 78 and "not among this node's secrets.keys" in ended.stderr
    restart(node, keys(town, "old")).wait()
    assert_it_reaches_the_provider(town, provider)


def test_one_command_migrates_a_cluster_and_the_same_rotates_its_key(town, providers):
    provider, first, second = providers(), town.come("a"), town.come("b")
    town.admin.provider("vendor", provider.url, credential=CANARY, headers={"x-team": CANARY})
    add_route(town.admin)
    assert len(places_of_canary(town)) >= 3 and "stored in plain text: 2" in town.run("doctor").stdout
    restart(first, keys(town, "old")).wait()
    eventually(lambda: "node 2 lacks key" in town.run("secrets", "encrypt").stderr)
    restart(second, keys(town, "new", "old")).wait()
    eventually(lambda: town.run("secrets", "encrypt").returncode == 0)
    assert places_of_canary(town) == [] and "are encrypted" in town.run("doctor").stdout

    town.come("c", objects=keys(town, "new", "old"))
    restart(first, keys(town, "new", "old")).wait()
    eventually(lambda: town.run("secrets", "rotate").returncode == 0)
    restart(second, keys(town, "new")).wait()
    assert_it_reaches_the_provider(town, provider)
    assert places_of_canary(town) == []
