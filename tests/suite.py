#!/usr/bin/env python3
"""Runs one suite of tests/suites.txt, and ends with one summary.

    tests/suite.py quick|slow

`make test` and `make test-slow` install the programs first. It runs on Python 3.9, which macOS has.
"""

import argparse
import json
import os
import re
import subprocess
import sys
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
COMMANDS = {"quick": "make test", "slow": "make test-slow"}
# Rustdoc compiles its tests when it runs them, so they are one entry.
DOC_TESTS = "doc::"
# Libtest prints the time of a test only with these.
TIMING_OPTIONS = ["-Zunstable-options", "--report-time"]
VARIABLES = {"CARGO_MANIFEST_DIR": str(ROOT), "RUSTC_BOOTSTRAP": "1"}


@dataclass
class Binary:
    """The tests of one target of Cargo."""

    target: str
    path: str
    tests: list[str]
    # The reason of each ignored test.
    ignored: dict[str, str]

    def cargo_option(self) -> str:
        return "--lib" if self.target == "lib" else f"--test {self.target}"

    def can_run(self, test: str) -> bool:
        """Returns true unless the test is long, or is marked `needs PATH` and that path is absent."""
        reason = self.ignored.get(test)
        return reason is None or (reason.startswith("needs ") and (ROOT / reason.removeprefix("needs ")).exists())


@dataclass
class Results:
    passed: int = 0
    # The command that repeats each failure.
    failures: list[str] = field(default_factory=list)
    seconds: dict[str, float] = field(default_factory=dict)

    def add(self, other: "Results") -> None:
        self.passed += other.passed
        self.failures.extend(other.failures)
        self.seconds.update(other.seconds)


def read_table(text: str) -> dict[str, str]:
    """Returns the suite of each prefix."""
    table: dict[str, str] = {}
    for number, line in enumerate(text.splitlines(), 1):
        words = line.partition("#")[0].split()
        if not words or words[0] == "serial":
            continue
        if words[0] not in COMMANDS:
            sys.exit(f"tests/suites.txt:{number}: begin the line with `quick`, `slow` or `serial`")
        for prefix in words[1:]:
            if prefix in table:
                sys.exit(f"tests/suites.txt:{number}: {prefix} is listed twice")
            table[prefix] = words[0]
    return table


def read_serial_groups(text: str) -> list[tuple[str, ...]]:
    """Returns the prefixes of each line that begins with `serial`."""
    return [tuple(line.split()[1:]) for line in text.splitlines() if line.startswith("serial ")]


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


def list_tests(path: str, *options: str) -> list[str]:
    listing = subprocess.check_output([path, "--list", *options], text=True)
    return re.findall(r"^(.+): test$", listing, re.MULTILINE)


def read_ignored(path: str) -> dict[str, str]:
    tests = list_tests(path, "--ignored")
    if not tests:
        return {}
    # A listing has no reasons. A run of these tests skips each, and says why.
    printed = subprocess.check_output([path, "--exact", *tests], text=True)
    return dict(re.findall(r"^test (\S+) \.\.\. ignored,? ?(.*)$", printed, re.MULTILINE))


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
            binaries.append(Binary(target, path, list_tests(path), read_ignored(path)))
    return sorted(binaries, key=lambda binary: (binary.target != "lib", binary.target))


def run(command: list[str], again: str, variables: dict[str, str]) -> Results:
    """Runs tests, shows their output, and counts them. `again` is the command that runs them by hand."""
    results = Results()
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, errors="replace", env=os.environ | variables) as process:
        for line in process.stdout or []:
            print(line, end="", flush=True)
            if timed := re.match(r"test (\S+) .*<([\d.]+)s>$", line):
                results.seconds[timed[1]] = float(timed[2])
            if failure := re.match(r"test (\S+) .*\.\.\. FAILED", line):
                results.failures.append(f"{again} {failure[1]}")
            elif result := re.match(r"test result: \w+\. (\d+) passed", line):
                results.passed = int(result[1])
    if process.returncode == 0:
        results.failures.clear()
    elif not results.failures:
        results.failures.append(again)
    return results


def run_tests(binary: Binary, tests: list[str], *options: str) -> Results:
    if not tests:
        return Results()
    command = [binary.path, *TIMING_OPTIONS, *options, "--include-ignored", "--exact", *tests]
    again = f"cargo test {binary.cargo_option()} -- --include-ignored --exact"
    return run(command, again, VARIABLES)


def run_binary(binary: Binary, tests: list[str], serial_groups: list[tuple[str, ...]]) -> Results:
    """Runs the serial groups one after the other, beside the other tests."""
    with ThreadPoolExecutor(max_workers=1) as beside:
        pending = []
        for prefixes in serial_groups:
            group = [test for test in tests if f"{binary.target}::{test}".startswith(prefixes)]
            tests = [test for test in tests if test not in group]
            pending.append(beside.submit(run_tests, binary, group, "--test-threads=1"))
        results = run_tests(binary, tests)
        for future in pending:
            results.add(future.result())
    return results


def print_times(seconds: dict[str, float]) -> None:
    modules: Counter = Counter()
    for test, time in seconds.items():
        modules[test.partition("::")[0]] += time
    print("\nSeconds by module, summed over tests that run side by side:")
    print("  " + ", ".join(f"{module} {time:.0f}" for module, time in modules.most_common()))
    print("The slowest tests:")
    for test, time in Counter(seconds).most_common(20):
        print(f"  {time:6.1f} s  {test}")


def summarize(suite: str, results: Results, not_run: Counter) -> None:
    print(f"\n{COMMANDS[suite]}: {results.passed} passed, {len(results.failures)} failed")
    for command in results.failures:
        print(f"  FAILED: {command}")
    print(f"Not run: {'; '.join(f'{count} {why}' for why, count in not_run.most_common())}.", flush=True)
    subprocess.run([ROOT / "tests/left-out.sh"], stderr=subprocess.STDOUT, check=True)


def run_suite(suite: str) -> Results:
    text = (ROOT / "tests/suites.txt").read_text()
    binaries = build()
    names = [f"{binary.target}::{test}" for binary in binaries for test in binary.tests]
    suites = assign([*names, DOC_TESTS], read_table(text))
    results = Results()
    not_run: Counter = Counter()
    for binary in binaries:
        chosen = []
        for test in binary.tests:
            its_suite = suites[f"{binary.target}::{test}"]
            if not binary.can_run(test):
                needs_input = binary.ignored[test].startswith("needs ")
                not_run["tests of other projects' files" if needs_input else "long tests (`make test-all`)"] += 1
            elif its_suite == suite:
                chosen.append(test)
            else:
                not_run[f"{its_suite} tests (`{COMMANDS[its_suite]}`)"] += 1
        results.add(run_binary(binary, chosen, read_serial_groups(text)))
    if suites[DOC_TESTS] == suite:
        results.add(run(["cargo", "test", "--doc"], "cargo test --doc", {}))
    print_times(results.seconds)
    summarize(suite, results, not_run)
    return results


def main() -> None:
    parser = argparse.ArgumentParser(description="Runs one suite of tests/suites.txt.")
    parser.add_argument("suite", choices=COMMANDS)
    arguments = parser.parse_args()
    os.chdir(ROOT)
    with tempfile.NamedTemporaryFile() as left_out:
        os.environ.setdefault("PLIMSOLL_LEFT_OUT", left_out.name)
        results = run_suite(arguments.suite)
    sys.exit(1 if results.failures else 0)


if __name__ == "__main__":
    main()
