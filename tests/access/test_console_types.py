"""The console's types follow the OpenAPI document. `make console-lint` checks the console against them."""

import json
import os
import re
import subprocess

from access_site import ROOT

TYPES = ROOT / "crates/console/openapi.d.ts"
HEADER = "// Generated from the admin API's OpenAPI document by `make references`. Do not edit.\n\n"


def table(properties):
    return {"type": "object", "properties": properties, "required": list(properties)}


def responses(document):
    """Returns one schema with the successful response of each method and path."""
    methods = {}
    for path, operations in sorted(document["paths"].items()):
        for method, operation in operations.items():
            (success,) = (response for status, response in operation["responses"].items() if status.isdigit())
            body = success.get("content", {}).get("application/json", {})
            methods.setdefault(method.upper(), {})[path] = body.get("schema", {})
    return table({method: table(paths) for method, paths in methods.items()})


def generate(document):
    """Returns the types without operations and comments, which are most of the output and check nothing."""
    schemas = document["components"]["schemas"] | {"Responses": responses(document)}
    reduced = {"openapi": document["openapi"], "info": document["info"], "components": {"schemas": schemas}}
    command = [ROOT / ".node/bin/node", ROOT / ".npm-access/node_modules/.bin/openapi-typescript", "--alphabetize"]
    ended = subprocess.run(command, input=json.dumps(reduced), capture_output=True, text=True, timeout=120, env={})
    assert ended.returncode == 0, ended.stderr
    return HEADER + re.sub(r"(?ms)^ */\*\*.*?\*/\n", "", ended.stdout).strip() + "\n"


def test_the_generated_types_are_current(gateway):
    expected = generate(gateway.admin.get("/openapi.json"))
    if os.environ.get("UPDATE_EXPECT"):
        TYPES.write_text(expected)
    assert TYPES.read_text().splitlines() == expected.splitlines(), "run `make references`"
