//! Parses a case from TOML. Errors give the file, the line and the expected value.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;

use ledger::state::rules_version::NEWEST;
use serde::Deserialize;
use serde::de::IgnoredAny;
use server::byzantine::{ByzantineConfig, Misbehaviour};
use toml::Spanned;

use super::expect::{Claim, CommunityExpectation};
use super::settings::NodeSettings;
use super::timing::OwnTiming;
use super::{Expect, RunSpec, parameters};
use crate::faults::Fault;
use crate::faults::duration::{DurationText, duration, read_duration};
use crate::faults::syntax::{self, Step, TimedFault};
use crate::scenario::Mix;
use crate::scenario::mistake::Mistake;
use crate::scenario::program_spec::ProgramTable;
use crate::scenario::trade::Trade;
use crate::scenario::trade::day::{self, Day};
use crate::scenario::trade::meter_list::MeterEntry;
use crate::scenario::trade::read::{ChangeEntry, Lists, MAX_DURATION_MS, PpaEntry, read_start};

/// The title of a scenario whose file gives none.
pub(crate) const UNTITLED: &str = "Untitled scenario";

/// An error in a case file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CaseError {
    /// The file's name.
    pub file: String,
    /// The line number, starting at 1, or 0 if the error concerns the whole file.
    pub line: usize,
    /// What is wrong, and what was expected instead.
    pub what: String,
}

impl fmt::Display for CaseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => write!(f, "{}: {}", self.file, self.what),
            line => write!(f, "{}:{line}: {}", self.file, self.what),
        }
    }
}

impl std::error::Error for CaseError {}

/// The deserialized file, before validation.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Raw {
    title: Option<String>,
    #[serde(default)]
    about: String,
    #[serde(default)]
    seed: u64,
    nodes: Option<Spanned<u64>>,
    clients: Option<Spanned<u64>>,
    duration: Option<Spanned<DurationText>>,
    probes_from: Option<Spanned<DurationText>>,
    #[serde(default)]
    rough: bool,
    drawn: Option<bool>,
    #[serde(default)]
    lying_disks: bool,
    parties: Option<Spanned<bool>>,
    #[serde(default)]
    generated_logs: bool,
    thorough: Option<bool>,
    corrupt: Option<Vec<Spanned<Corrupt>>>,
    rules: Option<Spanned<u64>>,
    network: Option<Spanned<toml::Value>>,
    timing: Option<Spanned<toml::Value>>,
    workload: Option<Spanned<Mix>>,
    mute: Option<Vec<Spanned<String>>>,
    #[serde(default, rename = "program")]
    programs: Vec<Spanned<ProgramTable>>,
    #[serde(default, rename = "fault")]
    faults: Vec<Spanned<Step>>,
    #[serde(default)]
    expect: Vec<Spanned<String>>,
    settings: Option<NodeSettings>,
    #[serde(default, rename = "meter")]
    meters: Vec<Spanned<MeterEntry>>,
    #[serde(default, rename = "ppa")]
    ppas: Vec<Spanned<PpaEntry>>,
    #[serde(default, rename = "change")]
    changes: Vec<Spanned<ChangeEntry>>,
    trade_from: Option<Spanned<DurationText>>,
    test_writes: Option<Spanned<bool>>,
    /// A TOML date, or a string.
    day: Option<Spanned<toml::Value>>,
    time_zone: Option<Spanned<String>>,
    /// [`parameters::parse`] has already applied them.
    #[serde(default, rename = "parameters")]
    _parameters: IgnoredAny,
}

/// What a file gets that says nothing about the rules, the settings or the built-in clients' work.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PlainDefaults {
    /// The newest rules and a real node's settings.
    RealCluster,
    /// Rules 1 and drawn settings, which are all that a public [`Case`](super::Case) can hold.
    Released,
}

impl Raw {
    /// Whether the file has none of the keys whose effect depends on the rules and the settings.
    fn is_plain(&self) -> bool {
        let given = [
            self.rules.is_some(),
            self.settings.is_some(),
            self.workload.is_some(),
            self.corrupt.is_some(),
            self.mute.is_some(),
            self.thorough.is_some(),
            self.drawn.is_some(),
            self.parties.is_some(),
            self.probes_from.is_some(),
            !self.programs.is_empty(),
        ];
        !given.contains(&true)
    }

