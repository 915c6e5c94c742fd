"""Lists the functions of a module, for the tests that search the source."""

import ast
from collections.abc import Iterator


def functions_in(node: ast.Module | ast.ClassDef) -> Iterator[tuple[str, ast.FunctionDef]]:
    """Yield each function with its qualified name, such as `Risk.key` for a method."""
    for child in node.body:
        if isinstance(child, ast.FunctionDef):
            yield child.name, child
        elif isinstance(child, ast.ClassDef):
            yield from ((f"{child.name}.{name}", method) for name, method in functions_in(child))
