"""The release workflow, and the files that a build in Docker gets."""

import re
import tomllib

from support import CLUSTER, program

ROOT = CLUSTER.parent


def test_the_workflow_passes_actionlint():
    checked = program("actionlint", ROOT / ".github/workflows/release.yml")
    assert checked.returncode == 0, checked.stdout + checked.stderr


def test_the_build_context_has_every_crate_and_every_packaged_file():
    kept = re.findall(r"(?m)^!(.*)", (CLUSTER / "docker/Dockerfile.dockerignore").read_text())
    members = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["members"]
    copied = re.findall(r'"(\S+)": "(?:share|lib)/', (CLUSTER / "package/build.py").read_text())
    assert "LICENSE" in copied
    assert [path for path in members + copied if not path.startswith(tuple(kept))] == []
