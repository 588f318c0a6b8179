"""Sends requests, and reads their records and the spend reports back."""

from decimal import Decimal

import httpx

from support.wait import eventually

CHAT = "/v1/chat/completions"
MESSAGES = [{"role": "user", "content": "How much did the search team spend?"}]
# Dollars per million tokens. These prices need all nine decimals of a cost.
PRICE = {"input": "0.137", "output": "0.911"}
HTTP = httpx.Client(timeout=60)


def serve(admin, name, *urls, **route):
    """Creates the route `name`, with a provider and a model `name-N` for each address."""
    models = [f"{name}-{number}" for number in range(len(urls))]
    for model, url in zip(models, urls, strict=True):
        admin.provider(model, url)
        admin.model(model, model, price=PRICE)
    admin.route(name, *models, **route)
    return name


def bearer(key):
    return {"authorization": f"Bearer {key['secret']}"}


def post(url, key, path, body, headers=None):
    return HTTP.post(url + path, json=body, headers={**bearer(key), **(headers or {})})


def chat(url, key, route, headers=None, **fields):
    return post(url, key, CHAT, {"model": route, "messages": MESSAGES, **fields}, headers)


def request_id(response):
    return response.headers["x-request-id"]


def query(admin, path, **parameters):
    response = admin.http.get(path, params=parameters)
    assert response.status_code == 200, response.text
    return response.json()


def record_of(admin, response, **parameters):
    """Waits for a response's record, which may be written just after the last byte."""
    return eventually(lambda: query(admin, f"/requests/{request_id(response)}", **parameters), what="the record")


def records(admin, **filters):
    """Returns the matching records of all pages, which must be complete."""
    items, cursor = [], {}
    while True:
        page = query(admin, "/requests", **{"limit": 1_000, **filters, **cursor})
        assert not page["partial"], page["missing_nodes"]
        items += page["items"]
        if not page["next_cursor"]:
            return items
        cursor = {"cursor": page["next_cursor"]}


def request_ids(items):
    return sorted(item["request_id"] for item in items)


def pick(item, *names):
    return tuple(item[name] for name in names)


def cost(item):
    return Decimal(item["cost_usd"])


def billed(entries):
    """Returns the dollars of a fake provider's bill at `PRICE`."""
    rates = {"prompt_tokens": Decimal(PRICE["input"]), "completion_tokens": Decimal(PRICE["output"])}
    assert entries, "the provider billed nothing"
    return sum(entry[tokens] * rate for entry in entries for tokens, rate in rates.items()) / 10**6
