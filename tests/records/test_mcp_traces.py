"""Tool calls, as a collector and a webhook get them."""

from export_receivers import OtlpReceiver, WebhookReceiver
from exporting_node import exporter_tables

from support.gateway import started
from support.mcp import Client, Server, text_result
from support.wait import eventually


def test_spans_and_records_name_the_server_and_the_tool(tmp_path):
    with Server() as server, OtlpReceiver() as collector, WebhookReceiver() as hook:
        server.add_tool("fail", lambda _: {**text_result("canary"), "isError": True})
        tables = exporter_tables({"traces": {**collector.exporter, "sample_percent": 100}, "hook": hook.exporter})
        with started(tmp_path, tables) as gateway:
            gateway.admin.call("POST", "/mcp-servers", {"name": "search", "url": server.url, "price": "0.01"})
            client = Client(f"{gateway.url}/mcp", gateway.admin.key(mcp=["search"])["secret"])
            client.tool_names()
            for tool in ("echo", "fail"):
                client.call(f"search__{tool}", query="canary")
            eventually(lambda: len({it.id for it in collector.spans}) == 4 and len({it["id"] for it in hook.records}) == 2)

    assert "canary" not in f"{collector.spans}{hook.records}"
    spans, records = {(it.name, it.kind): it for it in collector.spans}, {it["model"]: it for it in hook.records}
    for tool, error in [("echo", None), ("fail", "tool_error")]:
        outer, inner = (spans[f"tools/call {tool}", kind] for kind in ("server", "client"))
        record = records[f"mcp:search/{tool}"]
        assert (record["api"], record["provider"], record["trace_id"]) == ("mcp", "mcp:search", outer.trace_id)
        assert inner.parent_id == outer.id
        expected = {
            "mcp.method.name": "tools/call",
            "gen_ai.operation.name": "execute_tool",
            "gen_ai.tool.name": tool,
            "gen_ai.request.model": None,
            "quorate.mcp.server": "search",
            "quorate.cost_usd": 0.01,
            "error.type": error,
        }
        for span in (outer, inner):
            assert {name: span.attributes.get(name) for name in expected} == expected
            assert span.has_failed == bool(error)
