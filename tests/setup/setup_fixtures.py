"""A node that the tests of a file share, with the routes `chat` and `other`."""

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
