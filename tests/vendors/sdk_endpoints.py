"""Reads the endpoints that the pinned SDKs call from their source, each as `METHOD:PATH`.

A path is below the API's version, and has `{}` for each id. The method `WS` stands for a WebSocket.
"""

import ast
import re
from pathlib import Path

import anthropic
import openai
from google import genai

# Google's SDK takes some paths whole from the name of an object. These are their forms, by module.
GOOGLE_NAMES = {
    "caches": {"name": "cachedContents/{}"},
    "documents": {"name": "fileSearchStores/{}/documents/{}", "parent": "fileSearchStores/{}"},
    "file_search_stores": dict.fromkeys(("name", "file_search_store_name"), "fileSearchStores/{}")
    | {"clean_id": "fileSearchStores/{}/media/{}"},
    "models": {"name": "models/{}", "model": "models/{}", "models_url": "models"},
    "batches": {"model": "models/{}"},
    "operations": {"operationName": "models/{}/operations/{}", "resourceName": "models/{}"},
    "tunings": {"name": "tunedModels/{}", "parent": "projects/{}"},
}


def endpoint(method, path, names=None):
    path = re.sub(r"\{(\w*)\}", lambda it: (names or {}).get(it[1], "{}"), re.sub(r"\{+api_version\}+/", "", path))
    return f"{method.upper()}:/{path.partition('?')[0].removeprefix('/').removeprefix('v1/')}"


def generated(sdk):
    """Reads an SDK that calls `self._post(PATH)` and the like, as OpenAI's and Anthropic's do."""
    for file in (Path(sdk.__file__).parent / "resources").rglob("*.py"):
        source = file.read_text()
        call = r'self\._(post|get|delete|put|patch)\w*\(\s*(?:path_template\(\s*)?f?"([^"]+)"'
        yield from (endpoint(*found) for found in re.findall(call, source))
        socket = r'path\.rstrip\(b"/"\)\s*\+\s*(?:path_template\(\s*|b)"([^"]+)"'
        yield from (endpoint("ws", path) for path in re.findall(socket, source))


def google():
    folder = Path(genai.__file__).parent
    for file in (folder / "_gaos").glob("*.py"):
        yield from (endpoint(*found) for found in re.findall(r'method="(\w+)",\s*path="([^"]+)"', file.read_text()))
    for file in folder.glob("*.py"):
        source = file.read_text()
        yield from (endpoint("ws", path) for path in re.findall(r"\{base_url\}(/ws/[^']+)'", source))
        yield from (endpoint("ws", path) for path in re.findall(r"_LIVE_\w+_PATH = '([^']+)'", source))
        if not file.name.startswith("_") and "_api_client.request" in source:
            functions = [it for it in ast.walk(ast.parse(source)) if isinstance(it, ast.FunctionDef)]
            for text in map(ast.unparse, functions):
                method = re.search(r"_api_client\.(?:request\w*\('(\w+)'|download_file)", text)
                paths = re.findall(r"\b(?:path|endpoint_url) = f?'(?!\{path\})([^']+)'", text) if method else []
                yield from (endpoint(method[1] or "get", path, GOOGLE_NAMES.get(file.stem)) for path in paths)


def read():
    """Returns each SDK's endpoints."""
    return {"openai": set(generated(openai)), "anthropic": set(generated(anthropic)), "google": set(google())}
