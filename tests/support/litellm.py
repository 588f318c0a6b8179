"""A configuration of LiteLLM, a client of it, and the real programs."""

import hashlib
from pathlib import Path

import openai
import pytest

ROOT = Path(__file__).parents[2]
CONFIG = ROOT / "tests/setup/config.yaml"
PROGRAMS = ROOT / ".venv-litellm/bin"
MASTER_KEY = "sk-master-0123456789abcdef0123456789"
SALT_KEY = "sk-salt-of-the-test-database"
# Encrypted by LiteLLM 1.114.1. For the FIPS mode, it only derived the key.
ENCRYPTED = {
    "openai/gpt-4o-mini": "zBHlIJUoATD3S3XBkSyGNrCzVtmh_v-tmJrsSkCjVTj_uzjgowfWSly-v_NlsUwLT8iYRN8pzE6Y3g==",
    "key-in-a-box": "J7YwpX6Po_KVSq3TugSsAliG8n37AiEozA6zoaToBXfgClVigOzRtoPDzl1TXcOtK-E-rQ==",
    "key-in-gcm": "v2:gcm:2TUW7We4f7IbIjn0AK_cnZleTKxMAqgHzRYUkXIniheiWxEYbsc=",
    "key-in-fips-mode": "v2:gcm:MTExMTExMTExMTExX1K2whdOx9xmE_V2KppP2fldwFkm8WjCaFtEDmJNAqM=",
    "key-in-a-variable": "jifhEP6vAel19f9LyNZpyLeKOpZ_Uj3JFKU0Ufmij3l2Jab36tTKbU6po1DYYd4TZmR8rtUqQFRD",
}
OFFLINE = {
    "LITELLM_MODE": "PRODUCTION",
    "LITELLM_TELEMETRY": "False",
    "LITELLM_LOCAL_MODEL_COST_MAP": "True",
    "LITELLM_LOCAL_ANTHROPIC_BETA_HEADERS": "True",
}


def variables(provider):
    return {"VENDOR_URL": f"{provider.url}/v1", "VENDOR_KEY": "vendor-key", "LITELLM_MASTER_KEY": MASTER_KEY}


def hashed(key):
    return hashlib.sha256(key.encode()).hexdigest()


def use_every_feature(url, provider):
    """The client script for CONFIG."""
    client = openai.OpenAI(base_url=url, api_key=MASTER_KEY, max_retries=0)

    def chat(model, client=client, **options):
        messages = [{"role": "user", "content": f"{url} {model} {options}"}]
        return client.chat.completions.with_raw_response.create(model=model, messages=messages, **options)

    assert float(chat("chat").headers["x-litellm-response-cost"]) == pytest.approx(7.5e-6)
    assert provider.received[-1].headers["authorization"] == "Bearer vendor-key"
    for name, model in [("default", "gpt-4o-mini"), ("flaky", "gpt-4o-mini"), ("openai/gpt-4o", "gpt-4o")]:
        assert chat(name).parse().choices[0].message.content == model
    chunks = chat("chat", stream=True).parse()
    assert "".join(choice.delta.content or "" for chunk in chunks for choice in chunk.choices) == "gpt-4o-mini"
    sent = len(provider.received)
    assert chat("chat").status_code == 200 and len(provider.received) == sent, "a cache hit"
    assert {"chat", "flaky"} <= {model.id for model in client.models.list()}
    with pytest.raises(openai.APIStatusError):
        chat("chat", client.with_options(api_key=hashed(MASTER_KEY)))
