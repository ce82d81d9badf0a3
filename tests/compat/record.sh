#!/usr/bin/env bash
# record.sh NAME: records this checkout's data and documents as the fixture NAME. If NAME is a release, such as 1.2.0, it also
# records the clients' baseline again. Review that diff: whatever it removes or changes needs an upgrade step in the changelog.
set -euo pipefail
[ $# = 1 ] || { echo "usage: $0 NAME" >&2 && exit 2; }
cd "$(dirname "$0")/../.."
fixture=tests/compat/recordings/$1
mkdir -p "$fixture"

KEEP=$1 cargo test --workspace --test tests compat::keep_data -- --ignored
for script in parties community market forward resend unfinished cleared compact invoice accepted recovery https simulator; do
    "tests/compat/$script.sh" "${GRIDSEAL_BINARY:-target/debug/gridseal}" "$fixture"
done
if [[ $1 =~ ^[0-9]+\.[0-9]+\.[0-9]+$ ]]; then
    cargo test --workspace --test tests compat::keep_clients -- --ignored
fi
