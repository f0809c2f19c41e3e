#!/usr/bin/env python3
"""Runs real servers in memory cgroups with the arguments that `plimsoll fix` writes, and prints who survived.

A cell gives the peak in percent of the limit, or a death: `K` if Plimsoll had foretold it, `K!` if not.
Where a load counts what its clients receive, a patched server must deliver as much as an unpatched one.
The servers take turns, so that each load meets each of them. survive.py describes the loads.
Exit code: 0 if the profiles did what docs/size.md says, or if no cgroup can be made; else 1.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import survive

Json = dict[str, Any]
UNPATCHED = "unpatched"
PROFILES = [UNPATCHED, "production", "bounded"]
LIMITS_MIB = [64, 128, 256]
LARGE_MIB = 1024
# The rule that names a server's weakest point.
WARNING_RULE = "burst-exceeds-headroom"


@dataclass(frozen=True)
class Load:
    """A load of survive.py, and the workload that meets it."""

    title: str
    name: str
    rate: int = 0
    # A warning foretells a death if it has this word.
    cause: str = ""
    has_volume: bool = False
    has_replica: bool = False
    arguments: tuple[str, ...] = ()


FRAGMENTATION = Load("delete half, refill with larger values", "refill")
SNAPSHOT = Load("snapshot, 20,000 writes/s", "bgsave", 20_000, has_volume=True)
STALL = Load("a replica stalls for 100 MB", "replica-stall", cause="replica", has_volume=True, has_replica=True)
SUBSCRIBER = Load("one slow subscriber", "slow-subscriber", cause="subscriber")
BATCH = Load("a batch for blocked workers", "blocked-workers")
STREAM = Load("one large read of a stream", "stream-read")
LOADS = [
    Load("fill, 100 to 400 B", "fill-small"),
    Load("fill, 10 to 100 KB", "fill-large"),
    Load("a queue without consumers", "queue"),
    Load("snapshot, 2,000 writes/s", "bgsave", 2_000, has_volume=True),
    SNAPSHOT,
    Load("AOF rewrite, 5,000 writes/s", "aof-rewrite", 5_000, has_volume=True, arguments=("--appendonly", "yes")),
    Load("full sync, 5,000 writes/s", "full-sync", 5_000, has_volume=True, has_replica=True),
    STALL,
    SUBSCRIBER,
    Load("50 pipelines", "pipelines", cause="pipelin"),
    BATCH,
    STREAM,
    FRAGMENTATION,
]


@dataclass(frozen=True)
class Setup:
    """The server that Plimsoll leaves, and what it says of it."""

    arguments: list[str]
    warning: str = ""
    borne_rate: int | None = None

    def foretells(self, load: Load) -> bool:
        if load.rate:
            return self.borne_rate is not None and self.borne_rate < load.rate
        return bool(load.cause) and load.cause in self.warning


@dataclass(frozen=True)
class Outcome:
    load: Load
    limit_mib: int
    profile: str
    is_killed: bool
    is_foretold: bool
    peak_mib: int
    # The jobs or events that the clients received, if the load counts them.
    delivered: int | None

    def percent(self) -> float:
        return 100 * self.peak_mib / self.limit_mib

    def cell(self) -> str:
        if self.is_killed:
            return "K" if self.is_foretold or self.profile == UNPATCHED else "K!"
        return str(round(self.percent()))


def workload(name: str, load: Load, limit_mib: int, arguments: list[str]) -> list[Json]:
    """Returns a StatefulSet of the official image, with a limit and no maxmemory, and its Service."""
    labels, memory = {"app": name}, {"memory": f"{limit_mib}Mi"}
    server: Json = {"name": "redis", "image": "redis:8.8.0", "resources": {"requests": memory, "limits": memory}}
    if arguments:
        server["args"] = arguments
    template = {"metadata": {"labels": labels}, "spec": {"containers": [server]}}
    spec: Json = {"serviceName": name, "selector": {"matchLabels": labels}, "template": template}
    if load.has_volume:
        server["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "10Gi"}}}
        spec["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": claim}]
    service = {"clusterIP": "None", "selector": labels, "ports": [{"port": 6379}]}
    return [
        {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name}, "spec": spec},
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": service},
    ]


def plimsoll(binary: Path, *words: str | Path) -> str:
    done = subprocess.run([binary, *words], capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False)
    # From 11 on, the code is the severity of the worst finding.
    if 0 < done.returncode < 11:
        sys.exit(f"plimsoll {words[0]} ended with {done.returncode}: {done.stderr.strip()}")
    return done.stdout


def set_up(binary: Path, profile: str, load: Load, limit_mib: int) -> Setup:
    # A server that never forks gets the most data, so it meets the loads that need no fork.
    own = list(load.arguments) if load.has_volume else ["--save", ""]
    if profile == UNPATCHED:
        return Setup(own)
    objects = workload("master", load, limit_mib, own)
    if load.has_replica:
        objects += workload("replica", load, limit_mib, ["--replicaof", "master-0.master", "6379"])
    policy = ["--no-config", "--profile", profile]
    with tempfile.TemporaryDirectory() as folder:
        for number, one in enumerate(objects):
            Path(folder, f"{number}.json").write_text(json.dumps(one, indent=2))
        plimsoll(binary, "fix", "--new", *policy, folder)
        master = json.loads(Path(folder, "0.json").read_text())
        findings = json.loads(plimsoll(binary, "check", "-o", "json", *policy, folder))["findings"]
        model = plimsoll(binary, "inspect", folder)
    warning = ""
    # The webhook sees no replicas in another workload, so it warns of that workload and names the master.
    for one in findings:
        if one["rule"] == WARNING_RULE and one["action"] == "warn":
            warning += " " + one["message"]
    # The master comes first.
    rate = re.search(r"(?:above about|fits even at) ([\d,]+) writes/s", " ".join(model.split()))
    arguments = master["spec"]["template"]["spec"]["containers"][0]["args"]
    return Setup(arguments, warning, int(rate[1].replace(",", "")) if rate else None)


def run(server: Path, load: Load, limit_mib: int, arguments: list[str], cgroup: Path) -> Json:
    words = [sys.executable, survive.__file__, "--json", "--server", str(server), "--cgroup", str(cgroup)]
    words += ["--limit", f"{limit_mib}Mi", "--load", load.name, "--rate", str(load.rate), "--timeout", "900"]
    done = subprocess.run([*words, "--", *arguments], capture_output=True, text=True, check=False)
    if done.returncode > 1 or not done.stdout:
        sys.exit(f"{load.title}, {limit_mib}Mi, {server}: no verdict: {done.stdout.strip()} {done.stderr.strip()}")
    result: Json = json.loads(done.stdout)
    return result


def find_servers() -> list[Path]:
    """Returns the machine's Redis, and the newest Redis and Valkey of `make servers`."""
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "plimsoll", "conda")
    found = [Path(path) for path in [shutil.which("redis-server")] if path]
    for name in ("redis", "valkey"):
        found += sorted(cache.glob(f"{name}-*/bin/{name}-server"))[-1:]
    return found


