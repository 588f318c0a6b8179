"""Adds defaults and child keys to `tenancy_model`, from docs/budgets.md and delegation.md. It does no I/O either.

A member is a user or a client key. Its allowance is a lifetime budget of requests: its own limit, or else its copy of
the nearest default.
"""

from dataclasses import dataclass

from tenancy_model import ROUTES, Budget, Model, Principal, Tenant, need, refuse_unless

CLUSTER = "cluster"
DEPTH_MAX = 4
NOT_ALLOWED = "403 delegation_not_allowed"


@dataclass(eq=False)
class Child(Principal):
    """Its `models` and `tools` include what its ancestors have narrowed."""

    parent: Principal | None = None
    models: frozenset | None = None
    delegate: bool = False
    budget: Budget | None = None
    # How often the root had been rotated when the tree began.
    generation: int = 0
    is_revoked: bool = False

    @property
    def chain(self):
        return [self, *self.parent.chain] if isinstance(self.parent, Child) else [self]

    @property
    def root(self):
        return self.chain[-1].parent

    @property
    def place(self):
        return self.root.place

    @property
    def file_owner(self):
        return self.root.file_owner


def root_of(key):
    return key.root if isinstance(key, Child) else key


class AllowanceModel(Model):
    def __init__(self):
        super().__init__()
        # By the kind of member and the scope's subject: the limit.
        self.defaults = {}
        # By the member's subject. A deleted user keeps both.
        self.own_limits, self.allowances = {}, {}
        self.delegating = {}
        # By root: its number of rotations, and whether its previous secret still works.
        self.rotations = {}

    def apply(self, step):
        outcome = super().apply(step)
        for subject, holder in self.members():
            self.update_allowance(subject, holder)
        return outcome

    # What holds now.

    def keys(self):
        return [key for key in super().keys() if not isinstance(key, Child)]

    def children(self):
        return [it for it in self.principals.values() if isinstance(it, Child)]

    def members(self):
        users = [(it.subject, it) for it in self.tenants.values() if it.kind == "user"]
        return users + [(f"key:{key.name}", key) for key in self.keys() if key.role == "client" and not key.ended_in]

    def nearest_default(self, subject, holder):
        scopes = [it.subject for it in (holder.place.team, holder.place.org) if it] + [CLUSTER]
        slots = [(subject.partition(":")[0], scope) for scope in scopes]
        return next((self.defaults[slot] for slot in slots if slot in self.defaults), None)

    def may_delegate(self, root):
        settings = (self.delegating[it] for it in (root.place.team, root.place.org) if it in self.delegating)
        return next(settings, False)

    def has_ended(self, child):
        count, overlaps = self.rotations.get(child.root, (0, False))
        is_replaced = child.generation < count - overlaps
        return is_replaced or bool(child.root.ended_in) or any(it.is_revoked for it in child.chain)

    def below(self, key):
        """Returns the live children below a key."""
        return [it for it in self.children() if not self.has_ended(it) and key in [up.parent for up in it.chain]]

    def works(self, principal):
        if not isinstance(principal, Child):
            return super().works(principal)
        return not self.has_ended(principal) and self.works(principal.root) and self.may_delegate(principal.root)

    def is_usable(self, principal):
        return super().is_usable(root_of(principal))

    def routes(self, key):
        return super().routes(key) & (getattr(key, "models", None) or ROUTES)

    def tools(self, key):
        of_root = super().tools(root_of(key))
        return of_root & key.tools if isinstance(key, Child) and key.tools else of_root

    def budgets_of(self, key):
        root, chain = root_of(key), getattr(key, "chain", [])
        members = [f"key:{root.name}", root.place.user and root.place.user.subject]
        allowances = [self.allowances[subject] for subject in members if subject in self.allowances]
        return [it.budget for it in chain if it.budget] + allowances + super().budgets_of(root)

    # Parts of steps.

    def spend(self, budget):
        budget.used += 1

    def update_allowance(self, subject, holder):
        before, org = self.allowances.pop(subject, None), holder.place.org
        limit = self.own_limits.get(subject, self.nearest_default(subject, holder))
        if limit is None:
            return
        is_kept = before and before.org is org
        if before and before.used:
            if not is_kept:
                self.reached.add("allowance restarted in another org")
            elif before.holder is not holder:
                self.reached.add("allowance kept by a recreated user")
            elif before.limit != limit:
                self.reached.add("spending kept under another limit")
        self.allowances[subject] = Budget(subject, holder, org, limit, before.used if is_kept else 0)

    def add_tenant(self, subject, parent):
        if subject in self.allowances and self.allowances[subject].org is not parent.place.org:
            self.own_limits.pop(subject, None)
        return super().add_tenant(subject, parent)

    def refuse_call_unless(self, key, condition, outcome):
        """A call to `/v1/keys` leaves a record only if it is refused."""
        if not condition:
            self.note_call(key)
        refuse_unless(condition, outcome)

    def deleted_users(self):
        return [it for it in self.allowances.values() if isinstance(it.holder, Tenant) and it.is_orphan]

    # Steps.

    def set_default(self, kind, scope, limit):
        need(scope == CLUSTER or self.tenant(scope))
        self.defaults[kind, scope] = limit

    def drop_default(self, kind, scope):
        # The manual does not say which default covers a user who is deleted.
        need((kind, scope) in self.defaults and not self.deleted_users())
        del self.defaults[kind, scope]

    def set_own_limit(self, subject, limit):
        need(subject in dict(self.members()))
        self.own_limits[subject] = limit

    def add_budget(self, subject, limit, is_spent):
        # A member's budget replaces its default, which is the step `set_own_limit`.
        need(not subject.startswith(("user:", "key:")))
        super().add_budget(subject, limit, is_spent)

    def drop_own_limit(self, subject):
        need(subject in self.own_limits and subject in dict(self.members()))
        del self.own_limits[subject]

    def move_key(self, name, subject):
        need(f"key:{name}" not in self.own_limits)
        super().move_key(name, subject)

    def allow_delegation(self, subject, is_allowed):
        self.delegating[self.tenant(subject)] = is_allowed

    def rotate(self, name, overlaps):
        key = self.live_key(name)
        count, is_overlapping = self.rotations.get(key, (0, False))
        need(key.kind == "key" and self.works(key) and not is_overlapping)
        if self.below(key):
            self.reached.add("children outlive a rotation" if overlaps else "children end in a rotation")
        self.rotations[key] = count + 1, overlaps

    def disable_key(self, name):
        # The manual does not say whether an overlap goes on afterwards.
        need(not self.rotations.get(self.live_key(name), (0, False))[1])
        super().disable_key(name)

    def make_child(self, caller, name, limit, models, tools, delegate):
        parent = self.client(caller)
        above = parent if isinstance(parent, Child) else None
        models, tools = (frozenset(it) if it else None for it in (models, tools))
        # The manual does not say whether a child may repeat a list of its parent that the root has lost.
        need(not above or not ((models and models == above.models) or (tools and tools == above.tools)))
        self.refuse_call_unless(parent, above.delegate if above else self.may_delegate(parent), NOT_ALLOWED)
        is_within = (models or set()) <= self.routes(parent) and (tools or set()) <= self.tools(parent)
        self.refuse_call_unless(parent, is_within, NOT_ALLOWED)
        child = Child(name, "child", "client", None, parent=parent, models=models, tools=tools, delegate=delegate)
        if delegate and len(child.chain) == DEPTH_MAX:
            self.reached.add("tree too deep")
        self.refuse_call_unless(parent, not delegate or len(child.chain) < DEPTH_MAX, NOT_ALLOWED)
        child.generation = above.generation if above else self.rotations.get(parent, (0, False))[0]
        if above:
            child.models, child.tools = models or above.models, tools or above.tools
        child.budget = limit and Budget(f"key:{name}", child, None, limit)
        self.principals[name] = child

    def revoke_child(self, caller, name):
        key, child = self.client(caller), self.principals.get(name)
        need(isinstance(child, Child))
        self.refuse_call_unless(key, child is key or child in self.below(key), "404 unknown_id")
        if self.below(child):
            self.reached.add("tree revoked")
        child.is_revoked = True

    def request(self, name, route):
        key = self.principal(name)
        if isinstance(key, Child) and not self.works(key):
            self.reached.add(f"child {'ended' if self.has_ended(key) else 'paused'}")
        elif isinstance(key, Child) and route in self.routes(key):
            for holder in (it.holder for it in self.budgets_of(key) if it.used >= it.limit):
                self.reached.add(f"child stopped by {'itself' if holder is key else holder.kind}")
        super().request(name, route)
