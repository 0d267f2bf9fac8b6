"""Brings the sentences that a released test expects up to date, and leaves the rest of the test as it was.

A release promises what programs read, not the wording of messages for people. A commit that rewords one also updates
the current tests, so the new sentence is found by comparing the two versions of a test file. Exit statuses, flags,
JSON, metrics and the structure of each test stay those of the release."""

import ast
import difflib
import re
from collections.abc import Iterator, Sequence

ADJACENT_WORDS = re.compile(r"[A-Za-z]{2}[,:;]? (a )?[A-Za-z]{2}")
# JSON, scripts, command lines, HTTP and the comments of a metrics page have words too, but programs read them.
FOR_PROGRAMS = re.compile(r'\s*(\{"|\[[{"]|#|(serf|echo|GET|POST|PUT|DELETE) |HTTP/)')


def text_of(node: ast.AST) -> str:
    """Returns the text of a string literal, with the placeholders of an f-string left out."""
    if isinstance(node, ast.JoinedStr):
        return "".join(text_of(part) or "{}" for part in node.values)
    return node.value if isinstance(node, ast.Constant) and isinstance(node.value, str) else ""


def is_sentence(node: ast.AST) -> bool:
    text = text_of(node)
    return bool(ADJACENT_WORDS.search(text)) and not FOR_PROGRAMS.match(text)


def walk(node: ast.AST) -> Iterator[ast.AST]:
    """Yields the nodes in source order. Sentences are leaves, and docstrings are left out."""
    if isinstance(node, ast.Expr) and text_of(node.value):
        return
    yield node
    if not is_sentence(node):
        for child in ast.iter_child_nodes(node):
            yield from walk(child)


def shape(node: ast.AST) -> str:
    """Describes a node without its children. All sentences look alike."""
    if is_sentence(node):
        return "sentence"
    return repr([type(node).__name__, *(value for _, value in ast.iter_fields(node) if isinstance(value, (str, bytes, int)))])


def definitions(module: ast.Module) -> dict[str, ast.stmt]:
    named: dict[str, ast.stmt] = {}
    for statement in module.body:
        if isinstance(statement, (ast.FunctionDef, ast.ClassDef)):
            named[statement.name] = statement
        elif isinstance(statement, ast.Assign):
            named[ast.unparse(statement.targets[0])] = statement
    return named


def reworded(old: ast.stmt, new: ast.stmt) -> Iterator[tuple[ast.AST, ast.AST]]:
    """Yields each sentence of `old` with the one that has taken its place in `new`."""
    before, after = list(walk(old)), list(walk(new))
    texts_before, texts_after = ({text_of(node) for node in nodes} for nodes in (before, after))
    matcher = difflib.SequenceMatcher(None, [shape(node) for node in before], [shape(node) for node in after], autojunk=False)
    for start_before, start_after, size in matcher.get_matching_blocks():
        for one, other in zip(before[start_before:start_before + size], after[start_after:start_after + size]):
            # A sentence that both versions have has only moved, as when a row is added to a table.
            if is_sentence(one) and text_of(one) not in texts_after and text_of(other) not in texts_before:
                yield one, other


class Replace(ast.NodeTransformer):
    def __init__(self, replacements: dict[ast.AST, ast.AST]):
        self.replacements = replacements

    def visit(self, node: ast.AST) -> ast.AST:
        return self.replacements.get(node) or self.generic_visit(node)


def with_current_sentences(released: str, current: str, frozen: Sequence[str]) -> tuple[str, list[tuple[str, str]]]:
    """Returns the released source with the current sentences, and each change as (old, new).

    A sentence is kept if it overlaps with one of the `frozen` log lines and its replacement does not."""
    def quotes(node: ast.AST) -> set[str]:
        return {line for line in frozen if line in text_of(node) or text_of(node) in line}

    module, now = ast.parse(released), definitions(ast.parse(current))
    replacements = {old: new for name, statement in definitions(module).items()
                    if name in now and ast.dump(statement) != ast.dump(now[name])
                    for old, new in reworded(statement, now[name]) if quotes(old) <= quotes(new)}
    if not replacements:
        return released, []
    changes = [(text_of(old), text_of(new)) for old, new in replacements.items()]
    return ast.unparse(Replace(replacements).visit(module)), changes