def observe(server: Path, load: Load, limit_mib: int, profile: str, setup: Setup, cgroup: Path) -> Outcome:
    result = run(server, load, limit_mib, setup.arguments, cgroup)
    is_killed = result["verdict"] == "killed"
    return Outcome(load, limit_mib, profile, is_killed, setup.foretells(load), result["peak_mib"], result.get("delivered"))


def measure(options: argparse.Namespace, servers: list[Path]) -> list[Outcome]:
    outcomes = []
    for row, load in enumerate([SNAPSHOT, STALL, SUBSCRIBER, BATCH, STREAM] if options.short else LOADS):
        limits = [128] if options.short else LIMITS_MIB + [LARGE_MIB] * load.has_volume
        for column, limit_mib in enumerate(limits):
            server = servers[(row + column) % len(servers)]
            for profile in PROFILES:
                setup = set_up(options.binary, profile, load, limit_mib)
                outcomes.append(observe(server, load, limit_mib, profile, setup, options.cgroup))
                print(f"{load.title}, {limit_mib}Mi, {profile}: {outcomes[-1].cell()} {setup.arguments}", file=sys.stderr)
    return outcomes


def print_table(outcomes: list[Outcome]) -> None:
    print("| load |", " | ".join(PROFILES), "|\n|---" + "|---" * len(PROFILES) + "|")
    for load in dict.fromkeys(one.load for one in outcomes):
        cells = [[one.cell() for one in outcomes if (one.load, one.profile) == (load, name)] for name in PROFILES]
        print(f"| {load.title} |", " | ".join(" ".join(cell) for cell in cells), "|")
    totals = []
    for name in PROFILES:
        killed = [one.is_killed for one in outcomes if one.profile == name]
        totals.append(f"**{sum(killed)} of {len(killed)}**")
    print("| **killed** |", " | ".join(totals), "|")
    print("\n| load | limit | profile | delivered |\n|---|---|---|---|")
    for one in outcomes:
        if one.delivered is not None:
            print(f"| {one.load.title} | {one.limit_mib}Mi | {one.profile} | {one.delivered} |")


