"""Seeded edits by every writer, compared after each step with a model of docs/apply.md.

The model holds an object as its fields, by dotted path.
"""

import os
import random

import pytest
from config_fixtures import provider_fixture, sites_fixture  # noqa: F401
from config_site import KEY_FIELDS_0_2, KEY_FIELDS_0_3, chat_route, mint, settings, three_nodes

# The values of each field, with its default first. A file cannot write `None`.
VALUES = {
    "team": {
        "description": [None, "one", "two"],
        "disabled": [False, True],
        "allowed_models": [None, ["chat"]],
        "bounds.mode": [None, "strict", "estimate"],
        "without_quorum": [None, "closed", "grant_only"],
    },
    "provider": {
        "http1_only": [False, True],
        "timeouts.connect_ms": [5000, 1000, 2000],
        "timeouts.idle_ms": [630000, 7000, 8000],
    },
    "key": {
        "tags": [[], ["a"], ["a", "b"]],
        "allowed_addresses": [[], ["127.0.0.0/8"], ["192.0.2.0/24"]],
        "class": ["interactive", "background"],
        "bounds.hosted_tool_calls": [8, 2, 3],
        "bounds.mode": [None, "strict", "estimate"],
    },
}
AFTER_0_3 = {"bounds.mode", "without_quorum"}
NODE = "node"
FILES = [NODE, "first", "second"]
FIRST_SEED = int(os.environ.get("CAMPAIGN_SEED", 1)) * 1_000


def nested(fields, body):
    """Writes fields into a body."""
    for path, value in fields.items():
        table, _, name = path.rpartition(".")
        body = body | ({table: (body.get(table) or {}) | {name: value}} if table else {name: value})
    return body


def defaults(kind):
    return {path: values[0] for path, values in VALUES[kind].items()}


def flat(kind, body):
    fields = {}
    for path, default in defaults(kind).items():
        table, _, name = path.rpartition(".")
        value = ((body.get(table) or {}) if table else body).get(name)
        fields[path] = default if value in (None, "") else value
    return fields