    /// Refuses the keys that could change a trade's result.
    fn check_keys_beside_trade(&self) -> Result<(), Mistake> {
        let clients = self.clients.as_ref().filter(|clients| *clients.get_ref() > 0);
        let parties = self.parties.as_ref().filter(|parties| *parties.get_ref());
        for (key, span) in [
            ("clients", clients.map(Spanned::span)),
            ("parties", parties.map(Spanned::span)),
            ("workload", self.workload.as_ref().map(Spanned::span)),
            ("probes_from", self.probes_from.as_ref().map(Spanned::span)),
            ("program", self.programs.first().map(Spanned::span)),
            ("mute", self.mute.iter().flatten().next().map(Spanned::span)),
        ] {
            if let Some(span) = span {
                let what =
                    format!("a scenario with meters has only the clients that report them; remove `{key}`");
                return Err(Mistake {
                    offset: span.start,
                    what,
                });
            }
        }

        match &self.rules {
            Some(rules) if *rules.get_ref() < 3 => Err(Mistake::at(
                rules,
                "a trade needs rules 3 or later; remove `rules`",
            )),
            _ => Ok(()),
        }
    }

    /// This is decided on reading, because shrinking drops expectations, which must not change the run.
    fn read_test_writes(&self, expect: &[Expect]) -> Result<Option<bool>, Mistake> {
        let Some(given) = &self.test_writes else {
            let limits_outage = expect
                .iter()
                .any(|expect| matches!(expect.in_virtual_time(), Expect::WritesResume(_)));
            return Ok(limits_outage.then_some(true));
        };

        if self.meters.is_empty() {
            return Err(Mistake::at(
                given,
                "`test_writes` needs a trade; add the lists `meter` and `ppa`, or remove it",
            ));
        }
        Ok(Some(*given.get_ref()))
    }

    fn read_day(&self) -> Result<Option<Day>, Mistake> {
        if let Some(day) = &self.day
            && self.meters.is_empty()
        {
            return Err(Mistake::at(
                day,
                "`day` needs a trade; add the lists `meter` and `ppa`, or remove it",
            ));
        }

        let start_ms = read_start(self.trade_from.as_ref())?;
        Day::read(self.day.as_ref(), self.time_zone.as_ref(), start_ms)
    }

    fn read_trade(
        &self,
        file: &Path,
        day: Option<&Day>,
        nodes: u64,
        duration_ms: u64,
    ) -> Result<Option<Trade>, Mistake> {
        let lists = Lists {
            meters: &self.meters,
            ppas: &self.ppas,
            changes: &self.changes,
            start: self.trade_from.as_ref(),
            day,
            folder: file.parent().unwrap_or(Path::new("")),
            nodes,
            duration_ms,
        };
        match (lists.read()?, &self.duration) {
            (Some(trade), Some(given)) if duration_ms > trade.start_ms + MAX_DURATION_MS => Err(Mistake::at(
                given,
                "`duration` is too long for a trade; expected at most `10m`",
            )),
            (trade, _) => Ok(trade),
        }
    }
}

/// Parses a sentence if it is about a delivery or a bill of the scenario's trade.
fn read_trade_expectation(trade: Option<&Trade>, sentence: &str) -> Option<Result<Expect, String>> {
    let sentence = sentence.trim().to_owned();
    let expectation = trade?.read_expectation(&sentence)?;
    Some(expectation.map(|expectation| {
        let claim = Claim::Within(expectation.allowed);
        Expect::Community(Box::new(CommunityExpectation { sentence, claim }))
    }))
}

/// Parses any other sentence with `read_virtual`, after converting a limit on the day's clock.
fn read_expectation(
    sentence: &str,
    day: Option<&Day>,
    duration_ms: u64,
    read_virtual: impl Fn(&str) -> Result<Expect, String>,
) -> Result<Expect, String> {
    let sentence = sentence.trim();
    let translated = day::to_virtual_limit(day, sentence).map_err(|what| format!("`{sentence}`: {what}"))?;
    let expect = read_virtual(translated.as_deref().unwrap_or(sentence))?;

    // A day's faults are written in hours, so such a limit was meant for its clock too.
    if day.is_some() && expect.limit_ms() >= Some(duration_ms) {
        let advice = if translated.is_some() {
            "shorten it"
        } else {
            "shorten it, or add `on the day's clock`"
        };
        return Err(format!(
            "`{sentence}` can't fail in {} of virtual time; {advice}",
            duration(duration_ms)
        ));
    }

    if translated.is_none() {
        return Ok(expect);
    }
    Ok(Expect::Community(Box::new(CommunityExpectation {
        sentence: sentence.to_owned(),
        claim: Claim::Translated(expect),
    })))
}

