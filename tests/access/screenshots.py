"""`make screenshots`: the manual's pictures, and every console page for a review of its looks.

`screenshots.py PICTURES [PAGES]` writes the manual's pictures into the first folder. The second gets each page empty,
and with the demo's traffic in light, in dark and on a phone.
"""

import json
import sys
import tempfile
from pathlib import Path

import guide_pictures
from access_browser import LISTS, LOOKS, Console, chromium, every_page
from access_site import chat

import demo_traffic
from support import isolation, mcp
from support.cluster import Cluster
from support.nodes import Town


def capture(browser, url, token, look, pages, pattern):
    console = Console(browser, url, look)
    console.page.screenshot(path=pattern.format("login"))
    console.log_in(token)
    for name, place in pages.items():
        console.open(place)
        console.page.screenshot(path=pattern.format(name), full_page=name not in LISTS)
    console.close()


def write_pages(folder, out, tools):
    cluster, empty = Cluster(folder), Town(folder)
    try:
        ready = json.loads((folder / "ready.json").read_text())
        clients = demo_traffic.populate(ready)
        cluster.admin.call("POST", "/users", {"name": "ann@example.com", "team": "research"})
        cluster.admin.call("POST", "/receivers", {"name": "finance", "kind": "slack", "url": cluster.provider.url})
        cluster.admin.call(
            "POST", "/mcp-servers", {"name": "wiki", "url": tools.url, "price": "0.01", "pin_tools": True}
        )
        mcp.Client(f"{cluster.nodes[0].client_url}/mcp/wiki", cluster.admin.key(mcp=["wiki"])["secret"]).call("echo")
        tools.add_tool("echo", description="Returns its arguments.")
        chat(cluster.nodes[0].client_url, clients[0][0], model="gpt-4p")
        demo_traffic.send(ready, clients, 150)
        with chromium(folder) as browser:
            for look in LOOKS:
                pages = every_page(cluster.admin)
                capture(browser, cluster.nodes[0].admin_url, cluster.token, look, pages, f"{out}/{{}}-{look}.png")
            capture(browser, empty.come("gw-1").admin_url, empty.token, "light", LISTS, f"{out}/{{}}-empty.png")
    finally:
        empty.stop()
        cluster.discard()


if __name__ == "__main__":
    isolation.own_loopback()
    for write, out in zip((guide_pictures.write, write_pages), sys.argv[1:], strict=False):
        with tempfile.TemporaryDirectory() as temporary, mcp.Server() as server:
            write(Path(temporary), Path(out), server)
