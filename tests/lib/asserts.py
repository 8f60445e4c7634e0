"""Makes a failed `assert` tell the values that it has compared."""

import ast
import functools
import gc
import sys
import types
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
VALUE_CHARS_MAX = 2000


def show_values():
    """Compiles the functions of tests/ and of the main program anew. An import hook would come too late for the latter."""
    for function in gc.get_objects():
        if type(function) is types.FunctionType and function.__code__.co_name.isidentifier():  # lambdas may share a line
            code = function.__code__
            function.__code__ = _compile(code.co_filename).get((code.co_qualname, code.co_firstlineno), code)


def explain(compared, *message):
    values = [f"{source} is {repr(value)[:VALUE_CHARS_MAX]}" for source, value in compared]
    return "; ".join([*map(str, message), *values])


@functools.cache
def _compile(file):
    """The code of its functions, by name and line."""
    if not file.endswith(".py") or not (file == sys.modules["__main__"].__file__ or Path(file).resolve().is_relative_to(TESTS)):
        return {}
    tree = ast.parse(Path(file).read_bytes())
    for statement in [node for node in ast.walk(tree) if isinstance(node, ast.Assert)]:
        _rewrite(statement)
    codes = [compile(tree, file, "exec")]
    for code in codes:
        codes += [inner for inner in code.co_consts if isinstance(inner, types.CodeType)]
    return {(code.co_qualname, code.co_firstlineno): code for code in codes}


def _rewrite(statement):
    """Each operand is still evaluated once, and in its order."""
    comparisons = _comparisons(statement.test)
    if not comparisons:
        return
    for comparison in comparisons:
        comparison.left, *comparison.comparators = map(_noted, [comparison.left, *comparison.comparators])
    test = _parse("(_compared := []) or ...", statement.test)
    test.values[1] = statement.test
    message = _parse(f"__import__('sys').modules[{__name__!r}].explain(_compared)", statement)
    message.args += [statement.msg] if statement.msg else []
    statement.test, statement.msg = test, message


def _comparisons(test):
    if isinstance(test, ast.BoolOp):
        return [comparison for part in test.values for comparison in _comparisons(part)]
    if isinstance(test, ast.UnaryOp):
        return _comparisons(test.operand)
    return [test] if isinstance(test, ast.Compare) else []


def _noted(operand):
    if isinstance(operand, ast.Constant):
        return operand
    noted = _parse(f"_compared.append(({ast.unparse(operand)!r}, ...)) or _compared[-1][1]", operand)
    noted.values[0].args[0].elts[1] = operand
    return noted


def _parse(expression, place):
    tree = ast.parse(expression, mode="eval").body
    for node in ast.walk(tree):
        ast.copy_location(node, place)
    return tree
