"""Reads the source of a suite of tests, without running it: what each test consists of, and which private names it imports."""

import ast
import re
from collections.abc import Iterator, Mapping
from pathlib import PurePosixPath

# They provide a cluster and stand-ins. A change in them is no change of what a test expects.
_FIXTURES = re.compile(r"conftest|local_cluster|proxy|examples|\w+_stand_in")


def examples_of(page: str) -> Iterator[tuple[str, str, str]]:
    """The heading, language and text of each code block."""
    heading = ""
    for found in re.finditer(r"^#+ ([^\n]+)|^```(\w*)\n(.*?)^```", page, re.DOTALL | re.MULTILINE):
        if found[1]:
            heading = found[1]
        else:
            yield heading, found[2], found[3]


def _is_private(module: str, name: str) -> bool:
    return module.partition(".")[0] == "openlake" and "._" in f"{module}.{name}"


def _bound_names(statement: ast.stmt) -> set[str]:
    """Empty for a statement that affects all tests of its file."""
    if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
        return set() if any("autouse" in ast.dump(each) for each in statement.decorator_list) else {statement.name}
    if isinstance(statement, ast.Assign | ast.AnnAssign):
        stored = {node.id for node in ast.walk(statement) if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}
        return stored - {"pytestmark"}
    return set()


class Suite:
    def __init__(self, files: Mapping[str, str], pages: Mapping[str, str]) -> None:
        """`files`: the source of each Python file, by its path below the folder of the tests. `pages`: the manual."""
        self._bodies = {path: ast.parse(source).body for path, source in files.items()}
        self._paths = {PurePosixPath(path).stem: path for path in files if not _FIXTURES.fullmatch(PurePosixPath(path).stem)}
        self._examples = [example for page in pages.values() for example in examples_of(page)]
        self._definitions: dict[tuple[str, str], tuple[list[str], set[tuple[str, str]]]] = {}
        for path, body in self._bodies.items():
            for statement in body:
                self._define(path, statement)

    def _add(self, path: str, name: str, texts: list[str], uses: set[tuple[str, str]]) -> None:
        known_texts, known_uses = self._definitions.setdefault((path, name), ([], set()))
        known_texts += texts
        known_uses |= uses

    def _define(self, path: str, statement: ast.stmt) -> None:
        """The name "" stands for what applies to all of a file, and "*" for the whole file."""
        if isinstance(statement, ast.Import | ast.ImportFrom):
            for alias in statement.names:
                module, name = (statement.module, alias.name) if isinstance(statement, ast.ImportFrom) else (alias.name, "*")
                uses = {(self._paths[module], name), (self._paths[module], "")} if module in self._paths else set()
                # A private name may move to another module.
                text = name if _is_private(module, name) or uses else f"{module} {name}"
                self._add(path, alias.asname or alias.name.partition(".")[0], [text], uses)
        elif not (isinstance(statement, ast.Expr) and isinstance(statement.value, ast.Constant)):
            nodes = list(ast.walk(statement))
            names = {node.id if isinstance(node, ast.Name) else node.arg for node in nodes if isinstance(node, ast.Name | ast.arg)}
            strings = {node.value for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str)}
            # A string can name a fixture, a script, or a heading of the manual.
            uses = {(path, name) for name in names | strings - {"*"}} | ({(path, "*")} if "__file__" in names else set())
            uses |= {(self._paths[text[:-3]], "*") for text in strings if text.endswith(".py") and text[:-3] in self._paths}
            headings = {text.strip("# \n") for text in strings}
            texts = [ast.dump(statement), *(code for heading, _, code in self._examples if heading in headings)]
            for name in {*(_bound_names(statement) or [""]), "*"}:
                self._add(path, name, texts, uses)

    def _fingerprint(self, path: str, name: str) -> frozenset[str]:
        reached, pending = set(), [(path, name), (path, "")]
        while pending:
            if (key := pending.pop()) in self._definitions and key not in reached:
                reached.add(key)
                pending += self._definitions[key][1]
        return frozenset(text for key in reached for text in self._definitions[key][0])

    def tests(self) -> dict[str, frozenset[str]]:
        """By `FILE::NAME`. Equal values mean the same test, with the same helpers, constants and examples, in whichever file."""
        return {
            f"{path}::{statement.name}": self._fingerprint(path, statement.name)
            for path, body in self._bodies.items()
            for statement in body
            if PurePosixPath(path).name.startswith("test_") and getattr(statement, "name", "").lower().startswith("test")
        }


def with_optional_private_imports(source: str) -> str:
    """A private name that is gone then fails only the tests that use it, instead of their whole file. Line numbers stay."""
    lines, private = source.split("\n"), set()
    for statement in ast.parse(source).body:
        for decorator in getattr(statement, "decorator_list", []) if private else []:
            for index in range(decorator.lineno - 1, decorator.end_lineno):
                lines[index] = re.sub(rf"(?<![\w.\"'])({'|'.join(private)})\.(\w+)", r"getattr(\1, '\2', None)", lines[index])
        if isinstance(statement, ast.ImportFrom) and any(_is_private(statement.module, alias.name) for alias in statement.names):
            steps = []
            private |= {alias.asname or alias.name for alias in statement.names if _is_private(statement.module, alias.name)}
            for alias in statement.names:
                single = ast.unparse(ast.ImportFrom(statement.module, [alias], 0))
                optional = f"try: {single}\nexcept ImportError: pass"
                steps.append(f"exec({optional!r})" if _is_private(statement.module, alias.name) else single)
            lines[statement.lineno - 1 : statement.end_lineno] = ["; ".join(steps), *[""] * (statement.end_lineno - statement.lineno)]
    return "\n".join(lines)
