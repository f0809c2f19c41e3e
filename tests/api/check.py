#!/usr/bin/env python3
"""Fails where the public Rust API loses or changes anything that a release had.

    tests/api/check.py           compare with tests/fixtures/released/*/api.txt
    tests/api/check.py --list    print the listing of the working tree, for a new release

Each line of a listing is one promise, and additions break none. Additions that do break callers (a field, a variant, a
required method) change a line that says "only". Types are named without their paths, so items may move behind re-exports.
"""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

Json = Any

ROOT = Path(__file__).resolve().parents[2]

# The compiler implements these itself, and stable Rust can't name them.
UNSTABLE_TRAITS = {"Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin"}


def variant_of(value: Json) -> tuple[str, Json]:
    """The tag and the content of one of rustdoc's enums."""
    if isinstance(value, str):
        return value, None
    ((tag, content),) = value.items()
    return tag, content


def unsupported(what: str) -> SystemExit:
    return SystemExit(f"tests/api/check.py: rustdoc's JSON has `{what}`, which this script does not read yet: add it")


class Listing:
    """The promises of one crate."""

    def __init__(self, crate: Json) -> None:
        self.index: dict[str, Json] = crate["index"]
        self.paths: dict[str, Json] = crate["paths"]
        self.lines: set[str] = set()
        self.listed: set[int] = set()
        self.mentioned: set[int] = set()
        self.add_members("plimsoll", self.item(crate["root"]))
        # A signature may hand out a type that has no public path.
        while unnamed := self.mentioned - self.listed:
            item = self.item(min(unnamed))
            self.add_item(f"(unnamed)::{item['name']}", item)

    def item(self, number: int) -> Json:
        return self.index.get(str(number))

    def add_members(self, path: str, module: Json) -> None:
        for number in module["inner"]["module"]["items"]:
            item = self.item(number)
            use = item["inner"].get("use")
            if use is None:
                self.add_item(f"{path}::{item['name']}", item)
            elif (target := self.item(use["id"])) is None:
                self.lines.add(f"{path}::{use['name']}: use {use['source']}")
            elif use["is_glob"]:
                self.add_members(path, target)
            else:
                self.add_item(f"{path}::{use['name']}", target)

    def add_item(self, path: str, item: Json) -> None:
        self.listed.add(item["id"])
        kind, inner = variant_of(item["inner"])
        is_closed = "non_exhaustive" not in json.dumps(item["attrs"])
        if kind == "module":
            self.lines.add(f"{path}: mod")
            self.add_members(path, item)
        elif kind == "struct":
            self.lines.add(f"{path}: struct{self.generics(inner['generics'])}")
            self.add_fields(path, inner["kind"], is_closed)
            self.add_impls(path, inner["impls"])
        elif kind == "enum":
            self.add_enum(path, inner, is_closed)
        elif kind == "trait":
            self.add_trait(path, inner)
        elif kind == "function":
            self.lines.add(f"{path}: {self.function(inner)}")
            if inner["header"]["is_const"]:
                self.lines.add(f"{path}: is const")
        elif kind in ("constant", "assoc_const", "static"):
            self.lines.add(f"{path}: {kind} {self.type(inner['type'])}")
        elif kind in ("type_alias", "assoc_type"):
            value = self.type(inner["type"]) if inner["type"] else self.bounds(inner["bounds"])
            self.lines.add(f"{path}: type{self.generics(inner['generics'])} {value}")
        elif kind == "macro":
            self.lines.add(f"{path}: macro")
        else:
            raise unsupported(kind)

    def add_fields(self, path: str, shape: Json, is_closed: bool) -> None:
        """Lists public fields. Where there are no others, callers may build the value and match all of it."""
        _, inner = variant_of(shape)
        numbers = inner["fields"] if isinstance(inner, dict) else inner or []
        has_private = None in numbers or (isinstance(inner, dict) and inner["has_stripped_fields"])
        fields = [self.item(number) for number in numbers if number is not None]
        for field in fields:
            self.lines.add(f"{path}.{field['name']}: field {self.type(field['inner']['struct_field'])}")
        if is_closed and not has_private:
            names = ", ".join(sorted(field["name"] for field in fields))
            self.lines.add(f"{path}: has only the fields ({names})")

    def add_enum(self, path: str, inner: Json, is_closed: bool) -> None:
        self.lines.add(f"{path}: enum{self.generics(inner['generics'])}")
        variants = [self.item(number) for number in inner["variants"]]
        for variant in variants:
            shape = variant["inner"]["variant"]["kind"]
            self.lines.add(f"{path}::{variant['name']}: {variant_of(shape)[0]} variant")
            if shape != "plain":
                self.add_fields(
                    f"{path}::{variant['name']}", shape, "non_exhaustive" not in json.dumps(variant["attrs"])
                )
        if is_closed and not inner["has_stripped_variants"]:
            self.lines.add(f"{path}: has only the variants ({', '.join(variant['name'] for variant in variants)})")
        self.add_impls(path, inner["impls"])

    def add_trait(self, path: str, inner: Json) -> None:
        self.lines.add(f"{path}: trait{self.generics(inner['generics'])} ({self.bounds(inner['bounds'])})")
        if inner["is_dyn_compatible"]:
            self.lines.add(f"{path}: is dyn compatible")
        required = []
        for member in map(self.item, inner["items"]):
            self.add_item(f"{path}::{member['name']}", member)
            kind, content = variant_of(member["inner"])
            if not content[{"function": "has_body", "assoc_const": "value", "assoc_type": "type"}[kind]]:
                required.append(member["name"])
        self.lines.add(f"{path}: requires only ({', '.join(sorted(required))})")
        self.add_impls(path, inner["implementations"])

    def add_impls(self, path: str, numbers: list[int]) -> None:
        for block in filter(None, map(self.item, numbers)):
            impl = block["inner"]["impl"]
            members = list(filter(None, map(self.item, impl["items"])))
            if impl["trait"] is None:
                for member in members:
                    self.add_item(f"{path}::{member['name']}", member)
            elif (
                not impl["blanket_impl"] and not impl["is_negative"] and self.name(impl["trait"]) not in UNSTABLE_TRAITS
            ):
                # The compiler words the bounds of its own impls differently from version to version.
                generics = "" if impl["is_synthetic"] else self.generics(impl["generics"])
                types = [member for member in members if "assoc_type" in member["inner"]]
                values = "".join(f", {it['name']} = {self.type(it['inner']['assoc_type']['type'])}" for it in types)
                self.lines.add(
                    f"{path}: impl{generics} {self.path(impl['trait'])} for {self.type(impl['for'])}{values}"
                )

    def function(self, inner: Json) -> str:
        signature = inner["sig"]
        inputs = ", ".join(("self: " if name == "self" else "") + self.type(kind) for name, kind in signature["inputs"])
        output = f" -> {self.type(signature['output'])}" if signature["output"] else ""
        header = "".join(f"{word} " for word in ("async", "unsafe") if inner["header"][f"is_{word}"])
        generics = self.generics(inner["generics"]) if "generics" in inner else ""
        return f"{header}fn{generics}({inputs}){output}"

    def generics(self, generics: Json) -> str:
        parts = []
        for parameter in generics["params"]:
            kind, inner = variant_of(parameter["kind"])
            if kind == "type" and inner["is_synthetic"]:
                continue
            if kind == "lifetime":
                bounds = " + ".join(inner["outlives"])
            else:
                bounds = self.bounds(inner["bounds"]) if kind == "type" else self.type(inner["type"])
            parts.append(parameter["name"] + (f": {bounds}" if bounds else ""))
        for predicate in generics["where_predicates"]:
            kind, inner = variant_of(predicate)
            if kind == "bound_predicate":
                parts.append(f"where {self.type(inner['type'])}: {self.bounds(inner['bounds'])}")
            elif kind == "lifetime_predicate":
                parts.append(f"where {inner['lifetime']}: {' + '.join(inner['outlives'])}")
            else:
                raise unsupported(kind)
        return f"<{', '.join(parts)}>" if parts else ""

    def bounds(self, bounds: list[Json]) -> str:
        parts = []
        for bound in bounds:
            kind, inner = variant_of(bound)
            if kind == "trait_bound":
                parts.append(("?" if inner["modifier"] == "maybe" else "") + self.path(inner["trait"]))
            elif kind == "outlives":
                parts.append(inner)
            else:
                parts.append(f"use<{', '.join(variant_of(captured)[1] for captured in inner)}>")
        return " + ".join(parts)

    def name(self, path: Json) -> str:
        """The name at the definition, however the source imports it."""
        known = self.paths.get(str(path["id"]))
        return str(known["path"][-1] if known else path["path"].rsplit("::", 1)[-1])

    def path(self, path: Json) -> str:
        item = self.item(path["id"])
        if item is not None and item["crate_id"] == 0:
            self.mentioned.add(path["id"])
        return self.name(path) + self.arguments(path["args"])

    def arguments(self, arguments: Json) -> str:
        if arguments is None:
            return ""
        kind, inner = variant_of(arguments)
        if kind == "parenthesized":
            output = f" -> {self.type(inner['output'])}" if inner["output"] else ""
            return f"({', '.join(map(self.type, inner['inputs']))}){output}"
        parts = []
        for tag, value in map(variant_of, inner["args"]):
            if tag == "type":
                parts.append(self.type(value))
            elif value != "'_":
                parts.append(value["expr"] if tag == "const" else value)
        for constraint in inner["constraints"]:
            tag, value = variant_of(constraint["binding"])
            parts.append(
                f"{constraint['name']} = {self.type(value['type']) if tag == 'equality' else self.bounds(value)}"
            )
        return f"<{', '.join(parts)}>" if parts else ""

    def type(self, value: Json) -> str:
        kind, inner = variant_of(value)
        match kind:
            case "resolved_path":
                return self.path(inner)
            case "generic" | "primitive":
                return str(inner)
            case "tuple":
                return f"({', '.join(map(self.type, inner))})"
            case "slice":
                return f"[{self.type(inner)}]"
            case "array":
                return f"[{self.type(inner['type'])}; {inner['len']}]"
            case "borrowed_ref":
                lifetime = f"{inner['lifetime']} " if inner["lifetime"] else ""
                return f"&{lifetime}{'mut ' if inner['is_mutable'] else ''}{self.type(inner['type'])}"
            case "impl_trait":
                return f"impl {self.bounds(inner)}"
            case "dyn_trait":
                parts = [self.path(bound["trait"]) for bound in inner["traits"]] + [inner["lifetime"]]
                return f"dyn {' + '.join(filter(None, parts))}"
            case "function_pointer":
                return self.function(inner)
            case "qualified_path":
                return f"{self.type(inner['self_type'])}::{inner['name']}"
        raise unsupported(kind)


