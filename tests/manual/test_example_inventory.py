"""Every example in README.md and docs/ is run by a test, or is accounted for here."""

import re
from collections import Counter
from inspect import isfunction

import test_cluster_examples
import test_examples
import test_setup_examples
from manual_blocks import ROOT, blocks, pages, runnable

# The commands that compile the workspace or run its tests, so that no test can run them. Each names the
# Makefile target of the gate or the campaign that runs it, or does the same work for the whole workspace.
RUN_ELSEWHERE = {
    "cargo clippy": "clippy",
    "cargo fmt": "fmt",
    "cargo test": "test-rust",
    "cargo xtask layers": "layers",
    "cargo xtask shapes": "shapes",
    "cargo xtask tidy": "tidy",
    "make binaries": "gate-binaries",
    "make campaign": "campaign",
    "make demo": "campaign-demo",
    "make demo-stop": "campaign-demo",
    "make jepsen": "jepsen",
    "make jepsen-planted": "jepsen-planted",
    "make test": "test",
    "make test-end-to-end": "test",
    "make test-rust": "test",
    "make test-simulation": "test",
}
# Neither the gate nor the campaign runs these: a release build, and hours of faults.
RUN_BY_HAND = {"make run", "make jepsen-soak"}
# Fragments of imaginary changes to the source, by page. Nothing compiles them.
RUST_FRAGMENTS = {"docs/CONTRIBUTING.md": 4, "docs/STYLE.md": 1}


def build_lines():
    return [line.partition("#")[0] for page in pages() for block in blocks(page) for line in block.build_lines]


def test_every_example_is_run_or_listed():
    modules = (test_examples, test_cluster_examples, test_setup_examples)
    tests = [test for module in modules for test in vars(module).values()]
    declared = {page: count for test in tests if isfunction(test) for page, count in getattr(test, "pages", {}).items()}
    found = {page: len(examples) for page in pages() if (examples := runnable(page))}
    assert found == declared, "run each new block in its page's test, and correct the count in `@runs`"

    commands = re.findall(r"\b(?:make|cargo xtask|cargo) [\w-]+", "\n".join(build_lines()))
    assert set(commands) == RUN_ELSEWHERE.keys() | RUN_BY_HAND
    assert (
        Counter(block.page for page in pages() for block in blocks(page) if block.language == "rust") == RUST_FRAGMENTS
    )


def test_the_build_commands_name_only_what_exists():
    text, makefile = "\n".join(build_lines()), (ROOT / "Makefile").read_text()
    targets = {*re.findall(r'(?:\bmake |CAMPAIGN_PARTS=")([\w-]+)', text), *RUN_ELSEWHERE.values()}
    assert targets <= set(" ".join(re.findall(r"(?m)^([\w -]+):(?!=)", makefile)).split())
    for line in re.findall(r"(?m)^make .*", text):
        for variable in re.findall(r" ([A-Z_]+)=", line):
            assert f"$({variable})" in makefile, f"the Makefile does not read {variable}"
    paths = re.findall(r"tests/\S+\.py", text)
    paths += [f"crates/{crate}/Cargo.toml" for crate in re.findall(r"-p quorate-([\w-]+)", text)]
    assert [path for path in paths if not (ROOT / path).exists()] == []
    for crate, test in re.findall(r"-p quorate-([\w-]+) --test (\w+)", text):
        folder = ROOT / "crates" / crate / "tests"
        assert (folder / f"{test}.rs").exists() or (folder / test / "main.rs").exists(), test
