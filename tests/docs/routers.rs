//! The guide's server and two homes, in network namespaces with real NAT.

use super::cluster_guides::LOST_SERVER;
use super::hosts;
use super::page::Page;
use super::shell::Shell;
use crate::common::Plan;

const WALK: &str = "## From meter files to invoices";

/// Builds the network, and makes `gridseal` run on the host that `on` has entered. Each namespace ends with
/// the job that holds it, and none is connected to this machine's network.
const NETWORK: &str = r#"
declare -A holders
inside() { nsenter --target "${holders[$1]}" --net --mount --wd="$PWD" "${@:2}"; }
printf '127.0.0.1 localhost\n198.51.100.1 coop.example\n198.51.100.4 coop2.example\n' > etc-hosts
for name in internet coop coop2 barn barn-router villa villa-router; do
    unshare --net --mount sleep 600 & holders[$name]=$!
    until [[ $(< /proc/$!/comm) == sleep ]]; do sleep 0.01; done
    inside $name mount --bind etc-hosts /etc/hosts
    inside $name ip link set lo up
done

# cable HOST INTERFACE ADDRESS OTHER_HOST OTHER_INTERFACE
cable() {
    inside $1 ip link add name $2 type veth peer name $5 netns "${holders[$4]}"
    inside $1 ip address add $3/24 dev $2
    inside $1 ip link set dev $2 up
    inside $4 ip link set dev $5 up
}
inside internet ip link add name switch up type bridge
uplink() { cable $1 wan $2 internet $1; inside internet ip link set dev $1 master switch; }
uplink coop 198.51.100.1
uplink coop2 198.51.100.4
uplink barn-router 198.51.100.2
uplink villa-router 198.51.100.3

for home in barn villa; do
    cable $home eth 192.168.1.2 $home-router lan
    inside $home-router ip address add 192.168.1.1/24 dev lan
    inside $home ip route add default via 192.168.1.1
    inside $home-router sh -c 'echo 1 > /proc/sys/net/ipv4/ip_forward'
    inside $home-router nft -f - <<'END'
table ip router {
    chain postrouting { type nat hook postrouting priority 100; oifname wan masquerade; }
    chain input { type filter hook input priority 0; iifname wan drop; }
    chain forward { type filter hook forward priority 0; iifname wan ct state != established drop; }
    chain clients { type filter hook forward priority 1; }
}
END
done

gridseal() {
    local enter=(nsenter --target "${holders[${PWD##*/}]}" --net --mount --wd="$PWD")
    # A node runs as a job, whose id must be the node's.
    [[ $1 != node ]] || exec "${enter[@]}" gridseal "$@"
    "${enter[@]}" gridseal "$@"
}
"#;

/// The guide's invoices have the amounts that it names.
const INVOICES: &str = r"
on coop; gridseal verify bought.proof.json ../shop.html --genesis data/genesis.json | grep 'Invoice 1 for 0.72 EUR'
on villa; gridseal verify bought.proof.json ../house.html --genesis data/genesis.json | grep 'Invoice 2 for 0.60 EUR'
";

/// The recovered cluster still has the villa's bill.
const RECOVERED: &str = r"
on barn; gridseal member add ../coop.card --id 2
on villa; gridseal member add ../coop.card --id 2
gridseal bill villa/house --from ${day}T12:00 --to ${day}T12:30 --wait --since none --out again
gridseal verify again.proof.json ../house.html --genesis data/genesis.json | grep 'Invoice 2 for 0.60 EUR'
";

/// `barn` sells to `coop` and `villa`, and each party books its own meter.
const TRADE: &str = r#"
for host in coop barn villa; do
    on $host
    grep -q 'nodes 1 and 3 only dial out' status.log
    [[ $(grep -cE ' (leader|follower) +2 ' status.log) == 3 ]]
    gridseal keys new work.key > ../$host.pub
done
for admin in barn villa; do
    on $admin
    for party in coop barn villa; do
        gridseal role grant operator,metering --to ../$party.pub --on $party/
    done
done

# From here on, a home's commands can reach no other node than its own.
for home in barn villa; do
    inside $home-router nft add rule ip router clients tcp dport 3000 drop
done

export GRIDSEAL_KEY=work.key
day=$(date -u -d yesterday +%F)
noon=$(date -u -d "$day 12:00" +%s)
for host in coop barn villa; do
    on $host; gridseal asset add $host/meter
