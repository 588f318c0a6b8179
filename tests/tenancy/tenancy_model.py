"""What each principal may see and do, according to the manual. It does no I/O, and shares no code with the product.

The sources are docs/tenants.md, access.md, sso.md, budgets.md, records.md, mcp.md and client-apis.md. A tenant is a
Python object, so a new tenant with an old name is another tenant. A step is a tuple of a method of `Model` and its
arguments, such as `("move", "admin", "team:x", "org:b")`. The method returns the outcome that the product must give.
"""

from dataclasses import dataclass
from typing import NamedTuple

ADMIN = "admin"
ROUTES = frozenset({"fast", "smart"})
TOOLS = frozenset({"read", "write"})
RANKS = {"client": 0, "viewer": 1, "member": 1, "team_admin": 2, "org_admin": 3, "admin": 4}
OK, FORBIDDEN, STILL_USED = "ok", "403 forbidden", "409 still_used"
UNAUTHENTICATED, INVALID_KEY, LOGIN_REFUSED = "401 unauthenticated", "401 invalid_api_key", "401 login_refused"


class Inapplicable(Exception):
    """The step names something that does not exist, or the manual does not define its outcome."""


class Refused(Exception):
    """The product must refuse the step with this status and code."""


def need(condition):
    if not condition:
        raise Inapplicable


def refuse_unless(condition, outcome):
    if not condition:
        raise Refused(outcome)


def token_slot(user, group):
    """A user's JWTs have one key in each team."""
    return user, group.partition("@")[2]


class Place(NamedTuple):
    """The tenants that something belongs to."""

    org: "Tenant | None" = None
    team: "Tenant | None" = None
    user: "Tenant | None" = None

    def has_tools(self):
        return any(it.tools is not None for it in self.tenants())

    def tenants(self):
        return [tenant for tenant in self if tenant]


@dataclass(eq=False)
class Tenant:
    subject: str
    parent: "Tenant | None"
    # The rank of the role that disabled it.
    disabled_by: int | None = None
    models: frozenset = ROUTES
    tools: frozenset | None = None
    is_deleted: bool = False
    has_logged_in: bool = False

    @property
    def kind(self):
        return self.subject.partition(":")[0]

    @property
    def place(self):
        return (self.parent.place if self.parent else Place())._replace(**{self.kind: self})

    def sees(self, place):
        """A tenant sees what it made in its present organisation, and a user in a team only what they made there."""
        return self in place and place.org is self.place.org and self.place.team in (None, place.team)


@dataclass(eq=False)
class Principal:
    """A key, the key that stands for a user's JWTs in one team, or a login."""

    name: str
    kind: str
    role: str
    owner: Tenant
    # Of a JWT or a login: the group, and the team that the group names.
    group: str | None = None
    team: Tenant | None = None
    creator: "Principal | None" = None
    # The scoped role that made it, and so knows its secret.
    maker: "Principal | None" = None
    is_disabled: bool = False
    tools: frozenset | None = None
    # Where it was when it was revoked, or when the login ended.
    ended_in: Place | None = None

    @property
    def place(self):
        return self.ended_in or (self.team.place._replace(user=self.owner) if self.team else self.owner.place)

    @property
    def file_owner(self):
        """The team that the key names, or else its user or organisation, in their present place."""
        return (self.team or self.owner).place

    @property
    def scope(self):
        return self.team if self.team and self.role == "team_admin" else self.owner


@dataclass(eq=False)
class Budget:
    """A lifetime budget of requests. A restarted budget is a new object."""

    subject: str
    holder: Tenant | Principal
    org: Tenant
    limit: int
    used: int = 0

    @property
    def is_orphan(self):
        return self.holder.is_deleted if isinstance(self.holder, Tenant) else bool(self.holder.ended_in)


class Record(NamedTuple):
    id: str
    place: Place
    # Only a chat request that was served has bodies.
    is_served_chat: bool
    is_served_tool: bool


class File(NamedTuple):
    name: str
    place: Place


class Alert(NamedTuple):
    budget: Budget
    place: Place