/// An entry of `corrupt`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Corrupt {
    node: u64,
    from_entry: u64,
    pub(crate) what: Option<Misbehaviour>,
}

/// Validates `corrupt` for a cluster of `nodes` founders. An error comes with its byte offset.
pub(crate) fn read_corrupt(
    entries: &[Spanned<Corrupt>],
    nodes: u64,
    default: Misbehaviour,
) -> Result<BTreeMap<u64, ByzantineConfig>, (usize, String)> {
    let mut corrupt = BTreeMap::new();
    for entry in entries {
        let &Corrupt {
            node,
            from_entry: from,
            what,
        } = entry.get_ref();
        let what = what.unwrap_or(default);
        if !(1..=nodes).contains(&node) || corrupt.insert(node, ByzantineConfig { from, what }).is_some() {
            let what = format!("`node` is {node}; expected one from 1 to {nodes}, each once");
            return Err((entry.span().start, what));
        }
    }
    Ok(corrupt)
}

/// Adds the nodes that have the fault `wrong` to the dishonest ones.
pub(crate) fn add_wrong_nodes(
    corrupt: &mut BTreeMap<u64, ByzantineConfig>,
    faults: &[TimedFault],
    nodes: u64,
) -> Result<(), String> {
    // As with `gridseal break wrong`, the restarted node also miscalculates the log that it replays.
    let how = ByzantineConfig {
        from: 0,
        what: Misbehaviour::Seals,
    };
    for timed in faults {
        if let Fault::Wrong(node) = timed.fault
            && (node > nodes || corrupt.insert(node, how).is_some())
        {
            return Err(format!(
                "`wrong` names node {node}; expected one from 1 to {nodes} that isn't `wrong` or in `corrupt` already"
            ));
        }
    }
    Ok(())
}

impl RunSpec {
    /// Reads and parses a case file.
    pub(crate) fn load(path: &Path) -> Result<Self, CaseError> {
        Self::load_with(path, None, &[])
    }

    /// Like [`RunSpec::load`], with the options `--nodes` and `--parameter`.
    pub(crate) fn load_with(
        path: &Path,
        nodes: Option<u64>,
        parameters: &[(String, String)],
    ) -> Result<Self, CaseError> {
        let file = path.display().to_string();
        parse(
            &file,
            &read_file(path)?,
            nodes,
            parameters,
            PlainDefaults::RealCluster,
        )
    }

    /// Parses a case from `text`. `file` is the name to use in errors.
    pub(crate) fn parse(file: &str, text: &str) -> Result<Self, CaseError> {
        parse(file, text, None, &[], PlainDefaults::RealCluster)
    }
}

pub(super) fn read_file(path: &Path) -> Result<String, CaseError> {
    study::toml_file::read(path).map_err(|error| CaseError {
        file: path.display().to_string(),
        line: 0,
        what: format!("can't read the file: {error}"),
    })
}

