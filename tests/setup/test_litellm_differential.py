"""The same random files run on the real LiteLLM and, imported, on Quorate."""

import contextlib
import json
import os
import re
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest
from litellm_scenarios import Scenario, Script

from support import litellm
from support.command import run
from support.gateway import started
from support.scripted import ScriptedProvider
from support.wait import eventually

FIRST_SEED = int(os.environ.get("CAMPAIGN_SEED", 1))
FILES, FAMILIES = 6, 60
LITELLM_URL = "http://127.0.0.1:4000"
# After a keep-alive, an error is an event under status 200. Whether one is due depends on the machine's speed.
NO_KEEP_ALIVE = "[limits]\nkeep_alive_ms = 0"


@contextlib.contextmanager
def real_litellm(file):
    def is_up():
        with contextlib.suppress(httpx.TransportError):
            return httpx.get(f"{LITELLM_URL}/health/liveliness").is_success

    command = [litellm.PROGRAMS / "litellm", "--config", file, "--host", "127.0.0.1", "--telemetry", "False"]
    with file.with_name("litellm.log").open("w") as log:
        process = subprocess.Popen(command, env=litellm.OFFLINE, cwd=file.parent, stdout=log, stderr=log)
    try:
        eventually(is_up, 240, "LiteLLM")
        yield
    finally:
        process.kill()
        process.wait()


def outcome(client, script, url, family, fields):
    """Returns the class of the result, and the attempts."""
    prompt = f"{url} {family}"
    body = {**fields, "messages": [{"role": "user", "content": prompt}]}
    status = client.post(f"{url}/v1/chat/completions", json=body).status_code
    return {408: "timeout", 504: "timeout"}.get(status, min(status, 500)), script.attempts[prompt]


def without_repeats(attempts):
    return [it for at, it in enumerate(attempts) if it not in attempts[:at]]


def without_named_differences(outcome, family, fields, report):
    """Removes from an outcome what the import's report says may differ."""
    status, attempts = outcome
    beyond = re.findall(rf"(?m): {re.escape(fields['model'])} goes beyond max_fallbacks .*([a-e])\]?$", report)
    if ends := [at + 1 for at, (tier, _) in enumerate(attempts) if tier[0] in beyond and not tier.endswith("ok")]:
        status, attempts = None, attempts[: ends[0]]
    tiers = [tier for tier, _ in attempts]
    is_rate_limited, is_too_long = (any(tier.endswith(end) for tier in tiers) for end in ("429", "long"))
    if is_rate_limited and "repeat a 429" in report or "alias" in fields["model"] and "deployment once" in report:
        attempts = without_repeats(attempts)
    rejections = [at + 1 for at, (tier, _) in enumerate(attempts) if tier.endswith("long")]
    if rejections and re.search(f"{family}.* does not use those of its fallback", report):
        return attempts[: rejections[0]]
    if len(rejections) > 1 and f"{fields['model']} goes on after a second rejection" in report:
        return attempts[: rejections[1]]
    # Neither gateway asks the model that has rejected the prompt again, so its second rejection leaves no attempt.
    extra = re.findall(rf"(?m): {re.escape(fields['model'])} goes on after a second rejection .*([a-e])\]?$", report)
    if rejections and extra:
        return attempts[: rejections[0]] + [it for it in attempts[rejections[0] :] if it[0][0] not in extra]
    if status != 200 and f"{fields['model']} may take its fallbacks in another order" in report:
        attempts = sorted(attempts, key=lambda attempt: attempt[0])
    has_second_order = any(tier[1] == "1" for tier in tiers)
    if status != 200 and (is_too_long or has_second_order) and "gets the first error" in report:
        status = "failed"
    return status, attempts


@pytest.mark.campaign
@pytest.mark.timeout(900)
@pytest.mark.parametrize("seed", range(FIRST_SEED, FIRST_SEED + FILES))
def test_requests_reach_the_same_models_with_the_same_parameters(seed, tmp_path, request):
    assert [name for _, name in socket.if_nameindex()] == ["lo"], "LiteLLM needs a worker's own network: use -n 1"
    script, file = Script(), tmp_path / "config.yaml"
    provider = ScriptedProvider(script)
    request.addfinalizer(provider.stop)
    scenario = Scenario(seed, provider.url, FAMILIES)
    file.write_text(json.dumps(scenario.config))
    imported = run("import", "litellm", file)
    assert imported.returncode == 0, imported.stderr
    with (
        real_litellm(file),
        started(tmp_path, imported.stdout.replace("[node]\nlitellm_api = true", NO_KEEP_ALIVE)) as gateway,
        httpx.Client(headers={"authorization": f"Bearer {litellm.MASTER_KEY}"}, timeout=300) as client,
        ThreadPoolExecutor(16) as pool,
    ):
        # LiteLLM's first request loads modules for longer than a timeout.
        outcome(client, script, LITELLM_URL, "warm-up", {"model": "claude"})
        pending = {
            family: [pool.submit(outcome, client, script, url, family, fields) for url in (LITELLM_URL, gateway.url)]
            for family, fields in scenario.requests.items()
        }
        results = {family: [it.result() for it in both] for family, both in pending.items()}

    def comparable(outcome, family):
        return without_named_differences(outcome, family, scenario.requests[family], imported.stderr)

    def is_explained(theirs, ours, family):
        (status, their_attempts), (_, our_attempts) = theirs, ours
        leads_back = f"{scenario.requests[family]['model']} may take its fallbacks in another order" in imported.stderr
        # LiteLLM's second visit of a deployment has succeeded, but a chain visits each once and so goes on.
        is_back = len(their_attempts) > 2 and their_attempts[-1] == their_attempts[0] != their_attempts[-2]
        if leads_back and status == 200 and is_back:
            visited, attempted = without_repeats(their_attempts), without_repeats(our_attempts)
            return attempted[: len(visited)] == visited
        return comparable(theirs, family) == comparable(ours, family)

    different = {family: both for family, both in results.items() if both[0] != both[1]}
    print(f"seed {seed}: {len(results) - len(different)} of {len(results)} are the same")
    surprises = [
        f"{family} {scenario.requests[family]}\n  LiteLLM: {theirs}\n  Quorate: {ours}"
        for family, (theirs, ours) in different.items()
        if not is_explained(theirs, ours, family)
    ]
    assert not surprises, "\n".join(surprises)
    assert sum(len(theirs[1]) > 1 for theirs, _ in results.values()) > FAMILIES // 4, "too few requests failed over"
