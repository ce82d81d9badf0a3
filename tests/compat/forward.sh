#!/usr/bin/env bash
# forward.sh BINARY FIXTURE: has a build write FIXTURE/forward.tar.gz, with a forwarder's folder and its node. Needs jq and faketime.
#
# In every epoch, `barn` feeds in 300 Wh and `dairy` draws 200 Wh on two phases. Counted from the first epoch, the totals of 0 and 1 are
# in the node's snapshot, and those of 2 and 3 in its log. Those of 4 to 107 are undelivered, and 50 to 53 are estimates. The backlog
# spans more than a day, so that the forwarder has replaced its oldest readings by totals. Within the estimates, `barn` has a glitch.
source "$(dirname "$0")/common.sh"

# messages EPOCHS: the meters' messages at the starts of these epochs after the first.
messages() {
    jq -nr --argjson first "$first" "$1"' | (($first + .) * 900) as $time |
        "tele/barn \({Time: ($time + 7200 | todate | rtrimstr("Z")), ENERGY: {Total: (if . == 52 then 0 else (412000 + 300 * .) / 1000 end)}})",
        "dairy/a \(select(. != 52) | {ts: $time, totals: [9000 + 150 * .]})",
        "dairy/b \(select(. != 52) | {ts: ($time * 1000), total: (7000 + 50 * .)})"'
}
forward() { messages "$1" | at node forward --stdin "${@:2}"; }
reading() { call node metering.updateReading meterId=cellar time=$(((first + $1) * 900000)) reading="$2"; }
renew() { at node member key --id 1 --key="$(at node keys renew --id 1 --json | jq -r .x)" && rm node/data/node-1/node.old; }
# seal_with_lost_key EPOCH: seals a block that the node can't sign, so that an empty block has to certify it.
seal_with_lost_key() {
    renew
    call node balancing.sealEpoch epoch=$((first + $1))
    renew
    stop TERM
    launch node node --id 1 2>>node.log &
    nodes=($!)
    await at node member endorse
    await call node balancing.proof assetId=dairy epoch=$((first + $1))
}
exec >/dev/null

mkdir node
one_node >node/cluster.toml
# The file has every key. The broker is never contacted, because of `--stdin`.
cat >node/forward.toml <<'END'
data = "site"
metrics = "127.0.0.1:0"
epoch_seconds = 900
separate = ["heating"]
replace_folders = ["5c0ffee1"]
mqtt = { url = "mqtts://localhost:8883", username = "site", password_file = "password", ca = "ca.pem", client_id = "farm" }

[[meter]]
id = "barn"
topic = "tele/barn"
unit = "kWh"
max_kw = 15
time = "Time"
time_zone = "Europe/Vienna"
registers = [{ direction = "fed-in", path = "ENERGY.Total" }]

[[meter]]
id = "dairy"
unit = "Wh"
max_kw = 100
time = "ts"
registers = [
    { direction = "drawn", topic = "dairy/a", path = "totals.0" },
    { direction = "drawn", topic = "dairy/b", path = "total", label = "phase b" },
]

[[meter]]
id = "plug"
topic = "plug"
unit = "Wmin"
max_kw = 100
registers = [{ direction = "drawn" }]

[[meter]]
id = "turbine"
topic = "turbine"
unit = "MWh"
max_kw = 100
registers = [{ direction = "fed-in" }]
END
offset=$((offset + 2 * 3600))
at node keys init --keep-log --rules 4
cp node/data/gateway.key node/work.key
start node
call node contract.add contractId=sun assetId=barn partnerId=dairy direction=to delivery=matched energy=5000 price=150000

# The snapshot also has to remember an epoch that keeps rules 4.
call node balancing.setSettlement meterId=dairy epoch=$((first - 1)) drawn=10 label=heating
call node balancing.sealEpoch epoch=$((first - 1))
await at node rules adopt 5
forward '0, 1, 2'
seal_with_lost_key 0
at node member snapshot --id 1

forward '3, 4'
# These readings are so far apart that the node marks their energy as estimated.
reading 0 1000
reading 5 1500
seal_with_lost_key 2
{
    record node cluster.blocks '{}' | jq -ce 'del(.[2][].signatures) | select(.[2] | map(select(.count == 0)) | length == 2)'
    for asset in barn dairy cellar; do
        for epoch in 0 3; do record node balancing.journal "{\"assetId\": \"$asset\", \"epoch\": $((first + epoch))}"; done
    done
} >node/said.jsonl
call node balancing.proof assetId=dairy epoch=$((first + 2)) | jq -e 'select(.links)' >node/endorsed.json
at node backup backup
stop KILL

# Each start rewrites the forwarder's journal. So the first run's readings end up in its snapshot, and the second's are appended.
for epochs in 'range(5; 51), 52, range(54; 106)' '106, 107, 108'; do
    # A renamed meter leaves a register that has lost its source.
    sed -i 's/^id = "plug/&s/' node/forward.toml
    code=0
    forward "$epochs" --timeout 1 || code=$?
    [ $code = 3 ]
done
messages 109 >node/later.txt
pack forward.tar.gz -C node .
