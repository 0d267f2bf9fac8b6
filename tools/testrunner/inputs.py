"""Decides whether a test file is the same test in two source trees, so that running one copy covers the other.

The inputs of a test are its own file, pytest's configuration, and whatever an input imports or names, however indirectly.
Nothing is executed. Every word that could be a path counts as one, whether it is in a string, in a script or in the code on
a page, and a directory stands for everything in it. A word that is mistaken for a path only makes a test run twice.

The rule relies on a test spelling out the name of each file that it reads, or of a directory above that file. build/ and
dist/ are not inputs, because both trees share them."""

import ast
import fnmatch
import os
import re
from collections.abc import Collection, Iterator
from pathlib import Path, PurePosixPath

WORD = re.compile(r"#include|\w+=|[\w./*@+-]+")  # Neither the directive nor an assignment names the directory include/.
ADVICE = re.compile(r": tools/install-packages .*")  # A message tells the reader to run it. No test of the program does.
COMMENT = re.compile(r"(?m)^ *(?:#|//) .*")
PLACEHOLDER = re.compile(r"\$?\{\w*\}|\$\w+|%s")
# A pattern names files if it has a fixed first part, stem or extension. f"m{number}" is a member, and not meson.build.
SPECIFIC = re.compile(r"^[^*/]+(/|$)|^\w+\.\*$|\.\w+$")
# A single word such as "image" names a directory only if the program that has it knows where the source tree is.
KNOWS_THE_TREE = re.compile(r"\b(REPOSITORY|ROOT|HERE|__file__)\b|\$\{?0")
CODE_OF_PAGE = re.compile(r"(?ms)^ *```.*?^ *```|`[^`]+`")
IMPORT = re.compile(r"(?m)(?:^|;) *(?:from|import) ([\w.]+)")  # in a program that is given as a string
MAKE = re.compile(r"(?m)(?:^|[$;&|`]|sudo) *make(?: |$)")
MODULE_DIRECTORY = re.compile(r"tests/\w+|tools|bench")
TEST_FILES = "tests/*/test_*.py"


def files_in(tree: str) -> set[str]:
    """os.walk does not enter the links to the directories that the trees share."""
    return {os.path.relpath(os.path.join(directory, name), tree) for directory, _, names in os.walk(tree) for name in names}


def content(path: Path) -> tuple[bytes, bool] | None:
    return (path.read_bytes(), os.access(path, os.X_OK)) if path.is_file() else None


def strings_of(node: ast.AST) -> Iterator[str]:
    """Returns the string literals, with * for what an f-string inserts. Docstrings and reasons to skip are left out."""
    match node:
        case ast.Expr(value=ast.Constant()) | ast.Call(func=ast.Attribute(value=ast.Name(id="pytest"), attr="skip")):
            pass
        case (ast.BinOp(left=ast.BinOp(right=ast.Constant(value="docs")), op=ast.Div(), right=ast.Name())
              | ast.JoinedStr(values=[ast.Constant(value="docs/"), ast.FormattedValue(value=ast.Name())])):
            pass  # This reads one page, which the caller names. Otherwise, a change to any page would count.
        case ast.Constant(value=str(text)):
            yield text
        case ast.JoinedStr(values=parts):
            yield "".join(str(part.value) if isinstance(part, ast.Constant) else "*" for part in parts)
            yield from (text for part in parts if not isinstance(part, ast.Constant) for text in strings_of(part))
        case _:
            yield from (text for child in ast.iter_child_nodes(node) for text in strings_of(child))


def imports_of(module: ast.AST) -> Iterator[str]:
    for node in ast.walk(module):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            yield from (f"{node.module or ''}.{alias.name}" for alias in node.names)


def python_module(name: str, text: str) -> ast.Module | None:
    try:
        return ast.parse(text) if name.endswith(".py") or re.match(r"#!.*python", text) else None
    except SyntaxError:
        return None


