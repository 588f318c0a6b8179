"""Embeds the `text` column of a CSV file, for `make quality`: `embed_questions.py CSV OUTPUT`. Needs root.

The output has one JSON array per line.
"""

import csv
import json
import sys
import tempfile
from pathlib import Path

import httpx
from real_servers import embedder

from support.isolation import own_loopback

BATCH = 64


def main(source, output):
    with open(source, encoding="utf-8-sig", newline="") as file:
        texts = [row["text"] for row in csv.DictReader(file)]
    own_loopback()
    lines = []
    with tempfile.TemporaryDirectory() as folder, embedder(Path(folder)) as url, httpx.Client(timeout=120) as http:
        for start in range(0, len(texts), BATCH):
            response = http.post(f"{url}/v1/embeddings", json={"input": texts[start : start + BATCH]})
            lines += [json.dumps(item["embedding"]) for item in response.raise_for_status().json()["data"]]
    Path(output).write_text("\n".join(lines))


if __name__ == "__main__":
    main(*sys.argv[1:])
