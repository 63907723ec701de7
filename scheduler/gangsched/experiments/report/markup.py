"""The HTML elements of the report. All text outside the charts passes through ``tag``, so it never becomes markup."""

from __future__ import annotations

import html
from collections.abc import Iterable, Sequence

from gangsched.experiments.running.policies import listed
from gangsched.experiments.text.tables import Best, Missed, Worse
from gangsched_framework.errors import on_one_line

HEAD = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'; img-src data:">
<style>
body { font: 15px/1.45 system-ui, sans-serif; color: #1c2330; background: #fff; max-width: 68rem;
       margin: 1rem auto 3rem; padding: 0 1rem; overflow-wrap: break-word }
h1 { font-size: 1.5rem; line-height: 1.25; margin: 0 0 .3rem } h2 { font-size: 1.2rem; margin: 1.2rem 0 .2rem }
h3 { font-size: 1rem; margin-bottom: 0 }
p, dd { color: #4a5465 } p { margin: .3rem 0 } dt { font-weight: 600 } dd { margin: 0 0 .5rem }
.finding, .warning { border-left: 4px solid #0072b2; background: #f1f7fb; padding: .4rem .9rem; margin: .8rem 0 }
.finding p, .warning p { color: inherit } .finding p:first-child { font-size: 1.1rem; font-weight: 600 }
.warning { border-color: #e69f00; background: #fdf7e8; font-size: .9rem }
div, figure { overflow-x: auto; margin: .5rem 0 }
figure svg { width: 100%; min-width: 36rem; height: auto } svg image { image-rendering: pixelated }
.panels { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(var(--least, 19rem), 100%), 1fr));
          gap: .5rem 1.5rem; align-items: start } .panels:has(.effects) { --least: 28rem }
.panels figure { margin: 0 } .panels figure svg { min-width: 0; max-width: 34rem }
.full-width figure svg:first-child { max-width: none }
@media (width > 40rem) { .full-width figure > svg:last-child { display: none } }
@media (width <= 40rem) { .full-width figure > svg:first-child { display: none } }
table { border-collapse: collapse; width: 100%; font-size: .9rem; font-variant-numeric: tabular-nums }
th, td { padding: .15rem .6rem; border-bottom: 1px solid #e2e5ea; text-align: left; vertical-align: top }
th { border-color: #1c2330 } tr:hover td, pre { background: #f4f6f9 }
.figures tr > * + * { text-align: right } .figures td + td { white-space: nowrap } .waits td:last-child { width: 50% }
mark { background: #dcf3e4; color: inherit; font-weight: 700; padding: 0 .3rem; margin: 0 -.3rem }
.figures td:first-child { white-space: pre-wrap; min-width: 8rem }
.effects { table-layout: fixed } .effects td, .effects th { padding: 0 .2rem; vertical-align: middle }
.effects th:first-child { width: 44%; font-size: 1rem } .effects th:last-child { width: 3.9rem }
.effects td:last-child { text-align: right; white-space: nowrap } .effects tr:nth-child(2) { font-weight: 700 }
.effects .of-row td:first-child { padding-left: 1rem }
.effects .axis svg { color: inherit; font-weight: 400 } .effects .end { stroke: #d3d8e0; stroke-width: 1 }
.effects svg { display: block; width: 100%; height: 1.3rem; overflow: visible; color: #6b7485 }
.effects .better svg, .effects .better td:last-child { color: #007a56; font-weight: 700 }
.effects .worse svg, .effects .worse td:last-child { color: #b3261e; font-weight: 700 }
.effects line, .effects circle { stroke: currentColor; stroke-width: 2; fill: currentColor }
.effects text { fill: currentColor; font-size: 11px; text-anchor: middle; dominant-baseline: central }
.effects .unclear circle { fill: #fff } .effects .zero { stroke: #1c2330; stroke-width: 1 }
@media (min-width: 60rem) { .effects:only-child th:first-child { width: 30% } }
@media (max-width: 30rem) { .effects { font-size: .78rem } }
mark.worse { background: #fbe0dd } mark.missed { background: #b3261e; color: #fff }
div.missed { background: #b3261e; padding: .6rem .9rem; margin: 0 0 1rem }
div.missed p, div.missed mark { color: #fff; font-size: 1.15rem; font-weight: 700 }
pre { padding: .7rem; white-space: pre-wrap; font-size: .85rem }
details { border-bottom: 1px solid #e2e5ea; padding: .4rem 0 } summary { cursor: pointer; font-weight: 600 }
</style>"""


_MARKED: dict[type, str] = {
    Best: "<mark>{}</mark>",
    Worse: '<mark class="worse">{}</mark>',
    Missed: '<mark class="missed">{}</mark>',
}


def tag(name: str, *lines: str) -> str:
    texts = (_MARKED.get(type(line), "{}").format(html.escape(on_one_line(line))) for line in lines)
    return f"<{name}>{'<br>'.join(texts)}</{name}>"


def box(kind: str, paragraphs: Sequence[str]) -> str:
    return f'<div class="{kind}">{"".join(tag("p", each) for each in paragraphs)}</div>' if paragraphs else ""


def table(rows: Iterable[Sequence[str | list[str]]], kind: str = "figures") -> str:
    lines = ("".join(tag("td" if number else "th", *listed(cell)) for cell in row) for number, row in enumerate(rows))
    return f'<div><table class="{kind}">' + "".join(f"<tr>{line}</tr>\n" for line in lines) + "</table></div>"


def picture(title: str, svg: str) -> str:
    return f'<figure role="img" aria-label="{html.escape(title)}">{svg}</figure>'


def figure(title: str, text: str, svg: str) -> str:
    return tag("p", text) + picture(title, svg)


def side_by_side(elements: Iterable[str]) -> str:
    """Put the elements beside each other as far as the screen allows, and the rest below."""
    return f'<div class="panels">{"".join(elements)}</div>'


def at_full_width(title: str, *, wide: str, narrow: str) -> str:
    """Show the ``wide`` drawing of a chart, or on a phone the ``narrow`` one.

    One drawing cannot serve both, because its text grows and shrinks with it.
    """
    return f'<div class="panels full-width">{picture(title, wide + narrow)}</div>'


def folded(title: str, *elements: str) -> str:
    return f"<details>{tag('summary', title)}\n{''.join(elements)}</details>"


def folded_chart(title: str, text: str, svg: str) -> str:
    return folded(title, figure(title, text, svg))
