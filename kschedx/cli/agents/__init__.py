"""The server and the tools that `kschedx mcp` offers to AI agents."""
