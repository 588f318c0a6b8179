"""send_traffic.py HOST:PORT KEY STOP_FILE: sends requests without retries, and prints the count of each result.

Two requests a second use a new connection, two use a kept one, and a stream starts every three seconds.
"""

import collections
import http.client
import json
import sys
import threading
import time
from pathlib import Path

SECONDS_MAX = 1_800
address, key, stop_file = sys.argv[1:]
results = []


def call(connection, stream=False):
    body = {"model": "chat", "max_tokens": 50, "stream": stream, "messages": [{"role": "user", "content": "hi"}]}
    headers = {"authorization": f"Bearer {key}", "content-type": "application/json"}
    try:
        connection.request("POST", "/v1/chat/completions", json.dumps(body), headers)
        response = connection.getresponse()
        text = response.read().decode()
    except (OSError, http.client.HTTPException) as error:
        connection.close()
        return type(error).__name__
    if response.status != 200:
        return f"{response.status} {json.loads(text)['error'].get('code')}"
    return "cut" if stream and ("[DONE]" not in text or '"error"' in text) else "ok"


def send(kind, pause_s):
    kept, end = http.client.HTTPConnection(address, timeout=30), time.monotonic() + SECONDS_MAX
    while not Path(stop_file).exists() and time.monotonic() < end:
        result = call(kept if kind == "kept" else http.client.HTTPConnection(address, timeout=30), kind == "stream")
        results.append(result if result == "ok" else f"{time.strftime('%X')} {kind}: {result}")
        time.sleep(pause_s)


threads = [threading.Thread(target=send, args=pace) for pace in (("new", 0.5), ("kept", 0.5), ("stream", 3))]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
print(json.dumps(collections.Counter(results)))
