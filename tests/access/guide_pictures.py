"""The pictures in docs/pictures: the console of an imaginary company, in the third week of a month.

Three nodes start with their clocks set back, and serve each day's requests from fake providers at the catalogue's
prices. tests/manual/test_pages.py finds the pictures' names in the calls of `save` below.
"""

import contextlib
import random
import subprocess
import time
from datetime import UTC, datetime, timedelta

import httpx
from access_browser import Console, chromium, place_of
from access_site import bearer

from support import mcp
from support.bad_machine import BadMachine
from support.nodes import Town
from support.provider import OwnProvider
from support.wait import eventually

DAYS = 18
MODELS = {"anthropic": ["claude-opus-5-5", "claude-haiku-5-5"], "openai": ["gpt-6.1-sol", "gpt-6-luna"]}
ROUTES = {
    "smart": ["anthropic/claude-opus-5-5", "openai/gpt-6.1-sol"],
    "code": ["openai/gpt-6.1-sol"],
    "fast": ["anthropic/claude-haiku-5-5"],
}
BUDGETS = {
    "org:acme": ["$250/month"],
    "team:search": ["$80/month", "600 rpm"],
    "team:research": ["$120/month"],
    "team:support": ["$40/month"],
    "team:search/user:*": ["$30/month"],
}
# Each key's owner, its share of the requests, and the routes that it picks from.
KEYS = {
    "search-app": ({"team": "search"}, 6, ["code", "fast"]),
    "laptop": ({"user": "dana@example.com"}, 4, ["smart", "code"]),
    "workstation": ({"user": "ann@example.com"}, 2, ["smart"]),
    "notebooks": ({"team": "research"}, 12, ["smart", "smart", "code"]),
    "help-desk": ({"team": "support"}, 10, ["fast", "fast", "code"]),
}
TOOLS = {"search_pages": "Finds pages by keyword.", "read_page": "Returns the text of a page."}


class Company:
    """The cluster, its providers and its keys."""

    def __init__(self, folder, stack):
        self.machine, self.town, self.chance = BadMachine(folder), Town(folder), random.Random(1)
        self.http = stack.enter_context(httpx.Client(timeout=60))
        stack.callback(self.town.stop)
        self.providers = {}
        for name, models in MODELS.items():
            self.providers[name] = OwnProvider(folder, name, models=models)
            stack.callback(self.providers[name].process.kill)
        self.first_day = (datetime.now(UTC).replace(day=1) - timedelta(1)).replace(day=1, hour=10, minute=0)
        self.set_day(0)
        self.nodes = [
            self.town.come(
                f"gw-{number}",
                node={"zone": f"eu-west-{zone}"},
                objects="[alerts]\ninterval_ms = 500\n",
                env=self.machine.env,
            )
            for number, zone in enumerate(("1a", "1b", "1c"), 1)
        ]
        self.admin = self.town.admin
        self.town.wait_for_voters(*self.town.members)
        self.keys = self.create_objects()

    def set_day(self, day):
        self.offset_s = (self.first_day + timedelta(day)).timestamp() - time.time()
        self.machine.suffers(clock_ms=round(self.offset_s * 1_000))

    def create_objects(self):
        objects = {
            "organisations": [{"name": "acme"}],
            "teams": [{"name": name, "organisation": "acme"} for name in ("search", "research", "support")],
            "users": [{"name": f"{name}@example.com", "team": "search"} for name in ("ann", "dana")],
            "providers": [
                {"name": name, "vendor": name, "base_url": f"{provider.url}/v1", "credential": "sk-example"}
                for name, provider in self.providers.items()
            ],
            "routes": [{"name": name, "targets": targets} for name, targets in ROUTES.items()],
            "budgets": [{"subject": it, "limit": limit} for it, limits in BUDGETS.items() for limit in limits],
        }
        self.admin.call("POST", "/apply", objects)
        return {label: self.admin.key(label=label, owner=owner)["secret"] for label, (owner, _, _) in KEYS.items()}

    def ask(self, label, route, latency_ms=0):
        """Sends one request with a long prompt, and returns its id."""
        for provider in self.providers.values():
            provider.behave(latency_ms=latency_ms, completion_tokens=self.chance.randint(300, 3_000))
        text = "Summarise this report. " * self.chance.randint(2_000, 16_000)
        body = {"model": route, "max_tokens": 4_000, "messages": [{"role": "user", "content": text}]}
        url = f"{self.chance.choice(self.nodes).url}/v1/chat/completions"
        response = self.http.post(url, json=body, headers=bearer(self.keys[label]))
        return response.raise_for_status().headers["x-request-id"]

    def work(self, count, is_timed=False):
        """Sends requests of all keys. They take time only where a picture shows their duration."""
        labels = [label for label, (_, share, _) in KEYS.items() for _ in range(share)]
        for label in self.chance.choices(labels, k=count):
            latency_ms = int(self.chance.lognormvariate(6, 0.4)) if is_timed else 0
            self.ask(label, self.chance.choice(KEYS[label][2]), latency_ms)

    def work_until_today(self):
        for day in range(1, DAYS):
            is_weekend = (self.first_day + timedelta(day - 1)).weekday() >= 5
            self.work(self.chance.randint(5, 10) if is_weekend else self.chance.randint(28, 42))
            self.set_day(day)

    def fall_back(self):
        """Returns the id of a request that its route's second target served."""
        self.providers["anthropic"].behave(error_rate=1, error_status=529, error_code="overloaded_error")
        request_id = self.ask("notebooks", "smart", latency_ms=640)
        self.providers["anthropic"].behave(error_rate=0)
        return request_id

    def wait_for_alert(self, subject):
        eventually(lambda: subject in [it["subject"] for it in self.admin.items("/alerts")], 120, f"{subject}'s alert")

    def tighten_a_budget(self):
        """Lowers the limit of the team `support`, so that it has spent most of it."""
        (budget,) = self.admin.items("/budgets?subject=team:support")
        limit = round(float(budget["spent"]) / 0.87, 1)
        self.admin.call("POST", "/apply", {"budgets": [{"subject": "team:support", "limit": f"${limit}/month"}]})
        self.wait_for_alert("team:support")

    def change_a_pinned_tool(self, tools):
        del tools.definitions["echo"]
        for name, description in TOOLS.items():
            tools.add_tool(name, description=description)
        server = {"name": "wiki", "url": tools.url, "price": "0.01", "pin_tools": True}
        self.admin.call("POST", "/mcp-servers", server)
        key = self.admin.key(label="agent", owner={"team": "research"}, mcp=["wiki"])
        agent = mcp.Client(f"{self.nodes[0].url}/mcp/wiki", key["secret"])
        for name in self.chance.choices(list(TOOLS), k=7):
            agent.call(name)
        tools.add_tool("read_page", description="Returns the text of a page, with its comments.")
        self.admin.get("/mcp-servers/wiki/tools")
        self.wait_for_alert("mcp:wiki")


