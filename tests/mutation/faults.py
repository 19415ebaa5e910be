"""Lists the one-line faults that can be planted in a module, and plants one in this process."""

import ast
import copy
import gc
from collections.abc import Iterator
from pathlib import Path
from types import CodeType, FunctionType
from typing import NamedTuple

Function = ast.FunctionDef | ast.AsyncFunctionDef

OPERATORS: dict[type[ast.AST], type[ast.AST]] = {
    ast.Add: ast.Sub,
    ast.Sub: ast.Add,
    ast.BitAnd: ast.BitOr,
    ast.BitOr: ast.BitAnd,
    ast.Eq: ast.NotEq,
    ast.NotEq: ast.Eq,
    ast.Lt: ast.LtE,
    ast.LtE: ast.Lt,
    ast.Gt: ast.GtE,
    ast.GtE: ast.Gt,
}
OPPOSITES = {"min": "max", "max": "min", "any": "all", "all": "any"}
LOGGERS = ("log.", "logger.")
SHOWN_CHARS_MAX = 70


class Fault(NamedTuple):
    """`node` is the place of the original in ast.walk(), and `function` is the one that holds it."""

    line: int
    text: str
    is_deleted_call: bool
    node: int
    replacement: ast.AST
    function: int


def faults_in(source: str) -> list[Fault]:
    """Return the faults for all functions. Messages, log calls and assertions get none."""
    tree = ast.parse(source)
    places = {node: place for place, node in enumerate(ast.walk(tree))}
    faults = []
    for function in _outer_functions(tree):
        first_line = min(each.lineno for each in (function, *function.decorator_list))
        for node in _mutable_nodes(function.body):
            for original, replacement in _replacements(node):
                is_deleted = isinstance(replacement, ast.Pass)
                change = "deleted" if is_deleted else f"replaced with `{_shown(replacement)}`"
                text = f"`{_shown(original)}` {change}"
                is_call = isinstance(original, ast.Expr)
                place = places[original]
                faults.append(Fault(original.lineno, text, is_call, place, replacement, first_line))
    return sorted(faults, key=lambda fault: fault.line)


def _outer_functions(parent: ast.Module | ast.ClassDef) -> Iterator[Function]:
    for node in parent.body:
        if isinstance(node, Function):
            yield node
        elif isinstance(node, ast.ClassDef):
            yield from _outer_functions(node)


def _mutable_nodes(nodes: list[ast.AST]) -> Iterator[ast.AST]:
    for node in nodes:
        is_log = isinstance(node, ast.Expr) and ast.unparse(node).startswith(LOGGERS)
        if is_log or isinstance(node, ast.Assert | ast.JoinedStr | ast.arguments):
            continue
        yield node
        if not isinstance(node, ast.Raise):
            annotations = (getattr(node, "annotation", None), getattr(node, "returns", None))
            children = [each for each in ast.iter_child_nodes(node) if each not in annotations]
            yield from _mutable_nodes(children)


def _replacements(node: ast.AST) -> Iterator[tuple[ast.AST, ast.AST]]:
    """Yield pairs of an original, which is the node or its condition, and a faulty version."""
    match node:
        case ast.Expr(ast.Call() | ast.Await()) | ast.Raise() | ast.AugAssign():
            yield node, ast.Pass()
        case ast.Assign([ast.Attribute() | ast.Subscript()]) | ast.Break() | ast.Continue():
            yield node, ast.Pass()
        case ast.If(test) | ast.IfExp(test):
            yield test, ast.Constant(True)
            yield test, ast.Constant(False)
        case ast.comprehension(ifs=conditions):
            for condition in conditions:
                yield condition, ast.Constant(True)
        case ast.BoolOp(operator, values):
            for dropped in values:
                rest = [value for value in values if value is not dropped]
                yield node, ast.BoolOp(operator, rest) if len(rest) > 1 else rest[0]
        case ast.BinOp(left, operator, right) if type(operator) in OPERATORS:
            yield node, ast.BinOp(left, OPERATORS[type(operator)](), right)
        case ast.Compare(left, operators, values):
            for place, operator in enumerate(operators):
                if type(operator) in OPERATORS:
                    changed = copy.copy(operators)
                    changed[place] = OPERATORS[type(operator)]()
                    yield node, ast.Compare(left, changed, values)
        case ast.Constant(bool(value)):
            yield node, ast.Constant(not value)
        case ast.Name(name, ast.Load()) if name in OPPOSITES:
            yield node, ast.Name(OPPOSITES[name], ast.Load())


def _shown(node: ast.AST) -> str:
    text = ast.unparse(node)
    return text if len(text) <= SHOWN_CHARS_MAX else f"{text[:SHOWN_CHARS_MAX]}..."


def functions_of(file: Path) -> list[FunctionType]:
    """Return the imported functions of a file, including those that a decorator hides."""
    gc.unfreeze()  # Frozen objects are not listed.
    functions = [each for each in gc.get_objects() if type(each) is FunctionType]
    gc.freeze()
    return [each for each in functions if each.__code__.co_filename == str(file)]


def plant(file: Path, fault: Fault, imported: list[FunctionType]) -> None:
    """Give the imported function its faulty code, so that no file is changed or imported again.

    Raises ValueError if the faulty function cannot take the place of the original.
    """
    tree = ast.parse(file.read_text())
    original = list(ast.walk(tree))[fault.node]

    class Replace(ast.NodeTransformer):
        def visit(self, node: ast.AST) -> ast.AST:
            if node is original:
                return ast.copy_location(fault.replacement, node)
            return self.generic_visit(node)

    module = compile(ast.fix_missing_locations(Replace().visit(tree)), str(file), "exec")
    codes = (code for code in _codes(module) if code.co_firstlineno == fault.function)
    faulty = {code.co_qualname: code for code in codes}
    functions = [each for each in imported if each.__code__.co_firstlineno == fault.function]
    if not functions:
        raise ValueError(f"{file} has no imported function at line {fault.function}")
    for function in functions:
        function.__code__ = faulty[function.__code__.co_qualname]


def _codes(code: CodeType) -> Iterator[CodeType]:
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield constant
            yield from _codes(constant)
