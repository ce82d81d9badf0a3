# Shared by the scripts that record fixtures.
#
# The clocks are set to June 2024, so that the data is old on whatever day it is opened. All keys are made for the fixture alone.
set -euo pipefail
shopt -s inherit_errexit
[ $# = 2 ] || { echo "usage: $0 BINARY FIXTURE" >&2 && exit 2; }
binary=$(realpath "$1") fixture=$(realpath "$2") work=$(mktemp -d)
cd "$work"
trap 'stop KILL; rm -rf "$work"' EXIT
trap 'echo "line $LINENO failed" >&2' ERR
preload=$(faketime now printenv LD_PRELOAD)
offset=$(($(date -d 2024-06-02T12:00Z +%s) - $(date +%s)))
first=$(($(date -d 2024-06-01T10:00Z +%s) / 900))
nodes=()

launch() { cd "$1" && LD_PRELOAD=$preload FAKETIME=$offset DONT_FAKE_MONOTONIC=1 exec "$binary" "${@:2}"; }
at() { (launch "$@"); }
call() { at "$1" call --json --key work.key "${@:2}"; }
admin() { at "$1" call --json --key data/admin.key "${@:2}"; }
await() {
    local deadline=$((SECONDS + 90))
    until "$@" >/dev/null 2>&1; do
        [ $SECONDS -lt $deadline ] || { echo "timed out: $*" >&2 && "$@" >&2; return; }
        sleep 0.3
    done
}
start() {
    local folder
    for folder; do
        launch "$folder" node --id $((${#nodes[@]} + 1)) 2>>"$folder.log" &
        nodes+=($!)
    done
    await at "$1" status
}
stop() {
    [ ${#nodes[@]} = 0 ] || kill -"$1" "${nodes[@]}"
    wait 2>/dev/null
    nodes=()
}
options() { printf '[log]\nsegment_bytes = 65536\n[archive]\nafter_epochs = 4\ncorrectable_seals = 0\n'; }
one_node() {
    printf 'epoch_ms = 900000\ndevelopment = true\n[[node]]\nid = 1\napi = "127.0.86.1:23000"\npeer = "127.0.86.1:24000"\n'
    options
}
# record FOLDER ACTION PARAMETERS: prints a line of said.jsonl.
record() { call "$1" "$2" @- <<<"$3" | jq -c "[\"$2\", $3, .]"; }
# Turns the output of `log --json` into a list, without the wording, which may change.
log_lines() { jq -cse 'map(del(.text)) | select(length > 0)'; }
pack() {
    tar --sparse --owner=0 --group=0 --sort=name --mtime=2024-06-03 -cf packed.tar "${@:2}"
    if grep -qF "$work" packed.tar; then echo "$1 would name the temporary directory" >&2 && exit 1; fi
    gzip -9n <packed.tar >"$fixture/$1"
}
