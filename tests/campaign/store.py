"""Stores the campaign's seed and results. A damaged file counts as a missing one."""

import hashlib
import json
from pathlib import Path
from typing import Any


def sha256(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


class Store:
    """JSON values by key. Each file opens with a checksum of both."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        folder.mkdir(parents=True, exist_ok=True)

    def get(self, key: str) -> Any:
        try:
            checksum, _, text = (self.folder / key).read_text(errors="replace").partition("\n")
        except FileNotFoundError:
            return None
        if checksum != sha256(key + text):
            print(f"campaign: ignoring the damaged file {self.folder / key}", flush=True)
            return None
        return json.loads(text)

    def put(self, key: str, value: Any) -> None:
        text = json.dumps(value) + "\n"
        (self.folder / key).write_text(f"{sha256(key + text)}\n{text}")
