#!/usr/bin/env bash
# compact.sh BINARY FIXTURE: has a build write FIXTURE/compact.tar.gz, with a node whose archive has compact tables. Needs jq and faketime.
#
# `mill` has 24 epochs, which share blocks. Two are corrected in the node's snapshot, and two in its log.
source "$(dirname "$0")/common.sh"

# import FROM UNTIL WH: gives these epochs, counted from the first, this value.
import() {
    jq -nr "\"start,load_Wh\", (range($1; $2) | \"\(($first + .) * 900 | todate),$3\")" >mill.csv
    at node import --meter mill --seal ../mill.csv
}
has_file() { compgen -G "node/data/node-1/disk/archive/$1"; }
exec >/dev/null

mkdir node
one_node >node/cluster.toml
at node up --no-demo --once
start node
import 0 24 100
await has_file "*-$(printf %013d $((first + 15)))-seals-*"
first_group="$(printf %013d "$first")-*-seals-*"
uncorrected=$(has_file "$first_group")
is_rewritten() { has_file "$first_group" | grep -vxF "$uncorrected"; }
import 1 3 150
await is_rewritten
at node member snapshot --id 1
import 5 7 120
at node bill mill --from "$first" --to $((first + 23)) --wait
for epoch in $(seq "$first" $((first + 23))); do
    of="{\"assetId\": \"mill\", \"epoch\": $epoch}"
    for action in balancing.journal balancing.proof; do
        at node call --json $action @- <<<"$of" | jq -c "[\"$action\", $of, .]"
    done
done >node/said.jsonl
stop KILL

rm node/data/node-1/log
pack compact.tar.gz -C node .
