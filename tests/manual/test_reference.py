"""The generated reference pages are current, and agree with the product where it can be asked in another way."""

import json
import os
import re
import tomllib
from pathlib import Path
from types import SimpleNamespace

import httpx
import pytest
import references
from manual_reader import chat

from released import interface
from support import mcp
from support.admin import Admin
from support.command import run
from support.node_file import NodeFile
from support.processes import binary, free_ports
from support.provider import OwnProvider
from support.wait import eventually

ROOT = Path(__file__).resolve().parents[2]
METHODS = ("GET", "POST", "PUT", "PATCH", "DELETE")

# Objects that leave out all that they can. Some tables are shown only if one of their keys is written, hence the pairs.
OBJECTS = """
organisations = [{ name = "o" }]
teams = [{ name = "t" }]
users = [{ name = "u" }]
providers = [
  { name = "plain", base_url = "URL", passthrough = [{ path = "ocr", price = "1" }] },
  { name = "checked", base_url = "URL", credential = ["one", "two"], health_check = {} },
  { name = "signed", base_url = "URL", credential = "ID:SECRET", auth = { aws = { region = "eu-west-1" } } },
]
mcp_servers = [{ name = "s", url = "URL" }]
guardrails = [{ name = "g", kind = "words", action = "observe", words = ["hello"] }]
routes = [
  { name = "r", targets = [{ model = "m" }], guardrails = ["g"], learning = {} },
  { name = "cached", targets = [{ model = "m" }], cache = { ttl_ms = 1, semantic = { embedding_route = "r" } } },
]
keys = [
  { label = "a", secret = "${file:FOLDER/a}", mcp = ["s"], bounds = { unknown_fields = "refuse" } },
  { label = "b", secret = "${file:FOLDER/b}", bounds = { parallel_requests = 1 } },
]
budgets = [
  { subject = "org:o", unit = "tokens", limit = 1 },
  { subject = "team:t", unit = "tokens", limit = 1, window = "week" },
  { subject = "end-user:o/*", unit = "tokens", limit = 1, window = "day" },
]
[[models]]
name = "m"
provider = "plain"
upstream_model = "m"
context_tokens = 1000
price = { input = "1", output = "2" }
"""
# An exporter's metrics exist only with an exporter. Nothing listens on its port.
EXPORTER = """
[[exporters]]
name = "closed"
kind = "webhook"
url = "http://127.0.0.1:PORT"
secret = "secret"
"""


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """One node that starts with `OBJECTS` and `EXPORTER`, and has served one stream."""
    folder = tmp_path_factory.mktemp("reference")
    for label in "ab":
        (folder / label).write_text(run("key", "mint").stdout.strip())
    provider = OwnProvider(folder, "provider")
    file = NodeFile(folder, found=True)
    file.before = OBJECTS.replace("URL", f"{provider.url}/v1").replace("FOLDER", str(folder))
    file.objects = EXPORTER.replace("PORT", str(free_ports(1)[0]))
    process = file.start()
    try:
        file.wait_for(process, "/readyz")
        url = f"http://{file.admin}"
        admin = Admin(url, (file.data / "admin-token").read_text().strip())
        written = tomllib.loads(file.before)
        eventually(lambda: len(admin.items("/budgets")) == len(written["budgets"]), 60, "the budgets of the file")
        stream = chat((folder / "a").read_text(), "r", f"http://{file.client}", stream=True)
        assert stream.status_code == 200, stream.text
        # The URL of `s` serves no MCP, so the list leaves it out and counts that.
        mcp.Client(f"http://{file.client}/mcp", (folder / "a").read_text()).post("tools/list")
        yield SimpleNamespace(admin_url=url, admin=admin, written=written)
    finally:
        process.kill()
        provider.process.stop()


def page(name):
    return (ROOT / "docs" / name).read_text()


def rows(text, heading):
    """The cells of every row in the tables whose first column has this heading."""
    bodies = re.findall(rf"^\| {heading} \|.*\n\|[-|]+\n((?:\|.*\n)+)", text, re.MULTILINE)
    return [[cell.strip() for cell in line.split("|")[1:-1]] for body in bodies for line in body.splitlines()]


