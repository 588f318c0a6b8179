"""Runs `scim2-tester` against a URL, with the value of `Authorization` on standard input."""

import sys

from httpx2 import Client
from scim2_client.engines.httpx2 import SyncSCIMClient
from scim2_tester import check_server

results = check_server(
    SyncSCIMClient(Client(base_url=sys.argv[1], headers={"authorization": input()}, timeout=30)), seed=1
)
others = [result for result in results if result.status.name not in ("SUCCESS", "COMPLIANT")]
for result in others:
    print(result.status.name, result.resource_type, result.title, result.reason)
print(f"{len(results) - len(others)} of {len(results)} checks pass")
has_both = {"User", "Group"} <= {result.resource_type for result in results}
sys.exit(not has_both or any(result.status.name != "SKIPPED" for result in others))
