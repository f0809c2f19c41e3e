"""Builds the test binaries, and runs their tests by name."""

import json
import os
import re
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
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

    def is_long(self, test: str) -> bool:
        return test in self.ignored and not self.ignored[test].startswith("needs ")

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


def run(command: list[str], again: str, variables: dict[str, str], on_pass: Callable[[str], None] = lambda _: None) -> Results:
    """Runs tests, shows their output, and counts them. `again` is the command that runs them by hand."""
    results = Results()
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, errors="replace", env=os.environ | variables) as process:
        for line in process.stdout or []:
            print(line, end="", flush=True)
            if timed := re.match(r"test (\S+) .*<([\d.]+)s>$", line):
                results.seconds[timed[1]] = float(timed[2])
            if passed := re.match(r"test (\S+) .*\.\.\. ok", line):
                on_pass(passed[1])
            elif failure := re.match(r"test (\S+) .*\.\.\. FAILED", line):
                results.failures.append(f"{again} {failure[1]}")
            elif result := re.match(r"test result: \w+\. (\d+) passed", line):
                results.passed = int(result[1])
    if process.returncode == 0:
        results.failures.clear()
    elif not results.failures:
        results.failures.append(again)
    return results


def run_tests(binary: Binary, tests: list[str], variables: dict[str, str], on_pass: Callable[[str], None] = lambda _: None) -> Results:
    if not tests:
        return Results()
    command = [binary.path, *TIMING_OPTIONS, "--include-ignored", "--exact", *tests]
    again = f"cargo test {binary.cargo_option()} -- --include-ignored --exact"
    return run(command, again, VARIABLES | variables, on_pass)