def quoted(cell):
    return re.findall(r"`([^`]+)`", cell)


def sources(containing):
    """The Rust files that contain a text, without their tests."""
    files = (file for file in ROOT.glob("crates/*/src/**/*.rs") if file.name != "tests.rs")
    texts = [re.split(r"#\[cfg\(test\)\]\nmod \w+ \{", file.read_text())[0] for file in files]
    found = [text for text in texts if containing in text]
    assert found, f"no source file contains {containing}"
    return "\n".join(found)


def assert_same(documented, actual):
    assert actual, "nothing was found in the product"
    assert not actual - documented, f"missing from the page: {sorted(actual - documented)}"
    assert not documented - actual, f"not in the product: {sorted(documented - actual)}"


def scrape(node):
    """The node's metrics, once every family has a series."""
    # These follow the first health check, the stream's record and the store's first maintenance.
    late = {"quorate_provider_up", "quorate_model_first_token_seconds", "quorate_export_backlog_records"}
    eventually(lambda: late <= {family.split()[0] for family in interface.metrics(node)}, 60, f"series of {late}")
    return httpx.get(f"{node.admin_url}/metrics").text


GENERATORS = {
    "configuration.md": lambda node: references.configuration(json.loads(run("config", "schema").stdout)),
    "cli.md": lambda node: references.command_line(binary("quorate", "QUORATE_BIN")),
    "admin-api.md": lambda node: references.admin_api(node.admin.get("/openapi.json")),
    "metrics.md": lambda node: references.metrics(scrape(node)),
}


@pytest.mark.parametrize("name", GENERATORS)
def test_the_generated_part_of_a_page_is_current(node, name):
    written, marker, _ = page(name).partition(references.BEGIN)
    assert marker, f"{name} has no generated part"
    expected = f"{written}{marker}\n{GENERATORS[name](node)}"
    if os.environ.get("UPDATE_EXPECT"):
        (ROOT / "docs" / name).write_text(expected)
    assert page(name) == expected, "run `make references`"


def test_cli_page_lists_every_command_and_option():
    listed = interface.flags(binary("quorate", "QUORATE_BIN"))
    common, *sections = re.split(r"\n#+ `(quorate [^`]+)`\n", page("cli.md"))
    by_command = dict(zip(sections[::2], sections[1::2], strict=True))
    assert_same(set(by_command) | {"quorate"}, {line for line in listed if not re.search(r" [-$]", line)})
    for command, _, option in (line.rpartition(" ") for line in listed if re.search(r" --(?!help|version)", line)):
        assert re.search(rf"^\| `(-\w, )?{option}\b", by_command.get(command, "") + common, re.MULTILINE), option


def admin_paths(node):
    """Every path under /admin/v1, with `1` for its parameters."""
    paths = {path.removeprefix("/admin/v1") for path in node.admin.get("/openapi.json")["paths"]}
    message = node.admin.http.post("/nodes/1/unknown", json={}).json()["error"]["message"]
    verbs = quoted(message.partition("expected one of")[2])
    assert verbs, message
    return {re.sub(r"\{\w+\}", "1", path.replace("{action}", verb)) for path in paths for verb in verbs}


def test_admin_page_lists_every_route_with_its_methods(node):
    routes = [quoted(row[0])[0] for row in rows(page("admin-api.md"), "Route")]
    documented = {re.sub(r"\{\w+\}", "1", route) for route in routes if "{action}" not in route}
    (actions,) = (row[2] for row in rows(page("admin-api.md"), "Route") if "{action}" in row[0])
    documented |= {f"POST /nodes/1/{action}" for action in re.findall(r"(?:<br>|\. )`(\w+)` \w", actions)}
    actual = {
        f"{method} {path}"
        for path in admin_paths(node)
        for method in METHODS
        if interface.is_routed(node, f"admin {method} /admin/v1{path}")
    }
    assert_same(documented, actual)


def test_cluster_page_lists_every_probe():
    paths = set(re.findall(r'\.route\(\s*"([^"]+)"', sources('.route("/livez"')))
    assert_same({quoted(row[0])[0] for row in rows(page("cluster.md"), "Path")}, paths - {"/metrics"})


