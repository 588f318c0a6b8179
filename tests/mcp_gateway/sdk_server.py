"""A server made with the official Python SDK. Its argument is the port."""

import sys

from mcp.server.mcpserver import Context, MCPServer

server = MCPServer("sdk")


@server.tool()
async def add(a: int, b: int, context: Context) -> int:
    await context.report_progress(1, 2)
    return a + b


server.run("streamable-http", host="127.0.0.1", port=int(sys.argv[1]))