def check_rates(options: argparse.Namespace, servers: list[Path]) -> list[str]:
    """Takes snapshots at half and at twice the rate that Plimsoll states. Returns the faults."""
    faults = []
    print("\n| limit | stated writes/s | at half | at twice |\n|---|---|---|---|")
    for column, limit_mib in enumerate([128] if options.short else [*LIMITS_MIB, LARGE_MIB]):
        setup = set_up(options.binary, "production", SNAPSHOT, limit_mib)
        if setup.borne_rate is None:
            faults.append(f"no rate is stated for {limit_mib}Mi")
            continue
        verdicts = []
        for rate in (setup.borne_rate // 2, setup.borne_rate * 2):
            load = Load("snapshot", SNAPSHOT.name, rate)
            verdicts.append(run(servers[column % len(servers)], load, limit_mib, setup.arguments, options.cgroup)["verdict"])
        print(f"| {limit_mib}Mi | {setup.borne_rate} |", " | ".join(verdicts), "|")
        if verdicts[0] == "killed":
            faults.append(f"a server of {limit_mib}Mi died at half the stated rate")
    return faults


def find_faults(outcomes: list[Outcome]) -> list[str]:
    faults = []
    deaths = [one for one in outcomes if one.is_killed]
    for one in deaths:
        if one.profile == "bounded":
            faults.append(f"bounded lost a server under {one.load.title} at {one.limit_mib}Mi")
    unpatched = {(one.load, one.limit_mib): one.delivered for one in outcomes if one.profile == UNPATCHED}
    for one in outcomes:
        wanted = unpatched[one.load, one.limit_mib]
        if one.delivered != wanted or wanted == 0:
            faults.append(f"{one.profile} delivered {one.delivered} of {wanted} under {one.load.title} at {one.limit_mib}Mi")
    for one in deaths:
        if one.profile == "production" and not one.is_foretold and one.load != FRAGMENTATION:
            faults.append(f"production did not foretell the death under {one.load.title} at {one.limit_mib}Mi")
    if not deaths:
        faults.append("no server died, not even an unpatched one: the cgroups limit nothing")
    return faults


def left_out(why: str) -> int:
    line = f"LEFT OUT: survival: {why}"
    print(line, file=sys.stderr)
    if file := os.environ.get("PLIMSOLL_LEFT_OUT"):
        with open(file, "a") as stream:
            print(line, file=stream)
    return 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path, help="plimsoll")
    parser.add_argument("--short", action="store_true", help="five loads at 128Mi")
    parser.add_argument("--cgroup", type=Path, help="where to make cgroups; on v2 a delegated, empty one")
    options = parser.parse_args()
    if not os.access(options.binary, os.X_OK):
        parser.error(f"{options.binary} is no program; build it with `cargo build`")
    options.binary = options.binary.resolve()
    try:
        options.cgroup = options.cgroup or survive.own_cgroup()
        survive.Cgroup(options.cgroup, survive.MIB).remove()
    except OSError as error:
        return left_out(f"no memory cgroup can be made ({error}); run it as root on Linux, or name one with --cgroup")
    if not (servers := find_servers()):
        return left_out("there is no redis-server; `make programs` installs some")
    outcomes = measure(options, servers)
    print_table(outcomes)
    faults = find_faults(outcomes) + check_rates(options, servers)
    for fault in faults:
        print(f"FAILED: {fault}", file=sys.stderr)
    return int(bool(faults))


if __name__ == "__main__":
    sys.exit(main())
