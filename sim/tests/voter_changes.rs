//! Each addition and removal of a voter among servers and homes is refused, or writes resume without a heal.

use crate::folder::Folder;

/// The first nodes are servers, and the others homes. Node 1 leads.
#[derive(Clone, Copy, Debug)]
struct Shape {
    servers: u64,
    homes: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Change {
    AddServer,
    AddHome,
    Remove(u64),
}

impl Shape {
    fn nodes(self) -> u64 {
        self.servers + self.homes
    }

    /// No node, the last server, and the last home.
    fn nodes_to_stop(self) -> Vec<Option<u64>> {
        let mut nodes = vec![None, Some(self.servers), Some(self.nodes())];
        nodes.dedup();
        nodes
    }

    fn changes(self) -> Vec<Change> {
        let mut changes = vec![Change::AddServer, Change::AddHome];
        if self.nodes() > 1 {
            changes.extend((1..=self.nodes()).map(Change::Remove));
        }
        changes
    }

    /// The homes refuse only their peers, so that clients can still reach every node.
    fn routers(self, change: Change) -> Vec<String> {
        let joiner = self.nodes() + 1;
        let last = if matches!(change, Change::Remove(_)) {
            self.nodes()
        } else {
            joiner
        };
        let mut homes = Vec::from_iter(self.servers + 1..=self.nodes());
        if change == Change::AddHome {
            homes.push(joiner);
        }

        let mut faults = Vec::new();
        for home in homes {
            for peer in (1..=last).filter(|peer| *peer != home) {
                faults.push(format!(
                    "{{ at = '0s', do = 'refuse', from = {peer}, to = {home} }}"
                ));
            }
        }
        faults
    }
}

/// Orders a change while a node may be down, and returns whether the cluster accepted it.
fn is_accepted(shape: Shape, down: Option<u64>, change: Change) -> bool {
    let nodes = shape.nodes();
    let mut faults = shape.routers(change);
    faults.push("{ at = '2s', do = 'transfer', node = 1 }".to_owned());
    faults.extend(down.map(|node| format!("{{ at = '5s', do = 'kill', node = {node}, for = '13s' }}")));
    match change {
        Change::Remove(node) => faults.push(format!("{{ at = '7s', do = 'remove', node = {node} }}")),
        Change::AddServer | Change::AddHome => {
            let joiner = nodes + 1;
            faults.push(format!("{{ at = '6s', do = 'join', node = {joiner} }}"));
            faults.push(format!("{{ at = '7s', do = 'promote', node = {joiner} }}"));
        }
    }

    // If the cluster works without the stopped node, then it must go on doing so.
    let writer = if change == Change::Remove(1) { 2 } else { 1 };
    let mut expect = vec![format!("node {writer} acknowledges writes between 24s and 30s")];
    if down.is_none_or(|node| nodes > 2 && node != 1 && node != writer) {
        expect.push(format!("node {writer} acknowledges writes between 12s and 18s"));
    }

    let scenario = format!(
        "title = '{shape:?}, {down:?} down, {change:?}'
        nodes = {nodes}\nsettings = 'default'\nduration = '30s'\nexpect = {expect:?}
        meter = [{{ name = 'pv', node = {writer}, wh = -900 }}, {{ name = 'ann', node = {writer}, wh = 500 }}]
        ppa = [{{ id = 'sun', seller = 'pv', buyer = 'ann', energy = '1kWh', price = '20ct' }}]
        fault = [{}]",
        faults.join(", ")
    );
    let result = Folder::with(&[("s.toml", &scenario)]).json("scenario s.toml", 0);
    let count = |counter: &str| result["report"]["counts"][counter].as_u64().unwrap_or(0);

    let accepted = count("a node was removed") + count("a learner was promoted");
    let refused = count("a change was refused that would have stopped the cluster");
    assert_eq!(accepted + refused, 1, "{scenario}");
    accepted == 1
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_leading_server_leaves_three_homes_only_to_another_running_server() {
    let removes_first = |servers, down| is_accepted(Shape { servers, homes: 3 }, down, Change::Remove(1));
    assert!(!removes_first(1, None));
    assert!(!removes_first(2, Some(2)));
    assert!(removes_first(2, None));
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn every_change_of_up_to_five_servers_and_homes_is_refused_or_writes_resume() {
    for servers in 1..=5 {
        for homes in 0..=5 - servers {
            let shape = Shape { servers, homes };
            for change in shape.changes() {
                for down in shape.nodes_to_stop() {
                    let is_accepted = is_accepted(shape, down, change);

                    // Needless refusals are faults too.
                    let strands_homes = change == Change::Remove(1) && servers == 1 && homes > 1;
                    let removes_stopped = down.is_some_and(|node| change == Change::Remove(node));
                    if strands_homes {
                        assert!(!is_accepted, "{shape:?}, {down:?} down");
                    } else if down.is_none() || removes_stopped {
                        assert!(is_accepted, "{shape:?}, {down:?} down, {change:?}");
                    }
                }
            }
        }
    }
}
