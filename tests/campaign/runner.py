"""Runs the parts that have not passed yet, one at a time, and describes the results.

A part that leaves something out says so in the file that `CAMPAIGN_REPORT` names: a line `skipped REASON` for each
omission, and a line `ran` if it ran anything at all.
"""

import fnmatch
import json
import os
import subprocess
import tempfile
import time
from collections import Counter
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Literal

from campaign.parts import BUILD_VARIABLES, Part, code_hash, inputs
from campaign.store import Store, sha256


@dataclass
class Result:
    verdict: Literal["passed", "FAILED", "skipped", "not run"]
    seconds: int = 0
    notes: list[str] = field(default_factory=list)


def settings(part: Part) -> list[str]:
    names = {name for pattern in (*BUILD_VARIABLES, *part.variables) for name in fnmatch.filter(os.environ, pattern)}
    return [f"{name}={os.environ[name]}" for name in sorted(names) if os.environ[name]]


class Runner:
    def __init__(self, root: Path, store: Store, seed: int) -> None:
        self.root, self.store, self.seed = root, store, seed
        self.compiler = subprocess.check_output(["rustc", "--version"], cwd=root, text=True)

    def key(self, part: Part) -> str:
        """Returns the name of a part's result. Root runs tests that other users skip."""
        conditions = [code_hash(part, self.root), settings(part), self.compiler, os.geteuid()]
        return f"{part.name}-{self.seed}-{sha256(json.dumps(conditions))[:32]}"

    def stored(self, part: Part) -> Result:
        """Returns a part's result for this seed and the code as it is now."""
        fields = self.store.get(self.key(part))
        return Result(**fields) if fields else Result("not run")

    def edit_times(self, part: Part) -> dict[str, int]:
        """Returns when each input was last written, which also shows an edit that was undone."""
        return {name: (self.root / name).stat().st_mtime_ns for name in inputs(part, self.root)}

    def run(self, part: Part) -> None:
        """Runs a part, and stores its result unless its code has changed meanwhile."""
        before, key, began = self.edit_times(part), self.key(part), time.monotonic()
        if not all(os.geteuid() == 0 and Path(device).exists() for device in part.devices):
            self.store.put(key, asdict(Result("skipped", notes=[f"it needs root, {' and '.join(part.devices)}"])))
            return
        variables = [f"CAMPAIGN_SEED={self.seed}", f"START={self.seed}", "SIDE_BY_SIDE=1"]
        with tempfile.NamedTemporaryFile("r") as report:
            # An inherited `make -i` would turn every failure into a pass. The variables are in the environment too.
            environment = os.environ | {"CAMPAIGN_REPORT": report.name, "MAKEFLAGS": ""}
            command = ["make", "--no-print-directory", part.name, *variables]
            with subprocess.Popen(command, cwd=self.root, env=environment) as make:
                try:
                    code = make.wait()
                except KeyboardInterrupt:
                    make.terminate()
                    make.wait()
                    raise
            result = judge(code, report.read().splitlines(), round(time.monotonic() - began))
        if changed := before.items() ^ self.edit_times(part).items():
            print(f"campaign: discarding the result of {part.name}: {min(changed)[0]} has changed", flush=True)
        else:
            self.store.put(key, asdict(result))


def judge(exit_code: int, report: list[str], seconds: int) -> Result:
    reasons = Counter(line.removeprefix("skipped ") for line in report if line.startswith("skipped "))
    if reasons and "ran" not in report and exit_code == 0:
        return Result("skipped", seconds, list(reasons))
    notes = [f"{count} skipped: {reason}" for reason, count in reasons.items()]
    return Result("FAILED" if exit_code else "passed", seconds, notes)


def table(results: dict[Part, Result], ran: set[Part]) -> str:
    lines = [f"{'PART':<18} {'RESULT':<8} {'SECONDS':>7}  NOTES"]
    for part, result in results.items():
        is_earlier = part not in ran and result.verdict != "not run"
        notes = "; ".join([*(["in an earlier run"] if is_earlier else []), *settings(part), *result.notes])
        seconds = "" if result.verdict == "not run" else result.seconds
        lines.append(f"{part.name:<18} {result.verdict:<8} {seconds:>7}  {notes}".rstrip())
    counts = Counter(result.verdict for result in results.values())
    return "\n".join([*lines, ", ".join(f"{count} {verdict}" for verdict, count in counts.items())])
