"""One node with exporters, and traffic that fills most fields of its records."""

import contextlib
import json
import uuid

import httpx

from support.admin import Admin
from support.metrics import metric
from support.node_file import NodeFile
from support.provider import OwnProvider
from support.scripted import ScriptedProvider
from support.wait import eventually

CREDENTIAL = "canary-provider-credential"
PROMPT = "canary-prompt"
# Text that breaks SQL, tab-separated values, URLs or JSON if it is not escaped. Each is legal in a header.
HOSTILE = ["it's", '"quoted"', "back\\slash\\", "tab\there", "\\N", "NULL", "naïve 日本語 🙂", "a&b=c+d%20#", "') OR 1 --"]
HOSTILE += ["{p0:String}", "\\t\\x41"]
# Legal only inside a JSON object of properties.
MULTILINE = "one\ntwo\r\nthree\0four"
HOSTILE_NAME = "o'n\\e"


def toml(value):
    if isinstance(value, dict):
        return "{" + ", ".join(f"{json.dumps(name)} = {toml(each)}" for name, each in value.items()) + "}"
    return json.dumps(value)


def exporter_tables(exporters):
    tables = ({"name": name, **fields} for name, fields in exporters.items())
    return "".join("[[exporters]]\n" + "".join(f"{k} = {toml(v)}\n" for k, v in table.items()) for table in tables)


class ExportingNode:
    """Serves the routes `chat` and `embed`, and `failover`, whose first model always fails."""

    def __init__(self, folder, log_level="info", **exporters):
        self.file = NodeFile(folder, found=True)
        self.file.objects = f'[log]\nlevel = "{log_level}"\n{exporter_tables(exporters)}'
        self.admin_url, self.records_folder = f"http://{self.file.admin}", self.file.data / "records"

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            self.provider = OwnProvider(self.file.folder, "provider")
            stack.callback(self.provider.process.kill)
            # Some providers quote the request's credential in their errors.
            self.broken = ScriptedProvider(lambda request: (500, {"error": {"message": str(request.headers)}}))
            stack.callback(self.broken.stop)
            self.process = self.file.start()
            stack.callback(lambda: self.process.kill())
            self.file.wait_for(self.process, "/readyz")
            self.token = (self.file.data / "admin-token").read_text().strip()
            self.admin = Admin(self.admin_url, self.token)
            self.client = stack.enter_context(httpx.Client(base_url=f"http://{self.file.client}/v1", timeout=60))
            self.declare()
            self.stack = stack.pop_all()
        return self

    def __exit__(self, *_):
        self.stack.close()

    def declare(self):
        admin = self.admin
        admin.provider("good", self.provider.url, credential=CREDENTIAL, vendor="xai")
        admin.provider("broken", self.broken.url, credential=CREDENTIAL)
        admin.model("small", "good", upstream_model="small-2026")
        admin.model("vectors", "good", output_tokens_max=0)
        admin.model("down", "broken")
        admin.route("chat", "small")
        admin.route("embed", "vectors")
        admin.route("failover", "down", "small")
        admin.call("POST", "/organisations", {"name": "acme"})
        admin.call("POST", "/teams", {"name": "search", "organisation": "acme"})
        admin.call("POST", "/users", {"name": "ada"})
        self.key = admin.key(owner={"team": "search", "user": "ada"}, tags=["batch", "prod"])

    def start_again(self):
        self.process = self.file.start()
        self.file.wait_for(self.process, "/readyz")

    def post(self, path, body, headers=None, key=None, status=200):
        """Returns the request's id."""
        own = {"authorization": f"Bearer {(key or self.key)['secret']}", "x-request-id": str(uuid.uuid4())}
        encoded = {name: value.encode() for name, value in {**own, **(headers or {})}.items()}
        response = self.client.post(path, json=body, headers=encoded)
        assert response.status_code == status, response.text
        return response.headers["x-request-id"]

    def chat(self, route="chat", headers=None, key=None, status=200, **fields):
        body = {"model": route, "messages": [{"role": "user", "content": PROMPT}], "max_tokens": 50, **fields}
        return self.post("/chat/completions", body, headers, key, status)

    def send_varied_traffic(self):
        """Returns the records, newest first. Two of the requests are charged to `token_budget` and `usd_budget`."""
        self.admin.route("shadowed", "small", shadow={"model": "small", "percent": 100})
        budgets = [{"unit": "tokens", "limit": 1_000_000}, {"unit": "usd", "limit": "5", "window": "day"}]
        plain, funded = self.admin.key(), self.admin.key(budgets=budgets)
        by_unit = {each["unit"]: each["id"] for each in self.admin.items(f"/budgets?subject=key:{funded['id']}")}
        self.token_budget, self.usd_budget = by_unit["tokens"], by_unit["usd"]
        # Usage that the provider does not report is assumed.
        self.provider.behave(usage="missing")
        ids = [self.chat(key=funded)]
        self.provider.behave(usage="right")
        ids.append(self.chat(key=funded, headers={"traceparent": f"00-{'1' * 32}-{'2' * 16}-01"}))
        for number, text in enumerate(HOSTILE):
            properties = json.dumps({"text": text, HOSTILE_NAME: MULTILINE} if number % 3 else {"text": text})
            headers = {"x-quorate-session": text, "x-quorate-properties": properties}
            ids.append(self.chat(headers=headers, key=plain if number % 2 else None, stream=number % 4 == 0))
        ids += [
            self.chat("failover", user="customer-42"),
            self.chat("shadowed"),
            self.chat("unknown", status=404),
            self.chat(headers={"x-quorate-properties": json.dumps({"text": ""})}),
            self.chat(key={"secret": self.key["secret"][:-4]}, status=401),
            self.post("/embeddings", {"model": "embed", "input": PROMPT}),
            self.post("/messages", {"model": "chat", "max_tokens": 9, "messages": [{"role": "user", "content": "a"}]}),
            self.post("/feedback", {"request_id": ids[2], "score": 0.1, "comment": MULTILINE}, status=202),
        ]

        def all_records():
            records = self.records()
            # The shadow has a record of its own.
            return len(records) == len(ids) + 1

        eventually(all_records, what="a record of each request")
        return self.records()

    def get(self, path, **parameters):
        response = self.admin.http.get(path, params={"timeout_ms": 10_000, **parameters})
        assert response.is_success, f"{parameters}: {response.text}"
        return response.json()

    def records(self, **parameters):
        return self.get("/requests", kind="request,hedge,shadow,feedback", limit=1_000, **parameters)["items"]

    def record(self, request_id):
        return eventually(lambda: self.get(f"/requests/{request_id}"), what=f"the record of {request_id}")

    def export_failures(self, exporter):
        return metric(self, f'quorate_export_failures_total{{exporter="{exporter}"}}')

    def log(self):
        return self.process.log.read_text()

    def secrets(self):
        return [CREDENTIAL, PROMPT, self.key["secret"][-24:-4], self.token[-20:]]

    def assert_no_secret_in(self, exported, secrets):
        """Also looks into the log, the metrics and the admin API's records."""
        secrets = [*secrets, *self.secrets()]
        texts = {
            "the export": exported,
            "the log": self.log(),
            "the metrics": httpx.get(f"{self.admin_url}/metrics").text,
            "the records": json.dumps(self.records()),
        }
        assert all(texts.values())
        assert [(secret, place) for place, text in texts.items() for secret in secrets if secret in text] == []


def by_id(records):
    """Blanks `key_label`, which only the admin API adds."""
    return {record["id"]: {**record, "key_label": None} for record in records}
