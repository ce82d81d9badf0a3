#!/usr/bin/env bash
# invoice.sh BINARY FIXTURE: has a build write FIXTURE/invoice.tar.gz, with a seller's invoices. Needs faketime.
#
# `roof` sells to `shop`. The second invoice has a new epoch, and a correction of the first one's. The buyer bills both for itself.
# The third invoice is for a fixed share of `carport`, and its proofs have an offset as their zone.
source "$(dirname "$0")/common.sh"

book() {
    at node book roof --fed-in 2kWh --at "$1"
    at node book shop --drawn "$2" --at "$1" --seal
}
invoice() {
    at node bill roof --at "$1" --wait --complete --since ../sent --out "../sent/$2"
    at node invoice "../sent/$2.proof.json" --letterhead ../roof.toml --number "2024-$2" --out "../invoice/$2.html"
    at node bill shop --at "$1" --wait --since ../received --gzip --out "../received/own-$2"
}
exec >/dev/null

mkdir node sent received invoice
"$binary" invoice --example | sed 's/^\[customer\.ann\]/[customer.shop]/' >roof.toml
one_node >node/cluster.toml
at node up --no-demo --once
start node

# The last epoch of May, so that the second invoice has the monthly fee.
may=$((first - 41))
at node ppa add sun --seller roof --buyer shop --energy 5kWh --price 14ct --from "$may"
book "$may" 1200Wh
invoice "$may" 1
book "$may" 1500Wh
book $((may + 1)) 700Wh
# The correction keeps its rate, so the page has two.
sed -i 's/19 %/7 %/' roof.toml
invoice $((may + 1)) 2

at node ppa add part --seller carport --buyer shop --delivery shared --share 60% --energy 5kWh --price 10ct --from "$first"
at node book carport --fed-in 1kWh --at "$first"
book "$first" 4kWh
at node bill carport --at "$first" --zone UTC+1 --wait --complete --since none --out ../sent/3
at node invoice ../sent/3.proof.json --letterhead ../roof.toml --number 2024-3 --out ../invoice/3.html
at node bill shop --at "$first" --zone UTC+1 --wait --since none --gzip --out ../received/own-3

cp sent/*.proof.json received/*.proof.json.gz node/data/genesis.json invoice/
pack invoice.tar.gz -C invoice .
