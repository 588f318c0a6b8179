"""Writes the part of a recording that needs format level 4.

Two organisations get the same state. A data directory has that of `in-snapshot` in its snapshot, and that of `in-log`
only in the log after it. The constants describe recorded data, so their values must never change.
"""

import base64
import contextlib
import html
import json
import re
from concurrent.futures import ThreadPoolExecutor

import httpx
from fixed_server import CLIENT_ID, CLIENT_SECRET, HOST, PORT, SLOW_PROMPT, URL
from snapshot_sections import count_packed
from stored_state import CREDENTIAL, ask

from support.admin import Admin
from support.mcp import Client
from support.wait import eventually

ORGANISATIONS = ("in-snapshot", "in-log")
DAY_MS = 86_400_000
# A job stores its deadline, so it is still open whenever a test runs.
SETTINGS = f"""limits.job_deadline_ms = {200 * 365 * DAY_MS}
sso = {{ issuer = "{URL}", audience = "quorate", roles = [{{ group = "admins", role = "admin" }}] }}"""
# The requests that each idle end user has made, of `END_USER_LIMIT`.
END_USERS, END_USER_LIMIT = {"once": 1, "twice": 2}, 3
EASY, HARD = "Please greet my friend", "Please prove this lemma"
WEBHOOK_SECRET = "whsec_" + base64.b64encode(b"signing-key-of-the-release").decode()


def send(node, secret, method, path, headers=(), **fields):
    """Calls the client port."""
    headers = {"authorization": f"Bearer {secret}", **dict(headers)}
    return httpx.request(method, f"http://{node.client}{path}", headers=headers, timeout=30, **fields)


def succeeded(response):
    assert response.is_success, response.text
    return response.json()


def ask_idempotently(node, secret):
    body = b'{"model": "cheap", "max_tokens": 3, "messages": [{"role": "user", "content": "Only once."}]}'
    headers = {"idempotency-key": "request-of-the-release", "content-type": "application/json"}
    return send(node, secret, "POST", "/v1/chat/completions", headers, content=body)


def accept(node, token):
    return httpx.post(f"http://{node.admin}/admin/v1/invitations/accept", json={"token": token}, timeout=30)


def agent(node, server, secret):
    return Client(f"http://{node.client}/mcp/{server}", secret)


def shown(admin):
    """Returns the objects that need level 4, without what depends on the time and without prose."""

    def without(names, item):
        return {name: value for name, value in item.items() if name not in names.split()}

    found = {path: admin.items(path) for path in ("/jobs", "/mcp-servers", "/receivers")}
    found["/invitations"] = [without("state", it) for it in admin.items("/invitations")]
    found["/soft-budgets"] = [{name: it[name] for name in ("id", "time_zone")} for it in admin.items("/soft-budgets")]
    for name in ORGANISATIONS:
        logins, report = f"/mcp-servers/{name}-wiki/logins", f"/learned-routes/{name} auto"
        found |= {logins: admin.items(logins), report: without("summary warnings", admin.get(report))}
    return found


def write_before_upgrade(node, admin):
    """Uploads a file for each of two teams at level 3. The upgrade then stores that one's name was reused."""
    admin.provider("fixed", URL, credential=CREDENTIAL)
    admin.model("cheap", "fixed")
    admin.route("cheap", "cheap")
    admin.call("POST", "/teams", {"name": "reused"})
    admin.call("DELETE", "/teams/reused")
    notes = {}
    for team in ("kept", "reused"):
        admin.call("POST", "/teams", {"name": team})
        secret = admin.key(owner={"team": team})["secret"]
        file = send(node, secret, "POST", "/v1/files", data={"purpose": "user_data"}, files={"file": ("a.txt", "text")})
        notes[team] = {"key": secret, "file": succeeded(file)["id"]}
    return notes


def write_configuration(admin):
    passthrough = [{"path": "ocr", "price": "0.01"}]
    admin.provider("discounted", URL, price_factor="0.8", passthrough=passthrough, background_share="30%")
    admin.provider("forwarding", URL, forward_credential=True, media_hosts=["cdn.example.com"])
    settings = {"parameters": {"default": {"temperature": 0.2}}, "cooldown": {"failures_max": 3, "pause_ms": 30_000}}
    admin.model("strong", "discounted", price={"input": "10", "output": "20"}, **settings)
    targets = [{"model": "cheap", "priority": 0}, {"model": "strong", "priority": 1}]
    admin.route("tiers", targets=targets, retries=1, fall_back_on_any_error=True, parameters={"drop": ["seed"]})
    admin.call("POST", "/budgets", {"subject": "cluster", "unit": "usd", "limit": "1000"})


