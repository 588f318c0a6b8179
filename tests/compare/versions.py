"""Names the programs and the machine of a run."""

import json
import os
import platform
import re
import subprocess
from pathlib import Path

from .processes import ROOT


def find(pattern: str, file: Path) -> str | None:
    found = re.search(pattern, file.read_text(), re.MULTILINE)
    return found[1] if found else None


def describe(binary: Path) -> str:
    quorate = subprocess.run([binary, "--version"], capture_output=True, text=True, check=True).stdout.strip()
    litellm = find(r"^litellm==(.+)", ROOT / "tests/setup/requirements.txt")
    redis = find(r"^redis-server=(.+)", ROOT / "tests/compare/conda.txt")
    portkey = json.loads((ROOT / "tests/compare/package.json").read_text())["devDependencies"]["@portkey-ai/gateway"]
    processor = find(r"^model name\s*: (.+)", Path("/proc/cpuinfo")) or platform.machine()
    programs = f"{quorate.capitalize()}, LiteLLM {litellm} with Redis {redis}, and Portkey {portkey}"
    return f"{programs}, on {len(os.sched_getaffinity(0))} cores of {processor}."
