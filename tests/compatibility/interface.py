"""The public interface of kschedx as lines, each of which is one promise."""

import ast
import asyncio
import json
import re
from collections.abc import Iterable, Iterator
from functools import cache
from pathlib import Path
from typing import Any, Final, Union, get_args, get_origin, get_type_hints

import typer

import kschedx
from kschedx.base.record import Record
from kschedx.cli import main
from kschedx.cli.agents.mcp_tools import create_server
from kschedx.cli.arguments.options import AutoscalerOptions, Display, Sources
from kschedx.cli.sources.rereading import Rereader
from kschedx.input.files.settings_file import read_value
from kschedx.output.render.json import camel_case
from kschedx.output.render.prometheus import render_metrics
from kschedx.output.reports.watch import PendingWorkload, WatchReport
from tests.output.render.json_schema import _schema
from tests.replay.engine.every_cause import EVERY_CAUSE

ROOT: Final = Path(kschedx.__file__).parents[1]
CODE: Final = re.compile(r"[a-z][a-z0-9]*(-[a-z0-9]+)*")
Schema = dict[str, Any]


def interface() -> set[str]:
    return {*options(), *fields(), *facts(), *codes(), *tools(), *metrics(), *action_inputs()}


def options() -> Iterator[str]:
    group = main.command_group_for(["every command"])
    for name, command in {"kschedx": group, **group.commands}.items():
        yield f"command {name}"
        for param in command.params:
            if param.param_type_name == "argument":
                continue
            shape = "flag" if param.is_flag else "values" if param.multiple else "value"
            for option in (*param.opts, *param.secondary_opts):
                yield f"option {name} {option} {shape}"
                if param.multiple:  # a repeatable option also takes one value
                    yield f"option {name} {option} value"
                for choice in _choices(param, typer.Context(command)):
                    yield f"option {name} {option} accepts {choice}"


def _choices(param: Any, context: typer.Context) -> list[str]:
    shown, _ = param.get_help_record(context) or ("", "")
    listed = re.search(r"<(.*\|.*)>", shown)
    return listed[1].split("|") if listed else []


def fields() -> Iterator[str]:
    """By type and field, so that a new field is one line wherever its type occurs."""
    for path in (ROOT / "docs" / "schema").glob("*.json"):
        for name, published_type in json.loads(path.read_text())["$defs"].items():
            yield from _fields(published_type, f"field {name} ")


def _fields(schema: Schema, path: str) -> Iterator[str]:
    choices = schema.get("anyOf", [schema])
    yield f"{path} {'|'.join(sorted({_type(choice) for choice in choices}))}"
    for choice in choices:
        for value in choice.get("enum", [choice["const"]] if "const" in choice else []):
            yield f"{path} = {value}"
        for key, member in choice.get("properties", {}).items():
            yield from _fields(member, f"{path}.{key}")
        for key, step in (("items", "[]"), ("additionalProperties", ".*")):
            if isinstance(choice.get(key), dict):
                yield from _fields(choice[key], path + step)


def _type(schema: Schema) -> str:
    if "$ref" in schema:
        return schema["$ref"].rpartition("/")[2]
    return "string" if schema.keys() & {"enum", "const"} else str(schema.get("type", "any"))


def facts() -> Iterator[str]:
    """The schemas leave the facts of a cause open."""
    for cause in EVERY_CAUSE:
        hints = get_type_hints(cause)
        for name in cause.__struct_fields__:
            if name not in cause.internal_fields:
                yield f"fact {cause.code} {camel_case(name)} {_type_of_fact(hints[name])}"


def _type_of_fact(hint: Any) -> str:
    if get_origin(hint) is Union:
        return "|".join(sorted(set(map(_type_of_fact, get_args(hint)))))
    if get_origin(hint) is tuple:
        return "array"
    if isinstance(hint, type) and issubclass(hint, Record):
        return "object"
    return _type(_schema(hint, {}))


def codes() -> set[str]:
    """Of causes, fixes, remarks, events, rules and errors: what the source passes as a code."""
    return _codes_in_source()[0]


def possible_codes() -> set[str]:
    """Every text in the source that looks like a code: some reach a report through a table."""
    return _codes_in_source()[1]


@cache
def _codes_in_source() -> tuple[set[str], set[str]]:
    files = (ROOT / "kschedx").rglob("*.py")
    nodes = [node for path in files for node in ast.walk(ast.parse(path.read_text()))]
    named = (node for node in nodes if isinstance(node, ast.FunctionDef | ast.ClassDef))
    takes_code = {node.name for node in named if _first_parameter(node) in ("code", "rule")}
    values = (value for node in nodes for value in _code_values(node, takes_code))
    return {code for value in values for code in _as_codes(ast.walk(value))}, set(_as_codes(nodes))


def _as_codes(nodes: Iterable[ast.AST]) -> Iterator[str]:
    for node in nodes:
        if isinstance(node, ast.Constant) and CODE.fullmatch(text := str(node.value)):
            yield f"code {text}"


def _first_parameter(node: ast.AST) -> str:
    match node:
        case ast.FunctionDef(args=arguments):
            return next((each.arg for each in arguments.args if each.arg != "self"), "")
        case ast.ClassDef(body=body):
            members = (
                ast.unparse(each.target)
                if isinstance(each, ast.AnnAssign)
                else _first_parameter(each)
                for each in body
                if isinstance(each, ast.AnnAssign) or getattr(each, "name", "") == "__init__"
            )
            return next(members, "")
    return ""


def _code_values(node: ast.AST, takes_code: set[str]) -> Iterator[ast.AST]:
    match node:
        case ast.AnnAssign(target=ast.Name(id="code"), value=ast.AST() as value):
            yield value
        case ast.Assign(targets=[ast.Name(id="code")], value=ast.Constant() | ast.IfExp() as value):
            yield value
        case ast.Call(func=ast.Name(id=name) | ast.Attribute(attr=name), args=[first, *_]):
            if name in takes_code and isinstance(first, ast.Constant | ast.IfExp):
                yield first


def tools() -> Iterator[str]:
    served = create_server(Rereader(Sources(["example:pending"]), Display(), AutoscalerOptions()))
    for tool in asyncio.run(served.list_tools()):
        required = tool.input_schema.get("required", [])
        yield f"tool {tool.name} requires {','.join(required) or 'nothing'}"
        yield from _fields(tool.input_schema, f"tool {tool.name} ")


def metrics() -> Iterator[str]:
    values: dict[str, Any] = {
        name: "a" if hint is str else 1 for name, hint in get_type_hints(PendingWorkload).items()
    }
    text = render_metrics(WatchReport((PendingWorkload(**values),)), read_at=0, errors=0)
    for name, kind in re.findall(r"(?m)^# TYPE (\S+) (\S+)", text):
        yield f"metric {name} {kind}"
    for name, labels in re.findall(r"(?m)^(\w+)\{(.*)\}", text):
        for label in re.findall(r"(\w+)=", labels):
            yield f"metric {name} has {label}"


def action_inputs() -> Iterator[str]:
    for name, given in read_value(str(ROOT / "action.yml"))["inputs"].items():
        yield f"action {name} {json.dumps(given.get('default'))}"
