"""A crash wastes little after one large request, and an outdated tally lets no budget be overspent."""

import os
import tempfile
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from pathlib import Path

import pytest
from crash_waste import LARGE, SMALL, measure
from support.gateway import Gateway
from support.node_file import NodeFile
from support.wait import eventually


def test_one_large_request_inflates_neither_the_grant_nor_the_watermark(tmp_path, providers):
    _, granted, wasted = measure(tmp_path / "node", providers().url, [SMALL] * 5 + [LARGE])
    # The large request reserves $0.45.
    assert granted < 2 and wasted < Decimal("0.1")


@pytest.mark.parametrize("restored", [slice(None), slice(1), slice(-1, None)], ids=["all", "first", "last"])
def test_an_outdated_tally_is_not_believed(tmp_path, providers, restored):
    provider, file = providers(), NodeFile(tmp_path / "node", found=True)
    with tempfile.TemporaryDirectory(dir="/dev/shm") as memory, ThreadPoolExecutor(4) as pool:
        file.env = {**os.environ, "RUNTIME_DIRECTORY": memory}
        process = file.start()
        try:
            file.wait_for(process, "/readyz")
            node = Gateway(file)
            node.admin.serve("chat", provider.url)
            key = node.admin.key(budgets=[{"unit": "tokens", "limit": 100_000}])
            budget = node.admin.budget_of(key)
            node.chat(key["secret"]).raise_for_status()
            old = {lane: lane.read_bytes() for lane in sorted(Path(memory).glob("*.tally"))[restored]}
            node.chat(key["secret"]).raise_for_status()
            eventually(lambda: node.admin.explain(budget)["used"] == provider.billed_tokens(), what="the report")
            provider.behave(hang=True)
            for _ in range(4):
                pool.submit(node.chat, key["secret"])
            eventually(lambda: len(provider.entries()) == 6, what="four requests in flight")
            process.kill()
            for lane, content in old.items():
                lane.write_bytes(content)
            process = file.start()
            file.wait_for(process, "/readyz")
            assert node.admin.explain(budget)["used"] >= provider.billed_tokens(), "G1: requests in flight are charged"
            assert "tally is outdated" in (file.folder / "node.log").read_text()
        finally:
            process.kill()
