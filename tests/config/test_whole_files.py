"""The manual's complete example is exported, shuffled and broken, and a large file is timed."""

import os
import random
import re
import statistics
import time
import tomllib
from pathlib import Path

import pytest
from config_fixtures import provider_fixture, sites_fixture  # noqa: F401
from config_site import DIFFERS, chat_route, line_of, many_sites, mint, toml

from support.certificates import issue

MANUAL = Path(__file__).parents[2] / "docs/configuration.md"
FIRST_SEED = int(os.environ.get("CAMPAIGN_SEED", 1)) * 1_000
# Each makes the example invalid, and has the word `wrong` in its line.
MISTAKES = {
    "missing provider": ("models", {"name": "wrong", "provider": "none", "upstream_model": "gpt-4o"}),
    "missing model": ("routes", {"name": "wrong", "targets": ["none"]}),
    "missing judge": ("routes", {"name": "wrong", "targets": ["any-gpt"], "learning": {"judge_route": "none"}}),
    "missing guardrail": ("teams", {"name": "wrong", "guardrails": ["none"]}),
    "missing owner": ("keys", {"label": "wrong", "sha256": "ab" * 32, "team": "none"}),
    "missing subject": ("budgets", {"subject": "team:wrong", "limit": "$1"}),
    "another organisation": ("users", {"name": "wrong", "team": "search", "organisation": "other"}),
    "unknown field": ("teams", {"name": "wrong", "colour": "red"}),
    "invalid pattern": ("guardrails", {"name": "wrong", "kind": "patterns", "action": "block", "patterns": ["("]}),
}


@pytest.fixture(scope="module")
def example(tmp_path_factory, provider):
    """The example's objects, with literal credentials and with the mock in place of every server."""
    folder = tmp_path_factory.mktemp("example")
    issue(folder / "server", issue(folder / "ca"))
    (folder / "key").write_text(mint())
    (text,) = re.findall(r"```toml\n(\[\[providers\]\].*?)```", MANUAL.read_text(), re.DOTALL)
    text = text.replace("${env:DEFAULT_KEY}", f"${{file:{folder}/key}}")
    text = re.sub(r"\$\{env:(\w+)\}", r"canary-\1", text)
    text = re.sub(r'"(\w+\.(pem|key))"', rf'"{folder}/\1"', text)
    text = re.sub(r'(?<=://)[^/"]+', provider.url.removeprefix("http://"), text)
    document = tomllib.loads(text) | {"without_quorum": "closed"}
    del document["bills"]
    document["organisations"].append({"name": "other"})
    for entry in document["providers"]:
        # Without a credential, a node would look for its machine's cloud identity.
        if "auth" in entry:
            entry["credential"] = "canary-id:canary-secret"
    for entry in document["receivers"]:
        if "smtp" in entry:
            entry["smtp"] |= {"host": "127.0.0.1", "port": int(provider.url.rpartition(":")[2])}
    return document


@pytest.fixture(scope="module")
def empty(tmp_path_factory):
    with many_sites(tmp_path_factory.mktemp("empty")) as sites:
        yield sites().start()


def shuffled(document, seed):
    rng = random.Random(seed)
    tables = rng.sample(list(document.items()), len(document))
    return {name: rng.sample(it, len(it)) if isinstance(it, list) else it for name, it in tables}


@pytest.mark.parametrize("is_encrypted", [True, pytest.param(False, marks=pytest.mark.campaign)])
def test_an_export_of_every_kind_and_field_applies_without_a_change(sites, example, is_encrypted):
    node = sites(dict(example))
    if is_encrypted:
        node.objects["secrets"] = {"keys": [node.secret("encryption", node.run("secrets", "generate-key").stdout)]}
    before = node.start().get("/export")
    assert {table for table, objects in before.items() if objects} == set(example)
    assert node.reload().differences() == node.logged(DIFFERS) == []
    checked = node.shown("apply", node.file.path, "--dry-run")
    assert checked["changes"] == checked["drift"] == []

    for name, options in [("all.toml", ()), ("all.json", ("-o", "json"))]:
        text = node.run("export", *options).stdout
        assert "canary" not in text
        for flags in [(), (), ("--replace", "--prune", "--revoke-keys")]:
            applied = node.apply(text, *flags, name=name)
            assert applied["changes"] == applied["drift"] == [], (name, flags)
    assert node.admin.call("POST", "/apply", before)["changes"] == []
    assert node.get("/export") == before and node.differences() == []
    assert "canary" not in node.log()


def test_an_edit_of_one_field_keeps_every_other_field_of_each_kind(sites, example):
    node = sites(example).start()
    before = node.get("/export")
    edits = {
        "providers": (["name", "base_url"], {"http1_only": True}),
        "models": (["name", "provider", "upstream_model"], {"region": "us"}),
        "routes": (["name", "targets"], {"retries": 5}),
        "mcp_servers": (["name", "url"], {"description": "edited"}),
        "organisations": (["name"], {"description": "edited"}),
        "teams": (["name"], {"description": "edited"}),
        "users": (["name"], {"description": "edited"}),
        "keys": (["id"], {"label": "edited"}),
    }
    for table, (required, edit) in edits.items():
        node.apply({table: [{field: it[field] for field in required} | edit for it in before[table]]})
        assert node.get("/export")[table] == [it | edit for it in before[table]]