def document_crate() -> Json:
    environment = {**os.environ, "RUSTDOC": str(ROOT / "tests/api/rustdoc.sh")}
    cargo = environment.pop("CARGO", "cargo")
    options = ["-Z", "unstable-options", "--output-format", "json", "--document-hidden-items", "--cap-lints", "allow"]
    command = [cargo, "rustdoc", "--quiet", "--locked", "--lib", "--", *options]
    if subprocess.run(command, cwd=ROOT, env=environment, check=False).returncode != 0:
        sys.exit("tests/api/check.py: rustdoc failed: see above")
    target = ROOT / environment.get("CARGO_TARGET_DIR", "target")
    return json.loads((target / "doc/plimsoll.json").read_text())


def report_broken(listing: Path, current: set[str]) -> int:
    """Prints the lines of a release that no longer hold, each with the new lines of its item, and counts them."""
    released = set(listing.read_text().splitlines())
    broken = sorted(released - current)
    for line in broken:
        print(f"released in {listing.parent.name}: {line}")
        item = line.split(": ", 1)[0] + ": "
        for now in sorted(now for now in current - released if now.startswith(item)) or ["gone"]:
            print(f"    now: {now}")
    return len(broken)


def main() -> None:
    if sys.argv[1:] not in ([], ["--list"]):
        sys.exit(__doc__)
    current = Listing(document_crate()).lines
    if sys.argv[1:]:
        print("\n".join(sorted(current)))
        return
    listings = sorted(ROOT.glob("tests/fixtures/released/*/api.txt"))
    if not listings:
        sys.exit("tests/api/check.py: there is no tests/fixtures/released/*/api.txt to compare with")
    if sum(report_broken(listing, current) for listing in listings):
        sys.exit(
            "The released API is broken. Keep these items as they were, and add methods or pub(crate) items instead."
        )
    print(f"The public API keeps all of {', '.join(listing.parent.name for listing in listings)}.")


if __name__ == "__main__":
    main()
