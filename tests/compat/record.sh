#!/usr/bin/env bash
# record.sh NAME: records this checkout's data, documents and clients as the fixture NAME, and adds its public Rust items to the list.
set -euo pipefail
[ $# = 1 ] || { echo "usage: $0 NAME" >&2 && exit 2; }
cd "$(dirname "$0")/../.."
fixture=tests/compat/recordings/$1
mkdir -p "$fixture"

# Build scripts depend on RUSTC_BOOTSTRAP, so in the usual target directory it would invalidate parts of the test build.
KEEP=$1 cargo test --workspace --test tests compat::keep_ -- --ignored
for script in parties community market forward resend unfinished cleared compact invoice simulator; do
    "tests/compat/$script.sh" "${GRIDSEAL_BINARY:-target/debug/gridseal}" "$fixture"
done
[ ! -e "$fixture/client.txt" ] || touch "$fixture/differences.txt"
