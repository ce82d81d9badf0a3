"""Adds a build's public items to `paths/released.rs`, which compiles only while they can be used as before.

`record.sh` runs it on the folder with rustdoc's JSON files. The macros are in `paths.rs` beside this file.
"""

import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from path_list import PathList

Item = dict[str, Any]

RELEASED = Path(__file__).parent / "paths" / "released.rs"
# Each library, and its name in the tests.
CRATES = {"gridseal_server": "gridseal", "gridseal_allocation": "allocation"} | {
    name: name
    for name in ("gridseal", "ledger", "raft", "meters", "study", "market", "billing", "gridseal_table", "charts", "data")
}
CRATES |= {"gridseal_client": "gridseal_client", "gridseal_proofs": "proofs", "gridseal_protocol": "protocol"}
CRATES |= {"sim": "sim", "checkers": "checkers"}
# Items of other crates that the tests can name, by crate and name.
FOREIGN = {
    ("bytes", "Bytes"): "hyper::body::Bytes",
    ("ed25519_dalek", "SigningKey"): "ed25519_dalek::SigningKey",
    ("futures_core", "BoxFuture"): "futures::future::BoxFuture",
    ("parking_lot", "RwLock"): "parking_lot::RwLock",
    ("serde_core", "Deserialize"): "serde::de::DeserializeOwned",
    ("serde_core", "Serialize"): "serde::Serialize",
    ("serde_json", "Value"): "serde_json::Value",
}
KEYWORDS = {name: f"r#{name}" for name in ("in", "type", "use")}
UNCHECKED_TRAITS = {"Drop", "Freeze", "RefUnwindSafe", "StructuralPartialEq", "Unpin", "UnsafeUnpin", "UnwindSafe"}


def line(macro: str, path: str, parts: list[str], separator: str = " ") -> list[str]:
    return [f"{macro}!({path}: {separator.join(parts)});"] if parts else []


