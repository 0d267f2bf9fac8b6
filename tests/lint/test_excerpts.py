"""The short programs on the pages for applications are excerpts of examples, which other tests run."""

import re
from pathlib import Path

import pytest

from manual import code_block

EXAMPLES = Path(__file__).resolve().parents[2] / "examples"


def lines_without_types(source):
    source = re.sub(r"  # type: ignore\S*|: cserf\.Cache\[\w+\]", "", source)
    source = re.sub(r"(?m)^def .*", lambda line: re.sub(r": [\w.]+| -> \w+", "", line[0]), source)
    return [line.strip() for line in source.splitlines() if line.strip()]


@pytest.mark.parametrize("page, word, example", [
    ("client-libraries.md", "Flask(", "servers/flask_app.py"),
    ("client-libraries.md", "express(", "servers/express_app.mjs"),
    ("events.md", "event_handlers", "handlers.json"),
    ("jobs.md", "cluster.job(", "servers/flask_app.py"),
    ("jobs.md", "-if-owner", "jobs/report.cron"),
    ("jobs.md", '"services"', "jobs/check-database.json"),
    ("library.md", "cserf_member_new", "library/web.c"),
])
def test_a_page_shows_lines_of_its_example_in_their_order(page, word, example):
    remaining = iter(lines_without_types((EXAMPLES / example).read_text("utf-8")))
    for line in lines_without_types(code_block(page, word)):
        assert line in remaining, f"examples/{example} lacks this line of docs/{page}"
