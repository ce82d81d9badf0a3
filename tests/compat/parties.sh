#!/usr/bin/env bash
# parties.sh BINARY FIXTURE: has a build write FIXTURE/parties.tar.gz and FIXTURE/documents.tar.gz. Needs jq and faketime.
source "$(dirname "$0")/common.sh"
parties=(coop factory grid)

majority() { admin coop "$@" && admin factory "$@"; }
bill() { at factory bill factory/plant --key work.key --zone Europe/Vienna --from 2024-06-01 --to 2024-06-01 --accept missing-values "$@"; }
mill_bill() { at factory bill factory/mill --key work.key --month 2024-06 --accept missing-values --accept period-not-ended "$@"; }
change() { at "$1" ppa change wind --key work.key "${@:2}"; }
complete() { local text && text=$(bill && mill_bill) && ! grep -E 'not sealed|not certified|await' <<<"$text"; }

# book FROM TO WH: values for these epochs after the first. Waits for their certificates.
book() {
    jq -n "[range($1; $2 + 1) | {epoch: ($first + .), label: \"day\"} +
        ({meterId: \"coop/roof\", drawn: (-$3 - 100 * .)}, {meterId: \"factory/plant\", drawn: 4000, co2eq: 1600},
        {meterId: \"coop/turbine\", drawn: -3000}, {meterId: \"factory/mill\", drawn: 2000})]" |
        call grid balancing.setSettlements @-
    await complete
}

# Every action that concerns keys and consent. The argument makes the names differ.
terms() {
    local old new digest
    old=$(at coop keys new "$1-old.key") new=$(at coop keys new "$1.key")
    majority access.grant key="$old" role=reader scope=coop/roof
    call coop access.grant key="$old" role=member scope=coop/
    call coop access.revoke key="$old" role=member scope=coop/
    majority access.replaceKey old="$old" new="$new"
    majority access.setSealPolicy auto:=true grace_epochs=$((${#1} - 2)) correction_epochs=10000000
    digest=$(admin grid access.setAdmins admins:="[\"$new\"]" | jq -r .pending)
    admin grid access.withdraw digest="$digest"
    jq -n "[{assetId: \"coop/$1-a\"}, {assetId: \"coop/$1-b\"}]" | call coop asset.upsertMany @-
    jq -n "[{contractId: \"$1-own\", assetId: \"coop/$1-a\", partnerId: \"coop/$1-b\", direction: \"to\", energy: 500, price: 0}]" |
        call coop contract.addMany @-
    call coop contract.propose contractId="$1-offer" assetId="coop/$1-a" partnerId=factory/plant direction=to energy=7Wh price=0 notice=4
}

# The actions that came with rules 3, on assets of their own. The argument makes the names differ.
consent() {
    local seller=coop/$1-pv buyer=factory/$1-hall policy digest
    call coop asset.upsert assetId="$seller"
    call factory asset.upsert assetId="$buyer"
    call coop contract.propose contractId="$1-last" assetId="$seller" partnerId="$buyer" direction=to energy=9Wh price=0 \
        priority=last valid_from=2024-01-01 notice=96
    at factory approve "$1-last" --key work.key
    # The contract is protected, so this is deferred.
    call coop asset.upsert assetId="$seller" balancerule.to="coop/$1-barn" | jq -e '.pending and .valid_from'

    call grid metering.setDirection meterId="$seller" direction=fed_in
    call grid metering.updateReading meterId="$seller" time=$(((first - 100) * 900000)) reading=7000
    call grid metering.exchange meterId="$seller" time=$(((first - 99) * 900000)) reading=10
    call grid metering.updateReading meterId="$seller" time=$(((first - 98) * 900000)) reading=25

    # An old import of several batches asks for an allowance, of which three values are then used. The buyer signs only its digest.
    policy=(access.setSealPolicy auto:=true grace_epochs=$((${#1} - 2)))
    majority "${policy[@]}" correction_epochs=960
    jq -nr "\"start,load_Wh\", (range(4001) | \"\(($first - 6000 + .) * 900 | todate),5\")" >old.csv
    at grid import --meter "$seller" --key work.key ../old.csv && return 1
    digest=$(call factory access.pending | jq -er '.actions[] | select(.withheld).digest')
    for party in coop factory; do at "$party" approve "$digest" --key work.key; done
    sed -i '5,$d' old.csv
    at grid import --meter "$seller" --key work.key ../old.csv
    majority "${policy[@]}" correction_epochs=10000000
}

record_books() {
    local epoch asset
    # An open proposal will have lapsed when the fixture is opened.
    record "$1" contract.list "{\"epoch\": $((first + 200))}" | jq -c 'del(.[2][].disclosure)'
    for epoch in $(seq "$first" $((first + $2))); do
        for asset in "${@:3}"; do
            record "$1" balancing.journal "{\"assetId\": \"$asset\", \"epoch\": $epoch}"
            record "$1" balancing.proof "{\"assetId\": \"$asset\", \"epoch\": $epoch}"
        done
    done
}
exec >/dev/null

mkdir "${parties[@]}" single upgraded documents documents/{study,unfinished,hosts,customer}
for id in 1 2 3; do
    party=${parties[id - 1]}
    at "$party" keys card --name "$party" --api "127.0.86.$id:23000" --peer "127.0.86.$id:24000" >"documents/$party.card"
    at "$party" keys new work.key >"$party.pub"
done
for party in "${parties[@]}"; do
    at "$party" keys genesis ../documents/{coop,factory,grid}.card | sed -n 's/^Fingerprint: *//p' >documents/fingerprint.txt
    options >>"$party/cluster.toml"
done
cp coop/data/genesis.json documents
start "${parties[@]}"
majority access.grant key="$(<coop.pub)" role=operator scope=coop/
majority access.grant key="$(<factory.pub)" role=operator scope=factory/
majority access.grant key="$(<grid.pub)" role=metering scope='*'
majority access.grant key="$(<grid.pub)" role=auditor scope='*'
call coop asset.upsert assetId=coop/roof
call factory asset.upsert assetId=factory/plant
call coop contract.propose contractId=sun assetId=coop/roof partnerId=factory/plant direction=to delivery=matched \
    energy=2000 price=400000 valid_from=2024-06-01 notice=96
at factory approve sun --key work.key
call coop asset.upsert assetId=coop/turbine
call factory asset.upsert assetId=factory/mill
at coop ppa add wind --seller coop/turbine --buyer factory/mill --energy 1kWh --price 20ct --from 2024-06-01 --notice 96 --key work.key
at factory approve wind --key work.key
for party in coop factory; do await change "$party" --price 25ct --from $((first + 2)); done
terms first
consent first
# Fills a chunk of the kept log.
for _ in 1 2 3; do
    jq -n '[range(100) | {assetId: "coop/shed", note: ("x" * 3700)}]' | call coop asset.upsertMany @-
done
book 0 11 1500
for party in "${parties[@]}"; do await compgen -G "$party/data/node-*/disk/archive/*$first-*$((first + 3))-seals-*"; done
bill --out ../documents/first
mill_bill --format invoice --out ../documents/versions >documents/printed.html

# A recovery that abandons a seal. The hour's outage makes the ledger's time jump.
at coop backup ../earlier
book 12 12 1
call grid balancing.proof assetId=coop/roof epoch=$((first + 12)) >documents/abandoned.json
stop TERM
offset=$((offset + 3600))
at coop recover --from ../earlier --yes --accept lost-actions
request=$work/coop/data/recovery.json
at factory recover --sign "$request" --yes --accept lost-actions
at coop recover --from ../earlier --signed "$request" --yes --accept lost-actions
rm -r "$request" coop/data/node-1/disk/before-* {factory,grid}/data/node-*/disk
for party in factory grid; do cp coop/data/generation.json "$party/data"; done
start "${parties[@]}"
book 1 1 1000
book 12 13 1500
call grid balancing.proof assetId=coop/roof epoch=$((first + 12)) >documents/recovered.json

# A fourth admin, whom the nodes endorse, comes and goes.
admins=$(jq -c '[.admins[] | .x? // .]' documents/genesis.json)
majority access.setAdmins admins:="$(jq -c ". + [\"$(at coop keys new fourth.key)\"]" <<<"$admins")"
book 14 14 1500
for party in "${parties[@]}"; do admin "$party" access.setAdmins admins:="$admins"; done

# The id is taken, which puts a refusal into the log.
call coop contract.add contractId=first-own assetId=coop/first-a partnerId=coop/first-b direction=to energy=6Wh price=0 2>/dev/null && exit 1

# The backup has these actions pending in its snapshot, and the second signatures in its log.
change coop --price 35ct --energy 800Wh --from $((first + 3))
admin coop access.grant key="$(<factory.pub)" role=reader scope=coop/roof
for id in 2 3; do at "${parties[id - 1]}" member snapshot --id $id; done
admin grid access.grant key="$(<factory.pub)" role=reader scope=coop/roof
change factory --price 35ct --energy 800Wh --from $((first + 3))
terms second
consent second
at factory approve second-offer --key work.key
book 2 2 900
book 15 15 1500
call coop contract.cancel contractId=sun valid_from=2024-06-01
bill --accept awaits-approval --since ../documents/first.proof.json --out ../documents/corrected
bill --accept awaits-approval --since ../documents/first.proof.json --format json >documents/corrected.json
call factory balancing.bill assetId=factory/plant month=2024-06 accept:='["missing-values", "period-not-ended", "awaits-approval"]' >documents/response.json
mill_bill --wait --since ../documents/versions.proof.json --out ../documents/repriced
# This version stays pending.
change coop --price 99ct
{
    record grid access.list '{}'
    record grid contract.history '{"contractId": "wind@3"}'
    for name in first second; do
        record grid metering.lastReading "{\"meterId\": \"coop/$name-pv\"}"
        record grid balancing.journal "{\"assetId\": \"coop/$name-pv\", \"epoch\": $((first - 99))}"
        for epoch in $((first + 150)) $((first + 250)); do
            record grid asset.get "{\"assetId\": \"coop/$name-pv\", \"epoch\": $epoch}"
        done
    done
    record_books grid 15 coop/roof factory/plant factory/mill
} >said.jsonl
record factory access.pending '{}' | jq -c 'del(.[2].actions[] | .summary, .about)' >pending.jsonl
at factory backup ../backup
at grid audit --from ../backup --json | jq 'del(.log_bytes)' >audit.json
at grid log --from ../backup -n 1000 --zone Europe/Vienna --json | log_lines >log.json
jq -e '["done", "refused", "pending", "deferred"] - map(.status) == [] and any(.requested_in)' log.json
at coop member snapshot --id 1
stop KILL

# Node 2's keys after two renewals that nobody registered.
cp -a factory copy
for _ in 1 2; do at copy keys renew --id 2; done
mkdir factory/renewed && cp -p copy/data/node-2/node.{key,old,old-1} factory/renewed
cmp factory/data/node-2/node.key factory/renewed/node.old-1

# Cards with certificates, for a name and for an address.
mkdir named numbered
at named keys card --name named --host coop.example >documents/hosts/named.card
at numbered keys card --name numbered --host 127.0.86.4 --api-port 23000 --peer-port 24000 >documents/hosts/numbered.card
at named keys genesis ../documents/hosts/{named,numbered}.card | sed -n 's/^Fingerprint: *//p' | grep . >documents/hosts/fingerprint.txt
cp named/{data/genesis.json,certificates.pem} documents/hosts

# A customer that has accepted a second card. Neither card has a certificate, so only the cluster file says which is newer.
mkdir founder
for card in older newer; do
    at founder keys card --name founder --api 127.0.86.1:23000 --peer 127.0.86.1:24000 >"documents/customer/$card.card"
    offset=$((offset + 60))
done
at documents/customer keys genesis older.card
at documents/customer member add newer.card --id 1

# A host with a certificate, and its backup.
mkdir host
at host keys card --name host --host 127.0.86.1 --api-port 23000 --peer-port 24000 >host.card
at host keys genesis ../host.card
options >>host/cluster.toml
start host
at host backup backup
stop KILL
rm -r host/data/node-1/disk

# A cluster as `keys init` makes it by default, which certifies a study.
one_node >single/cluster.toml
at single keys init
cp single/data/gateway.key single/work.key
cp single/data/genesis.json documents/study
start single
cat >documents/study/community.toml <<'END'
name = "Three houses"
time_zone = "Europe/Vienna"
grid_co2 = "400 g/kWh"
files = [{ path = "meters.csv", layout = { counter = false } }]
series = [{ name = "spot", path = "prices.csv", column = "price", unit = "EUR/MWh" }]
tariff = [{ name = "dynamic", buy = { series = "spot", plus = "15 ct" }, sell = "6 ct", grid = "9 ct" }]
member = [{ name = "House_1" }, { name = "House_2" }, { name = "House_3" }]
ppa = [
    { seller = "House_1", buyer = "House_2", price = "10 ct", at_most = "0.1 kWh" },
    { seller = "House_1", buyer = "House_3", price = "11 ct", at_most = "0.15 kWh", priority = 0 },
]
sharing = { key = "dynamic", price = "12 ct" }

[[variant]]
name = "auction"
market = { kind = "uniform" }

[[variant]]
name = "battery"
battery = [{ name = "home", members = ["House_1"], capacity = "1 kWh", power = "1 kW", efficiency = "95 %", control = "own-use" }]
END
rows() { jq -nr "\"start,$1\", (range(4) | [(($first + .) * 900 | todate), $2] | join(\",\"))"; }
rows House_1_load_Wh,House_1_pv_Wh,House_2_load_Wh,House_3_load_Wh '120, 900 - 290 * ., 300 + 7 * ., 211' >documents/study/meters.csv
rows price '80 + 11 * .' >documents/study/prices.csv
at documents/study study community.toml --certify ../../single/cluster.toml --all
call single balancing.setSettlement meterId=roof epoch="$first" drawn=-5 label=day
call single balancing.sealEpoch epoch="$first"
record_books single 0 roof >single/said.jsonl
stop KILL

# A cluster that has adopted rules 3. Under rules 2, `shop` buys beyond its demand, and the first epoch keeps those rules.
# trade EPOCH WH: the roof's production in this epoch after the first.
trade() {
    jq -n "{roof: -$2, shop: 100, flat: 1000} | [to_entries[] | {meterId: .key, drawn: .value, epoch: ($first + $1), label: \"day\"}]" |
        call upgraded balancing.setSettlements @-
    call upgraded balancing.sealEpoch epoch=$((first + $1))
}
cp single/cluster.toml upgraded
at upgraded keys init --rules 2 --keep-log
cp upgraded/data/gateway.key upgraded/work.key
start upgraded
for pair in roof-shop roof-flat shop-flat; do
    call upgraded contract.add contractId=$pair assetId=${pair%-*} partnerId=${pair#*-} direction=to delivery=shared energy=5000 price=0
done
trade 0 3000
await at upgraded rules adopt 3
trade 1 3000
at upgraded member snapshot --id 1
for epoch in 0 1 2; do trade $epoch 2900; done
await call upgraded balancing.proof assetId=flat epoch=$((first + 2))

# A bill that isn't final, because a cancellation was backdated into it.
call upgraded contract.cancel contractId=roof-shop valid_from=$((first + 2))
at upgraded bill roof --from 2024-06-01 --to 2024-06-01 --draft --out ../documents/unfinished/bill
cp upgraded/data/genesis.json documents/unfinished
record_books upgraded 2 roof shop flat >upgraded/said.jsonl
stop KILL

pack parties.tar.gz "${parties[@]}" single upgraded host backup said.jsonl pending.jsonl audit.json log.json
pack documents.tar.gz -C documents .
