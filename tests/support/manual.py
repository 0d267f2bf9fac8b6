"""Reads the commands and files of a recipe from the manual."""

import re

from agents import REPOSITORY


def sections(page):
    """Returns {heading: text}."""
    return dict(re.findall(r"(?ms)^## (.*?)\n(.*?)(?=^## |\Z)", (REPOSITORY / "docs" / page).read_text("utf-8")))


def code_block(page, word):
    """Returns the first code block of a page that contains `word`."""
    blocks = re.findall(r"(?ms)^```\w*\n(.*?)^```$", (REPOSITORY / "docs" / page).read_text("utf-8"))
    return next(block for block in blocks if word in block)