def tagged(value: Item | str) -> tuple[str, Any]:
    """The variant and the content of one of rustdoc's enums."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


def is_generic(inner: Item) -> bool:
    """Whether it has named parameters other than lifetimes."""
    kinds = [tagged(parameter["kind"]) for parameter in inner.get("generics", {}).get("params", [])]
    return any(kind != "lifetime" and not content.get("is_synthetic") for kind, content in kinds)


def is_complete(code: str) -> bool:
    """Whether no type in it is left to inference."""
    return not re.search(r"(?<!')\b_\b(?!:)", code)


class Names:
    """Public paths by the path of definition, and the imports that shorten them."""

    def __init__(self) -> None:
        self.public: dict[tuple[str, ...], str] = {}
        self.imports = {"Result": "std::result::Result"}

    def of(self, defined: tuple[str, ...]) -> str:
        path = self.public.get(defined) or FOREIGN.get((defined[0], defined[-1]))
        if defined[0] in ("core", "alloc", "std"):
            path = "::".join(["std", *defined[1 : 3 if defined[2] in ("atomic", "mpsc") else 2], defined[-1]])
        elif defined[:2] == ("tokio", "sync") and defined[2] in ("broadcast", "mpsc", "oneshot", "watch"):
            path = "::".join([*defined[:3], defined[-1]])
        if not path:
            return "_"
        name = path.rpartition("::")[2]
        return name if self.imports.setdefault(name, path) == path else path


class Crate:
    """The items of one crate by id."""

    def __init__(self, file: Path, name: str, names: Names) -> None:
        document = json.loads(file.read_text())
        self.index: dict[str, Item] = document["index"]
        self.defined = {int(key): tuple(entry["path"]) for key, entry in document["paths"].items()}
        self.names = names
        self.exports = list(self.walk(name, self.index[str(document["root"])]))
        for module, exported, item in sorted(self.exports, key=lambda export: len(export[0])):
            if item and item["id"] in self.defined:
                names.public.setdefault(self.defined[item["id"]], f"{module}::{exported}")

    def items(self, ids: list[int | None]) -> list[Item]:
        return [self.index[str(each)] for each in ids if str(each) in self.index]

    def walk(self, path: str, module: Item) -> Iterator[tuple[str, str, Item | None]]:
        """Each exported name with its module, and its item unless that is another crate's."""
        for item in self.items(module["inner"]["module"]["items"]):
            use = item["inner"].get("use")
            name, target = (use["name"], self.index.get(str(use["id"]))) if use else (item["name"], item)
            is_glob = use and use["is_glob"]
            if not is_glob:
                yield path, name, target
            if target and "module" in target["inner"]:
                yield from self.walk(path if is_glob else f"{path}::{name}", target)

    def path(self, path: Item) -> str:
        name = self.names.of(self.defined.get(path["id"], ("",)))
        kind, content = tagged(path["args"] or "none")
        if name in ("_", "DeserializeOwned") or kind == "none":
            return name
        if kind == "parenthesized":
            return f"{name}({', '.join(map(self.type, content['inputs']))}) -> {self.type(content['output'])}"
        arguments = [each.get("lifetime") or self.type(each.get("type", "infer")) for each in content["args"]]
        arguments += [
            f"{each['name']} = {self.type(each['binding']['equality']['type'])}" for each in content["constraints"]
        ]
        return f"{name}<{', '.join(arguments)}>" if arguments else name

    def bounds(self, bounds: list[Item]) -> list[str]:
        return [each.get("outlives") or self.path(each["trait_bound"]["trait"]) for each in bounds if "use" not in each]

    def type(self, described: Item | str | None) -> str:
        """The type as Rust code, with `_` for what the tests can't name."""
        match tagged(described or {"tuple": []}):
            case ("primitive", name) if name != "never":
                return name
            case ("generic", "Self"):
                return "Self"
            case ("resolved_path", path):
                return self.path(path)
            case ("tuple", parts):
                return f"({', '.join(map(self.type, parts))}{',' * (len(parts) == 1)})"
            case ("slice", element):
                return f"[{self.type(element)}]"
            case ("array", array) if array["len"].isdigit():
                return f"[{self.type(array['type'])}; {array['len']}]"
            case ("borrowed_ref", to):
                return f"&{to['lifetime'] + ' ' if to['lifetime'] else ''}{'mut ' * to['is_mutable']}{self.type(to['type'])}"
            case ("dyn_trait", dynamic):
                traits = [self.path(each["trait"]) for each in dynamic["traits"]]
                return "_" if "_" in traits else f"(dyn {' + '.join(traits)})"
        return "_"

    def argument(self, described: Item) -> str | None:
        """A type that can be passed for this parameter, if one is known."""
        if "impl_trait" not in described:
            return None if "impl_trait" in str(described) else self.type(described)
        bound = self.bounds(described["impl_trait"])[0]
        for pattern, example in [
            (r"Into<(.*)>", r"\1"),
            (r"AsRef<(.*)>", r"&\1"),
            (r"IntoIterator<Item = (.*)>", r"Vec<\1>"),
            (r"Fn(?:Mut|Once)?(\(.*)", r"fn\1"),
        ]:
            if is_complete(bound) and (found := re.fullmatch(pattern, bound)):
                return found.expand(example)
        return None

    def calls(self, path: str, members: list[tuple[str, Item]]) -> list[str]:
        """The functions and constants among the members of a module or type."""
        found: dict[str, list[str]] = {"calls": [], "awaits": [], "constants": []}
        for name, member in members:
            kind, inner = tagged(member["inner"])
            if kind in ("constant", "assoc_const"):
                found["constants"].append(f"{name}: {self.type(inner['type'])}")
            elif kind == "function" and not is_generic(inner):
                arguments = [self.argument(each) for _, each in inner["sig"]["inputs"]]
                if None not in arguments:
                    call = f"{name}({', '.join(arguments)}) -> {self.type(inner['sig']['output'])}"
                    found["awaits" if inner["header"]["is_async"] else "calls"].append(call)
        return [each for macro, parts in found.items() for each in line(macro, path, parts, ", ")]

    def fields(self, item: Item) -> tuple[list[str], bool]:
        """The public fields of a struct or variant, and whether a literal can build it."""
        kind, shape = tagged(tagged(item["inner"])[1]["kind"])
        ids = (shape if kind == "tuple" else shape["fields"]) if shape else []
        is_partial = None in ids or (isinstance(shape, dict) and shape["has_stripped_fields"])
        fields = [
            f"{KEYWORDS.get(field['name'], field['name'])}: {self.type(field['inner']['struct_field'])}"
            for field in self.items(ids)
        ]
        return fields, not is_partial and "non_exhaustive" not in str(item["attrs"])

    def data_type(self, path: str, item: Item) -> list[str]:
        kind, inner = tagged(item["inner"])
        variants = self.items(inner.get("variants", []))
        if is_generic(inner):
            return line("items", self.names.public[self.defined[item["id"]]], [each["name"] for each in variants])
        if kind == "enum":
            shapes = [(each["name"], *self.fields(each)) for each in variants]
            lines = line(
                "variants", path, [f"{name} {{{', '.join(fields)}}}" for name, fields, builds in shapes if builds]
            )
        else:
            fields, builds = self.fields(item)
            # The protocol documents that its structs gain fields.
            builds &= self.defined[item["id"]][0] != "gridseal_protocol"
            lines = line("builds" if builds else "reads", path, fields, ", ")
        blocks = [block["inner"]["impl"] for block in self.items(inner["impls"])]
        traits = [
            self.path(block["trait"])
            for block in blocks
            if block["trait"] and not (block["blanket_impl"] or block["is_negative"] or is_generic(block))
            if block["trait"]["path"] not in UNCHECKED_TRAITS
            and block["for"].get("resolved_path", {}).get("id") == item["id"]
        ]
        lines += line(
            "implements",
            path,
            sorted(each for each in traits if is_complete(each) and not re.search("[&']", each)),
            ", ",
        )
        own = [
            (member["name"], member) for block in blocks if not block["trait"] for member in self.items(block["items"])
        ]
        return [re.sub(r"\bSelf\b", path, each) for each in lines + self.calls(path, own)]

    def implementation(self, path: str, trait: Item) -> list[str]:
        """Implements the trait's required methods, if all their types can be named."""
        methods = []
        for member in self.items(trait["items"]):
            kind, inner = tagged(member["inner"])
            if kind != "function" or is_generic(trait):
                return []
            if not inner["has_body"]:
                lifetimes = ", ".join(each["name"] for each in inner["generics"]["params"])
                inputs = ", ".join(
                    f"{name if name == 'self' else '_'}: {self.type(each)}" for name, each in inner["sig"]["inputs"]
                )
                output, body = inner["sig"]["output"], "any()"
                returned = self.type(output)
                if (
                    output
                    and "impl_trait" in output
                    and (bounds := self.bounds(output["impl_trait"]))[0].startswith("Future")
                ):
                    returned, body = f"impl {' + '.join(bounds)}", "async { any() }"
                methods.append(
                    f"    fn {member['name']}{lifetimes and f'<{lifetimes}>'}({inputs}) -> {returned} {{ {body} }}"
                )
        lines = [f"impl<T> {path} for Own<T> where Self: {' + '.join(self.bounds(trait['bounds']))} {{", *methods, "}"]
        return lines if methods and all(map(is_complete, lines)) else []

    def checks(self) -> list[str]:
        lines, implementations = [], []
        for module in dict.fromkeys(export[0] for export in self.exports):
            exports = [(name, item) for path, name, item in self.exports if path == module]
            lines += line("items", module, sorted({name for name, _ in exports}))
            # An item with several paths is checked in depth under the shortest.
            own = [
                (name, item)
                for name, item in exports
                if item and self.names.public.get(self.defined.get(item["id"], ())) == f"{module}::{name}"
            ]
            lines += self.calls(module, own)
            for _, item in own:
                kind, inner = tagged(item["inner"])
                if kind in ("struct", "enum"):
                    lines += self.data_type(self.names.of(self.defined[item["id"]]), item)
                elif kind == "trait":
                    implementations += self.implementation(self.names.of(self.defined[item["id"]]), inner)
        return [re.sub(r"'(?!static)\w+", "'_", each) for each in lines] + implementations


def main() -> None:
    names = Names()
    crates = [Crate(Path(sys.argv[1], f"{library}.json"), name, names) for library, name in CRATES.items()]
    lines = [each for crate in crates for each in crate.checks()]
    released = PathList()
    released.add(RELEASED.read_text())
    released.add("\n".join([f"use {{super::any, {', '.join(names.imports.values())}}};", *lines]))
    RELEASED.write_text(released.source())


if __name__ == "__main__":
    main()