@pytest.mark.parametrize("seeds", [[0], pytest.param(range(FIRST_SEED, FIRST_SEED + 10), marks=pytest.mark.campaign)])
def test_every_entrance_accepts_a_valid_file_in_any_order(sites, empty, example, seeds):
    def planned(document):
        return sorted(it["object"] for it in empty.apply(document, "--dry-run")["changes"])

    for seed in seeds:
        node = sites(shuffled(example, seed)).start()
        validated = node.run("config", "validate", node.file.path)
        assert validated.returncode == 0, (seed, validated.stderr)
        assert planned(node.objects) == planned(example), seed
        assert node.apply(example, "--replace")["changes"] == [], seed
        node.kill()


def test_a_learned_route_may_stand_before_or_after_its_judge(empty, example):
    for routes in (example["routes"], example["routes"][::-1]):
        validated = empty.run("config", "validate", empty.save(example | {"routes": routes}))
        assert validated.returncode == 0, validated.stderr


@pytest.mark.parametrize("seeds", [[0], pytest.param(range(FIRST_SEED, FIRST_SEED + 5), marks=pytest.mark.campaign)])
@pytest.mark.parametrize("mistake", MISTAKES)
def test_every_entrance_rejects_an_invalid_file_with_its_line(sites, empty, example, mistake, seeds):
    table, entry = MISTAKES[mistake]
    before = empty.get("/export")
    for seed in seeds:
        node = sites(shuffled(example | {table: [*example[table], entry]}, seed))
        node.write()
        path, line = node.file.path, line_of(toml(node.objects), "wrong")
        for done in (empty.run("config", "validate", path), empty.run("apply", path), node.file.refused()):
            assert done.returncode > 0 and re.search(line, done.stderr), (seed, done.args, done.stderr)
            assert "canary" not in done.stderr
        assert empty.get("/export") == before


def test_every_entrance_rejects_an_object_that_is_listed_twice(sites, empty):
    node = sites({"teams": [{"name": "a"}, {"name": "a", "description": "again"}]})
    node.write()
    path = node.file.path
    for done in (empty.run("config", "validate", path), empty.run("apply", path), node.file.refused()):
        assert done.returncode > 0 and re.search(r"line [23]\b", done.stderr), (done.args, done.stderr)


@pytest.mark.parametrize(
    "name, text",
    [
        ("cut.toml", '[[teams]]\nname = "a"\n[[tea'),
        ("cut.yaml", 'teams:\n- name: a\n- name: "b'),
        ("cut.json", '{"teams": [\n{"name": "a"},\n{"na'),
        ("orphan.yaml", "teams:\n- name: a\n- {name: b, organisation: none}\n"),
        ("orphan.json", '{"teams": [\n{"name": "a"},\n{"name": "b", "organisation": "none"}]}'),
    ],
)
def test_apply_names_the_line_in_each_format(empty, name, text):
    done = empty.run("apply", empty.save(text, name))
    assert done.returncode > 0 and "line 3" in done.stderr, done.stderr
    assert not empty.has("/teams/a")


def mixed_objects(provider, count, version):
    document = chat_route(provider)
    names, text = [f"n{number}" for number in range(count // 8)], f"v{version}"
    return document | {
        "models": [document["models"][0] | {"name": it, "upstream_model": text} for it in names],
        "routes": [{"name": it, "targets": [it], "retries": version} for it in names],
        "organisations": [{"name": it, "description": text} for it in names],
        "teams": [{"name": it, "organisation": it, "description": text} for it in names],
        "users": [{"name": it, "team": it, "description": text} for it in names],
        "keys": [
            {"label": it, "user": it, "sha256": random.Random(it + text).randbytes(32).hex(), "budgets": [f"${version}"]}
            for it in names
        ],
        "budgets": [{"subject": f"team:{it}", "limit": f"${version}/month"} for it in names],
    }


@pytest.mark.timing
@pytest.mark.timeout(900)
def test_ten_times_the_objects_take_at_most_twelve_times_as_long(sites, provider):
    phases, seconds = {"create": 1, "repeat": 1, "update": 2}, {}
    for count in [1_000, 10_000] * 3:
        node = sites().start()
        for phase, version in phases.items():
            file = node.save(mixed_objects(provider, count, version))
            start = time.monotonic()
            changes = node.shown("apply", file, "--prune")["changes"]
            seconds.setdefault((phase, count), []).append(time.monotonic() - start)
            assert changes == [] if phase == "repeat" else len(changes) >= count
        node.kill()
    medians = {case: statistics.median(times) for case, times in seconds.items()}
    print(medians)
    assert all(medians[phase, 10_000] <= 12 * medians[phase, 1_000] for phase in phases), medians
