#!/usr/bin/env python3
"""Writes the container image of a plimsoll binary, without a container daemon.

The tar file is an OCI image layout that `docker load`, `ctr images import`, `kind load image-archive` and `skopeo copy` read.
"""

import argparse
import hashlib
import json
import os
import re
import subprocess
import sys
from pathlib import Path

from archives import Entry, compress, tar

ROOTS = "etc/ssl/certs/ca-certificates.crt"
# The places of the system's root certificates on Debian, Fedora, SUSE and Alpine.
SYSTEM_ROOTS = [f"/{ROOTS}", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"]
# Debian's own list, without the authorities that the administrator of this machine added.
MOZILLA_ROOTS = Path("/usr/share/ca-certificates/mozilla")
# The machine field of an ELF header.
ARCHITECTURES = {62: "amd64", 183: "arm64"}
OCI = "application/vnd.oci.image"


def root_certificates() -> bytes:
    public = sorted(MOZILLA_ROOTS.glob("*.crt"))
    if public:
        return b"".join(file.read_bytes().rstrip() + b"\n" for file in public)
    for file in map(Path, SYSTEM_ROOTS):
        if file.is_file():
            return file.read_bytes()
    sys.exit("image.py: this machine has no root certificates; install the package ca-certificates")


def libraries(binary: Path) -> dict[str, Entry]:
    """Returns the shared libraries of a binary: none for a static one, some for the debug build that the tests run."""
    listed = subprocess.run(["ldd", binary], capture_output=True, text=True, check=False).stdout
    paths = re.findall(r"(/\S+) \(0x", listed)
    return {path.lstrip("/"): Entry(Path(path).read_bytes(), executable=True) for path in paths}


def digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()


def blob_path(content: bytes) -> str:
    return f"blobs/sha256/{digest(content)}"


def describe(media_type: str, content: bytes) -> dict[str, object]:
    return {"mediaType": f"{OCI}.{media_type}", "digest": f"sha256:{digest(content)}", "size": len(content)}


def encode(value: object) -> bytes:
    return json.dumps(value).encode()


def image(binary: Path) -> tuple[str, bytes]:
    """Returns the name of the image and its tar file."""
    program = binary.read_bytes()
    architecture = ARCHITECTURES.get(int.from_bytes(program[18:20], "little"))
    if not program.startswith(b"\x7fELF") or architecture is None:
        sys.exit(f"image.py: {binary} is no Linux binary for amd64 or arm64; on other systems, use deploy/Dockerfile")
    version = subprocess.run([binary, "--version"], capture_output=True, text=True, check=True).stdout.split()[-1]

    shared = libraries(binary)
    # The link lets a Pod say `command: [plimsoll]`.
    programs = {"plimsoll": Entry(program, executable=True), "usr/local/bin/plimsoll": Entry(link="/plimsoll")}
    files = tar({**programs, ROOTS: Entry(root_certificates()), **shared})
    # A debug build is large and is not shipped.
    layer = compress(files, level=0 if shared else 9)
    labels = {"title": "plimsoll", "version": version, "licenses": "Apache-2.0"}
    process = {
        "User": "65532:65532",
        "Env": ["PATH=/usr/local/bin"],
        "Entrypoint": ["/plimsoll"],
        "Labels": {f"org.opencontainers.image.{name}": value for name, value in labels.items()},
    }
    rootfs = {"type": "layers", "diff_ids": [f"sha256:{digest(files)}"]}
    config = encode({"architecture": architecture, "os": "linux", "config": process, "rootfs": rootfs})
    manifest = encode({
        "schemaVersion": 2,
        "mediaType": f"{OCI}.manifest.v1+json",
        "config": describe("config.v1+json", config),
        "layers": [describe("layer.v1.tar+gzip", layer)],
    })

    name = f"plimsoll:{version}"
    # containerd takes the name in full, as the kubelet asks for it.
    names = {"io.containerd.image.name": f"docker.io/library/{name}", "org.opencontainers.image.ref.name": version}
    index = {"schemaVersion": 2, "manifests": [{**describe("manifest.v1+json", manifest), "annotations": names}]}
    for_docker = [{"Config": blob_path(config), "RepoTags": [name], "Layers": [blob_path(layer)]}]
    entries = {blob_path(blob): Entry(blob) for blob in (layer, config, manifest)}
    entries["oci-layout"] = Entry(encode({"imageLayoutVersion": "1.0.0"}))
    entries["index.json"] = Entry(encode(index))
    entries["manifest.json"] = Entry(encode(for_docker))
    return name, tar(entries)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("output", type=Path, help="the tar file to write")
    arguments = parser.parse_args()
    if not os.access(arguments.binary, os.X_OK):
        parser.error(f"{arguments.binary} is not a program")
    name, archive = image(arguments.binary.resolve())
    arguments.output.parent.mkdir(parents=True, exist_ok=True)
    arguments.output.write_bytes(archive)
    print(f"{arguments.output}: the image {name}, {len(archive) / 1e6:.1f} MB")


if __name__ == "__main__":
    main()
