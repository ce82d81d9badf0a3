#!/usr/bin/env bash
# accepted.sh BINARY FIXTURE: has a build write FIXTURE/accepted.tar.gz, with documents that name accepted causes. Needs jq and faketime.
#
# The node has a time zone. It has made a bill that lacks a value, a community's run with values that belong to nobody, and a study that
# rests on a guess. Beside it are a bill for an idle month whose PPA was ended afterwards, and the keys of a cluster that has never run.
source "$(dirname "$0")/common.sh"

rows() { jq -nr "\"start,$1\", (range($3) | [($2 + . * 900 | todate), $4] | join(\",\"))"; }
exec >/dev/null

mkdir node node/{bills,idle,yard,study,unstarted}
one_node >node/cluster.toml
at node keys init --zone Europe/Vienna
start node

"$binary" invoice --example | sed 's/^\[customer\.ann\]/[customer.shop]/' >node/roof.toml
at node ppa add sun --seller roof --buyer shop --energy 5kWh --price 14ct --from 2024-06-01T12:00
at node book roof --fed-in 2kWh --at 2024-06-01T12:00
at node book roof --fed-in 2kWh --at 2024-06-01T12:15 --seal
at node book shop --drawn 1500Wh --at 2024-06-01T12:00 --seal
at node bill roof --from 2024-06-01T12:00 --to 2024-06-01T12:30 --wait --accept missing-values --out bills/roof
at node invoice bills/roof.proof.json --letterhead roof.toml --number 2024-1 --out bills/invoice.html

cat >node/yard/community.toml <<'END'
name = "Two meters"
time_zone = "Europe/Vienna"
currency = "EUR"
files = [{ path = "meters.csv", layout = { counter = false, columns = { start = "start", "*_load_Wh" = {}, "*_pv_Wh" = {} } } }]
operation = { id = "yard", from = "2024-05-30", until = "2024-05-31", issuer = { name = "Two meters" } }
tariff = [{ name = "standard", buy = "22 ct", sell = "6 ct" }]
member = [
    { name = "Roof", id = "1", meters = [{ id = "M_1", direction = "fed-in" }] },
    { name = "Tenant", id = "2", meters = [{ id = "M_2", direction = "drawn" }], until = "2024-05-30" },
]
sharing = { key = "dynamic", price = "12 ct" }
END
rows M_1_pv_Wh,M_2_load_Wh "$(date -d 2024-05-29T22:00Z +%s)" 192 '1500 - . % 16 * 97, 300 + . % 9 * 7' >node/yard/meters.csv
at node community apply yard/community.toml
at node community import yard/community.toml
at node community bill yard/community.toml --month 2024-05 --final --accept unassigned-values --out invoices

cat >node/study/community.toml <<'END'
name = "Two houses"
time_zone = "Europe/Vienna"
files = [{ path = "meters.csv" }]
tariff = [{ name = "standard", buy = "22 ct", sell = "6 ct" }]
member = [{ name = "House_1" }, { name = "House_2" }]
sharing = { key = "dynamic", price = "12 ct" }
END
rows House_1_pv_Wh,House_2_load_Wh $(((first - 40) * 900)) 96 '900 - 29 * (. % 3), if . == 3 then "" else 300 - 7 * (. % 4) end' |
    sed '1s/^start/time/; s/:00Z,/,/' >node/study/meters.csv
at node/study study community.toml --guess --accept missing-values --certify ../cluster.toml
at node member snapshot --id 1
stop KILL

# A whole month's seals would double the fixture's size, so only this cluster's bill is kept.
mkdir idle
one_node >idle/cluster.toml
at idle keys init --zone UTC
start idle
rows load_Wh "$(date -d 2024-02-01T00:00Z +%s)" $((29 * 96)) 0 | tee idle/barn.csv >idle/dairy.csv
at idle ppa add old --seller barn --buyer dairy --energy 5kWh --price 14ct --from 2024-02-01
at idle import barn.csv dairy.csv --counter=false --seal
at idle ppa end old --from 2024-02-01 --force
at idle bill barn --month 2024-02 --wait --out ../node/idle/barn
cp idle/data/genesis.json node/idle
stop KILL

one_node >node/unstarted/cluster.toml
at node/unstarted keys init --zone UTC

pack accepted.tar.gz -C node .
