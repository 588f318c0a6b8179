"""The tarball and the .deb, outside the checkout, over the data of the last release."""

import json
import subprocess
import sys
from pathlib import Path

import pytest
from fixed_server import FixedServer
from record import RELEASES
from stored_state import REQUEST_LIMIT, SPENT, ask, running
from test_stored_data import Release, unpack_data_directory

from support.admin import Admin
from support.processes import binary

pytestmark = pytest.mark.campaign
BUILD = Path(__file__).parents[2] / "cluster/package/build.py"


@pytest.fixture(scope="module")
def dist(tmp_path_factory):
    folder = tmp_path_factory.mktemp("dist")
    subprocess.run([sys.executable, BUILD, binary("quorate", "QUORATE_BIN"), folder], check=True)
    return folder


def unpack(dist, root):
    (root / "usr").mkdir()
    subprocess.run(["tar", "-xzf", *dist.glob("*.tar.gz"), "--strip-components=1", "-C", root / "usr"], check=True)


def install_twice(dist, root):
    (root / "var/lib/dpkg").mkdir()
    dpkg = ["dpkg", f"--root={root}", f"--log={root}/log", "--force-script-chrootless,depends"]
    subprocess.run([*dpkg, "--install", *dist.glob("*.deb")], check=True)
    assert (root / "etc/passwd").read_text().startswith("quorate:")
    file = root / "etc/quorate/node.toml"
    edited = "\n".join(it if it.startswith("# ") else it.lstrip("#") for it in file.read_text().splitlines())
    file.write_text(edited)
    subprocess.run([root / "usr/bin/quorate", "config", "validate", file], check=True)
    subprocess.run([*dpkg, "--install", *dist.glob("*.deb")], check=True)
    assert file.read_text() == edited


@pytest.mark.parametrize("install", [unpack, install_twice])
def test_a_package_serves_the_rest_of_a_released_budget(dist, install, tmp_path, providers):
    release = Release(RELEASES[-1])
    node = release.node(tmp_path / "var/lib/quorate")
    unpack_data_directory(release, node)
    install(dist, tmp_path)
    for path in ("man/man1/quorate-key-create.1.gz", "bash-completion/completions/quorate"):
        assert (tmp_path / "usr/share" / path).stat().st_size > 500
    node.command[0] = tmp_path / "usr/bin/quorate"
    with FixedServer(), running(node):
        provider = {"name": "fake", "base_url": f"{providers().url}/v1", "credential": "***"}
        Admin(f"http://{node.admin}", release.recorded["admin_token"]).call("PUT", "/providers/fake", provider)
        served = sum(ask(node, release.recorded["key"]).is_success for _ in range(REQUEST_LIMIT))
        assert 0 < served <= REQUEST_LIMIT - SPENT


def test_the_checksums_and_the_sbom_describe_the_packages(dist):
    assert subprocess.check_output(["sha256sum", "--check", "SHA256SUMS"], cwd=dist).count(b": OK") == 3
    components = {it["name"]: it for it in json.loads(next(dist.glob("*.cdx.json")).read_text())["components"]}
    assert components["openraft"]["hashes"] and "librocksdb-sys" in components and "proptest" not in components
    assert all(it["licenses"] for it in components.values())


@pytest.mark.timeout(1_300)
def test_the_training_traffic_of_the_packages_is_served(tmp_path):
    command = [sys.executable, "-B", BUILD.with_name("train.py"), binary("quorate", "QUORATE_BIN"), tmp_path]
    trained = subprocess.run(command, capture_output=True, text=True, timeout=1_200)
    assert trained.returncode == 0, trained.stderr
