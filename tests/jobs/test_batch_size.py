"""Batches as large as the vendors take, with default settings: their memory, time and disk."""

import contextlib
import os
import re
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from batch_inputs import FORM, Inbox, file_of, form_of, post, question, send
from canned_batches import client
from job_clients import BATCHES, OpenAi

from support.gateway import Gateway
from support.node_file import NodeFile
from support.wait import eventually

# An unoptimised build needs minutes for 100,000 lines.
pytestmark = [pytest.mark.campaign, pytest.mark.timeout(1800)]


@contextlib.contextmanager
def alone(folder, kind, usd):
    """Yields a team on a new node, its provider, and the node's directory in /proc."""
    file = NodeFile(folder, found=True)
    process = file.start()
    try:
        file.wait_for(process, "/readyz")
        with Inbox() as inbox:
            node = Gateway(file)
            yield kind(node.admin, inbox.url, node.url, usd), inbox, Path(f"/proc/{process.popen.pid}")
    finally:
        process.kill()


def peak_mib(process):
    return int(re.search(r"VmHWM:\s+(\d+)", (process / "status").read_text())[1]) / 1024


def work(process):
    """Returns the CPU seconds in the program and in the kernel, and the bytes that it has read and written."""
    user, kernel = (int(it) / os.sysconf("SC_CLK_TCK") for it in (process / "stat").read_text().split()[13:15])
    moved = sum(map(int, re.findall(r"[rw]char: (\d+)", (process / "io").read_text())))
    return Counter(user_s=user, kernel_s=kernel, bytes=moved)


def spools(process):
    return [it for it in (process / "fd").iterdir() if "/spool-" in os.path.realpath(it)]


@pytest.mark.timing
@pytest.mark.parametrize(("kind", "has_end_users"), [*((it, False) for it in BATCHES), (OpenAi, True)])
def test_250_mb_take_at_most_64_mib_and_linear_time(tmp_path, kind, has_end_users, record_property):
    with alone(tmp_path, kind, "1000") as (own, inbox, process), ThreadPoolExecutor(1) as pool, client(own) as http:
        text, costs, waits = "word " * 475, [], []
        assert send(own, [question(own)]).is_success
        (process / "clear_refs").write_text("5")
        before = peak_mib(process)
        for count in (10_000, 100_000):
            lines = [question(own, text, **({"user": f"customer-{n}"} if has_end_users else {})) for n in range(count)]
            began, sending = work(process), pool.submit(send, own, lines)
            while not sending.done():
                waits.append(http.get("/v1/models").raise_for_status().elapsed.total_seconds())
                time.sleep(0.1)
            assert sending.result().is_success, sending.result().text
            costs.append(work(process) - began)
        extra, wait = peak_mib(process) - before, sorted(waits)[len(waits) * 3 // 4]
        record_property("figures", {"mib": extra, "costs": [dict(it) for it in costs], "wait_s": wait})
        assert len(inbox.requests()) == 100_000
        assert extra <= 64 and wait < 0.1
        # The kernel's time for a byte depends on the machine's page cache, so the bytes stand in for it.
        small, large = costs
        assert large["user_s"] <= 12 * small["user_s"] and large["bytes"] <= 12 * small["bytes"]


def test_50_000_short_lines_run_on_a_budget_that_covers_ordinary_answers(tmp_path):
    with alone(tmp_path, OpenAi, "60") as (own, inbox, _):
        assert send(own, [question(own)] * 50_000).headers["x-quorate-max-tokens"] == "1024"
        assert len(inbox.requests()) == 50_000 and len(inbox.files) == 1


def test_a_slow_upload_outlasts_the_body_timeout_and_is_unreadable_on_disk(tmp_path):
    with alone(tmp_path, OpenAi, "100") as (own, _, process):
        form = form_of(file_of([question(own, "secret " * 1_000)] * 1_000))

        def slowly():
            for start in (0, 2_000_000):
                yield form[start : start + 2_000_000]
                time.sleep(63)
            (spool,) = spools(process)
            assert os.readlink(spool).startswith(str(tmp_path)) and spool.stat().st_nlink == 0
            assert spool.stat().st_size > 3_000_000 and b"secret" not in spool.read_bytes()
            yield form[4_000_000:]

        assert post(own, "/v1/files", content=slowly(), headers=FORM).is_success
        eventually(lambda: not spools(process), what="the end of the spools")
