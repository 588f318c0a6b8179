"""`make screenshots`: every console page with the demo's traffic, in light, in dark and on a phone."""

import json
import sys
import tempfile
from pathlib import Path

from access_browser import LOOKS, Console, chromium, every_page

import demo_traffic
from support import isolation
from support.cluster import Cluster


def main(folder, out):
    cluster = Cluster(folder)
    try:
        ready = json.loads((folder / "ready.json").read_text())
        demo_traffic.send(ready, demo_traffic.populate(ready), 150)
        with chromium(folder) as browser:
            for look in LOOKS:
                console = Console(browser, cluster.nodes[0].admin_url, look)
                console.page.screenshot(path=out / f"login-{look}.png")
                console.log_in(cluster.token)
                for name, place in every_page(cluster.admin).items():
                    console.open(place)
                    console.page.screenshot(path=out / f"{name}-{look}.png")
                console.close()
    finally:
        cluster.discard()


if __name__ == "__main__":
    isolation.own_loopback()
    with tempfile.TemporaryDirectory() as temporary:
        main(Path(temporary), Path(sys.argv[1]))
