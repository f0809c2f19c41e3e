#!/usr/bin/env python3
"""Follows the printed advice on the real charts, and proves it: advice.py PLIMSOLL CHARTS [FOLDER...]

CHARTS holds the unpacked charts, in the folders that advice.yaml names; FOLDER selects some. For each piece of advice the chart
is rendered again: the finding must go, no other may come, and nothing else may be lost. Each key of
docs/reference/helm-values.md needs such a proof, or a reason in advice.yaml. Needs helm and PyYAML. Exits with 1 otherwise.
"""
import copy
import json
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml  # type: ignore[import-untyped]

Object = dict[str, Any]
# The place of a value in the rendering, and the value or one of its lines.
Part = tuple[str, str]

HERE = Path(__file__).resolve().parent
PLAN = yaml.safe_load((HERE / "advice.yaml").read_text())
PAGE = (HERE.parents[1] / "docs/reference/helm-values.md").read_text()
KEY = r"[a-z][\w.-]*\w"
PHRASES = "|".join(map(re.escape, PLAN["phrases"]))
CLAUSE = re.compile(
    rf"move `(?P<source>{KEY})` to (?P<target>{KEY})"
    rf"|keep the preset's `(?P<kept>[^`]+)` in (?P<kept_in>{KEY})"
    rf"|a preferred `podAntiAffinity` by `(?P<topology>[^`]+)` in (?P<affinity>{KEY})"
    rf"|`(?P<added>[^`]+)` in (?P<added_to>{KEY})(?: \(keep (?P<lines>[^)]+) there\))?"
    rf"|(?!set )(?P<key>{KEY})(?: and (?P<second>{KEY}))?(?: \([^)]+\))? to (?P<value>{PHRASES}|`[^`]+`|[^ ,:]+)"
)


def find(values: Object, key: str) -> Any:
    found: Any = values
    for name in key.split("."):
        found = found.get(name) if isinstance(found, dict) else None
    return found


def put(values: Object, key: str, value: Any) -> None:
    """Sets a dotted key. Maps are merged, as Helm does."""
    *above, last = key.split(".")
    for name in above:
        values = values.setdefault(name, {})
    if isinstance(value, dict) and value:
        for name, inner in value.items():
            put(values, f"{last}.{name}", inner)
    else:
        values[last] = value


def add(values: Object, key: str, text: str, kept_lines: list[str]) -> None:
    """Adds a line, items or fields to what the user has under a key. A line replaces the one for its directive."""
    old = find(values, key)
    if text.startswith("{"):
        put(values, key, yaml.safe_load(text))
    elif text.startswith("["):
        put(values, key, (old or []) + yaml.safe_load(text))
    else:
        lines = [line for line in (old or "").splitlines() if line.split()[:1] != text.split()[:1]]
        put(values, key, "\n".join([line for line in kept_lines if line not in lines] + lines + [text]))


