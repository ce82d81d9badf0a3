#!/usr/bin/env bash
# community.sh BINARY FIXTURE: has a build write FIXTURE/community.tar.gz. Needs jq. All keys are made for this fixture alone.
#
# May 2024 is billed before the node's snapshot. June, with a move, new prices and a correction of May, is only in its log.
set -euo pipefail
[ $# = 2 ] || { echo "usage: $0 BINARY FIXTURE" >&2 && exit 2; }
binary=$(realpath "$1") fixture=$(realpath "$2") work=$(mktemp -d)
cd "$work"
trap 'jobs -p | xargs -r kill -KILL; rm -rf "$work"' EXIT

cat >cluster.toml <<'END'
epoch_ms = 900000
development = true
node = [{ id = 1, api = "127.0.86.1:23000", peer = "127.0.86.1:24000" }]
log = { segment_bytes = 65536 }
END
cat >community.toml <<'END'
name = "Three meters"
time_zone = "Europe/Vienna"
files = [{ path = "meters.csv", layout = { counter = false, columns = { start = "start", "*_load_Wh" = {}, "*_pv_Wh" = {} } } }]
series = [{ name = "spot", path = "prices.csv", column = "price", unit = "EUR/MWh" }]
operation = { id = "yard", from = "2024-05-31", until = "2024-06-01", invoice_prefix = "Y-", issuer = { name = "Three meters", vat_note = "Reduced rate" } }
tariff = [{ name = "standard", buy = "22 ct", sell = "6 ct", grid = "9 ct", monthly_community = "3 EUR", vat = "20 %", vat_community = "10 %", vat_seller = "13 %" }]
member = [
    { name = "Roof", id = "1", tax_id = "T-1", meters = [{ id = "M_1", direction = "both" }] },
    { name = "Shop", id = "2", meters = [{ id = "M_2", direction = "drawn" }] },
    { name = "First tenant", id = "3", meters = [{ id = "M_3", direction = "drawn" }], until = "2024-05-31" },
    { name = "Second tenant", id = "4", meters = [{ id = "M_3", direction = "drawn" }], from = "2024-06-01" },
]
ppa = [
    { seller = "Roof", buyer = "Shop", price = { series = "spot", plus = "2 ct" }, at_most = "0.1 kWh" },
    { seller = "Roof", buyer = "Second tenant", price = "9 ct", at_most = "0.05 kWh", priority = 0 },
]
sharing = { key = "dynamic", vat = true, price = "12 ct", at = [{ from = "2024-06-01", price = "supply-demand" }] }
END
first=$(date -d 2024-05-30T22:00Z +%s)
rows() { jq -nr "\"start,$1\", (range(192) | [($first + . * 900 | todate), $2] | join(\",\"))"; }
# meters WH: the flat draws this much in the first quarter-hour.
meters() {
    rows M_1_load_Wh,M_1_pv_Wh,M_2_load_Wh,M_3_load_Wh "120, 1500 - . % 16 * 97, 300 + . % 9 * 7, if . == 0 then $1 else 211 end" >meters.csv
}
rows price '80 - . % 12 * 11' >prices.csv
meters 211

"$binary" keys init --keep-log
"$binary" node --id 1 2>node.log &
until "$binary" status >/dev/null 2>&1; do kill -0 $! && sleep 0.3 || exit; done
"$binary" community apply
"$binary" community import
"$binary" community bill --month 2024-05 --final
"$binary" member snapshot --id 1
sed -i 's/id = "M_1"/&, registers = 2/' community.toml
"$binary" community apply
meters 711
"$binary" community import meters.csv
"$binary" community bill --month 2024-06 --final
kill $! && wait

rm node.log
if grep -rlF "$work" . >&2; then
    echo "these files name the temporary directory" >&2 && exit 1
fi
tar --sparse --owner=0 --group=0 --sort=name -c . | gzip -9n >"$fixture/community.tar.gz"
