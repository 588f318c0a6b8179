"""A node that joins a cluster whose state is large: from an empty directory to its first answer."""

import json
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import httpx
import pytest

from support.metrics import metric
from support.node_file import NodeFile
from support.trio import Trio, ask
from support.wait import eventually

STATE_BYTES = 100_000_000
# Answers that are kept for who asks again are the quickest way to a large state. One takes up to 256 KiB.
WORDS, ANSWERS_MAX = 40_000, 2_000
AT_ONCE = 8
LIMITS = "[limits]\nidempotency_bytes_max = 400_000_000"
JOINED_S = 10
SNAPSHOT_ENTRIES = 500


@pytest.fixture(params=["log", "snapshot"])
def roomy(request, tmp_path, providers):
    """Three nodes with room for a large state, which a newcomer is sent as their log, or as a snapshot."""
    trio = Trio(tmp_path, providers())
    for file in trio.files:
        file.before = LIMITS
        if request.param == "snapshot":
            file.cluster["snapshot_entries"] = SNAPSHOT_ENTRIES
    try:
        yield trio.begin()
    finally:
        trio.end()


def kept(file):
    """The size of all answers that a node keeps."""
    return metric(SimpleNamespace(admin_url=f"http://{file.admin}"), "quorate_idempotent_answers_bytes")


def fill(trio, key):
    """Has answers kept until they take as much as they are to."""
    prompt = f"hello [[fake {json.dumps({'completion_tokens': WORDS})}]]"
    body = {"model": "chat", "messages": [{"role": "user", "content": prompt}]}

    def one(number):
        headers = {"authorization": f"Bearer {key['secret']}", "idempotency-key": f"large-{number}"}
        url = f"http://{trio.files[0].client}/v1/chat/completions"
        httpx.post(url, json=body, headers=headers, timeout=60).raise_for_status()

    with ThreadPoolExecutor(AT_ONCE) as pool:
        for begin in range(0, ANSWERS_MAX, 5 * AT_ONCE):
            list(pool.map(one, range(begin, begin + 5 * AT_ONCE)))
            if kept(trio.files[0]) >= STATE_BYTES:
                return
    raise AssertionError(f"only {kept(trio.files[0])} bytes after {ANSWERS_MAX} answers")


@pytest.mark.timeout(300)
def test_a_node_joins_a_state_of_100_mb_and_answers_within_ten_seconds(roomy, tmp_path):
    admin = roomy.admin_of(roomy.files[0])
    key = admin.key()
    fill(roomy, key)
    newcomer = NodeFile(tmp_path / "newcomer").join_by(admin.join_token())
    newcomer.before = LIMITS
    begun = time.monotonic()
    roomy.running[newcomer] = newcomer.start()
    eventually(lambda: ask(newcomer, key) == 200, 60, "its first answer")
    took = time.monotonic() - begun
    print(f"joined in {took:.1f} s")
    assert kept(newcomer) >= STATE_BYTES, "it has all of the state"
    is_cut = "snapshot_entries" in roomy.files[0].cluster
    assert ("has taken over the leader's state" in roomy.running[newcomer].tail(100_000)) == is_cut
    assert took < JOINED_S
