"""Schemathesis sends generated requests to every operation, and compares the responses with the document."""

import subprocess

import pytest
from access_site import ROOT, require

from support.cluster import Cluster

CHECKS = "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance"


@pytest.mark.campaign
@pytest.mark.timeout(1_800)
def test_schemathesis_finds_no_server_error_and_no_deviation(pytestconfig, tmp_path):
    require(pytestconfig, ".venv-access")
    cluster = Cluster(tmp_path, nodes=1)
    try:
        base = f"{cluster.nodes[0].admin_url}/admin/v1"
        own = cluster.admin.get("/me")["actor"].removeprefix("key:")
        (tmp_path / "hooks.py").write_text(HOOKS.replace("OWN", own))
        command = [
            ROOT / ".venv-access/bin/schemathesis",
            "run",
            f"{base}/openapi.json",
            "--url",
            base,
            "--checks",
            CHECKS,
        ]
        command += ["--header", f"Authorization: Bearer {cluster.token}", "--seed", "1", "--max-examples", "20"]
        command += ["--max-redirects", "0", "--no-shrink", "--suppress-health-check", "all", "--warnings", "off"]
        # A connection test would call the generated addresses.
        command += ["--exclude-path", "/provider-test"]
        environment = {"SCHEMATHESIS_HOOKS": "hooks", "PYTHONUTF8": "1"}
        ended = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, timeout=1_700)
        print(ended.stdout)
        assert ended.returncode == 0, ended.stderr
        assert cluster.admin.get("/me")["role"] == "admin", "the run lost its own key on the way"
    finally:
        cluster.discard()


# Keeps the run from rotating or revoking its own key, after which it would see nothing but 401.
HOOKS = """
import schemathesis

@schemathesis.hook
def before_call(context, case, kwargs):
    if str((case.path_parameters or {}).get("id")) == "OWN":
        case.path_parameters["id"] = 0
"""
