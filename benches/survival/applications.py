#!/usr/bin/env python3
"""Drives Django's cache, BullMQ and Celery against a real server with the arguments that `plimsoll fix` writes.

Each is offered twice the server's memory limit. A queue is filled, restarted cleanly, filled again, and drained as
docs/troubleshooting.md says. The cases without a purpose show that the benchmark sees the harm.
The pinned clients are installed into ~/.cache/plimsoll, which needs npm and Python's venv.
Exit code: 0 if each purpose did what docs/purposes.md says, or if the machine can't run this; else 1.
"""

from __future__ import annotations

import argparse
import contextlib
import hashlib
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

import survive
import table

SOURCES = Path(__file__).resolve().parent / "clients"
PINS = ["requirements.txt", "package.json", "package-lock.json"]
SCRIPTS = {"Django's cache": "django_cache.py", "BullMQ": "bullmq.cjs", "Celery": "celery_jobs.py"}
# A worker that finishes nothing for so long has no job left.
IDLE_SECONDS = 30


@dataclass(frozen=True)
class Case:
    application: str
    purpose: str | None
    profile: str

    def is_queue(self) -> bool:
        return self.application != "Django's cache"


CASES = [
    Case("Django's cache", None, "baseline"),
    Case("Django's cache", "cache", "baseline"),
    Case("Django's cache", "cache", "bounded"),
    Case("Celery", None, "cache"),
    Case("Celery", "queue", "cache"),
    Case("Celery", "queue", "bounded"),
    Case("BullMQ", "queue", "cache"),
    Case("BullMQ", "queue", "bounded"),
]


@dataclass
class Outcome:
    accepted: set[str]
    refused: int
    lost: int = 0


@dataclass(frozen=True)
class Client:
    """One of the scripts in clients/, with the folder that holds its packages."""

    script: Path
    packages: Path
    offered_bytes: int

    def command(self, server: survive.Server, mode: str) -> list[str]:
        variables = [f"REDIS_PORT={server.port}", f"OFFERED_BYTES={self.offered_bytes}"]
        variables.append(f"NODE_PATH={self.packages / 'node_modules'}")
        program = str(self.packages / "bin/python") if self.script.suffix == ".py" else "node"
        return ["env", *variables, program, str(self.script), mode]

    def produce(self, server: survive.Server) -> Outcome:
        output = subprocess.check_output(self.command(server, "produce"), text=True, timeout=300)
        return Outcome(read_ids(output), output.splitlines().count("refused"))

    def work(self, server: survive.Server, wanted: set[str]) -> set[str]:
        """Runs a worker until it has done these jobs, or finds no more. Returns the jobs that it did."""
        log = server.folder / "worker"
        done: set[str] = set()
        with log.open("w") as stream:
            worker = subprocess.Popen(self.command(server, "work"), stdout=stream, stderr=subprocess.STDOUT)
        try:
            last_progress = time.monotonic()
            while not wanted <= done and time.monotonic() - last_progress < IDLE_SECONDS:
                time.sleep(0.5)
                if (now_done := read_ids(log.read_text())) != done:
                    done = now_done
                    last_progress = time.monotonic()
        finally:
            worker.kill()
            worker.wait()
        return done


def read_ids(output: str) -> set[str]:
    return {line.removeprefix("ok ") for line in output.splitlines() if line.startswith("ok ")}


def install_clients() -> Path:
    digest = hashlib.sha256(b"".join((SOURCES / name).read_bytes() for name in PINS)).hexdigest()[:12]
    folder = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "plimsoll", f"applications-{digest}")
    if (folder / "installed").exists():
        return folder
    subprocess.run([sys.executable, "-m", "venv", "--clear", folder], check=True)
    for name in PINS:
        shutil.copy(SOURCES / name, folder)
    subprocess.run([folder / "bin/pip", "install", "--quiet", "--no-deps", "-r", PINS[0]], cwd=folder, check=True)
    subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit"], cwd=folder, stdout=sys.stderr, check=True)
    (folder / "installed").touch()
    return folder