class Model:
    def __init__(self):
        self.tenants, self.principals, self.budgets = {}, {}, {}
        self.records, self.files, self.alerts = [], [], []
        # By user name: whether the account is active. Only single sign-on and deactivation create one.
        self.accounts = {}
        # By `token_slot`: the key that stands for those JWTs.
        self.token_keys = {}
        self.deleted = []
        # The situations that the steps have reached, for the test of coverage.
        self.reached = set()

    def apply(self, step):
        verb, *arguments = step
        try:
            outcome = getattr(self, verb)(*arguments) or OK
        except Refused as refusal:
            (outcome,) = refusal.args
        self.restart_moved_budgets()
        self.detach_revoked_keys()
        self.reached.add(f"{verb}: {outcome}")
        if any(self.is_stopped_by_creator(key) for key in self.principals.values() if not key.ended_in):
            self.reached.add("key stopped by its creator")
        return outcome

    # What holds now.

    def is_stopped_by_tenant(self, principal):
        return any(tenant.disabled_by for tenant in principal.place.tenants())

    def is_stopped_by_creator(self, key):
        return bool(key.creator) and not (self.works(key.creator) and key.creator.scope.sees(key.place))

    def has_disabled_token_key(self, subject):
        """A key that an admin disabled stops the user's tokens in every team, so a move is no way around it."""
        own = (key for (user, _), key in self.token_keys.items() if user == subject)
        return any(key.is_disabled and not key.ended_in for key in own)

    def works(self, principal):
        user = principal.place.user
        return not (
            principal.ended_in
            or principal.is_disabled
            or (principal.kind == "jwt" and self.has_disabled_token_key(principal.owner.subject))
            or (user and not self.accounts.get(user.subject, True))
            or self.is_stopped_by_tenant(principal)
            or self.is_stopped_by_creator(principal)
        )

    def routes(self, key):
        return ROUTES.intersection(*(tenant.models for tenant in key.place.tenants()))

    def tools(self, key):
        lists = [holder.tools for holder in (key, *key.place.tenants()) if holder.tools is not None]
        return TOOLS.intersection(*lists) if lists else frozenset()

    def keys(self):
        return [principal for principal in self.principals.values() if principal.kind != "login"]

    def files_of(self, key):
        """A user keeps the files from before their first team."""
        owner = key.file_owner
        return [file for file in self.files if file.place in (owner, owner.user and owner._replace(team=None))]

    def budgets_of(self, key):
        holders = [key, *key.place.tenants()]
        return [budget for budget in self.budgets.values() if budget.holder in holders]

    def is_usable(self, principal):
        """Returns whether sending it changes nothing. A JWT may move or create its user, or create a key."""
        if principal.kind != "jwt":
            return True
        user = principal.owner
        is_current = self.token_keys.get(token_slot(user.subject, principal.group)) is principal
        return is_current and not user.is_deleted and user.parent is principal.team

    # Parts of steps.

    def tenant(self, subject):
        need(subject in self.tenants)
        return self.tenants[subject]

    def principal(self, name):
        need(name in self.principals and self.is_usable(self.principals[name]))
        return self.principals[name]

    def live_key(self, name):
        need(name in self.principals)
        key = self.principals[name]
        need(key.kind != "login" and not key.ended_in)
        return key

    def authorize(self, actor, roles, *places):
        """Returns the acting principal, or `None` for the admin. All places must be in its scope."""
        if actor == ADMIN:
            return None
        principal = self.principal(actor)
        need(principal.role != "client")
        refuse_unless(self.works(principal), UNAUTHENTICATED)
        refuse_unless(principal.role in roles and all(map(principal.scope.sees, places)), FORBIDDEN)
        return principal

    def authorize_keys(self, actor, role, place):
        principal = self.authorize(actor, ("org_admin", "team_admin", "member"), place)
        refuse_unless(not principal or RANKS[role] <= RANKS[principal.role], FORBIDDEN)
        return principal

    def authorize_tenants(self, actor, *parents):
        """A scoped role changes only the tenants below its scope. Returns the actor's rank."""
        places = [parent.place if parent else Place() for parent in parents]
        principal = self.authorize(actor, ("org_admin", "team_admin"), *places)
        return RANKS[principal.role if principal else ADMIN]

    def authorize_change(self, actor, tenant, *new_parents):
        """No scoped role changes its own user. Returns the actor's rank."""
        rank = self.authorize_tenants(actor, tenant.parent, *new_parents)
        refuse_unless(actor == ADMIN or self.principals[actor].owner is not tenant, FORBIDDEN)
        return rank

    def authorize_removal(self, actor, tenant):
        refuse_unless(self.authorize_change(actor, tenant) >= (tenant.disabled_by or 0), FORBIDDEN)
        refuse_unless(actor == ADMIN or tenant.subject not in self.accounts, FORBIDDEN)

    def end(self, principal):
        principal.ended_in = principal.place
        for key in self.keys():
            if key.creator is principal and not key.ended_in:
                self.reached.add("revoked creator")
                if principal.creator and principal.creator.ended_in:
                    self.reached.add("revoked chain of creators")
                self.end(key)

    def logins(self, tenant):
        everyone = self.principals.values()
        return [it for it in everyone if it.kind == "login" and not it.ended_in and tenant in it.place]

    def has_data(self, tenant):
        return any(tenant.sees(record.place) for record in self.records)

    def add_tenant(self, subject, parent):
        tenant = self.tenants[subject] = Tenant(subject, parent)
        for old, place in self.deleted:
            if old.subject == subject and any(old in record.place for record in self.records):
                where = "the same" if place.org is tenant.place.org else "another"
                self.reached.add(
                    "org name reused" if tenant.kind == "org" else f"{tenant.kind} name reused in {where} org"
                )
        if budget := self.budgets.get(subject):
            if tenant.kind == "org" or budget.org is tenant.place.org:
                budget.holder, budget.org = tenant, tenant.place.org
                self.reached.add("budget applies again")
            else:
                del self.budgets[subject]
                self.reached.add("budget of a reused name deleted")
        return tenant

    def remove_tenant(self, tenant):
        for login in self.logins(tenant):
            if tenant in login.owner.place:
                self.end(login)
            else:
                # Its role goes by the team's name, like that of a new login.
                del self.principals[login.name]
        self.deleted.append((tenant, tenant.place))
        tenant.is_deleted = True
        del self.tenants[tenant.subject]

    def set_parent(self, tenant, parent, by):
        if tenant.place.org is not parent.place.org and self.has_data(tenant):
            self.reached.add(f"{tenant.kind} with data moved to another org by {by}")
        for key in self.keys():
            maker = key.maker if key.owner is tenant and tenant.kind == "user" and not key.ended_in else None
            # A role that knows one of the user's keys could have made this one with it.
            while maker and maker.owner is tenant and maker.maker:
                maker = maker.maker
            if (
                maker
                and maker.owner is not tenant
                and not (maker.role == "org_admin" and tenant.place.org is parent.place.org)
            ):
                self.end(key)
        narrowed = [key for key in self.keys() if key.tools and key.place.has_tools()]
        had_data, tenant.parent = self.has_data(tenant), parent
        for key in narrowed:
            key.tools = key.tools if key.place.has_tools() else frozenset()
        if self.has_data(tenant) and not had_data:
            self.reached.add("return to an org with data")

    def restart_moved_budgets(self):
        for subject, budget in self.budgets.items():
            if not budget.is_orphan and budget.holder.place.org is not budget.org:
                self.budgets[subject] = Budget(subject, budget.holder, budget.holder.place.org, budget.limit)
                self.reached.add("budget restarted")

    def detach_revoked_keys(self):
        """A revoked key loses the tenants that leave its organisation, and then bars no more JWTs."""
        for key in self.keys():
            if place := key.ended_in:
                stay = [it if it and not it.is_deleted and it.place.org is place.org else None for it in place]
                key.ended_in = Place(*stay)
                if key.ended_in != place:
                    self.token_keys = {slot: other for slot, other in self.token_keys.items() if other is not key}
                # Without a team of its own, it is listed wherever its user is in the organisation.
                if (user := key.ended_in.user) and (not key.team or key.team is not key.ended_in.team):
                    key.team, key.ended_in = None, user.place

    def spend(self, budget):
        budget.used += 1
        if budget.used == budget.limit:
            self.alerts.append(Alert(budget, budget.holder.place))
            self.reached.add("alert")

    def note_call(self, key, is_served_chat=False, is_served_tool=False):
        """Notes the record that a call to the client port leaves. `next_id` was its request id."""
        self.records.append(Record(self.next_id(), key.place, is_served_chat, is_served_tool))

    def next_id(self):
        return f"r{len(self.records)}"

    def sign_on(self, subject, group, refusal):
        """Finds, creates or moves the user of a token. A group is `ROLE@TEAM`."""
        team, user = self.tenant(f"team:{group.partition('@')[2]}"), self.tenants.get(subject)
        need(not user or user.place.team)
        is_stopped = any(tenant.disabled_by for tenant in team.place.tenants() + (user.place.tenants() if user else []))
        # The manual does not say whether a token that a disabled tenant stops still creates or moves its user.
        need(not is_stopped or (user and user.parent is team and subject in self.accounts))
        refuse_unless(self.accounts.get(subject, True) and not is_stopped, refusal)
        self.accounts[subject] = True
        user = user or self.add_tenant(subject, team)
        if user.parent is not team:
            for login in self.logins(user):
                self.end(login)
            for key in self.keys():
                if key.owner is user and key.team and key.team.parent is not team.parent and not key.ended_in:
                    self.end(key)
            self.set_parent(user, team, "the issuer")
            self.detach_revoked_keys()
        return user, team

    # Steps.

    def create(self, actor, subject, parent=None):
        need(subject not in self.tenants)
        parent = parent and self.tenant(parent)
        self.authorize_tenants(actor, parent)
        if actor != ADMIN:
            # With single sign-on, a scoped role creates no user, and takes no name that `sso.roles` gave to others.
            refuse_unless(subject.startswith("team:"), FORBIDDEN)
            orgs = [place.org for old, place in self.deleted if old.subject == subject]
            refuse_unless(not orgs or orgs[-1] is parent, FORBIDDEN)
        self.add_tenant(subject, parent)

    def delete(self, actor, subject):
        tenant = self.tenant(subject)
        self.authorize_removal(actor, tenant)
        refuse_unless(not any(other.parent is tenant for other in self.tenants.values()), STILL_USED)
        refuse_unless(not any(tenant in (key.owner, key.team) and not key.ended_in for key in self.keys()), STILL_USED)
        self.remove_tenant(tenant)

    def move(self, actor, subject, parent):
        tenant, parent = self.tenant(subject), self.tenant(parent)
        need(tenant.parent is not parent)
        rank = self.authorize_change(actor, tenant, parent)
        refuse_unless(rank >= (tenant.parent.disabled_by or 0), FORBIDDEN)
        if actor != ADMIN and tenant.parent.tools is not None and not parent.place.has_tools():
            refuse_unless(
                not any(key.owner is tenant and key.tools and not key.ended_in for key in self.keys()), FORBIDDEN
            )
        if tenant.place.org is not parent.place.org:
            for key in self.keys():
                is_torn = key.team and not key.ended_in and (tenant is key.team) != (tenant in key.owner.place)
                refuse_unless(not is_torn, "422 invalid_object")
        # The manual does not say what a member's login sees after an admin has moved the user out of its team.
        for login in self.logins(tenant):
            if login.owner is tenant and login.role == "member":
                del self.principals[login.name]
        self.set_parent(tenant, parent, "an admin")

    def disable(self, actor, subject):
        tenant = self.tenant(subject)
        need(not tenant.disabled_by)
        tenant.disabled_by = self.authorize_change(actor, tenant)

    def enable(self, actor, subject):
        tenant = self.tenant(subject)
        need(tenant.disabled_by)
        refuse_unless(self.authorize_change(actor, tenant) >= tenant.disabled_by, FORBIDDEN)
        tenant.disabled_by = None

    def allow(self, subject, routes):
        self.tenant(subject).models = frozenset(routes)

    def allow_tools(self, actor, subject, tools):
        """A scoped role only narrows a team's list, or else its organisation's."""
        tenant = self.tenant(subject)
        need(tenant.kind != "user")
        self.authorize_tenants(actor, tenant.parent)
        if actor != ADMIN:
            ceiling = tenant.parent.tools if tenant.tools is None else tenant.tools
            refuse_unless(set(tools) <= (ceiling or set()), FORBIDDEN)
        tenant.tools = frozenset(tools)

    def allow_key_tools(self, name, tools):
        key = self.live_key(name)
        need(key.kind == "key" and key.role == "client" and self.works(key))
        key.tools = frozenset(tools)

    def offboard(self, actor, subject):
        tenant = self.tenant(subject)
        self.authorize_removal(actor, tenant)
        below = [other for other in self.tenants.values() if tenant in other.place]
        for key in self.keys():
            if tenant in key.place and not key.ended_in:
                self.end(key)
        for gone in below if tenant.kind == "org" else [tenant]:
            self.remove_tenant(gone)
            self.budgets.pop(gone.subject, None)
            if gone.subject in self.accounts:
                self.accounts[gone.subject] = False
        if tenant.kind == "team":
            for user in below:
                if user is not tenant:
                    user.parent = tenant.parent

    def add_key(self, actor, name, role, subject):
        owner = self.tenant(subject)
        creator = self.authorize_keys(actor, role, owner.place)
        need(self.accounts.get(subject, True))
        need(not creator or creator.kind == "key" or role == "client")
        depends_on = creator if role != "client" else None
        self.principals[name] = Principal(name, "key", role, owner, creator=depends_on, maker=creator)

    def move_key(self, name, subject):
        key, owner = self.live_key(name), self.tenant(subject)
        need(key.kind == "key" and key.role == "client" and f"key:{name}" not in self.budgets)
        need(self.accounts.get(subject, True) and self.accounts.get(key.owner.subject, True))
        key.owner = owner

    def revoke(self, actor, name):
        key = self.live_key(name)
        self.authorize_keys(actor, key.role, key.place)
        self.end(key)

    def disable_key(self, name):
        self.live_key(name).is_disabled = True

    def enable_key(self, name):
        key = self.live_key(name)
        need(key.is_disabled)
        refuse_unless(self.accounts.get(key.owner.subject, True), "422 invalid_object")
        key.is_disabled = False

    def deactivate(self, subject):
        for login in self.logins(self.tenant(subject)):
            self.end(login)
        self.accounts[subject] = False

    def activate(self, subject):
        user = self.tenant(subject)
        need(subject in self.accounts)
        # The manual restores the keys, and does not say whether the logins come back.
        for login in list(self.principals.values()):
            if login.kind == "login" and login.owner is user and not self.accounts[subject]:
                del self.principals[login.name]
        self.accounts[subject] = True
        self.token_keys = {of: key for of, key in self.token_keys.items() if of[0] != subject or not key.ended_in}

    def add_budget(self, subject, limit, is_spent):
        holder = self.live_key(subject[4:]) if subject.startswith("key:") else self.tenant(subject)
        need(subject not in self.budgets)
        self.budgets[subject] = Budget(subject, holder, holder.place.org, limit)
        if is_spent:
            self.spend(self.budgets[subject])

    def log_in(self, name, subject, group):
        user, team = self.sign_on(subject, group, LOGIN_REFUSED)
        user.has_logged_in = True
        self.principals[name] = Principal(name, "login", group.partition("@")[0], user, group, team)

    def send_jwt(self, name, subject, group):
        need(f"team:{group.partition('@')[2]}" in self.tenants)
        refuse_unless(not self.has_disabled_token_key(subject), INVALID_KEY)
        user, team = self.sign_on(subject, group, INVALID_KEY)
        slot = token_slot(subject, group)
        if slot not in self.token_keys:
            self.token_keys[slot] = self.principals[name] = Principal(name, "jwt", "client", user, group, team)
        refuse_unless(self.works(self.token_keys[slot]), INVALID_KEY)

    def send_old_jwt(self, subject, group):
        """A token from before the user's last login, for a team that they have left, is refused."""
        user, team = self.tenant(subject), self.tenant(f"team:{group.partition('@')[2]}")
        need(user.has_logged_in and user.place.team and user.parent is not team)
        return INVALID_KEY

    def client(self, name):
        key = self.principal(name)
        need(key.role == "client")
        refuse_unless(self.works(key), INVALID_KEY)
        return key

    def request(self, name, route):
        key = self.client(name)
        is_allowed, budgets = route in self.routes(key), self.budgets_of(key)
        is_served = is_allowed and all(budget.used < budget.limit for budget in budgets)
        self.note_call(key, is_served)
        refuse_unless(is_allowed, "403 model_not_allowed")
        refuse_unless(is_served, "429 spent")
        for budget in budgets:
            self.spend(budget)

    def call_tool(self, name, tool):
        """A budget of requests applies only to models."""
        key = self.client(name)
        self.note_call(key, is_served_tool=tool in self.tools(key))
        refuse_unless(tool in self.tools(key), "mcp_not_allowed")

    def upload(self, name, file):
        key = self.client(name)
        need(self.routes(key))
        self.note_call(key)
        self.files.append(File(file, key.file_owner))
