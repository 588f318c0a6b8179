"""Everything that the pinned SDKs offer has a verdict in `sdk_surface.toml`, and a node treats it that way.

docs/testing.md says what to do when one of these tests fails after an upgrade of an SDK.
"""

import functools
import re
import tomllib
from fnmatch import fnmatchcase
from pathlib import Path

import pytest
import sdk_endpoints
import sdk_surface
from anthropic.types import Usage
from anthropic.types.message_create_params import MessageCreateParamsStreaming
from pydantic.fields import FieldInfo
from sdk_probe import CALLS, Probe, Provider

pytestmark = [pytest.mark.campaign, pytest.mark.one_node]

VERDICTS = {"served", "priced", "harmless", "refused"}
CLASSIFIED = tomllib.loads(Path(__file__).with_name("sdk_surface.toml").read_text())
SDKS = ["openai", "anthropic", "google"]
SECTIONS = [*SDKS, *sdk_surface.APIS]


@pytest.fixture(scope="module")
def probe(cluster):
    with Provider() as provider:
        yield Probe(cluster, provider)


@functools.cache
def offered(section):
    """Returns the samples of each name, by its kind."""
    if section in SDKS:
        return {"endpoints": dict.fromkeys(sdk_endpoints.read()[section])}
    return sdk_surface.read(section)


def expanded(word):
    """Turns `a.{b,c}` into `a.b` and `a.c`."""
    if not (choices := re.search(r"\{([^{}]+)\}", word)):
        return [word]
    return [it for choice in choices[1].split(",") for it in expanded(word.replace(choices[0], choice, 1))]


def entries(verdicts):
    words = [(word, verdict) for verdict, lines in verdicts.items() for word in " ".join(lines).split()]
    return [(entry, verdict) for word, verdict in words for entry in expanded(word)]


def entry_of(name, verdicts):
    """Returns the entry that decides a name, and its verdict. An exact entry wins over a pattern."""
    matches = (it for it in entries(verdicts) if fnmatchcase(name, it[0]))
    return max(matches, key=lambda it: it[0] == name, default=(None, None))


def differences(surface, classified):
    """Lists the names without a verdict, and the entries that decide no name."""
    found = []
    for kind in sorted(surface.keys() | classified.keys()):
        names, verdicts = surface.get(kind, {}), classified.get(kind, {})
        assert verdicts.keys() <= VERDICTS
        deciding = {name: entry_of(name, verdicts) for name in names}
        found += [f"{kind}: {name} is not classified" for name in sorted(names) if not deciding[name][0]]
        found += [f"{kind}: {it[0]} is stale" for it in entries(verdicts) if it not in deciding.values()]
    return found


def untruths(probe, section, surface, classified):
    """Lists the verdicts that the node does not bear out."""
    found = []
    for kind, names in surface.items():
        for name, samples in sorted(names.items()):
            verdict = entry_of(name, classified.get(kind, {}))[1]
            if verdict and not getattr(probe, f"check_{kind}")(section, name, samples, verdict):
                found.append(f"{kind}: {name} is not {verdict}")
    return found


def test_the_file_has_a_section_for_each_sdk_and_call():
    assert sorted(CLASSIFIED) == sorted(SECTIONS)


@pytest.mark.parametrize("section", SECTIONS)
def test_everything_in_the_sdks_has_a_verdict(section):
    found = differences(offered(section), CLASSIFIED[section])
    assert not found, "\n".join(found)


@pytest.mark.parametrize("section", [*SDKS, *CALLS])
def test_a_node_does_what_each_verdict_says(probe, section):
    found = untruths(probe, section, offered(section), CLASSIFIED[section])
    assert not found, "\n".join(found)


def assert_caught(probe, kind, name, verdicts):
    """Checks that a new name of the Messages API fails without a verdict, and with each of these."""
    surface = sdk_surface.read("messages")
    assert f"{kind}: {name} is not classified" in differences(surface, CLASSIFIED["messages"])
    for verdict in verdicts:
        found = untruths(probe, "messages", {kind: {name: surface[kind][name]}}, {kind: {verdict: [name]}})
        assert found == [f"{kind}: {name} is not {verdict}"]


def test_a_planted_usage_counter_fails_the_check(probe, monkeypatch):
    monkeypatch.setitem(Usage.model_fields, "fax_pages", FieldInfo(annotation=int))
    assert_caught(probe, "counters", "fax_pages", ["priced", "harmless"])


def test_a_planted_stored_id_fails_the_check(probe, monkeypatch):
    monkeypatch.setitem(MessageCreateParamsStreaming.__annotations__, "notebook_id", str)
    assert_caught(probe, "ids", "notebook_id", ["served", "refused"])


def test_an_entry_that_the_sdk_has_dropped_fails_the_check():
    classified = {"fields": {"served": ["model gone"], "refused": ["prompt.*"]}}
    assert differences({"fields": {"model": []}}, classified) == ["fields: gone is stale", "fields: prompt.* is stale"]
