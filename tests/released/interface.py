"""Lists what users of a build depend on: routes, command-line flags, metric names and public Rust names."""

import re
import subprocess
import textwrap

import httpx

ITEM = r"(?:(?:const |async )*fn|struct|enum|trait|type|const|static) (\w+)"
# The start of a top-level declaration. The group is `pub ` only if the declaration is public.
START = r"^(?:#\[doc\(hidden\)\] )?(?:(pub )|pub\([^)]*\) )?"
INLINE_MODULE = re.compile(START + r"mod (\w+) \{\n(.*?)^\}", re.MULTILINE | re.DOTALL)
TEST_ITEM = re.compile(r"^#\[cfg\(test\)\]\n(?:#.*\n)*(?:.*[;}]$|(?s:.*?)^\})", re.MULTILINE)


def is_routed(node, route):
    """Whether a node has a handler for `client|admin METHOD PATH`. Without a key, no handler changes anything."""
    port, method, path = route.split()
    reply = httpx.request(method, getattr(node, f"{port}_url") + path, timeout=30)
    return reply.status_code not in (404, 405)


def flags(program, words=()):
    """Every subcommand, with each of its options and their environment variables, as `--help` lists them."""
    text = subprocess.run([program, *words, "--help"], capture_output=True, text=True, check=True, env={}).stdout
    command = " ".join(["quorate", *words])
    found = {command}
    for short, long in re.findall(r"^ {2,6}(?:(-\w), )?(--[\w-]+)", text, re.MULTILINE):
        found |= {f"{command} {flag}" for flag in (short, long) if flag}
    found |= {f"{command} ${variable}" for variable in re.findall(r"\[env: (\w+)", text)}
    listed = text.partition("\nCommands:\n")[2].partition("\n\n")[0]
    for name in set(re.findall(r"^  ([a-z][\w-]*)", listed, re.MULTILINE)) - {"help"}:
        found |= flags(program, (*words, name))
    return found


def metrics(node):
    """Every metric of a node with its type."""
    return set(re.findall(r"^# TYPE (.+)$", httpx.get(f"{node.admin_url}/metrics").text, re.MULTILINE))


def exports(root):
    """Every public path of the library crates, and every public method. It relies on rustfmt's layout."""
    crates = {}
    for library in root.glob("crates/*/src/lib.rs"):
        name = "quorate_" + library.parents[1].name.replace("-", "_")
        crates[name] = Module(library.read_text(), library.parent, None, crates)
    methods = methods_by_type(crates)
    found = set()
    for crate, module in crates.items():
        paths = list(public_paths(crate, module))
        found |= {path for path, _ in paths}
        # An exported name has the methods of the type that it resolves to, in any crate and under any name.
        types = [(path.rpartition("::")[2], target) for path, target in paths]
        # A type that users cannot name may still be returned to them. It never stands in for an exported name.
        exported = {name for name, _ in types}
        types += [(name, (owner, name)) for owner, name in methods if owner.root is module and name not in exported]
        found |= {f"{crate} {name}::{method}" for name, target in types for method in methods.get(target, ())}
    return found


