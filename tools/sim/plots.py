"""Draws SVG plots. Coordinates are whole tenths of a pixel, so the output is identical on every machine."""

import math
from collections.abc import Iterable
from html import escape
from typing import Any

SECOND = 10**9
GRID = 'stroke="#ddd"'
Point = tuple[int, int]


def number(tenths: int) -> str:
    return f"{tenths // 10}.{tenths % 10}"


class Drawing:
    """An SVG image. Its size is in pixels, and coordinates are in tenths of a pixel."""

    def __init__(self, width: int, height: int) -> None:
        self.lines = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
                      'font-family="sans-serif" font-size="12">', '<rect width="100%" height="100%" fill="white"/>']

    def line(self, start: Point, end: Point, style: str) -> None:
        x1, y1, x2, y2 = map(number, (*start, *end))
        self.lines.append(f'<line x1="{x1}" y1="{y1}" x2="{x2}" y2="{y2}" {style}/>')

    def text(self, place: Point, style: str, words: str) -> None:
        self.lines.append(f'<text x="{number(place[0])}" y="{number(place[1])}" {style}>{escape(words, False)}</text>')

    def curve(self, points: Iterable[Point], style: str, name: str, legend: Point) -> None:
        places = " ".join(f"{number(x)},{number(y)}" for x, y in points)
        self.lines.append(f'<polyline fill="none" {style} points="{places}"/>')
        x, y = legend
        self.line((x, y - 40), (x + 240, y - 40), style)
        self.text((x + 300, y), "", name)

    def __str__(self) -> str:
        return "\n".join([*self.lines, "</svg>", ""])


def plot_run(name: str, result: dict[str, Any]) -> str:
    """Plots the size of the member lists over time, with a mark for each action of the scenario."""
    width, height, left, right, top, bottom = 960, 420, 60, 20, 40, 50
    duration: int = round(result["virtual_seconds"] * SECOND)
    members: int = result["members"]

    def x_of(time: int) -> int:
        return left * 10 + time // 1000 * (width - left - right) * 10 // (duration // 1000 + 1)

    def y_of(count: int) -> int:
        return (height - bottom) * 10 - count * (height - top - bottom) * 10 // members

    drawing = Drawing(width, height)
    drawing.text((width * 5, 140), 'text-anchor="middle" font-weight="bold"', name)
    for i in range(6):
        time, count = duration // 5 * i, members * i // 5
        drawing.line((x_of(time), top * 10), (x_of(time), (height - bottom) * 10), GRID)
        drawing.line((left * 10, y_of(count)), ((width - right) * 10, y_of(count)), GRID)
        drawing.text((x_of(time), (height - bottom + 18) * 10), 'text-anchor="middle"',
                     f"{time // SECOND}.{time // (SECOND // 10) % 10} s")
        drawing.text(((left - 8) * 10, y_of(count) + 40), 'text-anchor="end"', str(count))
    last = row = 0
    for time, words in result["marks"]:
        x = x_of(time)
        drawing.line((x, top * 10), (x, (height - bottom) * 10), 'stroke="#c33" stroke-dasharray="2,3"')
        row = (row + 1) % 3 if last and x < last + 600 else 0  # stagger labels that would overlap
        last = x
        drawing.text((x + 20, (top - 4) * 10 - row * 110), 'fill="#c33"', words)
    curves = (("running", 'stroke="#999" stroke-dasharray="6,3"'), ("most known", 'stroke="#2a7"'),
              ("least known", 'stroke="#c70"'), ("median known", 'stroke="#06c" stroke-width="2"'))
    for i, (title, style) in enumerate(curves):
        drawing.curve(((x_of(sample[0]), y_of(sample[i + 1])) for sample in result["samples"]), style, title,
                      ((left + 180 * i) * 10, (height - 12) * 10))
    return str(drawing)


def plot_times(curves: Iterable[tuple[str, str, dict[int, float]]]) -> str:
    """Plots seconds (1 ms to 100 s) against members (10 to 10,000), with both axes logarithmic."""
    width, height, left, right, top, bottom = 720, 400, 70, 20, 20, 60

    def x_of(members: int) -> int:
        return int(10 * (left + (width - left - right) * (math.log10(members) - 1) / 3))

    def y_of(seconds: float) -> int:
        return int(10 * (height - bottom - (height - top - bottom) * (math.log10(seconds) + 3) / 5))

    drawing = Drawing(width, height)
    for power, words in enumerate(("1 ms", "10 ms", "100 ms", "1 s", "10 s", "100 s")):
        y = y_of(10**power / 1000)
        drawing.line((left * 10, y), ((width - right) * 10, y), GRID)
        drawing.text(((left - 8) * 10, y + 40), 'text-anchor="end"', words)
    for power, words in enumerate(("10", "100", "1,000", "10,000 members"), 1):
        x = x_of(10**power)
        drawing.line((x, top * 10), (x, (height - bottom) * 10), GRID)
        drawing.text((x, (height - bottom + 18) * 10), f'text-anchor="{"end" if power == 4 else "middle"}"', words)
    for i, (title, style, seconds) in enumerate(curves):
        drawing.curve(((x_of(members), y_of(value)) for members, value in seconds.items() if value), style, title,
                      ((left + 150 * i) * 10, (height - 12) * 10))
    return str(drawing)
