"""After a rolling upgrade to level 4, each tenant sees exactly its own data, even if a team's name was reused.

The binary of 0.2.0 writes this history at level 3:

- acme has the teams `support` and `labs`, and globex has `sales`.
- acme's team `search` makes requests, uploads a file and raises an alert. Then it is deleted.
- globex creates a team `search`, which does the same.
"""

import contextlib
from dataclasses import dataclass
from decimal import Decimal
from typing import NamedTuple

import httpx
import pytest
from stored_state import ALL_TIME
from upgrading import WAIT_S, Nodes, finalize, found

from access.access_site import AUDIENCE, CLIENT_SECRET, IdentityProvider, bearer, refusal, require, unique
from support.processes import binary
from support.provider import OwnProvider
from support.releases import level_3_binary
from support.steady import Steady
from support.wait import eventually

pytestmark = [pytest.mark.campaign, pytest.mark.timeout(600)]


class Owner(NamedTuple):
    """Two teams of the same name differ in their organisation."""

    organisation: str
    team: str | None = None
    user: str | None = None

    def contains(self, other):
        return all(mine in (None, theirs) for mine, theirs in zip(self, other, strict=True))

    def narrowest(self):
        """Returns the `owner` of a key."""
        return next({kind: name} for kind, name in reversed(self._asdict().items()) if name)

    def subject(self):
        ((kind, name),) = self.narrowest().items()
        return f"{'org' if kind == 'organisation' else kind}:{name}"


ACME, GLOBEX = Owner("acme"), Owner("globex")
SUPPORT, LABS, OLD_SEARCH = (Owner("acme", team) for team in ("support", "labs", "search"))
SALES, SEARCH, NEW_LABS = (Owner("globex", team) for team in ("sales", "search", "labs"))
ANN = Owner("acme", "support", "ann@example.com")
BOB = Owner("acme", "support", "bob@example.com")
GUS = Owner("globex", "sales", "gus@example.com")
SUE = Owner("globex", "search", "sue@example.com")
# Each login is `NAME+GROUP`, as the identity provider reads it.
MEMBER_LOGINS = {ANN: "ann+support", GUS: "gus+sales", SUE: "sue+search"}
LOGINS = MEMBER_LOGINS | {SUPPORT: "lee+support-leads", SEARCH: "sam+search-leads", ACME: "ada+acme-admins"}
ROLES = """roles = [
  { group = "acme-admins", role = "org_admin", organisation = "acme", read_bodies = true },
  { group = "support-leads", role = "team_admin", team = "support", read_bodies = true },
  { group = "search-leads", role = "team_admin", team = "search", read_bodies = true },
  { group = "support", role = "member", team = "support", read_bodies = true },
  { group = "sales", role = "member", team = "sales", read_bodies = true },
  { group = "search", role = "member", team = "search", read_bodies = true },
]"""


def file_owner(owner):
    """Files belong to the team that a key names. The key of a JWT names one, and Bob's key does not."""
    return owner._replace(user=None) if owner in MEMBER_LOGINS else owner


@dataclass
class Request:
    owner: Owner
    cost: Decimal
    # Only chat requests have recorded bodies.
    question: str | None


@dataclass
class File:
    owner: Owner
    id: str
    name: str
    is_from_level_3: bool


class Reader(NamedTuple):
    """A key with a role, or a login."""

    scope: Owner
    kind: str
    http: httpx.Client

    def get(self, path):
        response = self.http.get(path)
        assert response.is_success, f"{self.kind} of {self.scope}: {path}: {response.text}"
        assert not response.json().get("partial"), response.text
        return response.json()


