"""What the applications in this folder share. Each reads one task per line, and prints one result per line."""

import asyncio
import json
import os
import sys
import traceback

from pydantic import BaseModel

URL = os.environ["QUORATE_URL"]
PROMPT = "Read the notes first and second, and tell me their words."
FOLLOW_UP = "Say that again."


class Answer(BaseModel):
    """The subject of the notes."""

    # The strict provider gives every forced call this argument.
    of: str


def read_note(name: str) -> str:
    """Returns the word in a note."""
    return {"first": "wombat", "second": "quokka"}[name]


def serve(connect, *tasks):
    """Runs each requested task with the model that `connect` returns."""
    by_name = {task.__name__: task for task in tasks}
    with asyncio.Runner() as runner:
        for line in sys.stdin:
            order = json.loads(line)
            try:
                model = connect(order["api"], order["model"], order["key"])
                reply = {"result": runner.run(by_name[order["task"]](model))}
            except Exception:
                reply = {"error": traceback.format_exc(limit=-3)}
            print(json.dumps(reply), flush=True)
