"""The long suite: what CI does not run, in stages. A second call runs only the tests that have not passed."""

import os
import subprocess
import sys
import time
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from libtest import Binary, Results, build, run, run_tests
from long_record import Record, Sources, module_of
from suite_table import read_prefixes

TARGET = Path(os.environ.get("CARGO_TARGET_DIR", "target"))
PROOF = "it::node::proof::through_plimsoll_a_full_redis"
# The modules that run the image, or the binary on many inputs.
NEED_RELEASE_BUILD = ("it::node::", "it::fix", "it::cli", "it::changes")
SURVIVAL = "benches::survival"


@dataclass
class Stage:
    # The set of tests/programs/install.sh that has its Kubernetes.
    kubernetes: str = "kubernetes"
    # The Cargo profile of the binary and the image; empty for the build of the tests.
    profile: str = ""
    variables: dict[str, str] = field(default_factory=dict)


STAGES = {
    "newest": Stage("kubernetes-newest", "release", {"PLIMSOLL_TEST_ALL": "1"}),
    "node": Stage("kubernetes-newest", "release", {"PLIMSOLL_TEST_ALL": "1"}),
    "pinned": Stage(),
    "oldest": Stage("kubernetes-oldest"),
    "oracles": Stage(variables={"PROPTEST_CASES": "1000", "ORACLE_CASES": "480"}),
    "survival": Stage(),
    # It runs only if it is named.
    "dist": Stage(profile="dist"),
}


@dataclass
class Job:
    """The tests of one module in one stage. They get a process of their own, since a node lives as long as its process."""

    stage: str
    module: str
    tests: list[str] = field(default_factory=list)

    @property
    def name(self) -> str:
        return f"{self.stage} {self.module}"


def list_stages(test: str, is_long: bool, table: str) -> list[str]:
    stages = []
    if is_long or test.startswith(read_prefixes(table, "long") + read_prefixes(table, "kubernetes")):
        stages.append("node" if test.startswith("it::node::") else "newest")
    if is_long and test.startswith("it::cluster::"):
        stages.append("pinned")
    if test.startswith(("it::cluster::", PROOF)):
        stages.append("oldest")
    if test.startswith("lib::shell::"):
        stages.append("oracles")
    if test.startswith(("it::node::hostile::", PROOF)):
        stages.append("dist")
    return stages


def plan(binaries: list[Binary], table: str, wanted: list[str]) -> list[Job]:
    """Returns the jobs of the stages and the prefixes of tests in `wanted`."""
    stages = [word for word in wanted if word in STAGES] or [stage for stage in STAGES if stage != "dist"]
    prefixes = [word for word in wanted if word not in STAGES]
    tests = {SURVIVAL: ["survival"]}
    for binary in binaries:
        for test in binary.tests:
            if binary.can_run(test) or binary.is_long(test):
                name = f"{binary.target}::{test}"
                tests[name] = list_stages(name, binary.is_long(test), table)
    jobs: dict[str, Job] = {}
    unused = set(prefixes)
    for stage in stages:
        for test, its_stages in tests.items():
            matching = [prefix for prefix in prefixes if test.startswith((prefix, f"it::{prefix}"))]
            if stage in its_stages and (matching or not prefixes):
                unused.difference_update(matching)
                job = Job(stage, module_of(test))
                jobs.setdefault(job.name, job).tests.append(test)
    if unused:
        sys.exit(f"{min(unused)} names no long test; name a module of `tests/suite.py list`, or one of {', '.join(STAGES)}")
    return list(jobs.values())


@cache
def install(kubernetes: str) -> str:
    """Returns the folder of the programs, whose name has their version; empty if this machine can't install them."""
    variables = os.environ | {"KUBEBUILDER_ASSETS": ""}
    return subprocess.check_output(["tests/programs/install.sh", kubernetes], env=variables, text=True).strip()


@cache
def build_image(profile: str) -> dict[str, str]:
    """Returns the variables that name the binary and the image to the tests."""
    if sys.platform != "linux":
        return {}
    binary = subprocess.check_output(["deploy/dist/static.sh"], env=os.environ | {"PROFILE": profile}, text=True).strip()
    image = TARGET.resolve() / f"plimsoll-{profile}-image.tar"
    subprocess.run(["deploy/dist/image.py", binary, image], check=True)
    return {"PLIMSOLL_TEST_BINARY": os.path.abspath(binary), "PLIMSOLL_TEST_IMAGE": str(image)}


