"""The union of lists of public Rust items, as `paths.py` generates them. The macros are in `paths.rs`."""

import re
import textwrap

HEADER = "//! The public Rust items of all releases. `../paths.py` adds to this list; a line that no longer compiles is a break."
# These macros take full paths and bare names.
OF_NAMES = {"fields", "items", "literal", "methods"}
# These check that a struct has no other fields, so their lists can't be merged.
EXHAUSTIVE = {"builds", "literal"}
IMPLEMENTATION = re.compile(r"impl<T> .*?\n}", re.DOTALL)
INVOCATION = re.compile(r"^(\w+)!\((\S+): (.*)\);$", re.MULTILINE)
# A type or trait, but not the name of an associated type.
TYPE = re.compile(r"\b(?:\w+::)*[A-Z]\w*\b(?! =)")


def wrap(text: str) -> str:
    return textwrap.fill(text, 160, subsequent_indent="    ", break_long_words=False, break_on_hyphens=False)


def split(macro: str, text: str) -> list[str]:
    """The parts of a macro's list that can be checked on their own."""
    if macro in EXHAUSTIVE:
        return [text]
    if macro in OF_NAMES:
        return text.split()
    if macro == "variants":
        return re.findall(r"\w+ \{.*?\}", text)
    parts, depth, start = [], 0, 0
    for token in re.finditer(r"->|[][()<>,]", text):
        depth += (token[0] in "[(<") - (token[0] in "])>")
        if token[0] == "," and depth == 0:
            parts.append(text[start : token.start()])
            start = token.end() + 1
    return [*parts, text[start:]]


def rename(text: str, names: dict[str, str]) -> str:
    return TYPE.sub(lambda found: names.get(found[0], found[0]), text)


def rename_part(macro: str, part: str, names: dict[str, str]) -> str:
    """Renames the types in a part. A variant or constant may be called like a type, and keeps its name."""
    if macro in OF_NAMES:
        return part
    if macro in ("variants", "constants"):
        name, types = part.split(" ", 1)
        return f"{name} {rename(types, names)}"
    return rename(part, names)


class PathList:
    """Checks with full paths, because a short name can mean another type in each list."""

    def __init__(self) -> None:
        self.imports: dict[str, str] = {}
        # The inner dictionaries are sets that keep their order.
        self.parts: dict[tuple[str, str], dict[str, None]] = {}
        self.implementations: set[str] = set()

    def add(self, source: str) -> None:
        """Adds the checks of a list."""
        uses = re.search(r"^use \{super::any,(.*?)\};", source, re.DOTALL | re.MULTILINE)
        imports = {path.rpartition("::")[2]: path for path in re.findall(r"[\w:]+", uses[1] if uses else "")}
        self.imports = imports | self.imports
        self.implementations |= {rename(block, imports) for block in IMPLEMENTATION.findall(source)}
        for macro, owner, text in INVOCATION.findall(source.replace("\n    ", " ")):
            parts = self.parts.setdefault((rename(owner, imports), macro), {})
            parts |= {rename_part(macro, part, imports): None for part in split(macro, text)}

    def source(self) -> str:
        short = {path: name for name, path in self.imports.items()}
        lines = [HEADER, "", wrap(f"use {{super::any, {', '.join(sorted(short))}}};"), ""]
        for (path, macro), full in sorted(self.parts.items()):
            owner = path if macro in OF_NAMES else rename(path, short)
            parts = [rename_part(macro, part, short) for part in full]
            separator = " " if macro in OF_NAMES | {"variants"} else ", "
            lists = parts if macro in EXHAUSTIVE else [separator.join(parts)]
            lines += [wrap(f"{macro}!({owner}: {each});") for each in lists]
        lines += [f"implementable! {{ {rename(block, short)} }}" for block in sorted(self.implementations)]
        return "\n".join(lines) + "\n"
