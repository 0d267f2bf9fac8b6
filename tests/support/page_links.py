"""Finds the links of a Markdown page, and those that lead nowhere."""

import re


def links(page):
    """Returns the relative paths that a page's links and images lead to."""
    prose = re.sub(r"(?ms)^```.*?^```", "", page.read_text("utf-8"))
    return {markdown or html for markdown, html in re.findall(
        r'\]\((?![a-z]+:)([^)#\s]+)|<(?:img|a) [^>]*?(?:src|href)="(?![a-z]+:)([^"#]+)', prose)}


def broken_links(directory):
    return [f"{page.relative_to(directory)}: {link}" for page in directory.rglob("*.md") for link in links(page)
            if not (page.parent / link).exists()]