def fix_arguments(binary: Path, case: Case, limit: int) -> list[str]:
    """Returns the server's arguments after `fix`. A queue has the claim and append-only file that `check` asks for."""
    load = table.Load(case.application, "", has_volume=case.is_queue())
    written = ["--appendonly", "yes"] if case.is_queue() else ["--save", ""]
    workload = table.workload("redis", load, limit // survive.MIB, written)[0]
    if case.purpose:
        workload["metadata"]["annotations"] = {"plimsoll.dev/purpose": case.purpose}
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "redis.json")
        file.write_text(json.dumps(workload, indent=2))
        table.plimsoll(binary, "fix", "--new", "--no-config", "--profile", case.profile, file)
        arguments: list[str] = json.loads(file.read_text())["spec"]["template"]["spec"]["containers"][0]["args"]
    return arguments


def drive_queue(run: survive.Run, client: Client) -> Outcome:
    server = run.start()
    before = client.produce(server)
    server.process.terminate()
    server.process.wait()
    server = run.start(folder=server.folder)
    after = client.produce(server)
    accepted = before.accepted | after.accepted
    maxmemory = server.number("maxmemory")
    server.call("CONFIG", "SET", "maxmemory", maxmemory + maxmemory // 10)
    done = client.work(server, accepted)
    server.call("CONFIG", "SET", "maxmemory", maxmemory)
    return Outcome(accepted, before.refused + after.refused, len(accepted - done))


def find_fault(case: Case, outcome: Outcome) -> str | None:
    harm = outcome.lost if case.is_queue() else outcome.refused
    if not outcome.accepted:
        return "nothing was accepted"
    if case.purpose is None:
        return None if harm else "no harm was seen without a purpose"
    if case.is_queue() and outcome.refused < 2:
        return "the queue was not full both times"
    return f"{harm} jobs were lost, or writes refused" if harm else None


def is_killed(run: survive.Run) -> bool:
    return any(started.cgroup.is_dead() for started in run.servers)


def report_kill(case: Case) -> str | None:
    """Prints the row of a killed server. Without a purpose that is the harm which the case is to show."""
    print(f"| {case.application} | {case.purpose or 'none'} | {case.profile} | | the server was killed | |", flush=True)
    return "the server was killed" if case.purpose else None


def measure(options: argparse.Namespace, server: Path, packages: Path, case: Case) -> str | None:
    """Prints the row of a case, and returns its fault."""
    arguments = fix_arguments(options.binary.resolve(), case, options.limit)
    print(case, server, arguments, file=sys.stderr)
    client = Client(SOURCES / SCRIPTS[case.application], packages, 2 * options.limit)
    with contextlib.ExitStack() as cleanup:
        run = survive.Run(str(server), arguments, options.limit, 0, 0, options.cgroup, random.Random(1), cleanup)
        try:
            outcome = drive_queue(run, client) if case.is_queue() else client.produce(run.start())
        except (OSError, subprocess.SubprocessError) as error:
            return report_kill(case) if is_killed(run) else str(error)
        if is_killed(run):
            return report_kill(case)
        peak = round(100 * max(started.peak for started in run.servers) / options.limit)
    harm = f"{outcome.lost:,} jobs lost" if case.is_queue() else f"{outcome.refused:,} writes refused"
    cells = [case.application, case.purpose or "none", case.profile, f"{len(outcome.accepted):,}", harm, f"{peak}%"]
    print("|", " | ".join(cells), "|", flush=True)
    return find_fault(case, outcome)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path, help="plimsoll")
    parser.add_argument("--limit", type=survive.quantity, default="128Mi", help="the server's memory limit (128Mi)")
    parser.add_argument("--cgroup", type=Path, help="where to make cgroups; on v2 a delegated, empty one")
    options = parser.parse_args()
    if not os.access(options.binary, os.X_OK):
        parser.error(f"{options.binary} is no program; build it with `cargo build`")
    try:
        options.cgroup = options.cgroup or survive.own_cgroup()
        survive.Cgroup(options.cgroup, survive.MIB).remove()
    except OSError as error:
        return table.left_out(f"no memory cgroup can be made for the applications ({error})")
    if not (servers := table.find_servers()) or not shutil.which("npm"):
        return table.left_out("the applications need redis-server and npm")
    packages = install_clients()
    print("| application | purpose | profile | accepted | harm | peak of the limit |\n|---|---|---|---|---|---|")
    has_failed = False
    for number, case in enumerate(CASES):
        if fault := measure(options, servers[number % len(servers)], packages, case):
            print(f"FAILED: {case}: {fault}", file=sys.stderr)
            has_failed = True
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