class Company:
    """A cluster with its tenants, and the true owner of everything that they have done."""

    def __init__(self, stack, folder):
        self.nodes = stack.enter_context(Nodes(folder))
        self.admin_url = f"http://{self.nodes.files[0].admin}"
        self.idp = IdentityProvider(folder, f"{self.admin_url}/admin/v1/sso-callback")
        stack.callback(lambda: self.idp.process.kill())
        self.idp.start()
        provider = OwnProvider(folder, "provider")
        stack.callback(provider.process.stop)
        (folder / "client-secret").write_text(CLIENT_SECRET)
        for file in self.nodes.files:
            file.objects = f"""[alerts]
                interval_ms = 200
                [sso]
                issuer = "{self.idp.url}"
                client_id = "quorate"
                client_secret = "${{file:{folder}/client-secret}}"
                admin_url = "{self.admin_url}"
                audience = "{AUDIENCE}"
                {ROLES}"""
        self.admins, _ = found(self.nodes, level_3_binary())
        self.admin = self.admins[0]
        assert self.admin.get("/upgrade")["level"] == 3
        self.admin.provider("fake", provider.url)
        self.admin.model("chat", "fake")
        self.admin.route("chat", "chat", record_bodies=True)
        # By owner: the client key or JWT that it sends, and the two keys that `add_keys` created.
        self.secrets, self.keys, self.readers = {}, {}, []
        self.requests, self.files, self.alerts, self.deleted = {}, [], {}, set()
        self.is_finalized = False

    def add_keys(self, owner, role):
        client = self.admin.key(owner=owner.narrowest())
        reader = self.admin.key(owner=owner.narrowest(), role=role, read_bodies=True)
        self.secrets[owner], self.keys[owner] = client["secret"], (client, reader)
        http = httpx.Client(base_url=f"{self.admin_url}/admin/v1", headers=bearer(reader["secret"]), timeout=30)
        self.readers.append(Reader(owner, "key", http))

    def add_team(self, team):
        self.admin.call("POST", "/teams", {"name": team.team, "organisation": team.organisation})
        self.add_keys(team, "team_admin")

    def delete_team(self, team):
        """Deletes a team of acme. Its keys move away first, because even a revoked key would prevent that."""
        client, lead = self.keys.pop(team)
        for key, owner in ((client, ACME), (lead, SUPPORT)):
            self.admin.call("PUT", f"/keys/{key['id']}", {"owner": owner.narrowest()})
        self.admin.revoke(lead)
        self.admin.made_known(self.admin.call("DELETE", f"/teams/{team.team}"))
        self.secrets[ACME] = self.secrets.pop(team)
        self.readers = [reader for reader in self.readers if reader.scope != team]
        self.deleted.add(team)

    def log_in(self, scope):
        """Follows the code flow as a browser does."""
        http = httpx.Client(base_url=f"{self.admin_url}/admin/v1", follow_redirects=True, timeout=30)
        page = http.get("/sso")
        for form in ({"prompt": "login", "login": LOGINS[scope], "password": "any"}, {"prompt": "consent"}):
            page = http.post(page.url, data=form)
        assert page.url == f"{self.admin_url}/console/"
        self.readers.append(Reader(scope, "login", http))
        return self.readers[-1]

    def token(self, user):
        """Returns a JWT with the subject of the user's login."""
        login = MEMBER_LOGINS[user]
        return self.idp.token(user.user, login.split("+")[1:], sub=login, email_verified=True)

    def send(self, owner, method, path, node=0, question=None, **fields):
        """Calls the client port, and notes whose record that leaves."""
        url = f"http://{self.nodes.files[node].client}/v1{path}"
        response = httpx.request(method, url, headers=bearer(self.secrets[owner]), timeout=30, **fields)
        cost = Decimal(response.headers.get("x-quorate-cost-usd", 0))
        self.requests[response.headers["x-request-id"]] = Request(owner, cost, question)
        return response

    def ask(self, owner):
        """Sends a chat request to each node."""
        for node in range(len(self.nodes.files)):
            question = unique("question")
            body = {"model": "chat", "messages": [{"role": "user", "content": question}], "max_tokens": 3}
            response = self.send(owner, "POST", "/chat/completions", node, question, json=body)
            assert response.is_success, response.text

    def upload(self, owner):
        """Uploads a file whose content is its name."""
        name = unique("file")
        response = self.send(owner, "POST", "/files", data={"purpose": "user_data"}, files={"file": (name, name)})
        assert response.is_success, response.text
        self.files.append(File(file_owner(owner), response.json()["id"], name, not self.is_finalized))

    def file_names(self, owner):
        """Yields the names on all pages of an owner's list of files."""
        cursor = {}
        while True:
            page = self.send(owner, "GET", "/files", params=cursor).raise_for_status().json()
            yield from (file["filename"] for file in page["data"])
            if not page["has_more"]:
                return
            assert page["last_id"], "the gateway stopped its search before the provider's last page"
            cursor = {"after": page["last_id"]}

    def work(self, owner):
        self.ask(owner)
        self.upload(owner)

    def raise_alert(self, owner):
        """Sets a soft budget that the owner has already used up, until its alert has fired."""
        budget = {"subject": owner.subject(), "unit": "requests", "window": "month", "limit": 1}
        budget = self.admin.call("PUT", "/soft-budgets", budget)

        def fired():
            return [it for it in self.admin.items("/alerts") if it["details"].get("soft_budget") == str(budget["id"])]

        (alert,) = eventually(fired, WAIT_S, f"an alert of {owner}")
        self.alerts[alert["id"]] = owner
        self.admin.call("DELETE", f"/soft-budgets/{budget['id']}")

    def users(self):
        """Returns what identifies each user, and the key that stands for each member's JWTs."""
        url = f"http://{self.nodes.files[0].client}/v1/key"
        keys = {user: httpx.get(url, headers=bearer(self.token(user)), timeout=30).json() for user in MEMBER_LOGINS}
        users = {user["name"]: (user["created_at"], user["team"]) for user in self.admin.items("/users")}
        return users, {user: (key["id"], key["owner"]["user"]) for user, key in keys.items()}

    def sample_of_requests(self):
        """Yields the first, middle and last chat request of each owner, with their ids."""
        for owner in {request.owner for request in self.requests.values()}:
            chats = [(id, it) for id, it in self.requests.items() if it.owner == owner and it.question]
            yield from chats[:1] + chats[len(chats) // 2 :][:1] + chats[-1:]

    def readers_of(self, *scopes):
        readers = [reader for reader in self.readers if reader.scope in scopes]
        assert {reader.scope for reader in readers} == set(scopes)
        return readers


def write_history(company):
    for organisation in (ACME, GLOBEX):
        company.admin.call("POST", "/organisations", {"name": organisation.organisation})
        company.add_keys(organisation, "org_admin")
    for team in (SUPPORT, LABS, SALES, OLD_SEARCH):
        company.add_team(team)
    company.work(OLD_SEARCH)
    company.raise_alert(OLD_SEARCH)
    company.delete_team(OLD_SEARCH)
    company.add_team(SEARCH)

    company.admin.call("POST", "/users", {"name": BOB.user, "team": BOB.team})
    company.add_keys(BOB, "member")
    for scope in LOGINS:
        company.log_in(scope)
    company.secrets |= {user: company.token(user) for user in MEMBER_LOGINS}
    for owner in company.secrets:
        company.work(owner)
    for owner in (SUPPORT, LABS, SALES, SEARCH, ANN, GLOBEX):
        company.raise_alert(owner)


def upgrade(company):
    """Replaces each node's binary while a key without an owner uses the other two. Tenants send requests in between."""
    nodes, key = company.nodes, company.admin.key()
    for file in nodes.files:
        staying = [f"http://{other.client}" for other in nodes.files if other is not file]
        with Steady(staying, key, "chat") as steady:
            nodes.start(file, binary("quorate", "QUORATE_BIN"))
            for owner in company.secrets:
                company.ask(owner)
            company.upload(SALES)
        assert steady.failures == [] and all(steady.served.values())
    with Steady([f"http://{file.client}" for file in nodes.files], key, "chat") as steady:
        finalize(company.admin)
        for admin in company.admins:
            admin.catch_up()
        company.is_finalized = True
        for owner in company.secrets:
            company.work(owner)
    assert steady.failures == [] and all(steady.served.values())


@pytest.fixture(scope="module")
def company(pytestconfig, tmp_path_factory):
    require(pytestconfig, ".npm-access", ".node")
    with contextlib.ExitStack() as stack:
        company = Company(stack, tmp_path_factory.mktemp("tenants"))
        write_history(company)
        company.users_before = company.users()
        upgrade(company)
        yield company


def check_records_and_spend(company, reader):
    """Checks the list, single records with their bodies, and the spend from totals and from records."""
    own = {id: request for id, request in company.requests.items() if reader.scope.contains(request.owner)}
    # A record may be written just after its response.
    for id in list(company.requests)[-3:]:
        eventually(lambda id=id: company.admin.get(f"/requests/{id}"), WAIT_S, "a record")
    seen = {record["request_id"] for record in reader.get("/requests?limit=1000")["items"]}
    assert {company.requests[id].owner for id in seen - own.keys()} == set(), f"{reader} sees records of others"
    assert seen == own.keys(), reader

    for id, request in company.sample_of_requests():
        if id not in own:
            assert refusal(reader.http.get(f"/requests/{id}?bodies=true")) == "404 not_found", (reader, request)
        else:
            assert request.question in reader.get(f"/requests/{id}?bodies=true")["bodies"]["request"], reader

    cost = sum(request.cost for request in own.values())
    for groups, source in (("team", "totals"), ("key", "totals"), ("status", "records")):
        report = reader.get(f"/spend?{ALL_TIME}&group_by={groups}")
        spend = (report["source"], report["total"]["requests"], Decimal(report["total"]["cost_usd"]))
        assert spend == (source, len(own), cost), reader


def check_alerts(company, reader):
    own = {id for id, owner in company.alerts.items() if reader.scope.contains(owner)}
    # An organisation may or may not keep the alerts of its deleted teams.
    required = {id for id in own if company.alerts[id] not in company.deleted}
    seen = {alert["id"] for alert in reader.get("/alerts")["items"]}
    assert required <= seen <= own, f"{reader} sees the alerts of {[company.alerts.get(id) for id in seen]}"


def check_files(company, owner):
    """Checks the list of files, and which ids open."""
    # Level 3 marks a file with its team's name alone, so nobody can tell which `search` uploaded it.
    ambiguous = [file for file in company.files if file.is_from_level_3 and file.owner.team == "search"]
    own = [file for file in company.files if file.owner == file_owner(owner) and file not in ambiguous]
    assert sorted(company.file_names(owner)) == sorted(file.name for file in own), owner
    for file in company.files:
        if file in own:
            assert company.send(owner, "GET", f"/files/{file.id}/content").text == file.name, (owner, file)
        elif file.owner != file_owner(owner):
            response = company.send(owner, "GET", f"/files/{file.id}/content")
            assert response.is_client_error and response.json()["error"]["code"] == "unknown_id", (owner, file)


def test_every_node_is_at_level_4_or_later(company):
    assert min(admin.get("/upgrade")["level"] for admin in company.admins) >= 4


def test_leads_org_admins_and_members_see_exactly_their_records_bodies_and_spend(company):
    for reader in company.readers_of(ACME, GLOBEX, SUPPORT, SALES, ANN, BOB, GUS, SUE):
        check_records_and_spend(company, reader)


def test_teams_and_members_see_exactly_their_alerts(company):
    for reader in company.readers_of(SUPPORT, SALES, ANN, BOB, GUS, SUE):
        check_alerts(company, reader)


def test_files_of_a_name_that_was_never_reused_are_listed_and_open_by_their_old_ids(company):
    for owner in (ACME, GLOBEX, SUPPORT, SALES, ANN, BOB, GUS):
        check_files(company, owner)


def test_earlier_logins_hold_on_every_node(company):
    logins = [reader for reader in company.readers if reader.kind == "login"]
    assert {reader.scope for reader in logins} == LOGINS.keys()
    for reader in logins:
        actor = f"user:{LOGINS[reader.scope].partition('+')[0]}@example.com"
        for file in company.nodes.files:
            me = reader.get(f"http://{file.admin}/admin/v1/me")
            assert (me["actor"], me["scope"]) == (actor, reader.scope.subject())


def test_users_are_the_same_users_after_their_next_login(company):
    readers = {scope: company.log_in(scope) for scope in LOGINS}
    assert company.users() == company.users_before
    for user in MEMBER_LOGINS:
        company.secrets[user] = company.token(user)
        company.ask(user)
        check_records_and_spend(company, readers[user])


def test_the_team_with_a_reused_name_sees_only_its_own_records_and_spend(company):
    for reader in company.readers_of(SEARCH):
        check_records_and_spend(company, reader)


def test_the_first_organisation_still_sees_the_records_of_the_reused_name(company):
    old = {id for id, request in company.requests.items() if request.owner == OLD_SEARCH}
    for reader in company.readers_of(ACME):
        assert old and old <= {record["request_id"] for record in reader.get("/requests?limit=1000")["items"]}


def test_the_alerts_of_a_reused_name_stay_apart(company):
    for reader in company.readers_of(SEARCH, GLOBEX, ACME):
        check_alerts(company, reader)


def test_nobody_lists_the_earlier_files_of_a_reused_name(company):
    for owner in (ACME, SEARCH, SUE):
        check_files(company, owner)


def test_a_team_that_is_recreated_in_the_other_organisation_sees_nothing_from_before(company):
    def check():
        for reader in company.readers_of(NEW_LABS, GLOBEX, ACME):
            check_records_and_spend(company, reader)
            check_alerts(company, reader)
        check_files(company, NEW_LABS)

    company.delete_team(LABS)
    company.add_team(NEW_LABS)
    check()
    company.work(NEW_LABS)
    company.raise_alert(NEW_LABS)
    check()
