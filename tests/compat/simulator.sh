#!/usr/bin/env bash
# simulator.sh BINARY FIXTURE: has the simulator beside BINARY write FIXTURE/simulator.tar.gz. Needs jq, curl and faketime.
#
# The scenario's program acts for `Roof` and for `Shop`, which has a battery. It posts each line of `requests.txt`, and writes the status
# and the body of each response to `responses.jsonl`. The two members have an agreement, and a line curtails the roof.
source "$(dirname "$0")/common.sh"
exec >/dev/null

mkdir run && cd run
jq -nr "\"start,Roof_load_Wh,Roof_pv_Wh,Shop_load_Wh\", (range(-2; 2) | [(($first + .) * 900 | todate), 100, 900 + 50 * ., 400 + 10 * .] | join(\",\"))" >meters.csv
cat >community.toml <<'TOML'
name = "Two members"
time_zone = "Europe/Vienna"
files = [{ path = "meters.csv", layout = { counter = false, columns = { start = "start", "*_load_Wh" = {}, "*_pv_Wh" = {} } } }]
tariff = [{ name = "standard", buy = "22 ct", sell = "6 ct", grid = "9 ct" }]
member = [{ name = "Roof" }, { name = "Shop" }]
market = { kind = "uniform" }
battery = [{ name = "home", members = ["Shop"], capacity = "2 kWh", power = "1 kW", efficiency = "90 %", control = "own-use" }]
ppa = [{ seller = "Roof", buyer = "Shop", price = "10 ct", at_most = "0.1 kWh" }]
line = [{ name = "feeder", export = "200 W" }]
TOML
cat >scenario.toml <<'TOML'
title = "A program with two members"
nodes = 1
community = { file = "community.toml", day = 2024-06-01, hours = "12:00 to 12:30", grace = "15m", quarter_hour = "2s", market = "cluster", gate = "5m" }
program = [{ command = ["sh", "program.sh"], member = ["Roof", "Shop"] }]
TOML
cat >program.sh <<'SH'
while read -r route body; do
    body=$(echo "$body" | sed "s|MARKET|$GRIDSEAL_MARKET|g")
    curl -s --noproxy '*' -o body -w '[%{http_code},' -d "$body" "$GRIDSEAL_SIM$route" && cat body && echo ] || exit
done <requests.txt >responses.jsonl
SH
start=$((first * 2000))
# order CHANNEL MEMBER SIDE
order() {
    jq -nc "{channel: $1, action: \"market.setOrders\", params: {marketId: \"MARKET\", assetId: \"$2\", epoch: $first, revision: 1,
        orders: [{side: \"$3\", energy: 400, price: 100000}]}}"
}
# The orders' responses are collected after a sleep, so that they come together at any speed of the nodes.
cat >requests.txt <<END
/sim/site {"do": "describe"}
/sim/exchange {"calls": [$(order 0 Roof offer), $(order 2 Shop bid)], "until": 0}
/sim/exchange {"calls": [$(order 0 Roof offer)], "until": 0}
/sim/sleep ms=1000
/sim/exchange {"calls": [], "until": $start}
/sim/exchange {"calls": [], "until": $((start + 20))}
/sim/site {"do": "operate", "epoch": $first, "charge": [[], [200]]}
/sim/site {"do": "operate", "epoch": $first, "charge": [[200], []]}
/sim/exchange {"calls": [{"channel": 1, "action": "market.get", "params": {"marketId": "unknown"}}], "until": $((start + 2000))}
/sim/exchange {"calls": [], "until": $((start + 2020))}
/sim/site {"do": "operate", "epoch": $((first + 1)), "charge": [[], [null]]}
/sim/site {"do": "read", "from": $first}
END
"$(dirname "$binary")/gridseal-sim" scenario scenario.toml
jq -se 'map(.[0]) == [200, 200, 400, 200, 200, 200, 200, 400, 200, 200, 200, 200]' responses.jsonl
pack simulator.tar.gz meters.csv community.toml scenario.toml program.sh requests.txt responses.jsonl
