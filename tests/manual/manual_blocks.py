"""The fenced blocks of README.md and docs/, and the record of which test runs them."""

import functools
import re
import textwrap
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FENCE = re.compile(r"^[ >]*(```+|~~~+)(.*)\n((?:.*\n)*?)[ >]*\1$", re.MULTILINE)
# Program output and diagrams. Every other block is an example, also one without a language.
NOT_EXAMPLES = ("text", "mermaid")
# Lines that build or test the repository. test_example_inventory.py accounts for them.
BUILD_LINE = re.compile(r'make |(\w+=\w+ )?cargo |export PATH="\$PWD/target/release:\$PATH"$')


@dataclass(frozen=True)
class Block:
    page: str
    line: int
    language: str
    text: str

    def __str__(self):
        return f"{self.page}:{self.line}"

    @property
    def build_lines(self):
        return [line for line in self.text.splitlines() if BUILD_LINE.match(line)]

    @property
    def runnable(self):
        """The text without its build lines."""
        return "".join(line for line in self.text.splitlines(keepends=True) if not BUILD_LINE.match(line))


def pages():
    return ["README.md", *sorted(str(path.relative_to(ROOT)) for path in ROOT.glob("docs/**/*.md"))]


def blocks(page):
    """Returns the examples of a page, in order."""
    text = (ROOT / page).read_text()
    found = [
        Block(page, text.count("\n", 0, fence.start()) + 1, fence[2].strip(), textwrap.dedent(fence[3]))
        for fence in FENCE.finditer(text)
    ]
    return [block for block in found if block.language not in NOT_EXAMPLES]


def runnable(page):
    """Returns the examples that a test can run: all but Rust fragments and blocks of build lines."""
    return [block for block in blocks(page) if block.language != "rust" and block.runnable.strip()]


def runs(page, count):
    """Declares that a test runs all `count` examples of a page, and fails the test if it leaves one out.

    The inventory compares `count` with the page, so the gate also notices a new block on a campaign's page.
    """

    def decorate(test):
        @functools.wraps(test)
        def checked(**fixtures):
            reader = fixtures["reader"]
            reader.open(page)
            test(**fixtures)
            missed = [str(block) for block in runnable(page) if block not in reader.taken]
            assert not missed, f"the test does not run {missed}"

        checked.pages = {**getattr(test, "pages", {}), page: count}
        return checked

    return decorate