pub(super) fn parse(
    file: &str,
    text: &str,
    given_nodes: Option<u64>,
    given_parameters: &[(String, String)],
    plain_defaults: PlainDefaults,
) -> Result<RunSpec, CaseError> {
    let error_at = |at: usize, what: String| CaseError {
        file: file.to_owned(),
        line: line_number(text, at),
        what,
    };
    let raw: Raw =
        parameters::parse(text, given_parameters).map_err(|e| error_at(e.byte(), e.to_string()))?;

    let in_range = |value: Option<&Spanned<u64>>, field: &str, default: u64, max: u64| match value {
        None => Ok(default),
        Some(value) if (1..=max).contains(value.get_ref()) => Ok(*value.get_ref()),
        Some(value) => Err(error_at(
            value.span().start,
            format!("`{field}` is {}; expected 1 to {max}", value.get_ref()),
        )),
    };
    let parties = raw.parties.as_ref().is_some_and(|parties| *parties.get_ref());
    let has_trade = !raw.meters.is_empty();
    let of_mistake = |mistake: Mistake| error_at(mistake.offset, mistake.what);
    if has_trade {
        raw.check_keys_beside_trade().map_err(of_mistake)?;
    }
    let defaults = RunSpec::default();
    let nodes = in_range(raw.nodes.as_ref(), "nodes", defaults.nodes, 9)?;
    let nodes = given_nodes.unwrap_or(nodes);
    let clients = match &raw.clients {
        _ if has_trade => 0,
        Some(clients)
            if *clients.get_ref() == 0 && (!raw.programs.is_empty() || raw.probes_from.is_some()) =>
        {
            0
        }
        clients => in_range(clients.as_ref(), "clients", defaults.clients, 64)?,
    };
    let rules = in_range(raw.rules.as_ref(), "rules", 0, NEWEST.into())?;
    if let Some(given) = raw.rules.as_ref().filter(|_| parties && rules < 3) {
        let what = "a cluster with `parties` has rules 3 or later; remove `rules`";
        return Err(error_at(given.span().start, what.to_owned()));
    }
    let mut rules = raw.rules.as_ref().and(u32::try_from(rules).ok());
    let mut settings = defaults.settings;
    if raw.is_plain() && plain_defaults == PlainDefaults::RealCluster {
        rules = Some(NEWEST);
        settings = NodeSettings::Default;
    }

    let (listed, at) = raw
        .workload
        .as_ref()
        .map(|mix| (*mix.get_ref(), mix.span().start))
        .unzip();
    let mut mix = Mix::of_scenario(listed, rules).map_err(|what| error_at(at.unwrap_or(0), what))?;
    if has_trade {
        mix = Mix::of_trade();
        rules = rules.or(Some(NEWEST));
        settings = NodeSettings::Default;
    }
    mix.generated_logs = raw.generated_logs;
    mix.thorough = raw.thorough == Some(true);
    let timing = raw.timing.as_ref().or(raw.network.as_ref()).map(|given| {
        let [network, timing] = [&raw.network, &raw.timing].map(|key| key.as_ref().map(Spanned::get_ref));
        OwnTiming::read(network, timing).map_err(|what| error_at(given.span().start, what))
    });
    let timing = timing.transpose()?;
    let day = raw.read_day().map_err(of_mistake)?;
    let duration_ms = match &raw.duration {
        None => day.as_ref().map_or(defaults.duration_ms, Day::needed_ms),
        Some(duration) => read_duration(&duration.get_ref().0)
            .ok()
            .filter(|ms| (1_000..=86_400_000).contains(ms))
            .ok_or_else(|| {
                let what = format!(
                    "`duration` is `{}`; expected a time from `1s` to `24h`",
                    duration.get_ref().0
                );
                error_at(duration.span().start, what)
            })?,
    };
    if let Some(from) = &raw.probes_from {
        let text = &from.get_ref().0;
        let from_ms = read_duration(text).ok().filter(|ms| *ms < duration_ms);
        let what = || {
            format!(
                "`probes_from` is `{text}`; expected a time before `duration`, {}",
                duration(duration_ms)
            )
        };
        mix.probes_from_ms = Some(from_ms.ok_or_else(|| error_at(from.span().start, what()))?);
    }
    let listed_corrupt = raw.corrupt.as_deref().unwrap_or_default();
    let mut corrupt =
        read_corrupt(listed_corrupt, nodes, Misbehaviour::Books).map_err(|(at, what)| error_at(at, what))?;
    let is_no_forger =
        |entry: &&Spanned<Corrupt>| !entry.get_ref().what.is_some_and(Misbehaviour::forges_snapshots);
    if let Some(entry) = listed_corrupt.iter().find(is_no_forger).filter(|_| parties) {
        let what = "with `parties`, a node in `corrupt` can only forge snapshots; expected a `what` such as `forged-balance`";
        return Err(error_at(entry.span().start, what.to_owned()));
    }
    let joiners: BTreeSet<u64> = raw
        .faults
        .iter()
        .flat_map(|step| step.get_ref().joiners())
        .collect();
    if let Some(key) = raw
        .mute
        .iter()
        .flatten()
        .find(|key| !is_operation_key(key.get_ref()))
    {
        let what = format!(
            "invalid operation key `{}`; expected the form `c1-17`",
            key.get_ref()
        );
        return Err(error_at(key.span().start, what));
    }
    let known = |node: u64| (1..=nodes).contains(&node) || joiners.contains(&node);
    let mut programs = Vec::new();
    for table in &raw.programs {
        let program = if parties {
            Err("a program needs a development cluster; remove `parties`".to_owned())
        } else {
            table.get_ref().read(Path::new(file), &programs, known)
        };
        let program = program.map_err(|what| error_at(table.span().start, what))?;
        if program.start_ms >= Some(duration_ms) {
            let what = format!(
                "the program's `start` is too late; expected a time before `duration`, {}",
                duration(duration_ms)
            );
            return Err(error_at(table.span().start, what));
        }
        programs.push(program);
    }
    let mut timed = Vec::new();
    let mut faults_on_clock = Vec::new();
    for step in &raw.faults {
        let error_here = |what| error_at(step.span().start, what);
        let in_virtual_time = day::to_virtual_step(day.as_ref(), step.get_ref()).map_err(error_here)?;
        let faults = in_virtual_time.read(nodes, &joiners).map_err(error_here)?;
        faults_on_clock.extend(day::fault_on_clock(step.get_ref(), &in_virtual_time));
        if parties && faults.iter().any(|timed| matches!(timed.fault, Fault::Wrong(_))) {
            return Err(error_here(
                "`wrong` needs a development cluster; remove `parties`".to_owned(),
            ));
        }
        add_wrong_nodes(&mut corrupt, &faults, nodes).map_err(error_here)?;

        for fault in faults {
            for (ends, at_ms) in [("begins", Some(fault.at_ms)), ("ends", fault.until_ms)] {
                if let Some(at_ms) = at_ms.filter(|at_ms| *at_ms > duration_ms) {
                    let what = format!(
                        "`{}` {ends} at {}, after the end; expected a time up to `duration`, {}",
                        step.get_ref().name,
                        duration(at_ms),
                        duration(duration_ms)
                    );
                    return Err(error_here(what));
                }
            }
            timed.push(fault);
        }
    }
    let steps = syntax::steps(&timed);
    let mut trade = raw
        .read_trade(Path::new(file), day.as_ref(), nodes, duration_ms)
        .map_err(of_mistake)?;
    let mut expect = Vec::new();
    for sentence in &raw.expect {
        let error_here = |what| error_at(sentence.span().start, what);
        let read_virtual = |text: &str| Expect::read(text, nodes, &known);
        let expectation = read_trade_expectation(trade.as_ref(), sentence.get_ref())
            .unwrap_or_else(|| read_expectation(sentence.get_ref(), day.as_ref(), duration_ms, read_virtual))
            .map_err(error_here)?;
        if expectation.begins_ms() >= duration_ms {
            let what = format!(
                "`{expectation}` refers to {}, after the end; expected a time before `duration`, {}",
                duration(expectation.begins_ms()),
                duration(duration_ms)
            );
            return Err(error_here(what));
        }
        expect.push(expectation);
    }

    let test_writes = raw.read_test_writes(&expect).map_err(of_mistake)?;
    if let Some(trade) = &mut trade {
        trade.test_writes = test_writes;
        trade.sources.faults_on_clock = faults_on_clock;
    }

    Ok(RunSpec {
        title: raw.title.unwrap_or_else(|| UNTITLED.to_owned()),
        about: raw.about,
        seed: raw.seed,
        nodes,
        clients,
        duration_ms,
        rough: raw.rough,
        drawn: raw.drawn == Some(true),
        lying_disks: raw.lying_disks,
        parties,
        corrupt,
        mix,
        mute: raw.mute.into_iter().flatten().map(Spanned::into_inner).collect(),
        steps,
        expect,
        rules,
        programs,
        timing,
        settings: raw.settings.unwrap_or(settings),
        trade,
        follows: None,
    })
}

