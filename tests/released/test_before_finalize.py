"""A setting that a cluster at level 2 cannot store is refused until `upgrade finalize`, with an error that says so."""

import contextlib
import os

import pytest
from stored_state import SNAPSHOT_ENTRIES, force_snapshot, listed

from support.admin import Admin, Refused
from support.command import run
from support.node_file import NodeFile
from support.wait import eventually

URL = "http://127.0.0.1:1"
IN_FILE = f'[[providers]]\nname = "in-file"\nbase_url = "{URL}/v1"\nhttp1_only = true\n'
PRICE = {"input": "3", "output": "15", "cache_write_1h": "6.000001"}


@pytest.fixture
def node(tmp_path):
    """The file of a stopped node whose cluster is at level 2."""
    node = NodeFile(tmp_path, found=True, snapshot_entries=SNAPSHOT_ENTRIES)
    node.env = {**os.environ, "QUORATE_LEVELS": "1-2"}
    with running(node) as admin:
        eventually(lambda: admin.get("/upgrade")["level"] == 2, what="a founded cluster")
    node.env = None
    return node


@contextlib.contextmanager
def running(node):
    process = node.start()
    try:
        node.wait_for(process, "/readyz")
        yield Admin(f"http://{node.admin}", token(node))
    finally:
        process.kill()


def token(node):
    return node.data.joinpath("admin-token").read_text().strip()


def test_the_admin_api_and_the_cli_name_finalize_and_afterwards_the_setting_is_stored(node):
    def quorate(*words):
        return run(*words, QUORATE_SERVER=f"http://{node.admin}", QUORATE_TOKEN=token(node))

    create = ("provider", "create", "new", "--base-url", f"{URL}/v1", "--http1-only", "true")
    with running(node) as admin:
        admin.provider("old", URL)
        before = listed(admin)
        with pytest.raises(Refused, match="quorate upgrade finalize") as refusal:
            admin.model("dear", "old", price=PRICE)
        assert (refusal.value.status, refusal.value.error["code"]) == (409, "level_too_low")
        refused = quorate(*create)
        assert refused.returncode == 7 and "quorate upgrade finalize" in refused.stderr, refused.stdout + refused.stderr
        assert listed(admin) == before

        eventually(lambda: admin.get("/upgrade")["state"] == "can_finalize", what="a node that has told its levels")
        quorate("upgrade", "finalize", "-m", "all is well").check_returncode()
        quorate(*create).check_returncode()
        force_snapshot(admin, node)
        admin.model("dear", "old", price=PRICE)

    # The provider comes back from the snapshot, and the model from the log.
    with running(node) as admin:
        assert admin.get("/providers/new")["http1_only"] is True
        assert admin.get("/models/dear")["price"].items() >= PRICE.items()


def test_a_new_setting_in_the_nodes_file_is_reported_with_its_line_and_finalize(node):
    node.objects = IN_FILE
    with running(node) as admin:
        (report,) = eventually(lambda: admin.get("/file-differences")["nodes"])
        cause, missing = report["differences"]
        assert "line " in cause and "quorate upgrade finalize" in cause and "provider in-file" in missing
        assert admin.items("/providers") == []


def test_a_known_model_written_as_for_level_2_is_accepted_before_finalize(node):
    with running(node) as admin:
        admin.provider("anthropic", URL, vendor="anthropic")
        assert admin.model("claude-sonnet-4-5", "anthropic")["price"]["input"] == "1"
        assert admin.get("/upgrade")["level"] == 2


def test_a_new_cluster_takes_a_new_setting_from_its_file_at_the_first_start(tmp_path):
    node = NodeFile(tmp_path, found=True)
    node.objects = IN_FILE
    with running(node) as admin:
        assert admin.get("/providers/in-file")["http1_only"] is True
