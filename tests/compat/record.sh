#!/usr/bin/env bash
# record.sh NAME: records this checkout's data, documents, client and public Rust items as the fixture NAME.
set -euo pipefail
[ $# = 1 ] || { echo "usage: $0 NAME" >&2 && exit 2; }
cd "$(dirname "$0")/../.."
fixture=tests/compat/$1
mkdir -p "$fixture"

RUSTC_BOOTSTRAP=1 RUSTDOCFLAGS="-Z unstable-options --output-format json" cargo doc --workspace --lib --no-deps
python3 tests/compat/paths.py target/doc >"$fixture/paths.rs"
KEEP=$1 cargo test --workspace --test tests compat::keep_ -- --ignored
for script in parties community market forward; do
    "tests/compat/$script.sh" "${GRIDSEAL_BINARY:-target/debug/gridseal}" "$fixture"
done
[ ! -e "$fixture/client.txt" ] || touch "$fixture/differences.txt"
grep -qF "\"$1/paths.rs\"" tests/compat/paths.rs || echo "Now add $1/paths.rs as a module to tests/compat/paths.rs."
