#!/usr/bin/env python3
"""Turns each boolean value of the known charts, and reports where Plimsoll loses a fact: sweep.py PLIMSOLL CHARTS [RENDERINGS]

CHARTS holds the unpacked charts of docs/reference/helm-values.md, in folders named as in SETUPS. RENDERINGS keeps Helm's output
for the next run. Needs helm and PyYAML. Exits with 1 for a loss that KNOWN does not explain, and for an entry that explains none.
"""
import hashlib
import json
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from fnmatch import fnmatch
from pathlib import Path
from typing import Any

import yaml  # type: ignore[import-untyped]

Object = dict[str, Any]


@dataclass(frozen=True)
class Setup:
    """A chart in one architecture. Its values set a maxmemory if it has a key for one, since users are advised to."""

    chart: str
    architecture: str
    values: str
    # The beginning of the keys that are turned, in a chart of which Redis is only a part.
    keys: str = ""


LINE = "=maxmemory 100mb"
OPTION = "={--maxmemory,100mb}"
BITNAMI = f"master.configuration{LINE},primary.configuration{LINE},replica.configuration{LINE}"
SETUPS = [
    Setup("bitnami-redis-23.1.1", "replication", BITNAMI),
    Setup("bitnami-redis-23.1.1", "sentinel", f"{BITNAMI},sentinel.enabled=true"),
    Setup("bitnami-redis-17.9.4", "sentinel", f"{BITNAMI},sentinel.enabled=true"),
    Setup("bitnami-valkey-4.0.2", "replication", BITNAMI),
    Setup("bitnami-valkey-4.0.2", "sentinel", f"{BITNAMI},sentinel.enabled=true"),
    Setup("bitnami-keydb-0.5.23", "replication", f"commonConfiguration{LINE}"),
    Setup("bitnami-redis-cluster-13.0.5", "cluster", f"redis.configmap{LINE}"),
    Setup("bitnami-valkey-cluster-3.0.24", "cluster", f"valkey.configmap{LINE}"),
    Setup("redis-ha-4.39.0", "sentinel", "redis.config.maxmemory=100mb"),
    Setup("cloudpirates-redis-0.34.18", "standalone", f"extraConfig{LINE}"),
    Setup("cloudpirates-redis-0.34.18", "sentinel", f"extraConfig{LINE},architecture=replication,sentinel.enabled=true"),
    Setup("cloudpirates-redis-0.34.18", "cluster", f"extraConfig{LINE},architecture=cluster,replicaCount=6"),
    Setup("cloudpirates-valkey-0.25.5", "standalone", "config.maxMemory=100mb"),
    Setup("cloudpirates-valkey-0.25.5", "replication", "config.maxMemory=100mb,architecture=replication"),
    Setup("groundhog2k-redis-2.4.4", "standalone", f"redisConfig{LINE}"),
    Setup("groundhog2k-valkey-2.3.3", "standalone", f"valkeyConfig{LINE}"),
    Setup("valkey-helm-0.11.0", "standalone", f"valkeyConfig{LINE}"),
    Setup("valkey-helm-0.11.0", "replication", f"valkeyConfig{LINE},replica.enabled=true,replica.persistence.size=1Gi"),
    Setup("pascaliske-redis-2.1.0", "standalone", f"extraArgs{OPTION}"),
    Setup("enapter-keydb-0.48.0", "replication", "configExtraArgs[0].maxmemory=100mb"),
    Setup("argo-cd-10.1.1", "standalone", f"redis.extraArgs{OPTION}", "redis."),
    Setup("harbor-1.4.0-dev", "standalone", "redis.type=internal", "redis."),
    Setup("apache-airflow-1.15.1", "standalone", "postgresql.enabled=false", "redis."),
    Setup("falcosidekick-0.14.0", "standalone", "webui.enabled=true", "webui.redis."),
    Setup("sourcegraph-5.11.0", "standalone", "redisCache.enabled=true", "redis"),
]

# Patterns of `CHART ARCHITECTURE KEY=VALUE`, each with the reason why a fact is unknown there.
KNOWN = {
    "bitnami-* diagnosticMode.enabled=true": "the containers only sleep",
    "bitnami-*-cluster-* cluster.externalAccess.enabled=true": "no StatefulSet is rendered until the addresses are given",
    "bitnami-redis-23* sentinel.externalAccess.enabled=true": "no master is monitored until the addresses are given",
    "pascaliske-* controller.enabled=false": "no workload is rendered",
    "argo-cd-* redis.enabled=false": "no Redis is rendered",
    "valkey-helm-* extraSecretValkeyConfigs=true": "a part of the configuration is in a Secret",
    "enapter-keydb-* as-is": "the start script is in a Secret",
    "enapter-keydb-* scripts.enabled=true": "the sidecar's script is in a Secret",
    "apache-airflow-* as-is": "the image is not a known one, so its working directory is unknown",
    "sourcegraph-* as-is": "the image is not a known one",
}

