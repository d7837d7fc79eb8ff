"""Finds the mutants of a C file in clang's syntax tree, and writes the file with a switch for each of them.

A mutant drops a statement, drops one operand of && or ||, or makes a whole condition always true or always false."""

import dataclasses
import hashlib
import json
import re
import subprocess
from pathlib import Path
from typing import Any, Iterator

Node = dict[str, Any]

# Functions that only word, log or assert something. Neither they nor their calls get mutants.
WORDING = re.compile(r"v?snprintf|words_v?print|(failover|backend|node|add)_note|note_(text|lease)|name_doubtful"
                     r"|(\w+_)?(describe|assert)(_\w+)?|(position_)?explain(_sets)?|\w+_name|failover_text")
COMPARISONS = {"==", "!=", "<", "<=", ">", ">="}
CONSTANTS = {"ConstantExpr", "StaticAssertDecl", "UnaryExprOrTypeTraitExpr"}
EXPRESSIONS = {"CallExpr", "BinaryOperator", "CompoundAssignOperator", "UnaryOperator", "CStyleCastExpr"}
DROPPED = "dropped"


@dataclasses.dataclass(frozen=True)
class Mutant:
    path: str
    line: int
    function: str
    text: str
    change: str  # DROPPED, "true" or "false"
    begin: int
    end: int
    id: int  # of its switch
    key: str  # stays the same as long as the text of its function does


def children(node: Node) -> list[Node]:
    return list(node.get("inner", node.get("array_filler", [])))


def bare(node: Node) -> Node:
    while node.get("kind") in ("ParenExpr", "ImplicitCastExpr"):
        node = children(node)[0]
    return node


def is_condition(node: Node) -> bool:
    return node.get("opcode") in {"&&", "||", "!", *COMPARISONS}


def is_from_macro(node: Node) -> bool:
    begin, end = (node["range"][edge].get("expansionLoc") for edge in ("begin", "end"))
    return bool(begin and end and begin["offset"] == end["offset"])


def is_wording(node: Node) -> bool:
    kind, inner = node.get("kind"), children(node)
    if kind == "CallExpr":
        return bool(WORDING.fullmatch(bare(inner[0]).get("referencedDecl", {}).get("name", "")))
    if kind == "CStyleCastExpr":
        return is_wording(inner[0])
    if kind == "CompoundStmt":
        return all(map(is_wording, inner))
    if kind == "ConditionalOperator":
        return all(bare(branch)["kind"] == "StringLiteral" or is_wording(bare(branch)) for branch in inner[1:])
    return kind == "IfStmt" and all(map(is_wording, inner[1:]))


def operands(node: Node, neutral: bool | None = None) -> Iterator[tuple[Node, bool]]:
    """Each operand of && and ||, with the value at which it no longer counts."""
    inner = bare(node)
    if inner.get("opcode") in ("&&", "||"):
        for child in children(inner):
            yield from operands(child, inner["opcode"] == "&&")
    elif inner.get("opcode") == "!" and bare(children(inner)[0]).get("opcode") in ("&&", "||"):
        yield from operands(children(inner)[0])
    elif neutral is not None:
        yield node, neutral


def in_condition(node: Node, values: set[bool]) -> Iterator[tuple[Node, str]]:
    """The whole is forced only to those `values` that dropping operands does not lead towards."""
    if is_from_macro(node):
        return
    parts = list(operands(node))
    values = values - {{"&&": True, "||": False}.get(bare(node).get("opcode", ""))}
    for part, value in [*((node, value) for value in sorted(values)), *parts]:
        yield part, str(value).lower()
    for part in [part for part, _ in parts] or [node]:
        while bare(part).get("opcode") == "!":
            part = children(bare(part))[0]
        for child in children(bare(part)):
            yield from in_node(child)


def in_statement(node: Node) -> Iterator[tuple[Node, str]]:
    if node.get("kind") in EXPRESSIONS and not is_wording(node) and not is_from_macro(node):
        yield node, DROPPED
    yield from in_node(node)


def in_node(node: Node) -> Iterator[tuple[Node, str]]:
    kind, inner = node.get("kind"), children(node)
    if "range" not in node or kind in CONSTANTS or node.get("storageClass") == "static":
        return
    if is_from_macro(node) or is_wording(node):
        return
    statements: list[Node] = []
    if is_condition(node):
        yield from in_condition(node, {True, False})
    elif kind == "IfStmt":
        is_like_a_drop = len(inner) == 2 and inner[1]["kind"] in EXPRESSIONS
        yield from in_condition(inner[0], {True} if is_like_a_drop else {True, False})
        statements = inner[1:]
    elif kind == "ConditionalOperator":
        yield from in_condition(inner[0], {True, False})
        for branch in inner[1:]:
            yield from in_node(branch)
    elif kind in ("ForStmt", "WhileStmt"):  # a loop without an end teaches nothing
        statements = inner[-1:]
    elif kind in ("CompoundStmt", "CaseStmt", "DefaultStmt", "LabelStmt"):
        statements = inner
    else:
        for child in inner:
            yield from in_node(child)
    for statement in statements:
        yield from in_statement(statement)


def span(node: Node, source: bytes) -> tuple[int, int]:
    first, last = (node["range"][edge].get("expansionLoc", node["range"][edge]) for edge in ("begin", "end"))
    end = last["offset"] + last["tokLen"]
    if "expansionLoc" in node["range"]["end"] and source[end:end + 1] == b"(":  # clang gives only the macro's name
        opening, end = end, end + 1
        while source.count(b"(", opening, end) > source.count(b")", opening, end):
            end = source.index(b")", end) + 1
    return first["offset"], end


def find_mutants(path: str, first_id: int) -> list[Mutant]:
    source = Path(path).read_bytes()
    tree = subprocess.run(["clang", "-fsyntax-only", "-Xclang", "-ast-dump=json", "-std=c17", "-D_GNU_SOURCE", "-I.",
                           path], stdout=subprocess.PIPE, check=True).stdout
    found: list[Mutant] = []
    for function in children(json.loads(tree)):
        if function["kind"] != "FunctionDecl" or "offset" not in function["loc"] or "includedFrom" in function["loc"]:
            continue
        if WORDING.fullmatch(function["name"]):
            continue
        start, stop = span(function, source)
        changes = {(*span(node, source), change) for body in children(function) if body["kind"] == "CompoundStmt"
                   for node, change in in_node(body)}
        for begin, end, change in sorted(changes, key=lambda one: (one[0], -one[1], one[2])):
            key = hashlib.sha256(repr((path, source[start:stop], begin - start, end - start, change)).encode())
            found.append(Mutant(path, source.count(b"\n", 0, begin) + 1, function["name"],
                                " ".join(source[begin:end].decode().split()), change, begin, end,
                                first_id + len(found), key.hexdigest()[:12]))
    return found


def with_switches(path: str, mutants: list[Mutant]) -> bytes:
    """`mutants` are in the order of find_mutants(), outer ones first."""
    source = Path(path).read_bytes()
    before: dict[int, str] = {}
    for m in mutants:
        if m.change == DROPPED:
            before[m.begin] = before.get(m.begin, "") + f"if (mutant_strikes({m.id})) {{}} else "
        else:
            before[m.begin] = before.get(m.begin, "") + f"mutant_forces({m.id}, {m.change}, "
            before[m.end] = ")" + before.get(m.end, "")
    for at in sorted(before, reverse=True):
        source = source[:at] + before[at].encode() + source[at:]
    return f'#include "tests/mutate/switch.h"\n#line 1 "{path}"\n'.encode() + source
