#!/usr/bin/env python3
"""Runs one suite of tests/suites.txt, and ends with one summary.

    tests/suite.py quick|slow [--times]

`make test` and `make test-slow` install the programs first. `--times` prints the time of each test.
"""

import argparse
import json
import os
import re
import subprocess
import sys
import tempfile
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
COMMANDS = {"quick": "make test", "slow": "make test-slow"}
# Rustdoc compiles its tests when it runs them, so they are one entry.
DOC_TESTS = "doc::"


@dataclass
class Binary:
    """The tests of one target of Cargo."""

    target: str
    path: str
    tests: list[str]
    ignored: set[str]

    def cargo_option(self) -> str:
        return "--lib" if self.target == "lib" else f"--test {self.target}"


@dataclass
class Results:
    passed: int = 0
    # The command that repeats each failure.
    failures: list[str] = field(default_factory=list)


def read_table(text: str) -> dict[str, str]:
    """Returns the suite of each prefix."""
    table: dict[str, str] = {}
    for number, line in enumerate(text.splitlines(), 1):
        words = line.partition("#")[0].split()
        if not words:
            continue
        if words[0] not in COMMANDS:
            sys.exit(f"tests/suites.txt:{number}: begin the line with `quick` or `slow`")
        for prefix in words[1:]:
            if prefix in table:
                sys.exit(f"tests/suites.txt:{number}: {prefix} is listed twice")
            table[prefix] = words[0]
    return table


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
    for prefix in sorted(unused):
        errors.append(f"no test begins with {prefix}; correct it in tests/suites.txt")
    if errors:
        sys.exit("\n".join(errors))
    return suites


def list_tests(path: str, *options: str) -> list[str]:
    listing = subprocess.check_output([path, "--list", *options], text=True)
    return re.findall(r"^(.+): test$", listing, re.MULTILINE)


def build() -> list[Binary]:
    command = ["cargo", "test", "--no-run", "--message-format=json-render-diagnostics"]
    built = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if built.returncode != 0:
        sys.exit("FAILED: the tests do not compile")
    binaries = []
    for line in built.stdout.splitlines():
        message = json.loads(line)
        path = message.get("executable")
        if path and message["profile"]["test"]:
            target = "lib" if "lib" in message["target"]["kind"] else message["target"]["name"]
            binaries.append(Binary(target, path, list_tests(path), set(list_tests(path, "--ignored"))))
    return sorted(binaries, key=lambda binary: (binary.target != "lib", binary.target))


def run(results: Results, command: list[str], again: str, variables: dict[str, str]) -> None:
    """Runs tests, shows their output, and counts them. `again` is the command that runs them by hand."""
    failed = []
    passed = 0
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, errors="replace", env=os.environ | variables) as process:
        for line in process.stdout or []:
            print(line, end="", flush=True)
            if failure := re.match(r"test (\S+) .*\.\.\. FAILED", line):
                failed.append(f"{again} {failure[1]}")
            elif result := re.match(r"test result: \w+\. (\d+) passed", line):
                passed = int(result[1])
    results.passed += passed
    if process.returncode != 0:
        results.failures.extend(failed or [again])


def summarize(suite: str, results: Results, elsewhere: int, ignored: int) -> None:
    print(f"\n{COMMANDS[suite]}: {results.passed} passed, {len(results.failures)} failed")
    for command in results.failures:
        print(f"  FAILED: {command}")
    other = "slow" if suite == "quick" else "quick"
    print(f"Not run: {elsewhere} {other} tests (`{COMMANDS[other]}`) and {ignored} long ones (`make test-all`).", flush=True)
    subprocess.run([ROOT / "tests/left-out.sh"], stderr=subprocess.STDOUT, check=True)


def run_suite(suite: str, shows_times: bool) -> Results:
    table = read_table((ROOT / "tests/suites.txt").read_text())
    binaries = build()
    suites = assign([f"{binary.target}::{test}" for binary in binaries for test in binary.tests] + [DOC_TESTS], table)
    options = ["-Zunstable-options", "--report-time"] if shows_times else []
    variables = {"CARGO_MANIFEST_DIR": str(ROOT)}
    if shows_times:
        variables["RUSTC_BOOTSTRAP"] = "1"
    results = Results()
    elsewhere = 0
    for binary in binaries:
        usual = [test for test in binary.tests if test not in binary.ignored]
        chosen = [test for test in usual if suites[f"{binary.target}::{test}"] == suite]
        elsewhere += len(usual) - len(chosen)
        if chosen:
            run(results, [binary.path, *options, "--exact", *chosen], f"cargo test {binary.cargo_option()}", variables)
    if suites[DOC_TESTS] == suite:
        run(results, ["cargo", "test", "--doc"], "cargo test --doc", {})
    summarize(suite, results, elsewhere, sum(len(binary.ignored) for binary in binaries))
    return results


def main() -> None:
    parser = argparse.ArgumentParser(description="Runs one suite of tests/suites.txt.")
    parser.add_argument("suite", choices=COMMANDS)
    parser.add_argument("--times", action="store_true", help="print the time of each test")
    arguments = parser.parse_args()
    os.chdir(ROOT)
    with tempfile.NamedTemporaryFile() as left_out:
        os.environ.setdefault("PLIMSOLL_LEFT_OUT", left_out.name)
        results = run_suite(arguments.suite, arguments.times)
    sys.exit(1 if results.failures else 0)


if __name__ == "__main__":
    main()
