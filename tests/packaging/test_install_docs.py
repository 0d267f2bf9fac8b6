"""Tests of tools/install-docs, which lays out the documentation of the Debian packages."""

import shutil
import subprocess
from pathlib import Path

import pytest

from page_links import broken_links, links

ROOT = Path(__file__).resolve().parents[2]


@pytest.mark.parametrize("package", ["cserf", "libcserf-dev"])
def test_no_link_of_a_packages_manual_is_broken(tmp_path, package):
    subprocess.run([ROOT / "tools/install-docs", ROOT / f"debian/{package}.manual", tmp_path], check=True)
    assert (tmp_path / "docs/library.md").exists()
    assert not broken_links(tmp_path)


def test_the_package_has_every_page_and_image_that_the_readme_and_the_manual_link_to(tmp_path):
    subprocess.run([ROOT / "tools/install-docs", ROOT / "debian/cserf.manual", tmp_path], check=True)
    assert not [f"{page.name}: {link}" for page in (ROOT / "README.md", ROOT / "docs/README.md") for link in links(page)
                if link.endswith((".md", ".png", ".svg")) and not (tmp_path / page.parent.relative_to(ROOT) / link).exists()]


def install(tree, patterns, page):
    for directory in ("tools", "docs"):
        (tree / directory).mkdir()
    shutil.copy(ROOT / "tools/install-docs", tree / "tools")
    (tree / "list").write_text(patterns)
    (tree / "docs/a.md").write_text(page)
    return subprocess.run([tree / "tools/install-docs", tree / "list", tree / "out"], capture_output=True, text=True, check=False)


def test_a_link_to_a_file_that_is_left_out_becomes_its_name(tmp_path):
    kept = "[a](a.md#x) [b](#x) [c](https://example.com/) [d](../docs/)\n```\nf[0](x)\n```\n"
    assert install(tmp_path, "docs/*\n", kept + "[the\nloop](../src/loop.c) [`src/a.c`](../src/a.c)").returncode == 0
    assert (tmp_path / "out/docs/a.md").read_text() == kept + "the\nloop (`src/loop.c` in the source) `src/a.c`"


def test_a_pattern_that_matches_nothing_is_an_error(tmp_path):
    done = install(tmp_path, "docs/*\ngone.md\n", "")
    assert done.returncode == 1 and "gone.md" in done.stderr
