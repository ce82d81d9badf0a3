#!/usr/bin/env bash
# cleared.sh BINARY FIXTURE: has a build write FIXTURE/cleared.tar.gz, with a node that `gridseal up` founded. Needs jq and faketime.
#
# `mill` had wrong values in four epochs. The first two are cleared in the node's snapshot, and the others in its log.
source "$(dirname "$0")/common.sh"

clear_epochs() { at node import --clear mill --from $((first + $1)) --to $((first + $2)) --seal --json | jq -e '.cleared == 2'; }
exec >/dev/null

mkdir node
one_node >node/cluster.toml
at node up --no-demo --once
start node
jq -nr "\"start,load_Wh\", (range(4) | \"\(($first + .) * 900 | todate),\(900 - 100 * .)\")" >wrong.csv
at node import --meter mill --seal ../wrong.csv
clear_epochs 0 1
at node member snapshot --id 1
clear_epochs 2 3
at node log --asset mill --json | log_lines >node/log.json
stop KILL

rm node/data/node-1/log
pack cleared.tar.gz -C node .
