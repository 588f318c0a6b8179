"""Lists what users of a build depend on: routes, command-line flags and metric names."""

import re
import subprocess

import httpx


def is_routed(node, route):
    """Whether a node has a handler for `client|admin METHOD PATH`. Without a key, no handler changes anything."""
    port, method, path = route.split()
    reply = httpx.request(method, getattr(node, f"{port}_url") + path, timeout=30)
    return reply.status_code not in (404, 405)


def flags(program, words=()):
    """Every subcommand, with each of its options and their environment variables, as `--help` lists them."""
    text = subprocess.run([program, *words, "--help"], capture_output=True, text=True, check=True, env={}).stdout
    command = " ".join(["quorate", *words])
    found = {command}
    for short, long in re.findall(r"^ {2,6}(?:(-\w), )?(--[\w-]+)", text, re.MULTILINE):
        found |= {f"{command} {flag}" for flag in (short, long) if flag}
    found |= {f"{command} ${variable}" for variable in re.findall(r"\[env: (\w+)", text)}
    listed = text.partition("\nCommands:\n")[2].partition("\n\n")[0]
    for name in set(re.findall(r"^  ([a-z][\w-]*)", listed, re.MULTILINE)) - {"help"}:
        found |= flags(program, (*words, name))
    return found


def metrics(node):
    """Every metric of a node with its type."""
    return set(re.findall(r"^# TYPE (.+)$", httpx.get(f"{node.admin_url}/metrics").text, re.MULTILINE))
