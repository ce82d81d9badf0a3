#!/usr/bin/env bash
# recovery.sh BINARY FIXTURE: has a build write FIXTURE/recovery.tar.gz, with a request for a recovery. Needs jq and faketime.
#
# Two parties add the asset `kept`, take a backup, and add the asset `lost`. One then asks for a recovery from that backup.
# `asked.json` is its request, and `signed.json` the same with the other's signature. Nobody has carried it out.
source "$(dirname "$0")/common.sh"
parties=(coop factory)
exec >/dev/null

mkdir "${parties[@]}"
for id in 1 2; do
    party=${parties[id - 1]}
    at "$party" keys card --name "$party" --api "127.0.86.$id:23000" --peer "127.0.86.$id:24000" >"$party.card"
done
for party in "${parties[@]}"; do
    at "$party" keys genesis ../{coop,factory}.card
    founded_options "$party/cluster.toml"
done
start "${parties[@]}"

key=$(at coop keys new work.key)
for party in "${parties[@]}"; do
    admin "$party" access.grant key="$key" role=operator scope='*'
    admin "$party" access.grant key="$key" role=auditor scope='*'
done
call coop asset.upsert assetId=kept
at coop backup ../backup
call coop asset.upsert assetId=lost
stop TERM

at coop recover --from ../backup --yes --accept lost-actions
mv coop/data/recovery.json asked.json
cp asked.json signed.json
at factory recover --sign ../signed.json --yes --accept lost-actions

pack recovery.tar.gz "${parties[@]}" backup asked.json signed.json