class Camera(Console):
    """A tab whose clock agrees with the company's, and that saves parts of its page."""

    def __init__(self, browser, company, key, out):
        super().__init__(browser, company.nodes[0].admin_url, by_tab=False)
        self.out = out
        self.page.set_viewport_size({"width": 1240, "height": 1500})
        self.page.clock.set_system_time(time.time() + company.offset_s)
        self.log_in(key)

    def card(self, title):
        return self.page.locator(".card", has=self.page.get_by_role("heading", name=title, exact=True))

    def save(self, name, down_to=None, with_menu=False):
        """Saves the open dialog, or the page from its top down to an element."""
        self.page.evaluate("document.activeElement.blur()")
        self.page.wait_for_timeout(500)
        if down_to:
            last, left = down_to.bounding_box(), 0 if with_menu else self.page.locator("main").bounding_box()["x"]
            width = self.page.viewport_size["width"] - left
            clip = {"x": left, "y": 0, "width": width, "height": last["y"] + last["height"] + 14}
        else:
            clip = self.front.bounding_box()
            # Round corners would show the backdrop.
            self.front.evaluate("dialog => dialog.style.borderRadius = 0")
        picture = self.page.screenshot(clip=clip, animations="disabled")
        # A palette makes the file a third as large.
        smaller = subprocess.run(["pngquant", "--nofs", "--strip", "-"], input=picture, capture_output=True, check=True)
        (self.out / f"{name}.png").write_bytes(smaller.stdout)
        self.page.evaluate("document.querySelectorAll('dialog').forEach(dialog => dialog.remove())")


def save_pages(camera, request_id):
    camera.open("overview")
    camera.save("overview", camera.card("Spend by model"), with_menu=True)
    camera.open(place_of("team", "search"))
    camera.save("team", camera.card("Keys"))
    camera.open("spend")
    camera.save("spend", camera.page.locator("main .card").last)
    camera.open(f"requests/{request_id}")
    camera.save("request", camera.card("Serving"))
    camera.open("cluster")
    camera.save("cluster", camera.page.locator(".nodes"))
    camera.open("alerts")
    camera.save("alerts", camera.page.locator("main .card").last)
    camera.open("mcp/wiki")
    camera.shows("Connected")
    camera.save("mcp-server", camera.card("Tools"))


def save_dialogs(camera, company):
    camera.open("routing")
    camera.open_dialog("Connect a provider")
    camera.type("Name", "openai-eu")
    camera.type("API key", "sk-example")
    camera.type("Address", f"{company.providers['openai'].url}/v1")
    camera.press("Test the connection")
    camera.page.wait_for_selector("dialog .notice.good")
    camera.save("connect-provider")

    camera.open_dialog("New route")
    camera.type("Name", "chat")
    camera.choose("Model", "openai/gpt-6.1-sol", "Target 1")
    camera.press("Add target")
    camera.choose("Model", "anthropic/claude-opus-5-5", "Target 2")
    camera.save("new-route")

    camera.open("teams")
    camera.open_dialog("New team")
    for label, text in {"Name": "growth", "Budget": "500", "Rate limit": "60"}.items():
        camera.type(label, text)
    camera.save("new-team")

    company.admin.call("POST", "/apply", {"budgets": [{"subject": "team:research", "limit": "$1200/month"}]})
    camera.open("audit")
    camera.open_dialog("Undo")
    camera.save("undo")


def write(folder, out, tools):
    with contextlib.ExitStack() as stack:
        company = Company(folder, stack)
        company.work_until_today()
        company.change_a_pinned_tool(tools)
        company.work(30, is_timed=True)
        request_id = company.fall_back()
        company.work(18, is_timed=True)
        company.tighten_a_budget()
        receiver = {"name": "finance", "kind": "slack", "url": company.providers["openai"].url}
        company.admin.call("POST", "/receivers", receiver)
        browser = stack.enter_context(chromium(folder))

        own = Camera(browser, company, company.keys["laptop"], out)
        own.save("my-usage", own.card("Models"))
        own.close()
        camera = Camera(browser, company, company.town.token, out)
        save_pages(camera, request_id)
        save_dialogs(camera, company)
        camera.close()
