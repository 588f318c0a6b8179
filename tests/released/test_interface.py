"""What each release offered is still there. The lists are frozen: the current build may only add to them.

`cargo xtask shapes` checks the public Rust items.
"""

import functools
import shutil
from pathlib import Path

import interface
import pytest
from record import RELEASES

from support import certificates
from support.command import run
from support.processes import binary

each_release = pytest.mark.parametrize("release", RELEASES)
# The variables that the configuration files name, and that may have any value.
VARIABLES = """AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY CLICKHOUSE_PASSWORD OTLP_TOKEN SSO_CLIENT_SECRET
SSO_DEVICE_SECRET WEBHOOK_SECRET""".split()


def released(release, name):
    lines = set((Path(__file__).parent / release / f"{name}.txt").read_text().splitlines())
    assert lines, f"{release}/{name}.txt is empty"
    return lines


@pytest.fixture(scope="module")
def is_routed(cluster):
    """Asks once for a route that several releases have."""
    return functools.cache(lambda route: interface.is_routed(cluster.nodes[0], route))


@pytest.fixture(scope="module")
def flags():
    return interface.flags(binary("quorate", "QUORATE_BIN"))


@each_release
def test_every_route_is_still_served(release, is_routed):
    for unknown in ("client GET /v1/unknown", "admin GET /admin/v1/unknown", "admin DELETE /admin/v1/keys"):
        assert not is_routed(unknown)
    assert {route for route in released(release, "routes") if not is_routed(route)} == set()


@each_release
def test_every_metric_is_still_reported(release, cluster):
    assert released(release, "metrics") - interface.metrics(cluster.leader()) == set()


@each_release
def test_every_command_and_flag_is_still_offered(release, flags):
    assert released(release, "flags") - flags == set()


@each_release
def test_a_file_with_every_configuration_key_is_still_valid(release, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    shutil.copy(Path(__file__).parent / release / "configuration.toml", tmp_path)
    certificates.issue(tmp_path / "server", certificates.issue(tmp_path / "ca"))
    environment = dict.fromkeys(VARIABLES, "any")
    environment["KEY_SECRET"] = run("key", "mint").stdout.strip()
    environment["SECRETS_KEY"] = run("secrets", "generate-key").stdout.strip()
    checked = run("config", "validate", "configuration.toml", **environment)
    assert checked.returncode == 0, checked.stderr