def lacks_program(since: int = 0) -> bool:
    """Returns true if anything was left out, after this offset in their list, that an installation would let run."""
    allowed = Path("tests/may-be-left-out.txt").read_text().splitlines()
    for line in Path(os.environ["PLIMSOLL_LEFT_OUT"]).read_bytes()[since:].decode().splitlines():
        reason = line.rpartition(": ")[2]
        if reason not in allowed and not reason.startswith("on Kubernetes 1."):
            return True
    return False


def list_tests_without_input() -> dict[str, str]:
    """Returns the tests that said they lack an input, each with the reason. One that ran with a stand-in is not among them."""
    tests = {}
    for line in Path(os.environ["PLIMSOLL_LEFT_OUT"]).read_text().splitlines():
        test, _, reason = line.removeprefix("LEFT OUT: ").partition(": ")
        if not reason.startswith(("on Kubernetes 1.", "PLIMSOLL_RELEASED_IMAGE")):
            tests[test] = reason
    return tests


def run_job(job: Job, binaries: list[Binary], table: str, sources: Sources, record: Record) -> Results:
    stage = STAGES[job.stage]
    uses_kubernetes = any(test.startswith(read_prefixes(table, "kubernetes")) for test in job.tests)
    kubernetes = install(stage.kubernetes) if uses_kubernetes else ""
    entry = record.open(job.name, sources.digest([job.module], kubernetes))
    tests = [test for test in job.tests if test not in entry["passed"]]
    print(f"== {job.name}: {len(tests)} of {len(job.tests)} tests to run", flush=True)
    if not tests:
        return Results()
    variables = dict(stage.variables)
    if kubernetes:
        variables["KUBEBUILDER_ASSETS"] = kubernetes
    if stage.profile and job.module.startswith(NEED_RELEASE_BUILD):
        variables |= build_image(stage.profile)
    if job.module.startswith("it::node::"):
        # These tests keep the processors busy.
        variables["RUST_TEST_THREADS"] = str(os.cpu_count())
    started = time.monotonic() - entry["seconds"]
    left_out = os.path.getsize(os.environ["PLIMSOLL_LEFT_OUT"])

    def record_pass(test: str) -> None:
        if not lacks_program(left_out) and test.partition("::")[2] not in list_tests_without_input():
            entry["passed"].append(test)
            entry["seconds"] = time.monotonic() - started
            record.save()

    if job.module == SURVIVAL:
        command = ["benches/survival/table.py", "--short", str(TARGET / "debug/plimsoll")]
        results = run(command, " ".join(command), variables)
        if not results.failures:
            results.passed = 1
            record_pass(SURVIVAL)
    else:
        binary = next(binary for binary in binaries if job.module.startswith(f"{binary.target}::"))
        names = [test.partition("::")[2] for test in tests]
        results = run_tests(binary, names, variables, lambda test: record_pass(f"{binary.target}::{test}"))
        results.passed = max(0, results.passed - len(set(names) & list_tests_without_input().keys()))
    entry["failed"] = bool(results.failures)
    record.save()
    return results


def run_long_suite(table: str, wanted: list[str]) -> Results:
    sources = Sources()
    record = Record(TARGET / "long-suite.json")
    results = Results()
    # Some tests embed a document, so without this entry a changed page would cost a build.
    call = record.open(" ".join(["call", *wanted]), sources.digest(list(sources.hashes), ""))
    if call["passed"]:
        record.print_times(call["passed"])
        print(f"These tests have passed on this code. Delete {record.path} to repeat them.")
        return results
    binaries = build()
    jobs = plan(binaries, table, wanted)
    for job in sorted(jobs, key=lambda job: not record.has_failed(job.name)):
        ran = run_job(job, binaries, table, sources, record)
        ran.failures = [f"{failure}  # in the stage {job.stage}" for failure in ran.failures]
        results.add(ran)
    without_input = list_tests_without_input()
    if not results.failures and not lacks_program() and not without_input:
        call["passed"] = [job.name for job in jobs]
        record.save()
    record.print_times([job.name for job in jobs])
    for test, reason in sorted(without_input.items()):
        print(f"LEFT OUT, and no pass: {test}: {reason}")
    return results
