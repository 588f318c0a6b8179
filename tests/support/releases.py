"""Finds the binaries of earlier releases, which the Makefile builds from git history."""

import os
from pathlib import Path


def released_binary():
    """Returns the binary of the last release."""
    return _find(".released", "QUORATE_RELEASED_BIN")


def level_3_binary():
    """Returns the binary of 0.2.0, whose highest format level is 3."""
    return _find(".released-level-3", "QUORATE_LEVEL_3_BIN")


def _find(folder, variable):
    path = os.environ.get(variable, str(Path(__file__).parents[2] / folder / "quorate"))
    assert Path(path).exists(), f"run `make {folder}/ready`, or set {variable}"
    return path
