#!/usr/bin/env bash
# backing.sh BINARY FIXTURE: has a build write FIXTURE/backing.tar.gz under rules 4. Needs jq and faketime.
#
# Three members trade exactly what their contracts leave, which those rules count as imbalance: `ann` resells a turbine's output, `house`
# sells its roof's energy while its tenant buys elsewhere, and `farm` buys the shortfall of a firm sale. They do so in twelve epochs, of
# which the first is archived and the last isn't.
source "$(dirname "$0")/common.sh"

contract() { call node contract.add assetId="$1" partnerId="$2" direction=to delivery="$3" energy="$4" price=100000 valid_from=0; }
# each_epoch ENERGIES ITEM: a batch with an item for each epoch and each entry of an object.
each_epoch() { jq -n "[range(12) as \$n | $1 | to_entries[] | {epoch: ($first + \$n)} + $2]"; }
exec >/dev/null

mkdir node
one_node >node/cluster.toml
offset=$(((first - 4) * 900 - $(date +%s)))
at node keys init --keep-log --rules 4
cp node/data/gateway.key node/work.key
start node
for asset in roof tenant; do call node asset.upsert assetId=$asset balancerule:='{"from":"house","to":"house"}'; done
for asset in dan neighbour; do call node asset.upsert assetId=$asset; done
contract turbine ann as_available 9000
contract wind tenant matched 5000
contract farm shop firm 1000
call node market.open marketId=fair max_energy=10000 min_price=80000 max_price=300000 imbalance_buy=450000 imbalance_sell=20000
call node market.admit marketId=fair assets:='["ann","house","farm","dan","neighbour"]'
each_epoch '{ann: -2000, house: -1000, farm: 600, dan: 3000, neighbour: -600}' '{marketId: "fair", assetId: .key, revision: 1, orders:
    [if .value > 0 then {side: "bid", energy: .value, price: 200000} else {side: "offer", energy: (-.value), price: 100000} end]}' |
    call node market.setOrdersMany @-
stop TERM

offset=$((offset + 5 * 3600))
start node
await call node market.clearing marketId=fair epoch=$((first + 11))
each_epoch '{turbine: -3000, ann: 1000, roof: -1000, tenant: 1000, wind: -1000, farm: -400, shop: 1000, dan: 3000, neighbour: -600}' \
    '{meterId: .key, drawn: .value, label: "meter"}' | call node balancing.setSettlements @-
at node seal --from "$first" --to $((first + 11))
await compgen -G "node/data/node-1/disk/archive/*$first-*-seals-*"
for member in ann house farm; do
    at node bill $member --from "$first" --to $((first + 11)) --wait --timeout 60 --out $member
done
at node member snapshot --id 1
stop TERM
pack backing.tar.gz -C node .
