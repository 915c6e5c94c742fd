"""The MCP server without its tools: it gives an error where the SDK is lenient or silent."""

import json
from typing import Any, Self

from mcp import MCPError
from mcp.server import MCPServer
from mcp.server.mcpserver.exceptions import ToolError
from mcp.server.stdio import stdio_server
from mcp.shared.message import SessionMessage
from mcp.types import INVALID_PARAMS, PARSE_ERROR, ErrorData, JSONRPCError
from pydantic import ValidationError

from kschedx.base.words import printable


class StrictServer(MCPServer[None]):
    """A server that refuses unknown tools, unknown arguments and lines that are not JSON.

    A misspelt what-if would otherwise change nothing, and a client would wait for ever.
    """

    async def call_tool(self, name: str, arguments: dict[str, Any], context: Any = None) -> Any:
        """Call a tool. An unknown one is an error of the protocol, as the specification says."""
        tools = {tool.name: tool for tool in await self.list_tools()}
        if name not in tools:
            message = f"Unknown tool: {name[:80]} (hint: there are {', '.join(tools)})"
            raise MCPError(INVALID_PARAMS, printable(message))
        known = tools[name].input_schema["properties"]
        if unknown := sorted(arguments.keys() - known):
            message = f"{name} has no argument {unknown[0]} (hint: it has {', '.join(known)})"
            raise ToolError(printable(f"error[usage]: {message}"))
        return await super().call_tool(name, arguments, context)

    async def run_stdio_async(self) -> None:
        """Serve on standard input and output, until the input is closed."""
        server = self._lowlevel_server
        async with stdio_server() as (incoming, outgoing):
            messages = _Messages(incoming, outgoing)
            await server.run(messages, outgoing, server.create_initialization_options())


class _Messages:
    """The SDK's stream of incoming messages. A line that is not JSON gets a parse error."""

    def __init__(self, incoming: Any, outgoing: Any) -> None:
        self._incoming = incoming
        self._outgoing = outgoing

    async def receive(self) -> Any:
        return await self._answered(await self._incoming.receive())

    async def __anext__(self) -> Any:
        return await self._answered(await anext(self._incoming))

    async def _answered(self, item: object) -> object:
        if isinstance(item, ValidationError) and _is_not_json(item.errors()[0]["input"]):
            error = ErrorData(code=PARSE_ERROR, message="Parse error")
            await self._outgoing.send(
                SessionMessage(JSONRPCError(jsonrpc="2.0", id=None, error=error))
            )
        return item

    async def aclose(self) -> None:
        await self._incoming.aclose()

    def __aiter__(self) -> Self:
        return self

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.aclose()


def _is_not_json(line: object) -> bool:
    try:
        if isinstance(line, str) and line.endswith("\n") and line.strip():
            json.loads(line)
    except json.JSONDecodeError:
        return True
    except (ValueError, RecursionError):
        pass  # too large or too deep, which the SDK answers
    return False