/// Whether `key` has the form `cCLIENT-N`, where `N` numbers that client's operations.
fn is_operation_key(key: &str) -> bool {
    let parts = key.strip_prefix('c').and_then(|rest| rest.split_once('-'));
    parts.is_some_and(|(client, n)| client.parse::<u64>().is_ok() && n.parse::<u64>().is_ok())
}

/// Returns the number, starting at 1, of the line that contains the byte offset `at`.
fn line_number(text: &str, at: usize) -> usize {
    1 + text.bytes().take(at).filter(|byte| *byte == b'\n').count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_give_the_file_the_line_and_the_expected_value() {
        for (text, line, message) in [
            ("title = 7", 1, "expected a string"),
            (
                "title = \"x\"\nnode = 3",
                2,
                "unknown field `node`, expected one of",
            ),
            ("title = \"x\"\nnodes = 10", 2, "expected 1 to 9"),
            (
                "title = \"x\"\n\nduration = \"30\"",
                3,
                "expected a time from `1s` to `24h`",
            ),
            (
                "title = \"x\"\nexpect = [\n  \"alarm on node 3\",\n  \"luck\",\n]",
                4,
                "expected one of",
            ),
            (
                "title = \"x\"\n[[fault]]\nat = \"1s\"\ndo = \"fire\"",
                2,
                "expected one of partition",
            ),
            (
                "title = \"x\"\n[[fault]]\nat = \"31s\"\ndo = \"ring\"",
                2,
                "after the end",
            ),
            (
                "title = \"x\"\n[[fault]]\nat = \"9s\"\ndo = \"kill\"\nnode = 1\nfor = \"30s\"",
                2,
                "`kill` ends at 39s, after the end",
            ),
            (
                "title = \"x\"\nexpect = [\"node 1 leads at 1h\"]",
                2,
                "expected a time before `duration`, 30s",
            ),
            (
                "title = \"x\"\nmute = [\"first\"]",
                2,
                "expected the form `c1-17`",
            ),
            (
                "title = \"x\"\nprobes_from = \"30s\"",
                2,
                "expected a time before `duration`, 30s",
            ),
            ("title = \"x\"\nduration = 30", 2, "expected a duration such as"),
            (
                "title = \"x\"\n[workload]\nsettle = 0",
                2,
                "at least one of settle",
            ),
            (
                "title = \"x\"\ncorrupt = [{ node = 6, from_entry = 1 }]",
                2,
                "expected one from 1 to 5",
            ),
            ("title = \"x\nnodes = 3", 1, ""),
        ] {
            let error = RunSpec::parse("my.toml", text).unwrap_err();
            assert_eq!(
                (error.file.as_str(), error.line),
                ("my.toml", line),
                "{text}\n{error}"
            );
            assert!(error.to_string().contains(message), "{text}\n{error}");
        }
    }

    #[test]
    fn a_plain_file_tests_a_real_cluster() {
        let plain = "fault = [{ at = '2s', do = 'partition', node = 3 }]\nexpect = ['the nodes agree']";
        let in_full = format!("title = '{UNTITLED}'\nrules = {NEWEST}\nsettings = 'default'\n{plain}");
        let case = RunSpec::parse("my.toml", plain).unwrap();
        assert_eq!(Ok(&case), RunSpec::parse("my.toml", &in_full).as_ref());
        assert_eq!(case.steps, [(2_000, Fault::Partition([3].into()))]);
        assert_eq!(RunSpec::parse("my.toml", &case.to_toml()), Ok(case));
    }

    #[test]
    fn other_files_and_the_public_functions_keep_the_released_defaults() {
        for key in [
            "settings = 'drawn'",
            "workload = { settle = 1 }",
            "corrupt = []",
            "mute = []",
            "thorough = false",
            "drawn = true",
            "parties = true",
            "probes_from = '1s'",
            "program = [{ command = ['true'] }]",
        ] {
            let case = RunSpec::parse("my.toml", key).unwrap();
            assert_eq!((case.rules, case.settings), (None, NodeSettings::Drawn), "{key}");
        }
        assert_eq!(
            RunSpec::parse("my.toml", "rules = 5").unwrap().settings,
            NodeSettings::Drawn
        );

        let released = crate::scenario::parse("my.toml", "title = ''").unwrap();
        assert_eq!(RunSpec::from(&released), RunSpec::default());
    }

    #[test]
    fn a_day_takes_limits_on_its_clock_and_refuses_those_that_cannot_fail() {
        const DAY: &str = "day = 2025-05-06\ntime_zone = 'UTC'\nmeter = [{ name = 'pv', node = 1, wh = -5 }]";
        let parse = |keys: &str, sentence: &str| {
            RunSpec::parse("my.toml", &format!("{keys}\nexpect = [{sentence:?}]")).map_err(|error| error.what)
        };

        for template in [
            "writes resume within TIME",
            "certificates within TIME",
            "leader within TIME of heal",
            "node 1 answers within TIME",
            "node 1 catches up within TIME",
        ] {
            let with = |limit: &str| template.replace("TIME", limit);
            let refusal = parse(DAY, &with("97s")).unwrap_err();
            assert!(refusal.ends_with("or add `on the day's clock`"), "{refusal}");
            assert!(parse(DAY, &with("96999ms")).is_ok() && parse("", &with("1h")).is_ok());

            for clock in ["day", "community"] {
                let on_clock = |limit| format!("{} on the {clock}'s clock", with(limit));
                let case = parse(DAY, &on_clock("15m")).unwrap();
                assert_eq!(case.expect[0].to_string(), on_clock("15m"));
                assert_eq!(case.to_toml(), parse(DAY, &with("1s")).unwrap().to_toml());

                assert!(parse(DAY, &on_clock("25h")).unwrap_err().ends_with("shorten it"));
                assert!(
                    parse("", &on_clock("15m"))
                        .unwrap_err()
                        .contains("needs the scenario's day")
                );
            }
        }
    }
}
