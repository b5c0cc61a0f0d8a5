"""Generates docs/reference/python.md from the package's source, which it reads without importing it. Part of `npm run generate`."""

import ast
import functools
import re
from collections import Counter
from pathlib import Path

ROOT = Path(__file__).parents[3]
PAGE = ROOT / "docs/reference/python.md"
SOURCE = ROOT / "native/python/python"

# The public modules, and their pages in docs/operating.
MODULES = {
    "openlake": "python",
    "openlake.fsspec": "files",
    "openlake.torch": "pytorch",
    "openlake.transformers": "integrations",
    "openlake.trainer": "training",
    "openlake.lightning": "training",
}
# Classes whose methods are those of an interface that is documented elsewhere, and the methods that they add.
ADDED_METHODS = {
    "AsyncClient": (),
    "BucketCheckpoints": ("download",),
    "CheckpointIO": (),
    "ModelCheckpoint": (),
    "ObjectWriter": ("write", "close", "commit", "abort"),
    "OpenLakeFileSystem": (),
    "StorageReader": ("exists",),
    "StorageWriter": (),
}
INTRODUCTION = """# Python reference

The public names of the package `openlake`. `npm run generate` writes this page from their docstrings. The adapters for inference engines
are configured, not called: see [vLLM](../operating/cache-vllm.md), [SGLang](../operating/cache-sglang.md) and
[LMCache](../operating/cache-lmcache.md).
"""
SECTION = re.compile(r"^(Args|Attributes|Returns|Yields|Raises):\n((?: +.*\n?)+)", re.MULTILINE)
FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)


@functools.cache
def parse(module):
    """The statements of a module, and the package that its relative imports start from."""
    path = SOURCE / module.replace(".", "/")
    if path.is_dir():
        return ast.parse((path / "__init__.py").read_text()).body, module
    file = path.with_suffix(".py")
    return ast.parse((file if file.exists() else path.with_suffix(".pyi")).read_text()).body, module.rpartition(".")[0]


def definition(module, name):
    """The function or class that a module has under a name, through its imports. None for any other value."""
    body, package = parse(module)
    # Overloads precede their implementation.
    for node in reversed(body):
        if isinstance(node, (*FUNCTIONS, ast.ClassDef)) and node.name == name:
            return node
    for node in ast.walk(ast.Module(body, [])):
        if isinstance(node, ast.ImportFrom) and node.level and node.module:
            for alias in node.names:
                if (alias.asname or alias.name) == name:
                    return definition(f"{package.rsplit('.', node.level - 1)[0]}.{node.module}", alias.name)
    return None


def public_names(module):
    body, _ = parse(module)
    for node in body:
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "__all__":
            return ast.literal_eval(node.value)
    return [node.name for node in body if isinstance(node, (*FUNCTIONS, ast.ClassDef)) and not node.name.startswith("_")]


def methods_of(node):
    return {each.name: each for each in node.body if isinstance(each, FUNCTIONS)}


def entries(module):
    """The name and the definition of each public function, class and method."""
    for name in dict.fromkeys(public_names(module)):
        if (node := definition(module, name)) is not None:
            yield name, node
        if isinstance(node, ast.ClassDef):
            for method in methods_of(node).values():
                if not method.name.startswith("_") and method.name in ADDED_METHODS.get(name, [method.name]):
                    yield f"{name}.{method.name}", method


def parameters(node):
    """Each parameter's name, and its text in a signature. Those of a class without a constructor are its fields."""
    function = methods_of(node).get("__init__") if isinstance(node, ast.ClassDef) else node
    if function is None:
        fields = [each for each in node.body if isinstance(each, ast.AnnAssign) and not each.target.id.startswith("_")]
        return [(each.target.id, f"{each.target.id}: {ast.unparse(each.annotation)}") for each in fields]

    def described(argument, default=None, stars=""):
        annotation = f": {ast.unparse(argument.annotation)}" if argument.annotation else ""
        return argument.arg, f"{stars}{argument.arg}{annotation}{f' = {ast.unparse(default)}' if default else ''}"

    given = function.args
    positional = given.posonlyargs + given.args
    found = list(map(described, positional, [None] * (len(positional) - len(given.defaults)) + given.defaults))
    found += [described(given.vararg, stars="*")] if given.vararg else [("", "*")] * bool(given.kwonlyargs)
    found += map(described, given.kwonlyargs, given.kw_defaults)
    found += [described(given.kwarg, stars="**")] if given.kwarg else []
    return [each for each in found if each[0] not in ("self", "cls")]


