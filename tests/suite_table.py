"""Reads tests/suites.txt."""

import sys
from functools import cache

SUITES = ["quick", "slow"]
# The lines that say more about tests which already have a suite.
MARKS = ["first", "serial", "long", "kubernetes"]


def read_table(text: str) -> dict[str, str]:
    """Returns the suite of each prefix."""
    table: dict[str, str] = {}
    for number, line in enumerate(text.splitlines(), 1):
        words = line.partition("#")[0].split()
        if not words or words[0] in MARKS:
            continue
        if words[0] not in SUITES:
            sys.exit(f"tests/suites.txt:{number}: begin the line with one of {', '.join(SUITES + MARKS)}")
        for prefix in words[1:]:
            if prefix in table:
                sys.exit(f"tests/suites.txt:{number}: {prefix} is listed twice")
            table[prefix] = words[0]
    return table


def read_groups(text: str, mark: str) -> list[tuple[str, ...]]:
    """Returns the prefixes of each line that begins with this mark."""
    return [tuple(line.split()[1:]) for line in text.splitlines() if line.startswith(f"{mark} ")]


@cache
def read_prefixes(text: str, mark: str) -> tuple[str, ...]:
    return tuple(prefix for group in read_groups(text, mark) for prefix in group)


def assign(names: list[str], table: dict[str, str]) -> dict[str, str]:
    """Returns the suite of each test. Exits if a test has none, or if a prefix has no test."""
    suites = {}
    unused = set(table)
    errors = []
    for name in names:
        prefixes = [prefix for prefix in table if name.startswith(prefix)]
        unused.difference_update(prefixes)
        if prefixes:
            suites[name] = table[max(prefixes, key=len)]
        else:
            errors.append(f"{name} belongs to no suite; add its module to tests/suites.txt")
    # Some modules are compiled only on Linux.
    if sys.platform == "linux":
        for prefix in sorted(unused):
            errors.append(f"no test begins with {prefix}; correct it in tests/suites.txt")
    if errors:
        sys.exit("\n".join(errors))
    return suites
