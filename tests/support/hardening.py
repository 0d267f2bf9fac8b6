"""Checks the hardening of a program or library from its ELF file, for any architecture."""

import re
import subprocess

import pytest


def readelf(path, *options):
    return subprocess.run(["readelf", "--wide", *options, path], capture_output=True, text=True, errors="replace",
                          check=True).stdout


def build_id(path):
    return re.search(r"Build ID: (\w+)", readelf(path, "--notes"))[1]


def check_link(binary):
    """Full RELRO, and a stack that is not executable. Without a dynamic section, nothing can be bound lazily."""
    headers = readelf(binary, "--program-headers")
    assert "GNU_RELRO" in headers and re.search(r"GNU_STACK.* RW ", headers)
    assert "DYNAMIC" not in headers or "BIND_NOW" in readelf(binary, "--dynamic")


def check_hardened(binary, symbols):
    """The compiler's part is read from the debug symbols, which cover only cserf's own code. The symbol table would
    also show the hardening of statically linked libraries."""
    check_link(binary)
    assert build_id(symbols) == build_id(binary)
    strings = readelf(symbols, "--decompress", "--string-dump=.debug_str")
    if "clang version" in strings:
        pytest.skip("only GCC records its flags in the debug symbols")
    assert re.search(r"__v?snprintf_chk", strings), "_FORTIFY_SOURCE had no effect"
    commands = re.findall(r"GNU C23 .*-ffp-contract=off.*", strings)
    assert commands
    for command in commands:
        assert {"-fstack-protector-strong", "-fstack-clash-protection"} <= set(command.split())
