"""A node that the tests of a file share, with the routes `chat` and `other`."""

import json

import httpx
import pytest

from support.gateway import echo_model, started
from support.scripted import ScriptedProvider


@pytest.fixture(name="provider", scope="module")
def provider_fixture():
    provider = ScriptedProvider(echo_model)
    yield provider
    provider.stop()


@pytest.fixture(name="gateway", scope="module")
def gateway_fixture(tmp_path_factory, provider):
    with started(tmp_path_factory.mktemp("gateway"), litellm_api=True) as gateway:
        for route in ("chat", "other"):
            gateway.admin.serve(route, provider.url)
        yield gateway


@pytest.fixture(name="call")
def call_fixture(gateway):
    def call(path, status=200, bearer=gateway.token, url=gateway.url, **body):
        headers = {"authorization": f"Bearer {bearer}"}
        response = httpx.request("POST" if body else "GET", url + path, json=body or None, headers=headers, timeout=30)
        assert response.status_code == status, response.text
        return response.json()

    return call


@pytest.fixture(name="table")
def table_fixture(tmp_path):
    def write(*rows):
        (tmp_path / "rows.jsonl").write_text("\n".join(map(json.dumps, rows)))
        return tmp_path / "rows.jsonl"

    return write
