//! Turns a guide for several hosts into examples for one shell. Each host gets a folder and a loopback
//! address.

use regex::Regex;

use super::page::Page;

/// `on` enters a host's folder, `lose` ends its node, and `healthy` waits until `gridseal status` succeeds
/// there.
const HELPERS: &str = r#"
top=$PWD/hosts
declare -A nodes
on() { mkdir -p "$top/$1" && cd "$top/$1"; }
lose() { kill -9 "${nodes[$1]}"; wait "${nodes[$1]}" || true; unset "nodes[$1]"; }
digest() { gridseal pending | grep -oP 'gridseal approve \K[0-9a-f]{64}'; }
fingerprint() { gridseal keys show --data ../factory/data | sed -n 's/.*with the fingerprint //p'; }
healthy() {
    for host in "${!nodes[@]}"; do
        on "$host"
        local end=$((SECONDS + 120))
        until gridseal status >status.log 2>&1; do
            kill -0 "${nodes[$host]}" && ((SECONDS < end)) || { cat status.log node.log >&2; return 1; }
            sleep 0.5
        done
    done
}
"#;

/// Someone who types is slow enough for the node to have started.
const END_THE_WAIT: &str =
    "until grep -qs 'from a copy' node.log; do sleep 0.1; done; rm -r data/node-2/disk/copy";

/// The page with each line of its examples run on the hosts that the preceding `: on HOST, HOST` names. After
/// an example that has started a node or added a card as node 1, all hosts must be healthy.
pub(super) fn on_one_machine(page: &Page) -> Page {
    // A port that is reserved for this process makes the addresses unique, so that the guide's own ports are
    // free there.
    let reserved = local_cluster::free_address().expect("a free port");
    let port: u16 = reserved
        .rsplit(':')
        .next()
        .and_then(|port| port.parse().ok())
        .expect("a port");
    let [high, low] = port.to_be_bytes();
    translate(page, "", |_, number| format!("127.{high}.{low}.{number}"))
}

/// Like [`on_one_machine`], with `setup` run first. `address` gives what stands for a host's DNS name, from
/// its name and its number.
pub(super) fn translate(page: &Page, setup: &str, address: impl Fn(&str, usize) -> String) -> Page {
    // The files that the hosts send each other are in the folder above theirs.
    let sent = Regex::new(r" (\w+\.(?:card|pub|html)|(?:recovery|generation|bill\.proof)\.json)")
        .expect("an expression");
    let (mut text, mut all) = (format!("```sh drill\n{HELPERS}{setup}```\n"), Vec::new());
    for block in page.blocks().iter().filter(|block| block.note == "drill") {
        let (mut script, mut hosts) = (String::new(), Vec::new());
        if block.body.contains("member remove --id 3") {
            script += "lose grid\n";
        }
        if block.body.contains("tar -xpf KEYS") {
            script += "lose factory; lose grid; lose coop; cd $top; rm -r factory grid\n";
        }
        if block.body.contains("disk/copy") {
            script += "lose coop; cp -a $top/coop $top/coop2\n";
        }
        if block.body.contains("old-disk") {
            script += "lose coop2; lose barn; lose villa\n";
        }
        for line in commands(block.body) {
            if let Some(named) = line.strip_prefix(": on ") {
                hosts = named.split(", ").map(str::to_owned).collect();
                all.extend(hosts.iter().cloned());
                continue;
            }
            for host in &hosts {
                let number = 1 + all.iter().position(|known| known == host).expect("listed");
                let party = host.trim_end_matches('2');
                let command = sent
                    .replace_all(&line, " ../$1")
                    .replace(&format!("{host}.example"), &address(host, number))
                    .replace("FINGERPRINT", "$(fingerprint)")
                    .replace("DIGEST", "$(digest)")
                    .replace("rm -r data/node-2/disk/copy", END_THE_WAIT)
                    .replace("SAFE_COPY", "../grid/data")
                    .replace("FROM_PARTY", "../factory")
                    .replace("BACKUP", &format!("../{party}-backup"))
                    .replace("KEYS", &format!("../{party}-keys.tar"));
                script += &match command.starts_with("gridseal node") {
                    true => format!("on {host}; {command} 2>node.log & nodes[{host}]=$!\n"),
                    false => format!("on {host}; {command}\n"),
                };
            }
        }
        if block.body.contains("gridseal node") || block.body.contains(".card --id 1") {
            script += "healthy\n";
        }
        text += &format!("```sh drill\n{script}```\n");
    }
    Page {
        name: page.name.clone(),
        text,
    }
}

/// The lines of an example. A here-document stays with its command.
fn commands(example: &str) -> Vec<String> {
    let mut commands: Vec<String> = Vec::new();
    for line in example.lines() {
        match commands.last_mut() {
            Some(open) if open.contains("<<END") && !open.ends_with("\nEND") => *open += &format!("\n{line}"),
            _ => commands.push(line.to_owned()),
        }
    }
    commands
}
