"""A cluster whose client ports are behind a load balancer, its issuer, and MCP servers that verify that issuer's tokens."""

import html
import http.server
import itertools
import json
import re
import ssl
import threading

import httpx
import jwt
from access_site import AUDIENCE, CLIENT_SECRET, Balancer, IdentityProvider, unique

from support.admin import Admin
from support.command import run
from support.mcp import Client, Server, refusal_code, text_result
from support.nodes import Town

CONFIGURED = {"client_id": "quorate", "client_secret": CLIENT_SECRET}
METADATA = "/.well-known/oauth-protected-resource"


class RootBalancer(Balancer):
    prefix = ""


class McpSite(Town):
    def begin(self, stack):
        balancer = stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), RootBalancer))
        threading.Thread(target=balancer.serve_forever, args=(0.02,), daemon=True).start()
        stack.callback(balancer.shutdown)
        self.url = f"http://127.0.0.1:{balancer.server_port}"
        self.idp = IdentityProvider(
            self.folder, f"{self.url}/mcp-login/callback", gateway_url=self.url, audience=AUDIENCE
        )
        stack.callback(lambda: self.idp.process.kill())
        self.idp.start()
        for name in ("old", "new"):
            (self.folder / name).write_text(run("secrets", "generate-key").stdout)
        stack.callback(self.stop)
        self.nodes = [self.come(f"gw-{number}", objects=self.settings("old")) for number in (1, 2, 3)]
        self.wait_for_voters(*self.members)
        balancer.targets = itertools.cycle([node.file.client for node in self.nodes])
        self.admins = [Admin(node.admin_url, self.token, lambda: self.admins) for node in self.nodes]
        self.api = self.admins[0]
        return self

    def settings(self, *keys):
        # The issuer spells its own name without the final slash.
        return f"""[secrets]
            keys = {json.dumps([f"${{file:{self.folder / name}}}" for name in keys])}
            [mcp]
            scopes = ["tools"]
            [sso]
            issuer = "{self.idp.url}/"
            audience = "{AUDIENCE}"
            roles = [{{ group = "engineers", role = "member", team = "search" }}]"""

    def restart(self, *keys):
        self.stop()
        for node in self.nodes:
            node.file.objects = self.settings(*keys)
            node.start()
        for node in self.nodes:
            node.wait()

    def write(self, method, path, body=None):
        return self.api.made_known(self.api.call(method, path, body))

    def control(self, **changes):
        """Changes the issuer's behaviour. Returns the fields of each token request, merged with those of its response."""
        return Client.http.get(f"{self.idp.url}/_control", params=changes).json()["requests"]


class ProtectedServer(Server):
    """Its tool `whoami` returns the token's subject. It serves `documents` by their path."""

    def __init__(self, site):
        super().__init__()
        self.site, self.name, self.origin = site, unique("wiki"), self.url.removesuffix("/mcp")
        self.metadata = {"resource": self.url, "authorization_servers": [site.idp.url], "scopes_supported": ["tools"]}
        self.documents, self.challenge = {"/about": self.metadata}, f'Bearer resource_metadata="{self.origin}/about"'
        self.intercept, self.rejects, self.secrets = self.verify, lambda _: False, []
        self.add_tool("whoami", lambda exchange: text_result(exchange.claims["sub"]))

    def verify(self, exchange):
        if not exchange.path.startswith("/mcp"):
            document = self.documents.get(exchange.path)
            return document(exchange) if callable(document) else exchange.reply(200 if document else 404, document)
        token = exchange.headers.get("authorization", "").removeprefix("Bearer ")
        try:
            exchange.claims = jwt.decode(
                token, self.site.idp.keys["RS256"].public_key(), ["RS256"], audience=self.url, leeway=600
            )
        except jwt.InvalidTokenError:
            exchange.claims = {}
        if exchange.claims.get("scope") != "tools" or self.rejects(token):
            exchange.reply(401, headers={"www-authenticate": self.challenge})

    def reject_known_tokens(self):
        self.rejects = {it.get("access_token") for it in self.site.control()}.__contains__

    def put(self, **fields):
        self.site.api.call("PUT", f"/mcp-servers/{self.name}", {"url": self.url, **fields})
        self.site.write("PUT", "/teams/search", {"mcp": [self.name]})

    def use(self, grant, **oauth):
        self.put(oauth={"grant": grant, **oauth})

    def agent(self, secret=None, **options):
        """By default, it has the key of a new user."""
        key = None
        if not secret:
            user = self.site.api.call("POST", "/users", {"name": unique("user")})["name"]
            key = self.site.api.key(owner={"user": user}, label="<laptop>", mcp=[self.name])
        self.secrets.append(secret or key["secret"])
        agent = Agent(f"{self.site.url}/mcp/{self.name}", self.secrets[-1], **options)
        agent.key = key
        return agent

    def logins(self):
        return self.site.api.items(f"/mcp-servers/{self.name}/logins")


class Agent(Client):
    def whoami(self):
        """Returns the subject or the error code, and keeps the result's text."""
        result = self.call("whoami")
        self.text = result["content"][0]["text"]
        return refusal_code(result) or self.text

    def everywhere(self):
        return {self.whoami() for _ in range(3)}

    def link(self):
        assert self.whoami() == "mcp_login_required", self.text
        return re.search(r"http://\S+", self.text)[0]

    def manage(self, method):
        return self.http.request(method, f"{next(self.urls)}/login", headers=self.headers)

    def log_in(self, name, link=None):
        browser = Browser()
        page = browser.get(browser.follow(link or self.link(), name))
        assert "is connected" in page.text, page.text
        return self


class Browser(httpx.Client):
    def __init__(self):
        # Loading the system's authorities would take longer than a login.
        super().__init__(
            timeout=30, verify=ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), limits=httpx.Limits(max_keepalive_connections=0)
        )

    def follow(self, link, name):
        page = self.get(link)
        assert page.is_success, page.text
        return self.consent(html.unescape(re.search('href="(.*?)"', page.text)[1]), name)

    def consent(self, url, name):
        """Logs in at the issuer. Returns the URL to which it sends the user back."""
        page, forms = self.get(url), [{"prompt": "login", "login": name, "password": "any"}, {"prompt": "consent"}]
        while not (page.next_request and page.next_request.url.path.endswith("/callback")):
            assert not page.is_error, page.text
            page = self.send(page.next_request) if page.next_request else self.post(page.url, data=forms.pop(0))
        return page.next_request.url