WORKLOADS = ("StatefulSet", "Deployment", "DaemonSet")


def list_turns(values: Object, prefix: str = "") -> Iterator[str]:
    """Yields `KEY=VALUE` for each boolean, with the opposite of its default."""
    for key, value in values.items():
        name = prefix + str(key).replace(".", "\\.")
        if isinstance(value, bool):
            yield f"{name}={str(not value).lower()}"
        elif isinstance(value, dict):
            yield from list_turns(value, f"{name}.")


def render(chart: Path, values: str, renderings: Path) -> list[Object]:
    """Returns the objects of a release; none if the chart refuses the values."""
    kept = renderings / hashlib.sha256(f"{chart.name} {values}".encode()).hexdigest()
    if not kept.exists():
        command = ["helm", "template", "r", str(chart), "--skip-tests", "--kube-version", "1.34.0", "--set", values]
        output = subprocess.run(command, capture_output=True, check=False).stdout
        objects = [found for found in yaml.load_all(output, yaml.CSafeLoader) if found]
        read = [found for found in objects if found.get("kind") in (*WORKLOADS, "ConfigMap", "Service")]
        kept.write_text(json.dumps(read, default=str))
    found: list[Object] = json.loads(kept.read_text())
    return found


def describe_start(objects: list[Object]) -> str:
    """Returns the parts of a release that decide how its servers start."""
    pods = [found["spec"]["template"]["spec"] for found in objects if found["kind"] in WORKLOADS]
    return json.dumps([pods, [found.get("data") for found in objects if found["kind"] == "ConfigMap"]])


def read_unknown(plimsoll: str, releases: list[list[Object]]) -> list[dict[str, str] | None]:
    """Returns the unknown facts of each release with their causes, or None if it has no Redis. One run reads all."""
    stream = []
    for number, objects in enumerate(releases):
        stream += [{**found, "metadata": {**found["metadata"], "namespace": f"n{number}"}} for found in objects]
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": stream})
    command = [plimsoll, "inspect", "--no-config", "-o", "json", "-"]
    output = subprocess.run(command, input=text, stdout=subprocess.PIPE, text=True, check=True).stdout
    unknown: dict[str, dict[str, str]] = {}
    for workload in json.loads(output)["workloads"]:
        facts = unknown.setdefault(workload["namespace"], {})
        facts.update({fact["fact"]: fact["needs"] for fact in workload["unknown"]})
    return [unknown.get(f"n{number}") for number in range(len(releases))]


def sweep(plimsoll: str, setup: Setup, charts: Path, renderings: Path) -> Iterator[tuple[str, str]]:
    """Yields each case that loses facts, with these and their cause. `as-is` is the setup itself."""
    chart = charts / setup.chart
    turns = [turn for turn in list_turns(yaml.safe_load((chart / "values.yaml").read_text())) if turn.startswith(setup.keys)]
    releases = {"as-is": render(chart, setup.values, renderings)}
    seen = {describe_start(releases["as-is"])}
    refused = 0
    for turn in turns:
        objects = render(chart, f"{setup.values},{turn}", renderings)
        refused += not objects
        if objects and describe_start(objects) not in seen:
            seen.add(describe_start(objects))
            releases[turn] = objects
    print(f"{setup.chart} {setup.architecture}: {len(turns)} values, {refused} refused, {len(releases) - 1} read", flush=True)
    unknown = dict(zip(releases, read_unknown(plimsoll, list(releases.values())), strict=True))
    for turn, facts in unknown.items():
        case = f"{setup.chart} {setup.architecture} {turn}"
        if facts is None:
            yield case, "no Redis is found"
            continue
        before = {} if turn == "as-is" else unknown["as-is"] or {}
        lost = [fact for fact in facts if fact not in before]
        if lost:
            yield case, f"{', '.join(lost)}: needs {facts[lost[0]]}"


def main(plimsoll: str, charts: Path, renderings: Path) -> int:
    absent = sorted({setup.chart for setup in SETUPS if not (charts / setup.chart).is_dir()})
    if absent:
        print(f"sweep.py: {charts} lacks these charts: {', '.join(absent)}", file=sys.stderr)
        return 2
    renderings.mkdir(parents=True, exist_ok=True)
    unused = set(KNOWN)
    failures = 0
    for setup in SETUPS:
        for case, loss in sweep(plimsoll, setup, charts, renderings):
            patterns = {pattern for pattern in KNOWN if fnmatch(case, pattern)}
            unused -= patterns
            failures += not patterns
            print(f"  {'known' if patterns else 'LOST'}: {case}: {loss}", flush=True)
    for pattern in sorted(unused):
        print(f"UNUSED: remove `{pattern}` from KNOWN")
    return 1 if failures or unused else 0


if __name__ == "__main__":
    if len(sys.argv) not in (3, 4):
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as scratch:
        sys.exit(main(sys.argv[1], Path(sys.argv[2]), Path(sys.argv[3] if len(sys.argv) == 4 else scratch)))
