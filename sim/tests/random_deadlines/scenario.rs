//! Draws scenarios in which one fault hits a minority or a majority of three to seven nodes.

use std::ops::Range;

use sim::testing::Rng;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Load {
    Trade,
    Day,
    Clients,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Partition,
    Shatter,
    Kill,
    PowerCut,
    Pause,
}

impl Fault {
    fn name(self) -> &'static str {
        match self {
            Fault::Partition => "partition",
            Fault::Shatter => "shatter",
            Fault::Kill => "kill",
            Fault::PowerCut => "power-cut",
            Fault::Pause => "pause",
        }
    }

    pub(super) fn stops_process(self) -> bool {
        matches!(self, Fault::Kill | Fault::PowerCut)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Deadline {
    Writes,
    Certificates,
    FinalSeals,
    Leader,
    Answers(u64),
    CatchesUp(u64),
}

impl Deadline {
    /// Only a trade has final seals.
    pub(super) fn kinds(load: Load) -> usize {
        if load == Load::Clients { 5 } else { 6 }
    }

    /// Its sentence, with placeholders.
    pub(super) fn kind(self) -> &'static str {
        match self {
            Deadline::Writes => "writes resume within TIME",
            Deadline::Certificates => "certificates within TIME",
            Deadline::FinalSeals => "final seals within TIME",
            Deadline::Leader => "leader within TIME of heal",
            Deadline::Answers(_) => "node N answers within TIME",
            Deadline::CatchesUp(_) => "node N catches up within TIME",
        }
    }

    fn sentence(self, limit_ms: u64) -> String {
        let sentence = self.kind().replace("TIME", &format!("{limit_ms}ms"));
        match self {
            Deadline::Answers(node) | Deadline::CatchesUp(node) => sentence.replace('N', &node.to_string()),
            _ => sentence,
        }
    }
}

/// A minute of a day lasts a fifteenth of a virtual second, so three minutes are a whole number of
/// milliseconds.
const THREE_MINUTES_MS: u64 = 200;

#[derive(Clone, Copy)]
pub(super) struct Change {
    pub(super) at_ms: u64,
    node: u64,
}

pub(super) struct Scenario {
    seed: u64,
    pub(super) load: Load,
    pub(super) nodes: u64,
    pub(super) duration_ms: u64,
    /// Where a trade's seller and buyer report.
    meter_nodes: [u64; 2],
    pub(super) fault: Fault,
    pub(super) victims: Vec<u64>,
    pub(super) lasts_ms: Range<u64>,
    /// A new price for all epochs, including those that are sealed already.
    pub(super) change: Option<Change>,
}

impl Scenario {
    pub(super) fn draw(seed: u64, load: Load) -> Self {
        let rng = &mut Rng::fork(seed, &format!("{load:?}"));
        let nodes = rng.within(3..=7);
        let mut victims = Vec::from_iter(1..=nodes);
        rng.shuffle(&mut victims);

        let max_minority = (nodes - 1) / 2;
        let (fault, count) = if rng.below(2) == 0 {
            let faults = [Fault::Partition, Fault::Kill, Fault::PowerCut, Fault::Pause];
            (*rng.pick(&faults), rng.within(1..=max_minority))
        } else {
            match *rng.pick(&[Fault::Shatter, Fault::Kill, Fault::PowerCut, Fault::Pause]) {
                Fault::Shatter => (Fault::Shatter, nodes),
                fault => (fault, rng.within(max_minority + 1..=nodes)),
            }
        };
        victims.truncate(usize::try_from(count).expect("a few"));

        // Some faults last to the end of a short run, so that their waits outlast it.
        let (duration_ms, lasts_ms) = if load == Load::Day {
            let from_ms = THREE_MINUTES_MS * rng.within(10..=450);
            (97_000, from_ms..from_ms + THREE_MINUTES_MS * rng.within(3..=20))
        } else {
            let from_ms = rng.within(1_600..=3_000);
            (5_000, from_ms..(from_ms + rng.within(500..=3_500)).min(5_000))
        };

        let meter_nodes = [rng.within(1..=nodes), rng.within(1..=nodes)];
        let change = Change {
            at_ms: rng.within(1_000..=4_900),
            node: rng.within(1..=nodes),
        };
        let has_change = load != Load::Clients && rng.below(2) == 0;

        Scenario {
            seed,
            load,
            nodes,
            duration_ms,
            meter_nodes,
            fault,
            victims,
            lasts_ms,
            change: has_change.then_some(change),
        }
    }

    pub(super) fn loses_majority(&self) -> bool {
        2 * self.victims.len() as u64 >= self.nodes
    }

    pub(super) fn deadlines(&self) -> impl Iterator<Item = Deadline> {
        let answers = (1..=self.nodes).map(Deadline::Answers);
        let catch_ups = self.victims.iter().copied().map(Deadline::CatchesUp);
        let of_cluster = [Deadline::Writes, Deadline::Certificates, Deadline::Leader];
        let of_trade = (self.load != Load::Clients).then_some(Deadline::FinalSeals);
        of_cluster
            .into_iter()
            .chain(of_trade)
            .chain(answers)
            .chain(catch_ups)
    }

    pub(super) fn to_toml(&self, limits: &[(Deadline, u64)]) -> String {
        let [seller_node, buyer_node] = self.meter_nodes;
        let mut trade = format!(
            "meter = [{{ name = 'pv', node = {seller_node}, wh = -900 }}, {{ name = 'ann', node = {buyer_node}, wh = 500 }}]\n\
             ppa = [{{ seller = 'pv', buyer = 'ann', energy = '1kWh', price = '20ct' }}]"
        );
        if let Some(Change { at_ms, node }) = self.change {
            trade += &format!(
                "\nchange = [{{ at = '{at_ms}ms', node = {node}, from_epoch = 1, ppa = 'ppa-1', price = '25ct' }}]"
            );
        }
        let load = match self.load {
            Load::Trade => trade,
            Load::Day => format!("day = 2025-05-06\ntime_zone = 'UTC'\n{trade}"),
            Load::Clients => "clients = 3\nworkload = { settle = 2, seal_epoch = 1 }".to_owned(),
        };

        let expect = Vec::from_iter(limits.iter().map(|(deadline, ms)| deadline.sentence(*ms)));
        format!(
            "seed = {}\nnodes = {}\nduration = '{}ms'\n{load}\nfault = [{{ {} }}]\nexpect = {expect:?}\n",
            self.seed,
            self.nodes,
            self.duration_ms,
            self.fault_fields()
        )
    }

    fn fault_fields(&self) -> String {
        let Range { start, end } = self.lasts_ms;
        let mut fields = if self.load == Load::Day {
            let minute = 3 * start / THREE_MINUTES_MS;
            let minutes = 3 * (end - start) / THREE_MINUTES_MS;
            format!("at = '{}:{:02}', for = '{minutes}m'", minute / 60, minute % 60)
        } else {
            format!("at = '{start}ms', for = '{}ms'", end - start)
        };

        fields += &format!(", do = '{}'", self.fault.name());
        if self.fault != Fault::Shatter {
            fields += &format!(", nodes = {:?}", self.victims);
        }
        fields
    }
}