def test_every_registered_metric_has_a_series_and_so_a_row(node):
    scrape(node)
    families = interface.metrics(node)
    # A family without series is not exported, and would be missing from the generated page.
    for name in re.findall(r'\.register(?:_with_unit)?\(\s*"(\w+)"', sources("prometheus_client")):
        assert any(re.search(rf"_{name}(_seconds|_bytes)? ", family) for family in families), f"{name} has no series"


def documented_defaults():
    """The default column of configuration.md, by the full path of each key."""
    found = {}
    for section in re.split(r"\n#+ ", page("configuration.md")):
        for keys, _, default, _ in rows(section, "Key"):
            prefix = quoted(section)[0].strip("[]") + "." if section.startswith("`") else ""
            found |= {prefix + key: default for key in quoted(keys)}
    return found


def literal(default):
    """The value in a default column, or `None` if the key's meaning describes its default."""
    return json.loads(quoted(default)[0]) if default.startswith("`") else None


def accepted_keys(file, path="", place="%s"):
    """Every key below a place in the file, from the lists with which `config validate` rejects an unknown one."""
    file.write_text((place % "{ zzz = true }").removeprefix("{ ").removesuffix(" }"))
    message = run("config", "validate", file).stderr
    if "invalid type: map, expected a list" in message and "[%s]" not in place:
        return accepted_keys(file, path, place % "[%s]")
    error = re.search(r"unknown (field|variant) `zzz`, expected (.*)", message)
    found = set()
    for name in quoted(error[2]) if error else ():
        key = f"{path}.{name}".lstrip(".")
        below = accepted_keys(file, key, place % f"{{ {name} = %s }}")
        # A variant without fields is a value, not a key.
        if below or error[1] == "field":
            found |= below | {key}
    return found


@pytest.mark.campaign
def test_configuration_page_lists_every_key(tmp_path):
    documented = set(documented_defaults())
    # A table needs no row of its own if its keys have one.
    tables = {key.rsplit(".", depth)[0] for key in documented for depth in range(1, key.count(".") + 1)}
    accepted = accepted_keys(tmp_path / "node.toml")
    assert "routes.cache.semantic.threshold" in accepted
    assert accepted - documented - tables == set()


def flattened(path, value):
    """A value and everything inside it, by path. Of a list of tables, the first counts."""
    found = {path: value}
    inner = value[0] if isinstance(value, list) and value else value
    if isinstance(inner, dict):
        for key, child in inner.items():
            found |= flattened(f"{path}.{key}", child)
    return found


def shown_defaults(node):
    """Pairs of a key that the node's file leaves out and the value that the node shows for it."""
    for table, objects in node.written.items():
        identity = {"keys": "label", "budgets": "subject"}.get(table, "name")
        items = {item[identity]: item for item in node.admin.items("/" + table.replace("_", "-"))}
        for written in objects:
            given = flattened(table, {**written, "id": "derived from the secret"})
            shown = flattened(table, items[written[identity]])
            yield from ((key, value) for key, value in shown.items() if key not in given)
    # The node puts its own filter for the Raft library in front of the level.
    yield "log.level", node.admin.get("/log")["level"].split(",")[-1]
    metrics = httpx.get(f"{node.admin_url}/metrics").text
    seconds = re.search(r"^quorate_revocation_bound_seconds (\S+)", metrics, re.MULTILINE)[1]
    yield "limits.revocation_bound_ms", float(seconds) * 1000


def test_defaults_equal_those_that_a_node_shows(node):
    stated = {key: literal(default) for key, default in documented_defaults().items()}
    shown = [(key, value) for key, value in shown_defaults(node) if value is not None and stated.get(key) is not None]
    assert [(key, value, stated[key]) for key, value in shown if value != stated[key]] == []
    # The node leaves some empty values out. Every other literal default of an object must have been compared.
    literals = {key for key, value in stated.items() if value and value != "0" and key.split(".")[0] in node.written}
    assert literals - {key for key, _ in shown} == set()
