"""A real llama-server behind a self-signed certificate is reached by exactly the providers that name it."""

import pytest

from support.certificates import self_signed
from support.gateway import started
from support.llama import llama_server

pytestmark = pytest.mark.campaign


@pytest.mark.timeout(300)
def test_only_its_own_certificate_makes_the_server_trusted(request, tmp_path):
    for name in ("own", "other"):
        self_signed(tmp_path / name)
    server = llama_server(request.config, tmp_path, 512, certificate=tmp_path / "own")
    with server as url, started(tmp_path, "[limits]\nattempts_max = 1") as gateway:
        for name in ("own", "other"):
            gateway.admin.provider(name, url, vendor="llama-cpp", tls={"ca_file": str(tmp_path / f"{name}.pem")})
            gateway.admin.model(name, name, context_tokens=512, output_tokens_max=16)
            gateway.admin.route(name, name)
        key = gateway.admin.key()["secret"]
        assert gateway.chat(key, "own").json()["usage"]["completion_tokens"] > 0
        assert gateway.chat(key, "own", stream=True).text.endswith("data: [DONE]\n\n")
        assert gateway.shown("provider", "test", "own")["models"]
        assert gateway.chat(key, "other").status_code >= 500
        assert "tls.ca_file" in gateway.run("provider", "test", "other").stderr
