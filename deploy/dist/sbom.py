"""The crates that are linked into the binary: a CycloneDX bill of materials, and their licence texts."""

import json
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote


@dataclass(frozen=True)
class Crate:
    name: str
    version: str
    licence: str
    folder: Path


def cargo(root: Path, *arguments: str) -> str:
    return subprocess.run(["cargo", *arguments, "--locked"], cwd=root, stdout=subprocess.PIPE, text=True, check=True).stdout


def linked_crates(root: Path) -> list[Crate]:
    """Returns the dependencies for this platform, without those of tests, build scripts and macros."""
    # `cargo metadata` alone also lists the optional crates that only tests switch on.
    tree = cargo(root, "tree", "--package=plimsoll", "--edges=normal,no-proc-macro", "--prefix=none")
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()}
    crates = []
    for package in json.loads(cargo(root, "metadata", "--format-version=1", "--filter-platform=host-tuple"))["packages"]:
        if package["source"] and (package["name"], f"v{package['version']}") in linked:
            # Old crates write MIT/Apache-2.0, which is no SPDX expression.
            licence = re.sub(r"\s*/\s*", " OR ", package["license"] or "NOASSERTION")
            crates.append(Crate(package["name"], package["version"], licence, Path(package["manifest_path"]).parent))
    return sorted(crates, key=lambda crate: (crate.name, crate.version))


def component(kind: str, name: str, version: str, licence: str) -> dict[str, object]:
    purl = f"pkg:cargo/{name}@{quote(version)}"
    return {"type": kind, "bom-ref": purl, "name": name, "version": version, "purl": purl, "licenses": [{"expression": licence}]}


def bill_of_materials(version: str, crates: list[Crate]) -> bytes:
    bill = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {"component": component("application", "plimsoll", version, "Apache-2.0")},
        "components": [component("library", crate.name, crate.version, crate.licence) for crate in crates],
    }
    return json.dumps(bill, indent=2).encode() + b"\n"


def licence_texts(crates: list[Crate]) -> bytes:
    """Returns each distinct licence file once, after the crates that it covers."""
    users: dict[bytes, list[str]] = {}
    for crate in crates:
        files = [file for file in sorted(crate.folder.iterdir()) if re.match("licen[cs]e|copying|notice", file.name.lower())]
        texts = [file.read_bytes() for file in files if file.is_file()] or [crate.licence.encode()]
        for text in texts:
            users.setdefault(text.strip(), []).append(f"{crate.name} {crate.version}")
    return b"".join(f"==== {', '.join(names)}\n\n".encode() + text + b"\n\n" for text, names in users.items())
