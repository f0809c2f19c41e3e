#!/usr/bin/env python3
"""Writes the release tarball of a plimsoll binary for this platform, its bill of materials, and their checksums."""

import argparse
import hashlib
import os
import platform
import subprocess
import tempfile
from pathlib import Path

import sbom
from archives import Entry, compress, tar

ROOT = Path(__file__).resolve().parents[2]
COMPLETIONS = {"bash": "plimsoll.bash", "zsh": "_plimsoll", "fish": "plimsoll.fish"}
# Go's names, which kubectl and Krew use.
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
# Krew refuses a tarball that holds a link.
KUBECTL_PLUGIN = b"""#!/bin/sh
if [ -x "${0%/*}/plimsoll" ]; then exec "${0%/*}/plimsoll" "$@"; fi
exec plimsoll "$@"
"""


def output(binary: Path, *arguments: str) -> bytes:
    return subprocess.run([binary, *arguments], stdout=subprocess.PIPE, check=True).stdout


def contents(binary: Path) -> dict[str, Entry]:
    """Returns the program with its licence, Helm plugin, completions and manual pages."""
    entries = {"plimsoll": Entry(binary.read_bytes(), executable=True), "kubectl-plimsoll": Entry(KUBECTL_PLUGIN, executable=True)}
    for name in ("LICENSE", "README.md", "CHANGELOG.md"):
        entries[name] = Entry((ROOT / name).read_bytes())
    entries["helm-plugin/plugin.yaml"] = Entry((ROOT / "deploy/helm-plugin/plugin.yaml").read_bytes())
    for shell, name in COMPLETIONS.items():
        entries[f"completions/{name}"] = Entry(output(binary, "completions", shell))
    with tempfile.TemporaryDirectory() as folder:
        output(binary, "man", "--dir", folder)
        for page in Path(folder).iterdir():
            entries[f"man/man1/{page.name}"] = Entry(page.read_bytes())
    return entries


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("folder", type=Path, help="where the files are written")
    parser.add_argument("--level", type=int, choices=range(10), default=9, help="of compression")
    arguments = parser.parse_args()
    if not os.access(arguments.binary, os.X_OK):
        parser.error(f"{arguments.binary} is not a program")
    binary = arguments.binary.resolve()
    version = output(binary, "--version").decode().split()[-1]
    name = f"plimsoll-{version}-{platform.system().lower()}-{ARCHITECTURES.get(platform.machine(), platform.machine())}"

    crates = sbom.linked_crates(ROOT)
    bill = sbom.bill_of_materials(version, crates)
    entries = {**contents(binary), "sbom.cdx.json": Entry(bill), "THIRD-PARTY-LICENSES": Entry(sbom.licence_texts(crates))}
    tarball = compress(tar({f"{name}/{path}": entry for path, entry in entries.items()}), arguments.level)

    files = {f"{name}.tar.gz": tarball, f"{name}.cdx.json": bill}
    files[f"{name}.sha256"] = "".join(f"{hashlib.sha256(data).hexdigest()}  {file}\n" for file, data in files.items()).encode()
    arguments.folder.mkdir(parents=True, exist_ok=True)
    for file, data in files.items():
        (arguments.folder / file).write_bytes(data)
        print(arguments.folder / file)


if __name__ == "__main__":
    main()
