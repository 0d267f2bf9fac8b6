"""Reads the programs in examples/schedulers."""

from agents import REPOSITORY

EVERY_SECOND = 'second="*"'


def example(name):
    return (REPOSITORY / "examples/schedulers" / name).read_text("utf-8")