def patterns_of(word: str, directory: str) -> list[str]:
    """Returns the paths that a word of a file in `directory` can mean. A path can begin there, in tests/, or at the root,
    which may have been given another name, as in cserf/examples. A page can also be in docs/."""
    parts = word.split("/")
    tails = ["/".join(parts[index:]) for index in range(len(parts))]
    patterns = [tail for tail in tails if not tail.startswith("*") and SPECIFIC.search(tail)]
    patterns += [f"tests/{tail}" for tail in patterns if "/" in tail]
    relative = re.sub(r"^[*.]?/", "", word)
    if SPECIFIC.search(relative):
        patterns.append(os.path.join(directory, relative))
    if word.endswith(".md"):
        patterns.append("docs" if word == ".md" else f"docs/{relative}")
    return [os.path.normpath(pattern) for pattern in patterns]


class Comparison:
    """Compares the tests in `tree` with those in `other`, whose source files are `other_files`."""

    def __init__(self, tree: str, other: str, other_files: Collection[str]):
        self.tree = tree
        self.files = (files_in(tree) | set(other_files)) - {".git"}  # In a worktree, that is a file.
        self.changed = {name for name in self.files if content(Path(tree, name)) != content(Path(other, name))}
        self.under = {name: {name} for name in self.files}  # the files that each path stands for
        for name in self.files.difference(fnmatch.filter(self.files, TEST_FILES)):  # Tests do not read each other.
            for directory in PurePosixPath(name).parents[:-1]:
                self.under.setdefault(str(directory), set()).add(name)
        self.module_directories = set(filter(MODULE_DIRECTORY.fullmatch, self.under))
        self.references: dict[str, list[str]] = {}

    def changed_input(self, test: str) -> str | None:
        """Returns the nearest input of a test file that differs between the trees, or None if there is none."""
        if "pytest.ini" in self.changed:
            return "pytest.ini"
        due = [test, *(str(directory / "conftest.py") for directory in PurePosixPath(test).parents)]
        seen = set(due)
        for name in due:  # The list grows.
            if name in self.changed:
                return name
            if name not in self.references:
                self.references[name] = self._find_references(name) if Path(self.tree, name).is_file() else []
            due += [found for found in self.references[name] if found not in seen]
            seen.update(self.references[name])
        return None

    def _find_references(self, name: str) -> list[str]:
        directory, source = os.path.dirname(name), Path(self.tree, name).read_text("utf-8", "replace")
        module = python_module(name, source)
        if module:
            texts = [ADVICE.sub("", text) for text in strings_of(module)]
        elif name.endswith(".md"):
            texts = CODE_OF_PAGE.findall(source)
        else:
            texts = [COMMENT.sub("", source)]
        modules = [*(imports_of(module) if module else ()), *(found for text in texts for found in IMPORT.findall(text))]
        words = {word.rstrip(".") for text in texts for word in WORD.findall(PLACEHOLDER.sub("*", text))}
        if any(map(MAKE.search, texts)):
            words.add("Makefile")
        imported = {path for found in modules for path in self._imported_as(found, directory)} & self.files
        is_program = module or source.startswith("#!")
        words_name_directories = not is_program or KNOWS_THE_TREE.search(source)
        named = {file for word in words for path in self._named_by(word, directory)
                 if words_name_directories or re.search(r"[./]", word) or path in self.files for file in self.under[path]}
        return [*sorted(imported), *sorted(named)]

    def _imported_as(self, module: str, directory: str) -> Iterator[str]:
        """The search path depends on the test, so a module of that name in any directory that can be on it counts."""
        parts = module.strip(".").split(".")
        for count in range(1, len(parts) + 1):
            for ending in ".py", "/__init__.py":
                path = "/".join(parts[:count]) + ending
                yield from (os.path.join(place, path) for place in {directory, *self.module_directories})

    def _named_by(self, word: str, directory: str) -> Iterator[str]:
        """Returns files and directories. As in a shell, only ** matches a slash."""
        for pattern in patterns_of(word, directory):
            if "**" in pattern:
                pattern = pattern.partition("*")[0].rpartition("/")[0]
            paths = fnmatch.filter(self.under, pattern) if "*" in pattern else self.under.keys() & {pattern}
            yield from (path for path in paths if path.count("/") == pattern.count("/"))
