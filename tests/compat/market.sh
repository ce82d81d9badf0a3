#!/usr/bin/env bash
# market.sh BINARY FIXTURE: has a build write FIXTURE/market.tar.gz. Needs jq and faketime.
#
# Counted from the first epoch, the books 0 to 11 are settled and partly archived, and 12 is only cleared. Book 60 is open in the
# snapshot, and 61 in the log. In book 13, `barn` resells what a contract delivers, and the shop's meter `attic` has no value.
# The suspension of `barn` is in the snapshot, and that of `mill` in the log.
source "$(dirname "$0")/common.sh"

market() { call node "market.$1" marketId=fair "${@:2}"; }
# order EPOCHS: both members' orders for these epochs after the first, signed by a key with a budget.
order() {
    jq -n "[$1 | {marketId: \"fair\", epoch: ($first + .), revision: 1} +
        ({assetId: \"roof\", orders: [{side: \"offer\", energy: 1000, price: 100000}]},
         {assetId: \"shop\", orders: [{side: \"bid\", energy: 800, price: 200000}, {side: \"bid\", energy: 300, price: 60000}]})]" |
        at node call --key trader.key market.setOrdersMany @-
}
# deliver FROM TO WH: books and seals these epochs after the first, with this production.
deliver() {
    jq -n "[range($1; $2 + 1) | {epoch: ($first + .), label: \"day\"} + ({meterId: \"roof\", drawn: -$3}, {meterId: \"shop\", drawn: 900})]" |
        call node balancing.setSettlements @-
    at node seal --from $((first + $1)) --to $((first + $2))
}
bill() { at node bill "$1" --from "$first" --to $((first + 11)) --wait --timeout 60 --out "${@:2}"; }
exec >/dev/null

mkdir node
one_node >node/cluster.toml
offset=$(((first - 4) * 900 - $(date +%s)))
at node keys init --keep-log
cp node/data/gateway.key node/work.key
trader=$(at node keys new trader.key)
start node
admin node access.grant key="$trader" role=operator scope='*'
admin node access.setLimits key="$trader" memory_bytes=5000000 horizon_epochs=200
call node contract.add contractId=sun assetId=roof partnerId=shop direction=to delivery=matched energy=100 price=120000
terms=(max_energy=5000 min_price=50000 max_price=400000 imbalance_buy=450000 imbalance_sell=50000)
market open price_rule=last-pair k=0.25 gate=0.5 "${terms[@]}"
call node contract.add contractId=wind assetId=mill partnerId=barn direction=to delivery=as_available energy=500 price=40000
call node asset.upsert assetId=attic balancerule:='{"from":"shop","to":"shop"}'
market admit assets:='["roof","shop","barn","mill"]'
order 'range(14), 60'
market setOrders assetId=barn epoch=$((first + 13)) revision=1 orders:='[{"side":"offer","energy":200,"price":70000}]'
market suspend assets:='["barn"]'
stop TERM

offset=$((offset + 5 * 3600))
start node
await market clearing epoch=$((first + 13))
jq -n "[range(12) | {epoch: ($first + .), label: \"day\", meterId: \"attic\", drawn: 0}]" | call node balancing.setSettlements @-
deliver 0 11 700
await compgen -G "node/data/node-1/disk/archive/*$first-*$((first + 3))-seals-*"
bill roof first
at node member snapshot --id 1

# Each action again, for the log.
admin node access.setLimits requests_per_second=400
call node market.open marketId=other kind=pay-as-bid "${terms[@]}"
call node market.admit marketId=other assets:='["shop"]'
call node market.close marketId=other
market suspend assets:='["mill"]'
order 61
call node balancing.setSettlement meterId=mill epoch=$((first + 13)) drawn=-300 label=day
call node balancing.setSettlement meterId=barn epoch=$((first + 13)) drawn=100 label=day
deliver 13 13 700
deliver 1 1 800
bill roof corrected --since first.proof.json
bill fair fair
at node bill shop --from $((first + 13)) --to $((first + 13)) --draft --out unfinished
jq -e '.format == "gridseal-bill/6"' node/unfinished.proof.json
market clearing assetId=roof epoch="$first" >node/fill.json
{
    period="\"marketId\": \"fair\", \"from\": $first, \"to\": $((first + 12))"
    record node market.clearings "{$period}"
    record node market.fills "{$period, \"assetId\": \"roof\"}"
    for epoch in "$first" $((first + 1)) $((first + 12)); do
        book="\"marketId\": \"fair\", \"epoch\": $epoch"
        record node market.book "{$book}"
        for action in orders clearing; do record node market.$action "{$book, \"assetId\": \"shop\"}"; done
    done
    record node balancing.journal "{\"assetId\": \"roof\", \"epoch\": $((first + 1))}"
    record node market.members '{"marketId": "fair", "suspended": true}'
    for asset in shop barn; do
        record node market.fills "{\"marketId\": \"fair\", \"from\": $((first + 13)), \"to\": $((first + 13)), \"assetId\": \"$asset\"}"
    done
    # Usage falls once the open books clear.
    record node access.limits '{}' | jq -c 'del(.[2].keys[].usage)'
} >node/said.jsonl
at node backup backup
stop KILL
pack market.tar.gz -C node .
