"""Where the files are that are checked, how they are read, and the programs that check them."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

CLUSTER = Path(__file__).resolve().parents[1]


def program(name, *arguments, **options):
    """Runs a program that `make cluster-checks` takes from conda-forge. Without it the test is skipped, but fails on the build machine."""
    if not shutil.which(name):
        missing = f"no {name}: install micromamba and run `make cluster-checks` again, or put {name} on the PATH"
        pytest.fail(missing) if os.environ.get("CI") == "true" else pytest.skip(missing)
    return subprocess.run([name, *map(str, arguments)], capture_output=True, text=True, **options)


def words(unit, name):
    """The words of a setting of a systemd unit."""
    return [word for value in re.findall(rf"(?m)^{name}=(.*)$", unit.read_text()) for word in value.split()]