done
# Changes of the past need everybody's consent.
approve_all() {
    for host in coop barn villa; do
        on $host
        for request in $(gridseal pending | grep -oP 'gridseal approve \K[0-9a-f]{64}'); do gridseal approve $request; done
    done
}
for buyer in coop villa; do
    on barn; gridseal ppa add to-$buyer --seller barn/meter --buyer $buyer/meter --energy 2kWh --price 20ct --from $day
    on $buyer; gridseal approve to-$buyer
    approve_all
done
on barn; gridseal ppa change to-villa --price 30ct --from ${day}T12:15Z
approve_all

cat > ../barn/forward.toml <<'END'
epoch_seconds = 900
[[meter]]
id = "barn/meter"
topic = "roof"
unit = "kWh"
max_kw = 30
time = "time"
registers = [{ direction = "fed-in", path = "total" }]
END

# These take the number of an epoch, counted from noon.
reading() { echo "roof {\"time\":$((noon + $1 * 900)),\"total\":$((100 + $1 * 3))}"; }
feed_in() { on barn; { reading $1; reading $(($1 + 1)); } | gridseal forward --stdin; }
draw() { on $2; gridseal book $2/meter --drawn $3 --at $((noon / 900 + $1)); }
# billed EPOCH PARTY LINE [OPTION...]: the party's bill verifies, and has that line.
billed() {
    on $2
    local end=$((SECONDS + 60))
    # The nodes seal an epoch again after each late value.
    until gridseal bill $2/meter --at $((noon / 900 + $1)) --wait --force --out bill "${@:4}" > bill.log 2>&1 &&
        gridseal verify bill.proof.json --genesis data/genesis.json >> bill.log 2>&1 && grep -qE "$3" bill.log; do
        ((SECONDS < end)) || { cat bill.log node.log >&2; return 1; }
        sleep 0.5
    done
}
# trade EPOCH AMOUNT: all three book, and the villa's 2 kWh cost that amount.
trade() {
    feed_in $1; draw $1 coop 1kWh; draw $1 villa 2kWh
    billed $1 coop 'bought +barn/meter +1\.000 +\S+ +0\.200000'
    billed $1 barn "sold +villa/meter +2\.000 .* -$2"
    billed $1 villa "bought +barn/meter +2\.000 .* $2"
}
trade 0 0.400000
"#;

const NEW_ADDRESS: &str = r"
inside barn-router ip address flush dev wan
inside barn-router ip address add 198.51.100.22/24 dev wan
trade 1 0.600000
inside coop ss --tcp --numeric state established | grep 198.51.100.22
";

/// The bills without the villa need the barn's signature. The barn's own bill lacks the villa's value.
const KILLED_NODE: &str = r#"
lose villa
feed_in 2; draw 2 coop 1kWh
billed 2 coop 'bought +barn/meter +1\.000 .* 0\.200000'
billed 2 barn 'sold +coop/meter +1\.000 .* -0\.200000' --accept missing-values
on coop
until ! gridseal status > status.log && grep "Node 2 can't reach node 3" status.log; do sleep 0.5; done

on villa; gridseal node 2>> node.log & nodes[villa]=$!
until gridseal member list 2>&1 | grep leads; do kill -0 "${nodes[villa]}"; sleep 0.5; done
trade 3 0.600000
for home in barn villa; do
    inside $home-router nft flush chain ip router clients
done
healthy
"#;

#[test]
#[ignore = "needs root: run by `.ci/release sim`"]
fn root_two_homes_behind_nat_trade_after_a_new_address_and_a_kill() {
    let (founding, _) = Page::read("docs/guides/homes.md").split_at(WALK);
    let mut guide = hosts::translate(&founding, NETWORK, |host, _| format!("{host}.example"));
    for step in [TRADE, NEW_ADDRESS, KILLED_NODE] {
        guide.text += &format!("```sh drill\n{step}```\n");
    }

    Shell::new(&Plan::nodes(1).prepare()).run_drill(&guide);
}

#[test]
#[ignore = "needs root: run by `.ci/release sim`"]
fn root_the_guides_homes_verify_two_invoices_move_their_server_and_recover() {
    let (_, recovery) = Page::read("docs/guides/backup.md").split_at(LOST_SERVER);
    let pages = Page::read("docs/guides/homes.md").followed_by(&recovery);
    assert!(!pages.text.contains("gridseal call"));

    let guide = hosts::translate(&pages, NETWORK, |host, _| format!("{host}.example"));
    let (mut walk, mut moves) = guide.split_at("```sh drill\nlose coop;");
    walk.text += &format!("```sh drill\n{INVOICES}```\n");
    moves.text += &format!("```sh drill\n{RECOVERED}```\n");
    Shell::new(&Plan::nodes(1).prepare()).run_drill(&walk.followed_by(&moves));
}
