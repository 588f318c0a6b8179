"""How each coding agent is started: the pinned install, an empty environment, telemetry and updates off."""

import json
import os
import shutil
from pathlib import Path

import pytest

from support.processes import Process

MODULES = Path(__file__).parents[2] / ".npm-agents/node_modules"
PROMPT = "Read note.txt, then look at picture.png, and tell me the word in the note."
RUN_S = 240


def installed(pattern):
    """The one installed file that matches. The native programs come in a package for each platform."""
    (path,) = MODULES.glob(pattern)
    return str(path)


def require(config):
    """Skips unless the agents are installed and can reach nothing but the test. Fails instead in CI."""
    missing = None
    if not hasattr(config, "workerinput"):
        missing = "a network namespace of its own: run pytest as root with -n 1"
    elif not MODULES.exists():
        missing = "the agents: run `make test-tools`"
    if missing:
        (pytest.fail if os.environ.get("CI") == "true" else pytest.skip)(f"this test needs {missing}")


def start(program, url, key, workspace, prompt=PROMPT):
    """Starts one of the programs below. Runs in the same workspace share their home folder and their log."""
    home = workspace.parent / "home"
    home.mkdir(exist_ok=True)
    command, environment = program(url, key["secret"], home, prompt)
    environment |= {"HOME": str(home), "TMPDIR": str(workspace.parent), "PATH": "/usr/bin:/bin"}
    return Process(command, workspace.parent / "agent.log", cwd=workspace, env=environment)


def run(program, url, key, workspace, prompt=PROMPT):
    """Runs one of the programs below to its end and returns its exit code and output."""
    process = start(program, url, key, workspace, prompt)
    try:
        process.popen.wait(RUN_S)
    finally:
        process.kill()
    return process.popen.returncode, process.tail()


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def claude_code(url, key, _home, prompt=PROMPT):
    program = installed("@anthropic-ai/claude-code-linux-*64/claude")
    environment = {
        "ANTHROPIC_BASE_URL": url,
        "ANTHROPIC_AUTH_TOKEN": key,
        "CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC": "1",
        "DISABLE_TELEMETRY": "1",
        "DISABLE_AUTOUPDATER": "1",
        "DISABLE_ERROR_REPORTING": "1",
    }
    return [program, "-p", prompt, "--allowedTools", "Read"], environment


def claude_code_resumed(*arguments):
    command, environment = claude_code(*arguments)
    return [*command, "--continue"], environment


def codex(url, key, home, prompt=PROMPT):
    settings = f"""
        model_provider = "quorate"
        check_for_update_on_startup = false
        analytics.enabled = false
        feedback.enabled = false
        otel = {{ exporter = "none", metrics_exporter = "none" }}

        [features]
        plugins = false
        apps = false
        remote_plugin = false
        daemon_auto_start = false
        daemon_updates = false
        shell_snapshot = false
        unbounded_connection_retries = false

        [model_providers.quorate]
        name = "quorate"
        base_url = "{url}/v1"
        env_key = "QUORATE_KEY"
        wire_api = "responses"
        request_max_retries = 0
        stream_max_retries = 0
    """
    write(home / ".codex/config.toml", settings)
    program = installed("@openai/codex-linux-*/vendor/*/bin/codex")
    return [program, "exec", "--skip-git-repo-check", "--sandbox", "read-only", prompt], {"QUORATE_KEY": key}


def codex_resumed(*arguments):
    (*command, prompt), environment = codex(*arguments)
    return [*command, "resume", "--last", prompt], environment


def gemini_cli(url, key, home, prompt=PROMPT):
    settings = {
        "general": {"enableAutoUpdate": False, "enableAutoUpdateNotification": False},
        "privacy": {"usageStatisticsEnabled": False},
        "telemetry": {"enabled": False},
        "tools": {"useRipgrep": False},
        "security": {"auth": {"selectedType": "gemini-api-key"}},
    }
    write(home / ".gemini/settings.json", json.dumps(settings))
    environment = {"GOOGLE_GEMINI_BASE_URL": url, "GEMINI_API_KEY": key, "GEMINI_CLI_TRUST_WORKSPACE": "true"}
    return [shutil.which("node"), installed(".bin/gemini"), "-p", prompt], environment


def opencode(url, key, _home, prompt=PROMPT):
    provider = {
        "npm": "@ai-sdk/openai-compatible",
        "options": {"baseURL": f"{url}/v1", "apiKey": "{env:QUORATE_KEY}"},
        "models": {"smart": {"reasoning": True, "options": {"reasoningEffort": "medium"}}},
    }
    settings = {"provider": {"quorate": provider}, "autoupdate": False, "share": "disabled"}
    disabled = ("AUTOUPDATE", "MODELS_FETCH", "LSP_DOWNLOAD", "DEFAULT_PLUGINS", "CLAUDE_CODE", "EXTERNAL_SKILLS")
    environment = {
        "QUORATE_KEY": key,
        "OPENCODE_CONFIG_CONTENT": json.dumps(settings),
        "npm_config_offline": "true",
        **{f"OPENCODE_DISABLE_{name}": "1" for name in disabled},
    }
    program = installed("opencode-linux-*64/bin/opencode")
    return [program, "run", "--pure", "--model", "quorate/smart", prompt], environment
