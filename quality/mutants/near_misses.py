"""Near misses of a Raft in JavaScript: conditions that are right in all cases but one.

Usage: near_misses.py FILE. Prints a line of JSON for each change, with its name and the changed source.

Only conditions in the class `Server` that compare terms or indexes are changed. Each such comparison
gets its neighbouring operators, and each operand of `&&` or `||` is dropped.

Node has no parser to call, so this splits one line at a time at its brackets and operators.
A condition that spans lines is an error.
"""

import json
import re
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

# Each differs from the original for only one of "less", "equal" and "greater".
NEIGHBOURS = {
    "===": ["<=", ">="],
    "!==": ["<", ">"],
    "<": ["<="],
    "<=": ["<"],
    ">": [">="],
    ">=": [">"],
}

# The names that the two Rafts have for terms and indexes.
TERM_OR_INDEX = re.compile(r"[tT]erm|[iI]ndex\b|\b(commit|last|match|next|prev)\b")

TOKEN = re.compile(r"//.*|/\*.*?\*/|'[^']*'|`[^`]*`|\w+|\?\.|[-+*/%<>=!&|?^]+|\S")
METHOD = re.compile(r"  (?:get )?(\w+)\(.*\) \{$")

# Operators by precedence. The first ones bind less tightly than any part of a condition.
SEPARATORS = {",", ";", ":", "?", "??", "=", "+=", "-=", "??=", "=>", "return"}
LEVELS = [SEPARATORS, {"||"}, {"&&"}, set(NEIGHBOURS)]


class Span(NamedTuple):
    """A token of a line, or a pair of brackets with the spans between them."""

    start: int
    end: int
    text: str
    inner: list["Span"]


class Change(NamedTuple):
    """A part of a line, and the text that replaces it."""

    start: int
    end: int
    text: str


def nested(tokens: Iterator[re.Match[str]], line: str, end: int) -> tuple[list[Span], int]:
    """The spans up to the next closing bracket, and the position after that bracket."""
    spans: list[Span] = []
    for token in tokens:
        if token[0] in ")]}":
            return spans, token.end()
        inner, stop = nested(tokens, line, end) if token[0] in "([{" else ([], token.end())
        spans.append(Span(token.start(), stop, line[token.start() : stop], inner))
    return spans, end


def split(spans: list[Span], operators: set[str]) -> list[list[Span]]:
    """The operands between these operators."""
    parts: list[list[Span]] = [[]]
    for span in spans:
        if span.text in operators:
            parts.append([])
        else:
            parts[-1].append(span)
    return parts


def changes(spans: list[Span], line: str, level: int = 0) -> list[Change]:
    """The changes of an expression that has no operator below this level, except in brackets."""
    if level == len(LEVELS):
        return [change for span in spans for change in changes(span.inner, line)]
    parts = split(spans, LEVELS[level])
    found = [change for part in parts for change in changes(part, line, level + 1)]
    if level == 0 or len(parts) == 1:
        return found
    if not all(parts):
        sys.exit(f"a condition spans several lines: {line}")
    start, end = spans[0].start, spans[-1].end
    operator = spans[len(parts[0])].text
    operands = [line[part[0].start : part[-1].end] for part in parts]
    if operator in NEIGHBOURS:
        is_chosen = TERM_OR_INDEX.search(line[start:end]) and "undefined" not in operands
        others = NEIGHBOURS[operator] if is_chosen else []
        return found + [Change(start, end, f" {other} ".join(operands)) for other in others]
    rests = [operands[:dropped] + operands[dropped + 1 :] for dropped in range(len(operands))]
    return found + [Change(start, end, f" {operator} ".join(rest)) for rest in rests if found]


def changes_of_line(line: str) -> list[Change]:
    """The changes of a line, which may close brackets of earlier lines."""
    tokens = TOKEN.finditer(line)
    found: list[Change] = []
    position = 0
    while position < len(line):
        spans, position = nested(tokens, line, len(line))
        found += changes(spans, line)
    return found


def main() -> None:
    path = Path(sys.argv[1])
    lines = path.read_text().split("\n")
    first = lines.index("class Server {")
    method = ""
    # Names have no line numbers, so that they survive other edits.
    times: Counter[str] = Counter()
    for number in range(first + 1, lines.index("}", first)):
        line = lines[number]
        if header := METHOD.match(line):
            method = header[1]
        if line.lstrip().startswith(("/*", "*")):
            continue
        for start, end, text in changes_of_line(line):
            name = f"{path.stem} {method}: {line[start:end]} → {text}"
            times[name] += 1
            if times[name] > 1:
                name += f" ({times[name]})"
            changed = [*lines[:number], line[:start] + text + line[end:], *lines[number + 1 :]]
            print(json.dumps({"name": name, "source": "\n".join(changed)}))


if __name__ == "__main__":
    main()
