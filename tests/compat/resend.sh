#!/usr/bin/env bash
# resend.sh BINARY FIXTURE: has a build write FIXTURE/resend.tar.gz, with a recovered node and its forwarder. Needs jq and faketime.
#
# `barn` fed in 300 Wh in each of four epochs, and the recovery has lost the last three. The forwarder's folder is there in three states:
# `unaware` hasn't seen the recovery, `appended` has the lost totals as records of its journal, and `rewritten` has them in its snapshot.
source "$(dirname "$0")/common.sh"

# forward EPOCHS: forwards the readings at the starts of these epochs after the first.
forward() {
    jq -nr --argjson first "$first" "$1"' | "barn \({time: (($first + .) * 900), total: (412000 + 300 * .)})"' |
        at node forward --stdin "${@:2}"
}
exec >/dev/null

mkdir node
one_node >node/cluster.toml
cat >node/forward.toml <<'END'
epoch_seconds = 900
meter = [{ id = "barn", topic = "barn", unit = "Wh", max_kw = 100, time = "time", registers = [{ direction = "fed-in", path = "total" }] }]
END
at node keys init
start node
forward '0, 1'
at node backup ../backup

# Each start rewrites the journal. So two lost totals are kept in its snapshot, and the delivery of the third is appended.
forward '2, 3'
forward 4
cp -a node/forward-data node/unaware
stop TERM

at node recover --from ../backup --yes --accept lost-actions
start node

# This key has no role, so the lost totals are found but not delivered.
at node keys new ../stranger.key
for state in appended rewritten; do
    code=0
    forward empty --key ../stranger.key || code=$?
    [ $code = 1 ]
    cp -a node/forward-data node/$state
done
stop KILL

rm -r node/forward-data
pack resend.tar.gz -C node .
