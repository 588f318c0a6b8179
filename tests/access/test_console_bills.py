"""The console's page of bills takes a file, and shows differences and failures, and a vendor's names as text."""

import gzip
import os
import re
from datetime import UTC, datetime, timedelta

import pytest
from access_browser import Console
from access_site import ROOT

from support.admin import Admin
from support.cost_apis import ADMIN_KEY, Usage, Vendors
from support.node_file import NodeFile

MARKUP = "<b>o3</b>"


@pytest.fixture
def billed(tmp_path):
    """A node with one bill, which has $25 of traffic that bypassed it."""
    vendors, file = Vendors(), NodeFile(tmp_path, found=True)
    vendors.usage.append(Usage(datetime.now(UTC).date() - timedelta(4), MARKUP, 6_000_000, 1_000_000, (2, 13)))
    file.env = os.environ | {"ADMIN_KEY": ADMIN_KEY}
    file.objects = '[[bills]]\nname = "main"\nsource = "openai"\ndaily = false\ncredential = "${env:ADMIN_KEY}"\n'
    file.objects += f'base_url = "{vendors.url}/v1"\n'
    process = file.start()
    try:
        file.wait_for(process, "/readyz")
        url, token = f"http://{file.admin}", (file.data / "admin-token").read_text().strip()
        Admin(url, token).provider("main", vendors.url)
        yield vendors, url, token
    finally:
        process.kill()
        vendors.stop()


@pytest.mark.campaign
def test_a_bill_shows_its_differences_or_why_it_cannot_be_checked(browser, billed):
    vendors, url, token = billed
    console = Console(browser, url)
    console.log_in(token)
    console.open("bills")
    console.follow("main", "Bill main")
    text = console.page.inner_text("main")
    assert re.search(rf"{MARKUP}\s+Differs\s+Bypassed, Unknown model\s+\$25.00\s+7M tokens at \$3.5714/M", text), text
    assert not re.search(r"undefined|NaN|null|\[object", text)
    console.check_accessibility()

    vendors.failures.append((401, {}))
    console.open("bills/main")
    console.shows("The bill cannot be checked: the vendor responded with status 401")
    console.close()


@pytest.mark.campaign
def test_a_viewer_checks_a_file_and_a_teams_admin_cannot(browser, gateway, tmp_path):
    admin = Admin(gateway.node.admin_url, gateway.token)
    for name in ("bedrock-eu", "bedrock-us"):
        admin.provider(name, gateway.provider.url)
    admin.model("profile", "bedrock-eu", base_model="us.anthropic.claude-opus-4-8")
    console = Console(browser, gateway.node.admin_url, by_tab=False)
    console.log_in(admin.key(role="viewer")["secret"])
    console.open("bills")

    def check(name, content):
        (tmp_path / name).write_bytes(content)
        console.field("File").set_input_files(tmp_path / name)
        console.press("Check")

    console.choose("Provider", "bedrock-us")
    console.page.get_by_text("More settings").click()
    console.tick("bedrock-eu")
    check("cur.csv.gz", gzip.compress((ROOT / "tests/vendors/cloud_bills/aws_cur2.csv").read_bytes()))
    console.shows("is left out: Tax 1500.25, Credit -1400.25")
    assert re.search(r"us.anthropic.claude-opus-4-8\s+Differs\s+Bypassed\s+\$1,500.25", console.page.inner_text("main"))
    console.press("All")
    console.shows("USE1-MP:USE1_InputTokenCount_Global-Units | Claude Opus 4.8 (Amazon Bedrock Edition)")
    assert not re.search(r"undefined|NaN|null|\[object", console.page.inner_text("main"))
    console.check_accessibility()

    check("excel.csv", f"date\tmodel\tcost_usd\r\n01/11/2026\t{MARKUP}\t2.5\r\n".encode("utf-16"))
    console.shows('excel.csv: line 2: "01/11/2026" is ambiguous: under More settings, set “Date order” to dmy or mdy')
    assert "Billed lines" not in console.page.inner_text("main")
    console.choose("Date order", "dmy")
    console.press("Check")
    console.shows(MARKUP)
    console.close()

    admin.call("POST", "/teams", {"name": "search"})
    console = Console(browser, gateway.node.admin_url, by_tab=False)
    console.log_in(admin.key(role="team_admin", owner={"team": "search"})["secret"])
    console.open("bills")
    assert console.page.locator("main .bad").count() == 1 and console.page.locator("[type=file]").count() == 0
    console.close()
