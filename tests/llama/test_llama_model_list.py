"""A wildcard route lists the model of a real llama-server, with the context window that it was started with."""

import pytest

from support.llama import llama_server
from support.wait import eventually

pytestmark = [pytest.mark.campaign, pytest.mark.one_node]


@pytest.mark.timeout(600)
def test_the_servers_model_is_listed_with_its_window_and_can_be_called(request, tmp_path, cluster):
    with llama_server(request.config, tmp_path, 1_024, "--alias", "smol") as url:
        cluster.admin.provider("llama", url, vendor="llama-cpp")
        cluster.admin.call("POST", "/models", {"name": "any", "provider": "llama", "upstream_model": "*", "context_tokens": 32_768})
        cluster.admin.route("local/", "any", prefix=True)
        sdk = cluster.nodes[0].sdk(cluster.admin.key(allowed_models=["local/"]))
        (model,) = eventually(lambda: list(sdk.models.list()), 60, "the server's list")
        assert (model.id, model.context_length) == ("local/smol", 1_024)
        reply = sdk.chat.completions.create(model=model.id, messages=[{"role": "user", "content": "hi"}], max_tokens=4)
        assert reply.usage.completion_tokens > 0