def follow(advice: str, old: Object) -> tuple[Object, list[str]]:
    """Returns the values after one way of the advice, and the keys that it names."""
    values, keys = copy.deepcopy(old), []
    for words, meant in PLAN["rewordings"].items():
        advice = advice.replace(words, meant)
    for clause in CLAUSE.finditer(advice):
        if clause["source"]:
            put(values, clause["target"], find(values, clause["source"]))
            put(values, clause["source"], {})
        elif clause["kept"]:
            put(values, clause["kept_in"], yaml.safe_load(clause["kept"]))
        elif clause["affinity"]:
            term = {"topologyKey": clause["topology"], "labelSelector": {}}
            terms = [{"weight": 100, "podAffinityTerm": term}]
            put(values, clause["affinity"], {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": terms}})
        elif clause["added"]:
            add(values, clause["added_to"], clause["added"], re.findall("`([^`]+)`", clause["lines"] or ""))
        else:
            value = PLAN["phrases"].get(clause["value"]) or yaml.safe_load(clause["value"].strip("`"))
            for key in filter(None, [clause["key"], clause["second"]]):
                put(values, key, value)
        keys += filter(None, [clause[name] for name in ["target", "affinity", "added_to", "key", "second"]])
    return values, keys


def split_parts(place: str, value: Any) -> Iterator[Part]:
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from split_parts(f"{place}/{key}", inner)
    elif isinstance(value, list):
        for item in value:
            yield from split_parts(f"{place}/{item.get('name', '-') if isinstance(item, dict) else '-'}", item)
    elif value is not None:
        for line in str(value).splitlines():
            if line.strip() and not line.strip().startswith("#"):
                yield place, line.strip()


@dataclass
class Release:
    findings: dict[tuple[str, str, str], Object]
    parts: set[Part]


def run(command: list[str], stdin: str = "") -> str:
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, check=False)
    if not done.stdout:
        raise RuntimeError(done.stderr.strip())
    return done.stdout


def render(plimsoll: str, chart: Path, values: Object, needs_values: bool) -> Release:
    with tempfile.NamedTemporaryFile("w", suffix=".yaml") as file:
        yaml.safe_dump(values, file)
        text = run(["helm", "template", "t", str(chart), "--skip-tests", "-f", file.name])
        source = [str(chart), "--release-name", "t", "--values", file.name] if needs_values else ["-"]
        options = ["--no-config", "--profile", "production", "--ruleset", "0.3", "-o", "json"]
        report = json.loads(run([plimsoll, "check", *source, *options], text))
    parts: set[Part] = set()
    for found in filter(None, yaml.load_all(text, getattr(yaml, "CSafeLoader", yaml.SafeLoader))):
        parts.update(split_parts(f"{found.get('kind')}/{found.get('metadata', {}).get('name')}", found))
    return Release({(it["rule"], it["workload"]["name"], it["subject"]): it for it in report["findings"]}, parts)


def list_losses(before: Release, after: Release, rule: str, advice: str) -> list[str]:
    """Lists what the rendering no longer has, apart from the values that the advice names."""
    words = set(re.findall(r"[\w./-]+", advice))
    allowed = re.compile("|".join(PLAN["losses"]["any"] + PLAN["losses"].get(rule, [])))
    losses = []
    for place, line in sorted(before.parts - after.parts):
        new = [other for at, other in after.parts - before.parts if at == place]
        has_grown = any(set(re.findall(r"\w+", line)) <= set(re.findall(r"\w+", other)) for other in new)
        # A field or a directive has the advised value in place of its old one.
        is_changed = any(
            other in words or (other.split()[0] == line.split()[0] and other.split()[0].lstrip("-") in advice.lower()) for other in new
        )
        if not has_grown and not is_changed and not allowed.search(f"{place}: {line}"):
            losses.append(f"loses {place}: {line}")
    return losses


def list_faults(before: Release, after: Release, finding: tuple[str, str, str], advice: str) -> list[str]:
    rule = finding[0]
    if rule == "no-failover":
        # Another architecture has other workloads, with findings of their own. The advice says so.
        return ["the finding stays" for other in after.findings if other[0] == rule]
    faults = ["the finding stays"] if finding in after.findings and not advice.startswith("first ") else []
    for other in after.findings.keys() - before.findings.keys():
        if other[0] not in PLAN["next findings"].get("move" if advice.startswith("first move") else rule, []):
            faults.append(f"brings {other[0]} on {other[1]}: {after.findings[other]['message']}")
    return faults + list_losses(before, after, "move" if advice.startswith("first move") else rule, advice)


def prove(plimsoll: str, chart: Path, excused: set[str], tried: set[tuple[str, ...]]) -> tuple[set[str], list[str]]:
    """Returns the keys that were proved for a chart, and the faults of its advice."""
    proved: set[str] = set()
    faults: list[str] = []
    for release in PLAN["releases"][chart.name]:
        values: Object = {}
        for key, value in release.items():
            put(values, key, copy.deepcopy(value))
        # Only a chart that `check` renders shows it the values and the subcharts.
        needs_values, only = values.pop("rendered by check", False), values.pop("only", None)
        before = render(plimsoll, chart, values, needs_values)
        for identity, finding in before.findings.items():
            text, is_advice, _ = (finding["fix"] or {}).get("description", "").partition(" (Helm values of ")
            if not is_advice or "; see " in text or (only and identity[0] not in only):
                continue
            for advice in re.split(", or (?=set )", text):
                new_values, keys = follow(advice, values)
                # Each key is tried once in a chart, and each wording once in all.
                marks: set[tuple[str, ...]] = {(chart.name, key) for key in keys}
                marks.add((identity[0], re.sub(r"(master|primary|replica|slave)\.|\d+", "", advice)))
                # Bitnami's Pods with Sentinel are made from another template.
                marks.update((chart.name, key, "node") for key in keys if identity[1].endswith("-node") and "replica." in key)
                if marks <= tried and not only:
                    continue
                tried |= marks
                try:
                    found = list_faults(before, render(plimsoll, chart, new_values, needs_values), identity, advice)
                except RuntimeError as error:
                    found = [f"does not render: {error}"]
                found = found if keys else ["names no value"]
                if not found:
                    proved.update(keys)
                elif not excused & set(keys):
                    faults.append("\n    ".join([f"{chart.name}, {identity[1]}, {identity[0]}: {advice}", *found]))
    return proved, faults


def list_rows() -> Iterator[tuple[str, list[str], set[str]]]:
    """Yields each chart of the page, with the folders of its versions and its keys."""
    for row in re.findall(r"^\| (?!chart \|)(.+) \|$", PAGE, re.MULTILINE):
        title, versions, *cells = row.split(" | ")
        name = title.split(",")[0].lower().replace(" ", "-")
        yield title, [f"{name}-{version}" for version in versions.split(", ")], set(re.findall("`([^`]+)`", " ".join(cells)))


def main(plimsoll: str, charts: Path, selected: list[str]) -> int:
    rows = [(title, folders, keys) for title, folders, keys in list_rows() if not selected or set(selected) & set(folders)]
    needed = {folder for _, folders, _ in rows for folder in folders if folder in PLAN["releases"]}
    absent = sorted(folder for folder in needed if not (charts / folder).is_dir())
    if absent:
        print(f"advice.py: {charts} lacks these charts: {', '.join(absent)}", file=sys.stderr)
        return 2
    count, failures = 0, 0
    tried: set[tuple[str, ...]] = set()
    for title, folders, keys in rows:
        proved: set[str] = set()
        faults: list[str] = []
        excused = set(PLAN["without proof"].get(title, {}))
        for folder in [folder for folder in folders if folder in PLAN["releases"]]:
            new_keys, new_faults = prove(plimsoll, charts / folder, excused, tried)
            proved |= new_keys
            faults += new_faults
        missing = {key for key in keys if not any(f"{it}.".startswith(f"{key}.") for it in proved)}
        faults += [f"{title}: no proof for {key}" for key in sorted(missing - excused)]
        faults += [f"{title}: {key} needs no excuse" for key in sorted(excused - missing)]
        print("\n".join([*faults, f"{title}: {len(keys - missing)} of {len(keys)} keys proved"]), flush=True)
        count, failures = count + len(keys - missing), failures + len(faults)
    print(f"{count} keys proved, {failures} faults")
    return 1 if failures or not count else 0


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    sys.exit(main(sys.argv[1], Path(sys.argv[2]), sys.argv[3:]))
