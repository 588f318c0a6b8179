"""Writes the data of the genai-prices wheel as the JSON that its makers publish, without running its code.

Usage: genai_json.py DATA_PY OUTPUT_JSON
"""

import ast
import json
import sys
from pathlib import Path


def value_of(node: ast.expr) -> object:
    """Converts a literal, or a call of one of the package's data classes."""
    if isinstance(node, ast.List):
        return [value_of(item) for item in node.elts]
    if not isinstance(node, ast.Call):
        return ast.literal_eval(node)
    name = ast.unparse(node.func)
    if name == "Decimal":
        return float(ast.literal_eval(node.args[0]))
    if name == "datetime.date":
        return "{:04}-{:02}-{:02}".format(*map(ast.literal_eval, node.args))
    if name == "datetime.time":
        return "{:02}:{:02}:00Z".format(*[*map(ast.literal_eval, node.args), 0][:2])
    if node.args:
        raise ValueError(f"line {node.lineno}: unknown call of {name}")
    return {str(field.arg).rstrip("_"): value_of(field.value) for field in node.keywords}


def providers(source: str) -> object:
    """Returns the list that the module assigns to `providers`."""
    for statement in ast.parse(source).body:
        if isinstance(statement, ast.AnnAssign) and ast.unparse(statement.target) == "providers" and statement.value:
            return value_of(statement.value)
    raise ValueError("the module has no list `providers`")


if __name__ == "__main__":
    Path(sys.argv[2]).write_text(json.dumps({"units": {}, "providers": providers(Path(sys.argv[1]).read_text())}))
