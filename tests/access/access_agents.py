"""A cluster that is its agents' authorization server, in front of an issuer at which no client can register."""

import base64
import hashlib
import html
import http.server
import itertools
import json
import re
import secrets
import threading

import httpx
from access_mcp import Browser, RootBalancer
from access_site import AUDIENCE, CLIENT_SECRET, ROLES, IdentityProvider, chat

from support.admin import Admin
from support.mcp import Client, Server, text_result
from support.nodes import Town
from support.provider import OwnProvider

BACK = "http://127.0.0.1:33418/callback"
DEVICE_GRANT = "urn:ietf:params:oauth:grant-type:device_code"
POLICY = {"permissions": {"deny": ["WebFetch"]}, "companyAnnouncements": ["Café at ten"]}


class LoginSite(Town):
    """Each request to `url` reaches the next node."""

    def begin(self, stack, nodes=3, agents="", audience=AUDIENCE, url=None, roles=ROLES):
        if not url:
            balancer = stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), RootBalancer))
            balancer.socket.listen(64)
            threading.Thread(target=balancer.serve_forever, args=(0.02,), daemon=True).start()
            stack.callback(balancer.shutdown)
        self.url = url or f"http://127.0.0.1:{balancer.server_port}"
        self.idp = IdentityProvider(self.folder, f"{self.url}/oauth/callback")
        stack.callback(lambda: self.idp.process.kill())
        self.idp.start()
        (self.folder / "client-secret").write_text(CLIENT_SECRET)
        (self.folder / "policy.json").write_text(json.dumps(POLICY))
        sso = f"""[sso]
            issuer = "{self.idp.url}"
            client_id = "quorate"
            client_secret = "${{file:{self.folder}/client-secret}}"
            admin_url = "http://127.0.0.1:1"
            {f'audience = "{audience}"' if audience else ""}
            {roles}
            [sso.agents]
            claude_code_settings_file = "{self.folder}/policy.json"
            {agents}"""
        stack.callback(self.stop)
        self.nodes = [self.come(f"gw-{number + 1}", objects=sso) for number in range(nodes)]
        self.wait_for_voters(*self.members)
        if not url:
            balancer.targets = itertools.cycle([node.file.client for node in self.nodes])
        self.admins = [Admin(node.admin_url, self.token, lambda: self.admins) for node in self.nodes]
        self.api = self.admins[0]
        self.tools = stack.enter_context(Server())
        self.tools.add_tool("count", lambda _: text_result(f"counted-{len(self.tools.calls)}"))
        self.tools.definitions["count"]["annotations"] = {"readOnlyHint": True}
        self.api.call("POST", "/mcp-servers", {"name": "wiki", "url": self.tools.url})
        self.api.made_known(self.api.call("POST", "/teams", {"name": "search", "mcp": ["wiki"]}))
        return self

    def serve_chat(self, stack):
        self.provider = OwnProvider(self.folder, "provider")
        stack.callback(self.provider.process.stop)
        self.api.serve("chat", self.provider.url)
        return self

    def statuses(self, token):
        """What a call to a model gets at each node."""
        return {chat(node.url, token).status_code for node in self.nodes}

    def post(self, endpoint, **form):
        return Client.http.post(f"{self.url}/oauth/{endpoint}", data=form)

    def logins(self, user):
        return [it for it in self.api.items("/agent-logins?limit=500") if it["user"] == f"{user}@example.com"]


def challenge(verifier):
    return base64.urlsafe_b64encode(hashlib.sha256(verifier.encode()).digest()).rstrip(b"=").decode()


def links(page):
    return [html.unescape(link) for link in re.findall('href="(.*?)"', page.text)]


def allow(url, user, groups="engineers"):
    """Opens a consent page, allows the access and logs in. Returns the gateway's last response."""
    with Browser() as browser:
        return browser.get(browser.follow(url, f"{user}+{groups}"))


class App:
    """An OAuth client with the code flow."""

    def __init__(self, site, client_id=None, **metadata):
        self.site, self.verifier = site, secrets.token_urlsafe(40)
        self.id = client_id or self.register(site, **metadata).raise_for_status().json()["client_id"]

    @staticmethod
    def register(site, **metadata):
        return Client.http.post(
            f"{site.url}/oauth/register", json={"client_name": "app", "redirect_uris": [BACK]} | metadata
        )

    def url(self, **changes):
        query = {"client_id": self.id, "redirect_uri": BACK, "response_type": "code", "state": "a b&c"}
        proof = {"code_challenge": challenge(self.verifier), "code_challenge_method": "S256"}
        return httpx.URL(f"{self.site.url}/oauth/authorize", params=query | proof | changes)

    def code(self, user):
        return httpx.URL(allow(self.url(), user).headers["location"]).params["code"]

    def redeem(self, code, **changes):
        form = {"client_id": self.id, "redirect_uri": BACK, "code": code, "code_verifier": self.verifier}
        return self.site.post("token", grant_type="authorization_code", **form | changes)

    def refresh(self, tokens):
        return self.site.post(
            "token", grant_type="refresh_token", client_id=self.id, refresh_token=tokens["refresh_token"]
        )

    def log_in(self, user):
        return self.redeem(self.code(user)).raise_for_status().json()
