"""The manual's links, and the source files that it and the code's comments name, exist. So do its pictures."""

import re

from manual_blocks import FENCE, ROOT, pages

# A file that an example in CONTRIBUTING.md adds.
IMAGINARY = "/pipeline/limit_question.rs\n"
MANUAL = [*pages(), "CHANGELOG.md"]
CHART_MANUAL = "cluster/helm/quorate/README.md"
PICTURES, PICTURE_BYTES_MAX = ROOT / "docs/pictures", 100_000
SOURCES = [path for folder in ("crates", "jepsen", "tests/bench") for path in (ROOT / folder).rglob("*.rs")]


def prose(path):
    return FENCE.sub("", path.read_text())


def anchors(path):
    headings = re.findall(r"(?m)^#+ (.*)$", prose(path))
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


def test_only_the_upgrade_page_names_format_levels():
    named = {page for page in MANUAL if re.search(r"(?i)\blevels? \d", prose(ROOT / page)) and "/adr/" not in page}
    assert named == {"docs/upgrade.md"}


def test_every_link_leads_to_a_file_and_a_heading():
    broken = []
    for path in (ROOT / page for page in (*MANUAL, "jepsen/README.md", "tests/bench/README.md", CHART_MANUAL)):
        for file, anchor in re.findall(r"\]\((?!https?:)([^)#\s]*)#?([^)\s]*)\)", prose(path)):
            target = path.parent / file if file else path
            if not target.exists() or (anchor and anchor not in anchors(target)):
                broken.append(f"{path.relative_to(ROOT)}: {file}#{anchor}")
    assert broken == []


def test_every_source_file_that_a_page_or_a_comment_names_exists():
    known = "".join(f"/{path.relative_to(ROOT)}\n" for path in SOURCES)
    texts = {page: prose(ROOT / page) for page in (*MANUAL, "jepsen/README.md")}
    texts |= {path: "".join(re.findall(r"(?m)^ *//.*\n", path.read_text())) for path in SOURCES}
    named = ((place, file) for place, text in texts.items() for file in re.findall(r"`([a-z][a-z\d_/-]*\.rs)\b", text))
    assert [f"{place}: {file}" for place, file in named if f"/{file}\n" not in known + IMAGINARY] == []


def test_the_pictures_are_those_that_the_pages_show_and_make_screenshots_writes():
    shown = {
        ((ROOT / page).parent / file).resolve(): text
        for page in MANUAL
        for text, file in re.findall(r"!\[([^\]]*)\]\(([^)]*\.png)\)", prose(ROOT / page))
    }
    script = (ROOT / "tests/access/guide_pictures.py").read_text()
    written = {PICTURES / f"{name}.png" for name in re.findall(r'\.save\("([\w-]+)"', script)}
    assert shown.keys() == written == set(PICTURES.iterdir())
    assert [file.name for file, text in shown.items() if not text or file.stat().st_size > PICTURE_BYTES_MAX] == []