def documentation(node):
    """The prose of a docstring, and the items of each of its sections. That of a class includes its constructor's."""
    constructor = methods_of(node).get("__init__") if isinstance(node, ast.ClassDef) else None
    text = "\n\n".join(ast.get_docstring(each) or "" for each in (node, constructor) if each)
    sections = {title: [" ".join(item.split()) for item in re.split(r"\n(?= {4}\S)", body)] for title, body in SECTION.findall(text)}
    return re.sub(r"\n{3,}", "\n\n", SECTION.sub("", text)).strip(), sections


def named_items(sections):
    return [item.partition(": ")[::2] for title in ("Args", "Attributes") for item in sections.get(title, [])]


def problems(node):
    prose, sections = documentation(node)
    names = {name for name, _ in parameters(node)} - {""}
    documented = {name.strip(" *") for label, text in named_items(sections) if text for name in label.split(",")}
    arguments = {name.strip(" *") for item in sections.get("Args", []) for name in item.partition(": ")[0].split(",")}
    found = [f"{name} is not documented" for name in sorted(names - documented)]
    # `**options` may stand for any name.
    if parameters(node) and not parameters(node)[-1][1].startswith("**"):
        found += [f"{name} is no argument" for name in sorted(arguments - names)]
    return found if prose else ["it has no description", *found]


def signature(name, node):
    if any(ast.unparse(each) == "property" for each in node.decorator_list):
        return f"{name}: {ast.unparse(node.returns)}"
    is_class = isinstance(node, ast.ClassDef)
    result = "" if is_class or node.returns is None else f" -> {ast.unparse(node.returns)}".removesuffix(" -> None")
    lines = [f"{'class ' * is_class}{name}("]
    for _, text in parameters(node):
        if len(lines[-1]) + len(text) > 110:
            lines.append("    ")
        lines[-1] += f"{text}, "
    return "\n".join(map(str.rstrip, lines)).removesuffix(",").replace("builtins.", "") + ")" + result.replace("builtins.", "")


@functools.cache
def common_arguments():
    """The most frequent description of each argument, if it occurs three times or more."""
    items = Counter(item for module in MODULES for _, node in entries(module) for item in named_items(documentation(node)[1]))
    return dict(item for item, count in reversed(items.most_common()) if count >= 3)


def entry(name, node):
    prose, sections = documentation(node)
    items = [f"- `{label}`: {text}" for label, text in named_items(sections) if common_arguments().get(label) != text]
    items += [f"- {title}: {' '.join(sections[title])}" for title in ("Returns", "Yields") if title in sections]
    items += ["- Raises `{}`: {}".format(*item.partition(": ")[::2]) for item in sections.get("Raises", [])]
    code = f"```python\n{signature(name, node)}\n```" if parameters(node) or not isinstance(node, ast.ClassDef) else ""
    return "\n\n".join(filter(None, ["" if "." in name else f"### {name}", code, prose, "\n".join(items)]))


def page():
    common = "\n".join(f"- `{label}`: {text}" for label, text in sorted(common_arguments().items()))
    parts = [INTRODUCTION.rstrip(), "## Common arguments", "These apply unless an entry describes the argument.", common]
    for module, guide in MODULES.items():
        title = (ROOT / f"docs/operating/{guide}.md").read_text().partition("\n")[0].removeprefix("# ")
        parts += [f"## {module}", f"Guide: [{title}](../operating/{guide}.md).", *(entry(*each) for each in entries(module))]
    return "\n\n".join(parts) + "\n"


if __name__ == "__main__":
    PAGE.write_text(page())
