#!/usr/bin/env python3
"""Prints the Krew manifest for the release tarballs in a folder."""

import argparse
import hashlib
import json
import re
from pathlib import Path

TARBALL = re.compile(r"(plimsoll-(?P<version>.+)-(?P<os>linux|darwin)-(?P<arch>amd64|arm64))\.tar\.gz")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("repository", help="the URL of the repository whose releases hold the tarballs")
    arguments = parser.parse_args()

    versions = set()
    platforms = []
    for file in sorted(arguments.folder.glob("*.tar.gz")):
        if found := TARBALL.fullmatch(file.name):
            versions.add(found["version"])
            platforms.append({
                "selector": {"matchLabels": {"os": found["os"], "arch": found["arch"]}},
                "uri": f"{arguments.repository}/releases/download/v{found['version']}/{file.name}",
                "sha256": hashlib.sha256(file.read_bytes()).hexdigest(),
                "files": [{"from": f"{found[1]}/{name}", "to": "."} for name in ("plimsoll", "LICENSE")],
                "bin": "plimsoll",
            })
    if len(versions) != 1:
        parser.error(f"{arguments.folder} must hold the tarballs of one version; `make dist` writes one")

    spec = {
        "version": f"v{versions.pop()}",
        "homepage": arguments.repository,
        "shortDescription": "Find unsafe Redis and Valkey configurations",
        "description": "Audits the Redis and Valkey servers of a cluster, read only, and checks and fixes manifests.",
        "platforms": platforms,
    }
    manifest = {"apiVersion": "krew.googlecontainertools.github.com/v1alpha2", "kind": "Plugin", "metadata": {"name": "plimsoll"}}
    # JSON is YAML.
    print(json.dumps({**manifest, "spec": spec}, indent=2))


if __name__ == "__main__":
    main()
