"""Seeded sequences of the steps of `tenancy_allowances`. Limits are a few requests, so that clients soon meet them."""

import contextlib

from tenancy_allowances import CLUSTER, DEPTH_MAX, AllowanceModel
from tenancy_model import ADMIN, ROUTES, TOOLS, Inapplicable
from tenancy_sequences import OPENING, ORGS, TEAMS, USERS, Generator


class AllowanceGenerator(Generator):
    model_type = AllowanceModel

    def actor(self, place):
        """The other sequences test the roles."""
        return ADMIN

    def call(self, name, times=1):
        for _ in range(times):
            routes = self.model.routes(self.model.principal(name))
            self.do("request", name, self.pick(sorted(routes if routes and self.chance(0.85) else ROUTES)))

    def root(self):
        """Returns a client key of a user or a team, or the key of a user's JWTs."""
        if self.chance(0.15):
            self.do("send_jwt", self.name("jwt"), USERS[1], f"member@{self.ensure(TEAMS[0]).subject[5:]}")
            return self.pick(key for key in self.live() if key.kind == "jwt")
        return self.model.principal(self.key(self.ensure(self.pick([USERS[0]] * 3 + [TEAMS[0]])), "client"))

    def child(self, parent, limits=(None, 1, 2, 3), narrows=0.2, delegate=True):
        name = self.name("child")
        models, tools = ((self.pick(sorted(it)),) if self.chance(narrows) else () for it in (ROUTES, TOOLS))
        if not self.do("make_child", parent, name, self.pick(limits), models, tools, delegate):
            raise Inapplicable
        return name

    def change_limit(self, key):
        """Sets or removes one of the limits that can apply to a key or its user."""
        member = key.place.user.subject if key.place.user and self.chance(0.65) else f"key:{key.name}"
        scopes = [it.subject for it in (key.place.team, key.place.org) if it] + [CLUSTER]
        kind, limit = member.partition(":")[0], self.pick([1, 2, 3, 5])
        removals = [("drop_default", kind, scope) for scope in scopes] + [("drop_own_limit", member)]
        self.random.shuffle(removals)
        if not (self.chance(0.4) and any(self.do(*step) for step in removals)):
            self.do(*self.pick([("set_default", kind, it) for it in scopes] + [("set_own_limit", member)]), limit)

    def move(self, key):
        if key.kind == "key" and self.chance(0.3):
            self.do("move_key", key.name, self.ensure(self.pick(TEAMS + USERS[:1])).subject)
        else:
            tenant = self.pick(key.place.tenants()[1:])
            self.do("move", ADMIN, tenant.subject, self.other_parent(tenant).subject)

    # Plots.

    def replace_limits(self):
        key = self.root()
        for _ in range(3):
            self.change_limit(key)
            self.call(key.name, self.pick([1, 2]))
        if self.chance(0.5):
            self.move(key)
            self.call(key.name)

    def try_to_renew(self):
        """A user spends, and then gets a new key, a child, or is deleted and made again."""
        user = self.ensure(USERS[0])
        self.do("set_default", "user", self.pick([user.place.org.subject, CLUSTER]), 2)
        self.call(self.key(user, "client"), 2)
        if self.chance(0.6):
            self.empty(user)
            self.do("delete", ADMIN, user.subject)
            user = self.ensure(user.subject, user.parent if self.chance(0.7) else self.other_parent(user))
        name = self.name("client")
        self.do("add_key", ADMIN, name, "client", user.subject)
        self.call(self.child(name, narrows=0) if self.chance(0.5) else name)

    def spend_tree(self):
        key = self.root()
        if self.chance(0.3):
            tenant = self.pick(key.place.tenants()[:2])
            if tenant.kind == "user":
                self.do("set_own_limit", tenant.subject, 3)
            else:
                self.do("add_budget", tenant.subject, 3, False)
        else:
            self.change_limit(key)
        names = [self.child(key.name, narrows=0)]
        for _ in range(2):
            names.append(self.child(self.pick([key.name, *names, names[-1]]), narrows=0))
        for _ in range(5):
            self.call(self.pick(names))

    def narrow(self):
        key = self.root()
        self.do("allow_tools", ADMIN, key.place.org.subject, tuple(sorted(TOOLS)))
        outer = self.child(key.name, narrows=0.7, delegate=self.chance(0.8))
        if self.chance(0.5):
            self.do("allow", self.pick(key.place.tenants()).subject, (self.pick(sorted(ROUTES)),))
            self.do("allow_tools", ADMIN, key.place.org.subject, self.tools())
        self.do("call_tool", outer, self.pick(sorted(TOOLS)))
        self.do("upload", outer, self.name("file"))
        self.do("request", self.child(outer, narrows=0.4), self.pick(sorted(ROUTES)))

    def nest(self):
        name = self.root().name
        for depth in range(1, DEPTH_MAX + 1):
            name = self.child(name, (None, 2), narrows=0, delegate=depth < DEPTH_MAX or self.chance(0.5))
        self.call(name)

    def end_tree(self):
        key = self.root()
        outer = self.child(key.name, (1, 2), narrows=0)
        inner = self.child(outer, (None,), narrows=0)
        self.call(inner)
        tenant, stranger = self.pick(key.place.tenants()), self.key(self.ensure(self.pick(ORGS)), "client")
        scope = self.pick(key.place.tenants()[:2] if key.place.team else [key.place.org]).subject
        first, *then = self.pick(
            [
                [("revoke_child", self.pick([key.name, outer]), outer)],
                [("revoke_child", self.pick([stranger, inner]), outer)],
                [("revoke", ADMIN, key.name)],
                [("rotate", key.name, False)],
                [("rotate", key.name, True)],
                [("disable_key", key.name), ("enable_key", key.name)],
                [("disable", ADMIN, tenant.subject), ("enable", ADMIN, tenant.subject)],
                [("allow_delegation", scope, False), ("allow_delegation", scope, True)],
            ]
        )
        for step in (first, *then):
            self.do(*step)
            self.call(inner)

    def move_tree(self):
        key = self.root()
        child = self.child(key.name, (1, 2), narrows=0)
        self.call(child)
        self.move(key)
        self.call(child, 2)


def generate_allowances(seed, length):
    """Returns at least `length` steps after the opening, and the situations that they reach."""
    generator = AllowanceGenerator(seed)
    for org in ORGS:
        generator.do("allow_delegation", org, True)
    plots = [generator.end_tree] * 4 + [generator.replace_limits, generator.spend_tree] * 2
    plots += [generator.try_to_renew, generator.narrow, generator.nest, generator.move_tree]
    while len(generator.steps) < len(OPENING) + length:
        with contextlib.suppress(Inapplicable):
            generator.pick(plots)()
    return generator.steps, generator.model.reached
