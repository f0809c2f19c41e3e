"""The record of the long suite: each test that has passed, under a digest of all that it reads."""

import hashlib
import json
import os
import re
import subprocess
from pathlib import Path

# These give the tests other inputs.
VARIABLES = ["PLIMSOLL_CHARTS", "PLIMSOLL_DEPLOYMENTS", "PLIMSOLL_RELEASED_IMAGE", "PLIMSOLL_REHEARSE", "PLIMSOLL_SEED"]
# The name under which the files are kept that every test reads.
COMMON = ""


def module_of(test: str) -> str:
    """Returns the module that runs in one process, such as `it::fix` or `it::node::adopt`."""
    return "::".join(test.split("::")[: 3 if test.startswith("it::node::") else 2])


def module_of_file(path: str) -> str:
    if not path.startswith("tests/it/") or path.startswith(("tests/it/support/", "tests/it/main.rs")):
        return COMMON
    name = path.removeprefix("tests/").removesuffix(".rs").removesuffix("/mod")
    return module_of(name.replace("/", "::"))


class Sources:
    """The files of the working tree by module, without the documents, which CI covers."""

    def __init__(self) -> None:
        self.hashes: dict[str, list[str]] = {}
        self.imports: dict[str, set[str]] = {}
        listing = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], text=True)
        for path in sorted(listing.split("\0")):
            if os.path.isfile(path) and not path.startswith("docs/") and not path.endswith(".md"):
                self.add(path, Path(path).read_bytes())

    def add(self, path: str, content: bytes) -> None:
        module = module_of_file(path)
        self.hashes.setdefault(module, []).append(f"{path} {hashlib.sha256(content).hexdigest()}")
        imports = self.imports.setdefault(module, {COMMON})
        if not path.startswith("tests/it/") or not path.endswith(".rs"):
            return
        imports.update(f"it::{name}" for name in re.findall(r"\bcrate::(\w+)", content.decode()))
        if module.startswith("it::node"):
            imports.add("it::node")
            imports.update(f"it::node::{name}" for name in re.findall(r"\b(\w+)::", content.decode()))

    def digest(self, modules: list[str], programs: str) -> str:
        """Returns a digest of these modules, of all that they import, and of the name of the programs that they run."""
        read: set[str] = set()
        waiting = [COMMON, *modules]
        while waiting:
            module = waiting.pop()
            if module in self.hashes and module not in read:
                read.add(module)
                waiting.extend(self.imports[module])
        files = [self.hashes[module] for module in sorted(read)]
        settings = [os.environ.get(name, "") for name in VARIABLES]
        return hashlib.sha256(json.dumps([files, programs, settings]).encode()).hexdigest()[:16]


class Record:
    """A file that is saved after each test, so that an interruption loses only the running ones."""

    def __init__(self, path: Path) -> None:
        self.path = path
        try:
            self.entries: dict[str, dict] = json.loads(path.read_text())
        except FileNotFoundError:
            self.entries = {}
        except ValueError:
            raise SystemExit(f"{path} is damaged; delete it to run all long tests again") from None

    def has_failed(self, name: str) -> bool:
        return self.entries.get(name, {}).get("failed", False)

    def open(self, name: str, digest: str) -> dict:
        """Returns the entry of a module in a stage. It is empty if what the module reads has changed."""
        if self.entries.get(name, {}).get("digest") != digest:
            self.entries[name] = {"digest": digest, "passed": [], "seconds": 0, "failed": self.has_failed(name)}
        return self.entries[name]

    def save(self) -> None:
        self.path.parent.mkdir(parents=True, exist_ok=True)
        new = self.path.with_suffix(".new")
        new.write_text(json.dumps(self.entries, indent=1))
        new.replace(self.path)

    def print_times(self, names: list[str]) -> None:
        print("\n seconds  passed  stage and module")
        for name in sorted(names):
            print(f"{self.entries[name]['seconds']:8.0f}{len(self.entries[name]['passed']):8}  {name}")
        print(f"{sum(self.entries[name]['seconds'] for name in names):8.0f}          in all")
