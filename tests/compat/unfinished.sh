#!/usr/bin/env bash
# unfinished.sh BINARY FIXTURE: has a build write FIXTURE/unfinished.tar.gz, with work that is under way. Needs jq, curl and faketime.
#
# Epochs count from the first. `flat` has an order for epoch 20, and `shop` a fill in epoch 2. The landlord's contracts for their buildings
# are therefore deferred: that of `house` in the snapshot, and that of `mall` in the log. The readings of `pump` and `well` stopped halfway
# at their keys' budgets, one in the snapshot and one in the log. A forwarder awaits consent to three old totals of `mill`. Its request is
# appended to the journal in the folder `site`, and part of the journal's snapshot in `restarted`.
source "$(dirname "$0")/common.sh"

signed() { at node call --json --key "$1.key" "${@:2}"; }
gateway() { at node call --json --key data/gateway.key "$@"; }
grant() { admin node access.grant key="$(at node keys new "$1.key")" role="$2" scope="$3"; }
set_clock() { offset=$(((first + $1) * 900 + 60 - $(date +%s))); }
order() {
    gateway market.setOrders marketId=fair assetId="$1" epoch=$((first + $2)) revision=1 orders:="[{\"side\":\"$3\",\"energy\":500,\"price\":100000}]"
}
# defer BUILDING EPOCH: a contract for the building's energy, which must be deferred to this epoch.
defer() {
    signed landlord contract.add contractId="$1" assetId=wind partnerId="$1" direction=to delivery=matched energy=5000 price=50000 |
        jq -e ".pending and .valid_from == $first + $2"
}
# book_half METER: a reading of 100 Wh in each of the epochs -41 to -2, of which the key's budget allows only some.
book_half() {
    local reading=(metering.updateReading meterId="$1")
    grant "$1" metering "$1"
    signed "$1" "${reading[@]}" time=$(((first - 41) * 900000)) reading=1000
    admin node access.setLimits key="$(at node keys new "$1.key")" memory_bytes=16000
    signed "$1" "${reading[@]}" time=$(((first - 1) * 900000)) reading=5000 2>/dev/null && return 1
    gateway metering.lastReading meterId="$1" | jq -e '.reading > 1000 and .reading < 5000'
}
message() { echo "mill {\"t\": $(((first + $1) * 900)), \"wh\": $2}"; }
forward() {
    local code=0
    at node forward --stdin --key meters.key 2>forward.log || code=$?
    [ $code = 1 ] && grep -q 'gridseal approve' forward.log
}
metrics() { curl -sf --noproxy '*' http://127.0.86.1:23001/metrics >page && grep -q 'reason="consent"} 3' page && grep -q 'kind="broker"' page; }
exec >/dev/null

mkdir node
{
    one_node
    printf '[[node]]\nid = 2\napi = "127.0.86.2:23000"\npeer = "127.0.86.2:24000"\n'
} >node/cluster.toml
# A node stands in for a broker that is down, so that the metrics about the broker appear.
cat >node/forward.toml <<'TOML'
data = "site"
metrics = "127.0.86.1:23001"
mqtt = { url = "mqtt://127.0.86.1:23000" }
meter = [{ id = "mill", topic = "mill", unit = "Wh", max_kw = 100, time = "t", registers = [{ direction = "fed-in", path = "wh" }] }]
TOML
set_clock -4
at node keys init --keep-log
start node node
admin node access.setSealPolicy auto:=false grace_epochs=4 correction_epochs=96
for asset in wind house mall; do grant landlord operator $asset; done
for asset in flat shop bakery; do grant work operator $asset; done
grant miller operator mill
grant meters metering mill
gateway asset.upsert assetId=flat balancerule:='{"from":"house","to":"house"}'
gateway asset.upsert assetId=shop balancerule:='{"from":"mall","to":"mall"}'
for asset in wind roof; do gateway asset.upsert assetId=$asset; done
gateway contract.add contractId=flour assetId=mill partnerId=bakery direction=to delivery=as_available energy=5000 price=100000
gateway market.open marketId=fair gate=4 max_energy=5000 min_price=50000 max_price=400000 imbalance_buy=450000 imbalance_sell=50000
gateway market.admit marketId=fair assets:='["roof","flat","shop"]'
order flat 20 bid
order shop 2 bid
for epoch in 2 20; do order roof $epoch offer; done
stop TERM

set_clock -1
start node node
await gateway market.clearing marketId=fair epoch=$((first + 2))
defer house 21
book_half pump
{ message -200 1000 && message -199 1100 && message -198 1300 && message -197 1600; } | forward
cp -a node/site appended
forward </dev/null
cp -a node/site node/restarted
message -196 2000 >node/later.txt

launch node forward --key meters.key 2>forward.log &
forwarder=$!
await metrics
kill $forwarder && wait $forwarder
# How often the connection has failed depends on timing.
sed -E '/^# HELP/d; s/^(gridseal_forward_problems_total[^ ]*) .*/\1/' page >node/metrics.txt
rm -r node/site && mv appended node/site

for id in 1 2; do at node member snapshot --id $id; done
for digest in $(call node access.pending | jq -r '.actions[].digest'); do
    record node access.pending "{\"digest\": \"$digest\"}" | jq -c 'del(.[2].actions[] | .summary, .about)'
done >node/pending.jsonl
[ "$(wc -l <node/pending.jsonl)" = 2 ]
defer mall 3
book_half well
{
    for meter in pump well; do
        gateway metering.lastReading meterId=$meter | jq -c "[\"metering.lastReading\", {meterId: \"$meter\"}, .]"
    done
    gateway contract.list epoch=$((first + 21)) | jq -c "[\"contract.list\", {epoch: ($first + 21)}, .]"
} >node/said.jsonl
stop KILL
pack unfinished.tar.gz -C node .