class Module:
    """A Rust module without its tests. A name resolves to a `Module`, or to `(module, name)` for an item."""

    def __init__(self, text, folder, parent, crates):
        self.parent, self.crates = parent, crates
        self.root = parent.root if parent else self
        text = TEST_ITEM.sub("", re.sub(r"^ *//.*\n", "", text, flags=re.MULTILINE))
        self.text = INLINE_MODULE.sub("", text)
        children = [(public, name, textwrap.dedent(body)) for public, name, body in INLINE_MODULE.findall(text)]
        children += [(public, name, module_text(folder, name)) for public, name in self.declared(r"mod (\w+);")]
        self.children = {name: Module(body, folder / name, self, crates) for _, name, body in children}
        self.items = {name: bool(public) for public, name in self.declared(ITEM)}
        self.public_children = {name for public, name, _ in children if public}
        self.imports = [
            (bool(public), name, path) for public, tree in self.declared(r"use ([^;]+);") for name, path in leaves(tree)
        ]
        self.type_aliases = {name: path for _, name, path in self.declared(r"type (\w+)[^=;]*=\s+([\w:]+)")}
        macro_calls = "".join(re.findall(r"^\w+! \{\n(.*?)^\}", self.text, re.MULTILINE | re.DOTALL))
        self.macro_types = set(re.findall(r"^    ([A-Z]\w*)", macro_calls, re.MULTILINE))

    def declared(self, pattern):
        return re.findall(START + pattern, self.text, re.MULTILINE)

    def descendants(self):
        yield self
        for child in self.children.values():
            yield from child.descendants()

    def resolve(self, path, seen=()):
        """The targets of a path as written in this module. A path into an external crate has none."""
        first, *rest = path
        keywords = {"crate": self.root, "self": self, "super": self.parent}
        start = keywords.get(first) or self.crates.get(first)
        targets = [start] if start else self.lookup(first, seen)
        for name in rest:
            modules = [target for target in targets if isinstance(target, Module)]
            targets = [found for module in modules for found in module.resolve([name], seen)]
        return targets

    def lookup(self, name, seen=()):
        """The targets of a name. There can be two, since a module and a function may share a name."""
        targets = [self.children[name]] if name in self.children else []
        if (self, name) in seen:
            return targets
        seen = (*seen, (self, name))
        if name in self.items:
            targets.append((self, name))
        paths = [path for _, imported, path in self.imports if imported == name]
        if name in self.type_aliases:
            paths.append(self.type_aliases[name].split("::"))
        if not targets and not paths:
            if name in self.macro_types:
                return [(self, name)]
            paths = [[*path, name] for _, imported, path in self.imports if imported == "*"]
        return targets + [target for path in paths for target in self.resolve(path, seen)]

    def public_names(self, seen=()):
        """The `(name, target)` pairs that the module exports. An external item has the target `None`."""
        names = [(name, self.children[name]) for name in self.public_children]
        for name in (name for name, public in self.items.items() if public):
            names += [(name, target) for target in self.lookup(name) if not isinstance(target, Module)]
        globbed = []
        for name, path in ((name, path) for public, name, path in self.imports if public):
            targets = self.resolve(path)
            if name != "*":
                names += [(name, target) for target in targets or [None]]
            elif self not in seen:
                modules = [target for target in targets if isinstance(target, Module)]
                globbed += [pair for module in modules for pair in module.public_names((*seen, self))]
        shadowed = {*self.items, *self.children, *(name for _, name, _ in self.imports)}
        return names + [(name, target) for name, target in globbed if name not in shadowed]


def module_text(folder, name):
    file = folder / f"{name}.rs"
    return (file if file.exists() else folder / name / "mod.rs").read_text()


def leaves(tree):
    """The `(name, path)` pairs that a `use` tree imports. A glob has the name `*`."""
    prefixes = [[]]
    for written, rename, mark in re.findall(r"([\w:*]*)(?:\s+as\s+(\w+))?\s*([{},]|$)", tree):
        path = prefixes[-1] + [segment for segment in written.split("::") if segment]
        if mark == "{":
            prefixes.append(path)
        elif written.endswith("*"):
            yield "*", path[:-1]
        elif written:
            path = path[:-1] if written == "self" else path
            yield rename or path[-1], path
        if mark == "}":
            prefixes.pop()


def public_paths(path, module, ancestors=()):
    """Every `(path, target)` that users can reach through a module."""
    for name, target in module.public_names():
        yield f"{path}::{name}", target
        if isinstance(target, Module) and target not in ancestors:
            yield from public_paths(f"{path}::{name}", target, (*ancestors, module))


def methods_by_type(crates):
    """The public methods and constants of each type, keyed by the type's definition."""
    found = {}
    for module in (module for root in crates.values() for module in root.descendants()):
        blocks = re.findall(r"^impl(?:<[^\n]*?>)? ([\w:]+)[^{]*\{\n(.*?)^\}", module.text, re.MULTILINE | re.DOTALL)
        for owner, body in blocks:
            names = re.findall(f"^    pub {ITEM}", body, re.MULTILINE)
            for target in module.resolve(owner.split("::")) if names else []:
                found.setdefault(target, set()).update(names)
    return found