class Organisation:
    """An organisation with a team and a user of the same name. `notes` has the secrets and ids that tests need."""

    def __init__(self, name, node, admin, server):
        self.name, self.node, self.admin, self.server, self.notes = name, node, admin, server, {}

    def write(self):
        self.write_tenants()
        self.write_former_tenants()
        self.write_invitations()
        self.write_receivers_and_alert()
        self.write_increase()
        self.write_jobs()
        self.write_mcp_servers()
        self.log_in_at_mcp_server()
        self.write_learned_route()
        self.write_end_users()
        succeeded(ask_idempotently(self.node, self.notes["key"]))

    @contextlib.contextmanager
    def request_in_flight(self):
        """Keeps the first request of the end user `in-flight` at the provider, so that it holds a direct grant."""
        self.server.has_slow_request.clear()
        self.server.may_respond.clear()
        with ThreadPoolExecutor() as pool:
            pool.submit(ask, self.node, self.notes["key"], SLOW_PROMPT, model="cheap", user="in-flight")
            try:
                assert self.server.has_slow_request.wait(30)
                yield
            finally:
                self.server.may_respond.set()

    def create(self, path, **fields):
        return self.admin.call("POST", path, fields)

    def key(self, note, creator=None, **fields):
        key = (creator or self.admin).key(**{"label": f"{self.name}-{note}", "owner": {"team": self.name}, **fields})
        self.notes[note] = key["secret"]
        return key

    def lead(self, note):
        """Returns a new key of the team's lead, and a client with it."""
        key = self.key(note, role="team_admin")
        return key, Admin(f"http://{self.node.admin}", key["secret"])

    def ask(self, note, text="hello", model="cheap", **fields):
        return succeeded(ask(self.node, self.notes[note], text, model=model, **fields))

    def write_tenants(self):
        name = self.name
        self.create("/organisations", name=name, display_name="Société Anonyme", markup="1.1")
        self.create("/teams", name=name, organisation=name, markup="1.15")
        self.create("/users", name=name, team=name, display_name="Zoë", allowed_models=["cheap"])
        self.admin.call("PUT", f"/accounts/{name}", {"subject": f"person-{name}"})
        self.key("key", allowed_addresses=["127.0.0.0/8"])
        self.key("user_key", owner={"user": name}, **{"class": "background"})
        self.key("remote_key", allowed_addresses=["192.0.2.0/24"])
        key, lead = self.lead("revoked_lead")
        self.key("dependent_key", lead, role="team_admin")
        self.admin.revoke(key)

    def write_former_tenants(self):
        """Disables, offboards, moves and deletes one team each."""
        teams = {fate: f"{self.name}-{fate}" for fate in ("disabled", "offboarded", "moved", "deleted")}
        for team in teams.values():
            self.create("/teams", name=team, organisation=self.name)
            self.create("/budgets", subject=f"team:{team}", unit="requests", limit=10)
        for fate in ("disabled", "offboarded"):
            self.key(f"{fate}_key", owner={"team": teams[fate]})
        self.admin.call("PUT", f"/teams/{teams['disabled']}", {"organisation": self.name, "disabled": True})
        self.create("/offboard", subject=f"team:{teams['offboarded']}")
        self.admin.call("PUT", f"/teams/{teams['moved']}", {"organisation": "globex"})
        self.admin.call("DELETE", f"/teams/{teams['deleted']}")

    def write_invitations(self):
        _, lead = self.lead("lead")
        invitations = {}
        for state in ("pending", "used", "withdrawn"):
            user = self.create("/users", name=f"{self.name}-{state}", team=self.name)["name"]
            invitations[state] = lead.call("POST", "/invitations", {"user": user, "team": self.name})
        self.notes["invitations"] = {state: it["token"] for state, it in invitations.items()}
        self.notes["invited_key"] = succeeded(accept(self.node, invitations["used"]["token"]))["secret"]
        lead.call("DELETE", f"/invitations/{invitations['withdrawn']['id']}")

    def write_receivers_and_alert(self):
        """Leaves an alert firing, which the webhook has received. The other receivers wait for one that never fires."""
        name, silent = self.name, {"only": ["bill_difference"]}
        self.create("/receivers", name=name, kind="webhook", url=f"{URL}/hook/{name}", secret=WEBHOOK_SECRET)
        self.create("/receivers", name=f"{name}-slack", kind="slack", url=f"{URL}/hook/{name}-slack", **silent)
        mail = {"kind": "email", "to": ["ops@example.com"], **silent}
        smtp = {
            "host": HOST,
            "port": PORT,
            "from": "quorate@example.com",
            "username": "quorate",
            "password": CREDENTIAL,
        }
        self.create("/receivers", name=f"{name}-mail", smtp=smtp, **mail)
        self.create("/receivers", name=f"{name}-team", team=name, **mail)
        soft = {"subject": f"team:{name}", "unit": "usd", "window": "month", "limit": "400", "time_zone": "Asia/Tokyo"}
        self.admin.call("PUT", "/soft-budgets", soft)

        key = self.key("exhausted_key", budgets=[{"unit": "requests", "limit": 1}])
        self.ask("exhausted_key")

        def delivered():
            alerts = [json.loads(body)["data"] for receiver, body, _ in self.server.webhooks if receiver == name]
            return [alert["id"] for alert in alerts if alert["subject"] == f"key:{key['id']}"]

        (self.notes["alert"],) = eventually(delivered, what="a delivered alert")
        self.notes["exhausted_budget"] = self.admin.budget_of(key)["id"]

    def write_increase(self):
        """Raises a limit of one request to two for a day."""
        budget = self.admin.budget_of(self.key("increased_key", budgets=[{"unit": "requests", "limit": 1}]))
        self.admin.call("PUT", f"/budgets/{budget['id']}/increase", {"amount": 1, "duration_ms": DAY_MS})

    def write_jobs(self):
        """Creates two batches, of which one settles. They hold a budget without a window and a daily one."""
        key = self.key("job_key", allowed_models=["cheap"])
        subject, secret = f"key:{key['id']}", key["secret"]
        self.notes["job_budget"] = self.create("/budgets", subject=subject, unit="tokens", limit=100_000)["id"]
        self.notes["daily_job_budget"] = self.create("/budgets", subject=subject, unit="usd", limit="1", window="day")[
            "id"
        ]
        body = {"model": "cheap", "messages": [{"role": "user", "content": "hello"}], "max_tokens": 1_000}
        for state in ("settled", "open"):
            line = {
                "custom_id": f"batch_{self.name}-{state}",
                "method": "POST",
                "url": "/v1/chat/completions",
                "body": body,
            }
            form = {"data": {"purpose": "batch"}, "files": {"file": ("in.jsonl", json.dumps(line))}}
            file = succeeded(send(self.node, secret, "POST", "/v1/files", **form))
            batch = {"input_file_id": file["id"], "endpoint": line["url"], "completion_window": "24h"}
            self.notes[f"{state}_batch"] = succeeded(send(self.node, secret, "POST", "/v1/batches", json=batch))["id"]
        self.server.ended.add(f"batch_{self.name}-settled")
        succeeded(send(self.node, secret, "GET", f"/v1/batches/{self.notes['settled_batch']}"))

        def open_jobs():
            return [job["provider_id"] for job in self.admin.items(f"/jobs?search={self.name}")]

        eventually(lambda: open_jobs() == [f"batch_{self.name}-open"], what="one open job")

    def write_mcp_servers(self):
        """Creates a server with users' logins, and a pinned one whose tool `whoami` has had one of its two calls."""
        wiki, search, url = f"{self.name}-wiki", f"{self.name}-search", f"{URL}/mcp"
        oauth = {"grant": "authorization_code", "client_id": CLIENT_ID, "client_secret": CLIENT_SECRET}
        oauth |= {"token_url": f"{URL}/token", "authorization_url": f"{URL}/authorize"}
        self.create("/mcp-servers", name=wiki, url=url, oauth=oauth)
        self.create("/mcp-servers", name=search, url=url, credential=CREDENTIAL, price="0.01", pin_tools=True)
        self.create("/budgets", subject=f"mcp:{search}/whoami", unit="requests", limit=2)
        key = self.key("agent_key", owner={"user": self.name}, mcp=[f"{wiki}/whoami", search])
        result = agent(self.node, search, key["secret"]).call("whoami")
        assert not result.get("isError"), result

    def log_in_at_mcp_server(self):
        """Follows the code flow as a browser does, with the organisation's name as the code."""
        link = succeeded(send(self.node, self.notes["agent_key"], "POST", f"/mcp/{self.name}-wiki/login"))["url"]
        with httpx.Client(timeout=30) as browser:
            query = httpx.URL(html.unescape(re.search('href="(.*?)"', browser.get(link).text)[1])).params
            page = browser.get(query["redirect_uri"], params={"state": query["state"], "code": self.name})
        assert "is connected" in page.text, page.text

    def write_learned_route(self):
        """Trains a route twice and rolls it back. Version 1 finds `EASY` easy, and version 2 finds `HARD` easy."""
        route = f"{self.name} auto"
        path = f"/learned-routes/{route}"
        self.admin.route(route, "cheap", "strong", strategy="learned", quality_min=0.95)
        self.create("/budgets", subject=f"learning:{route}", unit="usd", limit="1")
        for easy in (EASY, HARD):
            examples = [{"prompt": it, "scores": {"cheap": int(it == easy), "strong": 1}} for it in (EASY, HARD)] * 200
            self.create(f"{path}/train", examples="\n".join(map(json.dumps, examples)))
        self.create(f"{path}/rollback")
        for prompt in (EASY, HARD):
            self.ask("key", prompt, route)
        eventually(lambda: self.admin.get(path)["totals"]["requests"] == 2, what="the route's totals")

    def write_end_users(self):
        """Lowers the template's limit once its copies are packed, so that they get it only when they are decoded."""

        def n_packed():
            return count_packed(self.admin.http.get("/snapshot").content)

        expected = n_packed() + len(END_USERS)
        template = self.create("/budgets", subject=f"end-user:{self.name}/*", unit="requests", limit=END_USER_LIMIT + 2)
        for user, count in END_USERS.items():
            for _ in range(count):
                self.ask("key", user=user)
        eventually(lambda: n_packed() == expected, 300, "packed budgets")
        self.admin.call("PUT", f"/budgets/{template['id']}", {"limit": END_USER_LIMIT})
