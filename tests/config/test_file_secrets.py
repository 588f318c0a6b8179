"""A new secret for a file's key is a rotation."""

import hashlib
import itertools
import json

import pytest
from config_fixtures import apply_fixture, name_fixture, provider_fixture, site_fixture  # noqa: F401
from config_site import mint

from support.wait import eventually

NUMBERS = itertools.count()


def imported():
    return "sk-" + hashlib.sha256(str(next(NUMBERS)).encode()).hexdigest()[:32]


@pytest.fixture
def put(site, apply, name):
    """Applies a key whose budget pays for three requests."""

    def put(secret, *flags, **fields):
        return apply(*flags, keys=[{"label": name, "secret": site.secret(name, secret), "budgets": ["$3"], **fields}])

    return put


@pytest.mark.parametrize("first, second", list(itertools.product([mint, imported], repeat=2)))
def test_a_new_secret_keeps_the_key_and_its_spend_and_ends_the_old_one(site, put, name, first, second):
    old, new = first(), second()
    put(old)
    key = site.key(name)
    budget = site.admin.budget_of(key)
    assert site.chat(old) == 200
    planned = put(new, "--dry-run")
    assert planned["changes"] and [site.chat(old), site.chat(new)] == [200, 401]

    applied = put(new, "--prune")
    assert [site.chat(old), site.chat(new), site.chat(new)] == [401, 200, 429]
    assert site.key(name)["id"] == key["id"] and site.admin.budget_of(key)["id"] == budget["id"]
    assert put(new, "--check")["changes"] == []
    visible = site.log() + json.dumps([planned, applied, site.get("/audit"), site.get("/export")])
    assert old[-20:] not in visible and new[-20:] not in visible


@pytest.mark.parametrize("generate", [mint, imported])
def test_an_older_copy_brings_back_no_secret(site, put, name, generate):
    secrets = [generate() for _ in range(3)]
    for secret in secrets:
        put(secret)
    for old, flags in zip(secrets[:2], [(), ("--replace", "--prune", "--revoke-keys")], strict=True):
        assert put(old, *flags)["warnings"]
        assert [site.chat(it) for it in secrets] == [401, 401, 200]
    assert len(site.admin.items(f"/keys?label={name}")) == 1


def test_a_new_key_takes_over_the_spend_of_a_revoked_one(site, put, name):
    old, new = mint(), mint()
    put(old)
    key = site.key(name)
    assert [site.chat(old), site.chat(old)] == [200, 200]
    eventually(lambda: float(site.admin.budget_of(key)["used"]) == 2, what="the reported spend")
    site.admin.revoke(key)
    assert put(old, "--prune")["changes"] == []
    put(new)
    assert site.key(name)["id"] != key["id"]
    assert [site.chat(old), site.chat(new), site.chat(new)] == [401, 200, 429]
    assert put(new)["changes"] == []


def test_a_rotation_keeps_the_restrictions_from_elsewhere(site, put, name):
    put(mint())
    path = f"/keys/{site.key(name)['id']}"
    site.edit(path, allowed_addresses=["127.0.0.2/32"])
    site.admin.call("POST", f"{path}/disable", {})
    put(new := mint())
    assert site.key(name)["state"] == "disabled"
    site.admin.call("POST", f"{path}/enable", {})
    assert site.chat(new) == 403


def test_the_key_of_another_writer_is_rotated_only_by_its_id(site, put, name):
    theirs = site.admin.key(label=name)
    put(mint())
    assert site.chat(theirs["secret"]) == 200
    put(new := mint(), id=theirs["id"], label=f"{name}-renamed")
    assert [site.chat(theirs["secret"]), site.chat(new)] == [401, 200]
    assert site.key(f"{name}-renamed")["id"] == theirs["id"]


def test_the_secret_of_one_key_cannot_be_given_to_another(site, name):
    one, other = site.admin.key(), site.admin.key()
    file = site.save({"keys": [{"id": one["id"], "secret": site.secret(name, other["secret"])}]})
    done = site.run("apply", file)
    assert done.returncode != 0 and other["secret"] not in done.stderr
    assert [site.chat(one["secret"]), site.chat(other["secret"])] == [200, 200]


def test_keys_of_one_label_are_told_apart_by_their_owners(site, apply, name):
    teams, ids = [f"{name}-a", f"{name}-b"], []
    for order in (teams, teams[::-1]):
        keys = [{"label": name, "team": it, "secret": site.secret(it, mint())} for it in order]
        assert apply(teams=[{"name": it} for it in teams], keys=keys)["changes"]
        ids.append({it["id"]: it["owner"]["team"] for it in site.admin.items(f"/keys?label={name}")})
    assert ids[0] == ids[1]


def test_ambiguous_keys_are_neither_rotated_nor_doubled_in_silence(site, name):
    old = [mint(), mint()]
    keys = [{"label": name, "secret": site.secret(f"{name}-{number}", it)} for number, it in enumerate(old)]
    file = site.save({"keys": keys}, f"{name}.toml")
    site.shown("apply", file)
    for number in range(2):
        site.secret(f"{name}-{number}", mint())
    done = site.run("apply", file)
    assert done.returncode != 0 or "warning" in done.stderr, done
    assert [site.chat(it) for it in old] == [200, 200]


def test_the_file_follows_a_rotation_with_an_overlap(site, put, name):
    put(mint())
    put(old := mint())
    new = site.shown("key", "rotate", site.key(name)["id"], "--overlap", "1h")["secret"]
    assert put(old)["changes"] == put(new)["changes"] == []
    assert [site.chat(old), site.chat(new)] == [200, 200]
    put(newest := mint())
    assert [site.chat(old), site.chat(new), site.chat(newest)] == [401, 401, 200]


def test_the_id_of_a_revoked_key_does_not_stop_later_rotations(site, put, name):
    put(mint())
    key, secrets = site.key(name), [mint(), mint()]
    site.admin.revoke(key)
    for secret in secrets:
        put(secret, id=key["id"])
    assert [site.chat(it) for it in secrets] == [401, 200]


def test_a_key_without_a_label_is_rotated_only_if_it_is_alone(site, apply, name):
    def put(*secrets):
        apply(keys=[{"secret": site.secret(f"{name}-{number}", it)} for number, it in enumerate(secrets)])

    first, second, third, fourth = (mint() for _ in range(4))
    for secrets in ([first], [second], [second, third], [second, fourth]):
        put(*secrets)
    assert [site.chat(it) for it in (first, second, third, fourth)] == [401, 200, 200, 200]


@pytest.mark.parametrize("has_label", [True, False])
def test_a_key_that_has_moved_to_another_file_is_not_rotated(site, apply, name, has_label):
    label, moved = {"label": name} if has_label else {}, mint()
    entry = label | {"secret": site.secret(name, moved)}
    apply(keys=[entry])
    site.apply({"keys": [entry]}, name=f"{name}-other.toml")
    apply(keys=[])
    apply(keys=[label | {"secret": site.secret(f"{name}-new", mint())}])
    assert site.chat(moved) == 200
