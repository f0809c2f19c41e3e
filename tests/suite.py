#!/usr/bin/env python3
"""Runs one suite of tests/suites.txt, and ends with one summary.

    tests/suite.py quick|slow
    tests/suite.py long [STAGE|MODULE...]
    tests/suite.py list                      print each test with its suite and its stages

`make test`, `make test-slow` and `make test-all` install the programs first. It runs on Python 3.9, which macOS has.
"""

import argparse
import os
import subprocess
import sys
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from libtest import ROOT, Binary, Results, build, run, run_tests
from long_suite import list_stages, run_long_suite
from suite_table import assign, read_groups, read_table

COMMANDS = {"quick": "make test", "slow": "make test-slow", "long": "make test-all"}
# Rustdoc compiles its tests when it runs them, so they are one entry.
DOC_TESTS = "doc::"


def run_binary(binary: Binary, tests: list[str], table: str) -> Results:
    """Runs the `first` groups one after the other, and likewise the `serial` ones, beside the other tests."""
    with ThreadPoolExecutor(max_workers=1) as first, ThreadPoolExecutor(max_workers=1) as serial:
        pending = []
        for mark, queue, threads in [("first", first, "2"), ("serial", serial, "1")]:
            for prefixes in read_groups(table, mark):
                group = [test for test in tests if f"{binary.target}::{test}".startswith(prefixes)]
                tests = [test for test in tests if test not in group]
                pending.append(queue.submit(run_tests, binary, group, {"RUST_TEST_THREADS": threads}))
        results = run_tests(binary, tests, {})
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
    if not_run:
        print(f"Not run: {'; '.join(f'{count} {why}' for why, count in not_run.most_common())}.")
    sys.stdout.flush()
    subprocess.run([ROOT / "tests/left-out.sh"], stderr=subprocess.STDOUT, check=True)


def assign_suites(binaries: list[Binary], table: str) -> dict[str, str]:
    names = [f"{binary.target}::{test}" for binary in binaries for test in binary.tests]
    return assign([*names, DOC_TESTS], read_table(table))


def print_listing(table: str) -> None:
    binaries = build()
    suites = assign_suites(binaries, table)
    for binary in binaries:
        for test in binary.tests:
            name = f"{binary.target}::{test}"
            is_long = binary.is_long(test)
            print(name, "long" if is_long else suites[name], *list_stages(name, is_long, table))


def run_suite(suite: str, table: str) -> Results:
    binaries = build()
    suites = assign_suites(binaries, table)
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
        results.add(run_binary(binary, chosen, table))
    if suites[DOC_TESTS] == suite:
        results.add(run(["cargo", "test", "--doc"], "cargo test --doc", {}))
    print_times(results.seconds)
    summarize(suite, results, not_run)
    return results


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("suite", choices=[*COMMANDS, "list"])
    parser.add_argument("only", nargs="*", default=[], help="stages or modules of the long suite")
    arguments = parser.parse_args()
    if arguments.only and arguments.suite != "long":
        parser.error("only the long suite takes stages or modules")
    os.chdir(ROOT)
    table = (ROOT / "tests/suites.txt").read_text()
    if arguments.suite == "list":
        print_listing(table)
        return
    with tempfile.NamedTemporaryFile() as left_out:
        os.environ.setdefault("PLIMSOLL_LEFT_OUT", left_out.name)
        if arguments.suite == "long":
            results = run_long_suite(table, arguments.only)
            summarize("long", results, Counter())
        else:
            results = run_suite(arguments.suite, table)
    sys.exit(1 if results.failures else 0)


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        sys.exit("interrupted")
    except subprocess.CalledProcessError as error:
        sys.exit(f"FAILED: {error}")
