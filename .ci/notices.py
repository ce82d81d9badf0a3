"""Prints the licence notices of the third-party code in the packaged programs and the Python extension.

Run by `.ci/package`. It fails if it can't find the licence text of a dependency.
"""

import html
import json
import re
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterator
from importlib.resources import files
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
NOTICE_FILE = re.compile(r"licen[cs]e|copying|copyright|notice|unlicense", re.IGNORECASE)
# Crates whose licence file is published only with another crate of the same repository.
LICENCE_HOLDERS = {"mimalloc": "libmimalloc-sys"}

# A package as `cargo metadata` describes it.
Crate = dict[str, Any]
# A component's name and one of its licence texts.
Notice = tuple[str, str]


def output(command: str) -> str:
    return subprocess.check_output(command.split(), cwd=ROOT, encoding="utf-8")


def linked(crates: list[Crate]) -> list[Crate]:
    """Leaves out our own crates, and those that only the build or the tests use."""
    tree = output("cargo tree --locked -p gridseal -p gridseal-python --edges normal,no-proc-macro --prefix none")
    used = {tuple(line.split()[:2]) for line in tree.splitlines()}
    return [crate for crate in crates if crate["source"] and (crate["name"], f"v{crate['version']}") in used]


def crate_notices(crate: Crate, by_name: dict[str, Crate]) -> Iterator[Notice]:
    name = f"{crate['name']} {crate['version']} ({crate['license']})"
    holder = by_name[LICENCE_HOLDERS[crate["name"]]] if crate["name"] in LICENCE_HOLDERS else crate
    # Subfolders hold the licences of code that the crate took from elsewhere.
    paths = sorted(Path(holder["manifest_path"]).parent.rglob("*"))
    found = [path for path in paths if NOTICE_FILE.match(path.name) and path.is_file() and path.suffix != ".rs"]
    for path in found:
        yield name, path.read_text("utf-8")
    if not found:
        if "Apache-2.0" not in (crate["license"] or "").split(" OR "):
            sys.exit(f"{name} has no licence file: add its notice in .ci/notices.py")
        yield name, "Used under the Apache License 2.0, whose text is in the file LICENSE."


def plotly_notices(crate: Crate, rust_docs: Path) -> Iterator[Notice]:
    """The embedded script has its own notice at the start, and those of the libraries in it at the end."""
    script = (Path(crate["manifest_path"]).parent / "resource/plotly.min.js").read_text("utf-8")
    comments = [script[: script.index("*/") + 2], *re.findall(r"^/\*!.*?\*/", script, re.DOTALL | re.MULTILINE)]
    yield "plotly.js", "\n\n".join([*comments, (rust_docs / "licenses/MIT.txt").read_text("utf-8")])


def toolchain_notices(rust_docs: Path) -> Iterator[Notice]:
    page = (rust_docs / "COPYRIGHT-library.html").read_text("utf-8")
    yield "The Rust standard library", re.sub(r"\n\s*\n", "\n\n", html.unescape(re.sub(r"<[^>]*>", "", page)))
    yield "Zig's compiler runtime", (files("ziglang") / "LICENSE").read_text("utf-8")
    yield "LLVM's libunwind", (files("ziglang") / "lib/libunwind/LICENSE.TXT").read_text("utf-8")


def main() -> None:
    host = output("rustc --print host-tuple").strip()
    rust_docs = Path(output("rustc --print sysroot").strip()) / "share/doc/rust"
    crates = json.loads(output(f"cargo metadata --locked --format-version 1 --filter-platform {host}"))["packages"]
    by_name = {crate["name"]: crate for crate in crates}
    notices = [notice for crate in linked(crates) for notice in crate_notices(crate, by_name)]
    notices += plotly_notices(by_name["plotly"], rust_docs)
    notices += toolchain_notices(rust_docs)

    components: defaultdict[str, set[str]] = defaultdict(set)
    for name, text in notices:
        components[text.strip()].add(name)
    print("GridSeal contains the following third-party software. Each text applies to the components above it.")
    for text, names in components.items():
        print("", "=" * 80, *sorted(names), "-" * 80, text, sep="\n")


if __name__ == "__main__":
    main()