class Sequence:
    """All files list one team, its budget and one provider. Each also has a key of its own."""

    def __init__(self, nodes, provider, seed):
        self.nodes, self.node, self.provider = nodes, nodes[0], provider
        self.rng, self.name = random.Random(seed), f"s{seed}"
        self.team, self.vendor = ("team", self.name), ("provider", self.name)
        self.files = {it: {self.team: {}, self.vendor: {}, self.key_of(it): {}} for it in FILES}
        self.stored = {it: defaults(it[0]) for objects in self.files.values() for it in objects}
        # The values that the cluster remembers of each file.
        self.declared = {it: {} for it in FILES}
        self.limits, self.limit = dict.fromkeys(FILES, 100), 100
        self.secrets = {it: [mint()] for it in FILES}
        self.node.objects = self.document(NODE)
        self.node.reload()
        for file in FILES[1:]:
            self.node.apply(self.document(file), name=f"{self.name}-{file}.toml")
        self.ids = {it: self.node.key(it[1])["id"] if it[0] == "key" else it[1] for it in self.stored}
        self.budget = f"/budgets/{self.node.budgets(f'team:{self.name}')[0]['id']}"

    def key_of(self, file):
        return "key", f"{self.name}-{file}"

    def path(self, it):
        return f"/{it[0]}s/{self.ids[it]}"

    def title(self, it):
        return f"{it[0]} {self.ids[it]}"

    def document(self, file):
        fields, key = self.files[file], self.key_of(file)
        secret = self.node.secret(key[1], self.secrets[file][-1])
        return {
            "teams": [nested(fields[self.team], {"name": self.name})],
            "providers": [nested(fields[self.vendor], {"name": self.name, "base_url": self.provider.url})],
            "keys": [nested(fields[key], {"label": key[1], "secret": secret})],
            "budgets": [{"subject": f"team:{self.name}", "limit": f"{self.limits[file]} requests"}],
        }

    def pick(self, objects):
        it = self.rng.choice([it for it in objects if it in self.stored])
        path = self.rng.choice(list(VALUES[it[0]]))
        return it, path, self.rng.choice(VALUES[it[0]][path])

    def edit(self, file):
        """Edits a file, and returns the fields that it had before."""
        before = {it: dict(fields) for it, fields in self.files[file].items()}
        for _ in range(self.rng.randrange(4)):
            it, path, value = self.pick(before)
            self.files[file][it].pop(path, None)
            if value is not None and self.rng.random() < 0.7:
                self.files[file][it][path] = value
        if self.rng.random() < 0.3:
            self.limits[file] = self.rng.randrange(1, 100)
        if self.rng.random() < 0.2 and (file != NODE or len(self.nodes) == 1):
            self.secrets[file].append(mint())
        print(f"  {file}: {before} -> {self.files[file]}, limit {self.limits[file]}")
        return before

    def apply(self):
        file = self.rng.choice(FILES[1:])
        before = self.edit(file)
        applied = self.rng.choice(self.nodes).apply(self.document(file), name=f"{self.name}-{file}.toml")
        reported = {(it["kind"], it["object"]): it["fields"] for it in applied["drift"]}
        for it, fields in self.files[file].items():
            old, default = self.stored.get(it), defaults(it[0])
            new = self.stored[it] = (old or default) | {path: default[path] for path in before[it]} | fields
            self.declared[file][it] = dict(fields)
            assert (("deleted", self.title(it)) in reported) == (old is None), reported
            if old:
                lost = {path for path in old if old[path] not in ((default | before[it])[path], new[path])}
                others = [self.declared[other].get(it, {}) for other in FILES if other != file]
                dropped = {path for path in before[it].keys() - fields.keys() if old[path] != new[path]}
                lost |= {path for path in dropped if any(path in other for other in others)}
                assert lost == set(reported.get(("overwritten", self.title(it)), [])), "a write was lost in silence"
        self.limit = self.limits[file]

    def edit_node_file(self):
        limit, before = self.limits[NODE], self.edit(NODE)
        self.node.objects = self.document(NODE)
        if len(self.nodes) > 1:
            return
        for it, fields in self.files[NODE].items():
            if it in self.stored and fields != before[it]:
                edited = {path: value for path, value in fields.items() if value != before[it].get(path)}
                self.stored[it] |= {path: defaults(it[0])[path] for path in before[it].keys() - fields.keys()} | edited
                self.declared[NODE][it] = dict(fields)
        if limit != self.limits[NODE]:
            self.limit = self.limits[NODE]

    def reload(self):
        self.edit_node_file()
        self.node.reload()
        if len(self.nodes) > 1:
            other = self.rng.choice(self.nodes[1:])
            other.objects = self.node.objects
            other.reload()

    def apply_node_file(self):
        """Delivers an edit of the node's file by command, which a later reload must not repeat."""
        team = self.files[NODE][self.team]
        team["description"] = self.stored[self.team]["description"] = f"applied {self.rng.random()}"
        self.node.objects = self.document(NODE)
        self.node.write()
        self.node.shown("apply", self.node.file.path)
        for it, fields in self.files[NODE].items():
            self.stored[it] = self.stored.get(it, defaults(it[0])) | fields
            self.declared[NODE][it] = dict(fields)
        self.limit = self.limits[NODE]
        self.node.edit(self.path(self.team), description="console")
        self.stored[self.team]["description"] = "console"
        self.node.reload()

    def restart(self):
        node = self.rng.choice(self.nodes)
        self.rng.choice([node.stop, node.kill])()
        if node is self.node:
            self.edit_node_file()
        node.start()

    def console(self):
        it, path, value = self.pick(self.stored)
        print(f"  {it} {path} = {value}")
        self.node.admin.call("PUT", self.path(it), nested({path: value}, settings(self.node.get(self.path(it)))))
        self.stored[it][path] = value

    def set_limit(self):
        self.limit = self.rng.randrange(1, 100)
        self.node.admin.call("PUT", self.budget, {"limit": self.limit})

    def delete(self):
        if self.stored.pop(self.vendor, None):
            self.node.admin.call("DELETE", self.path(self.vendor))

    def older_key_client(self):
        it, tags = self.key_of(self.rng.choice(FILES)), self.rng.choice(VALUES["key"]["tags"])
        key, known = self.node.get(self.path(it)), self.rng.choice([KEY_FIELDS_0_2, KEY_FIELDS_0_3])
        key["bounds"].pop("mode", None)
        self.node.admin.call("PUT", self.path(it), {name: key[name] for name in known if name in key} | {"tags": tags})
        self.stored[it]["tags"] = tags

    def older_team_client(self):
        team = self.stored[self.team]
        team["description"] = "older"
        known = {path: value for path, value in team.items() if path not in AFTER_0_3 and value}
        self.node.admin.call("PUT", self.path(self.team), {"name": self.name, **known})

    def older_apply(self):
        self.node.admin.call("POST", "/apply", {"teams": [{"name": self.name, "description": "older"}]})
        self.stored[self.team] |= {"description": "older", "allowed_models": None}

    def check(self):
        node = self.node
        assert {it: flat(it[0], node.get(self.path(it))) for it in self.stored} == self.stored
        assert node.has(self.path(self.vendor)) == (self.vendor in self.stored)
        assert node.get(self.budget)["limit"] == self.limit
        differences = "\n".join(node.differences())
        for it, fields in self.files[NODE].items():
            differs = it not in self.stored or self.stored[it] | fields != self.stored[it]
            # In a cluster, a dropped field that still has its value may be reported too.
            if differs or len(self.nodes) == 1:
                assert (self.title(it) in differences) == differs, (it, differences)
        assert (f"team:{self.name}" in differences) == (self.limit != self.limits[NODE]), differences

    def run(self, length, n_restarts):
        steps = [self.apply, self.reload, self.console] * 4
        steps += [self.set_limit, self.delete, self.older_key_client, self.older_team_client, self.older_apply]
        steps += [self.apply_node_file] * (len(self.nodes) == 1)
        steps = self.rng.choices(steps, k=length) + [self.restart] * n_restarts
        self.rng.shuffle(steps)
        for step in steps:
            print(self.name, step.__name__)
            step()
            self.check()
        for file, secrets in self.secrets.items():
            is_barred = self.stored[self.key_of(file)]["allowed_addresses"] == ["192.0.2.0/24"]
            assert [self.node.chat(it) for it in secrets] == [401] * (len(secrets) - 1) + [403 if is_barred else 200]


def test_a_single_node_agrees_with_the_model(sites, provider):
    Sequence([sites(chat_route(provider)).start()], provider, seed=0).run(50, n_restarts=1)


@pytest.mark.campaign
@pytest.mark.parametrize("seed", range(FIRST_SEED, FIRST_SEED + 12))
def test_a_single_node_agrees_with_the_model_on_longer_sequences(sites, provider, seed):
    Sequence([sites(chat_route(provider)).start()], provider, seed).run(150, n_restarts=4)


@pytest.mark.campaign
@pytest.mark.parametrize("seed", range(FIRST_SEED, FIRST_SEED + 3))
def test_three_nodes_agree_with_the_model(sites, provider, seed):
    Sequence(three_nodes(sites, chat_route(provider)), provider, seed).run(100, n_restarts=4)
