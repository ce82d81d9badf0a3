//! Parses a case from TOML. Errors give the file, the line and the expected value.

use std::collections::BTreeSet;
use std::path::Path;

use ledger::state::rules_version::NEWEST;
use serde::Deserialize;
use serde::de::IgnoredAny;
use server::byzantine::Misbehaviour;
use toml::Spanned;

use super::drawn::{self, Drawn};
use super::expect::{Claim, needs_trade};
use super::mistake::{CaseError, Mistake, read_file};
use super::nodes::{Corrupt, Nodes, read_count, read_founders};
use super::program_spec::ProgramTable;
use super::settings::NodeSettings;
use super::timing::OwnTiming;
use super::trade::day::{self, Day};
use super::trade::meter_list::MeterEntry;
use super::trade::read::{ChangeEntry, Lists, MAX_DURATION_MS, PpaEntry, read_start};
use super::trade::{FaultOnClock, Trade};
use super::{Expect, Mix, ProgramSpec, RunSpec, parameters};
use crate::faults::duration::{DurationText, duration, read_duration};
use crate::faults::syntax::{self, TimedStep, WrittenStep};
use crate::faults::{Fault, Step};

/// The title of a scenario whose file gives none.
pub(crate) const UNTITLED: &str = "Untitled scenario";

const MAX_CLIENTS: u64 = 64;

const NOTHING_TO_TEST: &str = "the scenario has nothing to test; expected a `fault`, a trade with `meter` and `ppa`, `clients`, \
    a `program`, a `[community]` or an `expect`";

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
    drawn: Option<Spanned<Drawn>>,
    #[serde(default)]
    lying_disks: bool,
    parties: Option<Spanned<bool>>,
    #[serde(default)]
    generated_logs: bool,
    #[serde(default)]
    thorough: bool,
    #[serde(default)]
    adopts_newest: bool,
    #[serde(default)]
    corrupt: Vec<Spanned<Corrupt>>,
    rules: Option<Spanned<u64>>,
    network: Option<Spanned<toml::Value>>,
    timing: Option<Spanned<toml::Value>>,
    workload: Option<Spanned<Mix>>,
    #[serde(default)]
    mute: Vec<Spanned<String>>,
    #[serde(default, rename = "program")]
    programs: Vec<Spanned<ProgramTable>>,
    #[serde(default, rename = "fault")]
    faults: Vec<Spanned<WrittenStep>>,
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

/// The list `fault`, in virtual time.
#[derive(Default)]
struct Faults {
    timed: Vec<TimedStep>,
    on_clock: Vec<FaultOnClock>,
}

impl RunSpec {
    /// Reads and parses a case file, with the options `--nodes` and `--parameter`.
    pub(crate) fn load(
        path: &Path,
        nodes: Option<u64>,
        parameters: &[(String, String)],
    ) -> Result<Self, CaseError> {
        let file = path.display().to_string();
        let text = read_file(path)?;
        let read = |raw: Raw| {
            let is_empty = raw.is_empty();
            let case = raw.validate(path, nodes)?;
            if is_empty {
                return Err(Mistake::at_start(NOTHING_TO_TEST));
            }
            Ok(case)
        };
        parameters::parse(&text, parameters)
            .and_then(read)
            .map_err(|mistake| mistake.in_file(&file, &text))
    }

    /// Parses a case from `text`. `file` is the name to use in errors.
    pub fn parse(file: &str, text: &str) -> Result<Self, CaseError> {
        parameters::parse::<Raw>(text, &[])
            .and_then(|raw| raw.validate(Path::new(file), None))
            .map_err(|mistake| mistake.in_file(file, text))
    }
}

impl Raw {
    /// Only the first mistake is reported, so the order of these steps decides which one a user sees.
    fn validate(self, file: &Path, given_nodes: Option<u64>) -> Result<RunSpec, Mistake> {
        if self.has_trade() {
            self.check_keys_beside_trade()?;
        }
        let founders = read_founders(self.nodes.as_ref(), given_nodes)?;
        let clients = self.read_clients()?;

        let rules = self.read_rules()?;
        let mut mix = self.read_mix(rules)?;
        let timing = self.read_timing()?;

        let day = self.read_day()?;
        let day = day.as_ref();
        let duration_ms = self.read_duration_ms(day)?;
        mix.probes_from_ms = self.read_probes_from(duration_ms)?;

        let mut nodes = self.read_nodes(founders)?;
        let mute = self.read_mute()?;
        let programs = self.read_programs(file, &nodes, duration_ms)?;
        let faults = self.read_faults(day, &mut nodes, duration_ms)?;
        let drawn = self.read_drawn(founders, duration_ms)?;

        let mut trade = self.read_trade(file, day, founders, duration_ms)?;
        self.check_caps(trade.as_ref())?;
        let expect = self.read_expect(trade.as_ref(), day, &nodes, duration_ms)?;
        let test_writes = self.read_test_writes(&expect)?;
        if let Some(trade) = &mut trade {
            trade.test_writes = test_writes;
            trade.sources.faults_on_clock = faults.on_clock;
        }

        Ok(RunSpec {
            parties: self.has_parties(),
            title: self.title.unwrap_or_else(|| UNTITLED.to_owned()),
            about: self.about,
            seed: self.seed,
            nodes: founders,
            clients,
            duration_ms,
            rough: self.rough,
            drawn,
            lying_disks: self.lying_disks,
            corrupt: nodes.corrupt,
            mix,
            mute,
            steps: syntax::steps(&faults.timed),
            expect,
            rules,
            programs,
            timing,
            settings: self.settings.unwrap_or(NodeSettings::Default),
            trade,
            follows: None,
        })
    }

    /// Whether the file has only a title and settings. It would pass, although its author has most likely
    /// forgotten to save it, or meant another file.
    fn is_empty(&self) -> bool {
        let has_faults = !self.faults.is_empty()
            || !self.corrupt.is_empty()
            || self.drawn.as_ref().is_some_and(|drawn| drawn.get_ref().is_on())
            || self.rough
            || self.lying_disks;
        let has_clients = self.clients.is_some()
            || self.workload.is_some()
            || self.probes_from.is_some()
            || self.has_parties()
            || !self.programs.is_empty();
        !has_faults && !has_clients && !self.has_trade() && self.expect.is_empty()
    }

    fn has_trade(&self) -> bool {
        !self.meters.is_empty()
    }

    fn has_parties(&self) -> bool {
        self.parties.as_ref().is_some_and(|parties| *parties.get_ref())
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
            ("mute", self.mute.first().map(Spanned::span)),
        ] {
            if let Some(span) = span {
                let what =
                    format!("a scenario with meters has only the clients that report them; remove `{key}`");
                return Err(Mistake::at_offset(span.start, what));
            }
        }

        if let Some(rules) = &self.rules
            && *rules.get_ref() < 3
        {
            return Err(Mistake::at(
                rules,
                "a trade needs rules 3 or later; remove `rules`",
            ));
        }
        Ok(())
    }

    fn check_caps(&self, trade: Option<&Trade>) -> Result<(), Mistake> {
        let has_cap = trade.is_some_and(|trade| trade.ppas.iter().any(|ppa| ppa.total_wh.is_some()));
        match &self.rules {
            Some(rules) if has_cap && *rules.get_ref() < 6 => Err(Mistake::at(
                rules,
                "before rules 6, `energy_total` makes the bills depend on the order of sealing; remove `rules`",
            )),
            _ => Ok(()),
        }
    }

    fn read_clients(&self) -> Result<u64, Mistake> {
        if self.has_trade() {
            return Ok(0);
        }
        let Some(given) = &self.clients else {
            return Ok(RunSpec::default().clients);
        };

        let has_other_clients = !self.programs.is_empty() || self.probes_from.is_some();
        if *given.get_ref() == 0 && has_other_clients {
            return Ok(0);
        }
        read_count("clients", given, MAX_CLIENTS)
    }

    fn read_rules(&self) -> Result<u32, Mistake> {
        let Some(given) = &self.rules else {
            return Ok(NEWEST);
        };

        let rules = read_count("rules", given, NEWEST.into())?;
        if self.has_parties() && rules < 3 {
            let what = "a cluster with `parties` has rules 3 or later; remove `rules`";
            return Err(Mistake::at(given, what));
        }
        Ok(u32::try_from(rules).unwrap_or(NEWEST))
    }

    fn read_mix(&self, rules: u32) -> Result<Mix, Mistake> {
        let mut mix = match &self.workload {
            Some(listed) => *listed.get_ref(),
            None if self.has_trade() => Mix::of_trade(),
            None => Mix::standard(),
        };
        mix.generated_logs = self.generated_logs;
        mix.thorough = self.thorough;
        mix.adopts_newest = self.adopts_newest;

        if let Some(listed) = &self.workload {
            mix.check_services(rules)
                .map_err(|what| Mistake::at(listed, what))?;
        }
        Ok(mix)
    }

    fn read_timing(&self) -> Result<Option<OwnTiming>, Mistake> {
        let network = self.network.as_ref();
        let timing = self.timing.as_ref();
        let Some(given) = timing.or(network) else {
            return Ok(None);
        };

        let own = OwnTiming::read(network.map(Spanned::get_ref), timing.map(Spanned::get_ref));
        own.map(Some).map_err(|what| Mistake::at(given, what))
    }

    fn read_day(&self) -> Result<Option<Day>, Mistake> {
        if let Some(day) = &self.day
            && !self.has_trade()
        {
            let what = "`day` needs a trade; add the lists `meter` and `ppa`, or remove it";
            return Err(Mistake::at(day, what));
        }

        let start_ms = read_start(self.trade_from.as_ref())?;
        Day::read(self.day.as_ref(), self.time_zone.as_ref(), start_ms)
    }

    fn read_duration_ms(&self, day: Option<&Day>) -> Result<u64, Mistake> {
        let Some(given) = &self.duration else {
            return Ok(day.map_or(RunSpec::default().duration_ms, Day::needed_ms));
        };

        let DurationText(text) = given.get_ref();
        let Ok(duration_ms @ 1_000..=86_400_000) = read_duration(text) else {
            let what = format!("`duration` is `{text}`; expected a time from `1s` to `24h`");
            return Err(Mistake::at(given, what));
        };
        Ok(duration_ms)
    }

    fn read_probes_from(&self, duration_ms: u64) -> Result<Option<u64>, Mistake> {
        let Some(given) = &self.probes_from else {
            return Ok(None);
        };

        let DurationText(text) = given.get_ref();
        match read_duration(text) {
            Ok(from_ms) if from_ms < duration_ms => Ok(Some(from_ms)),
            _ => Err(too_late(
                given,
                &format!("`probes_from` is `{text}`"),
                duration_ms,
            )),
        }
    }

    fn read_nodes(&self, founders: u64) -> Result<Nodes, Mistake> {
        let nodes = Nodes::read(founders, &self.faults, &self.corrupt, Misbehaviour::Books)?;

        for entry in &self.corrupt {
            let is_forger = entry.get_ref().what.is_some_and(Misbehaviour::forges_snapshots);
            if self.has_parties() && !is_forger {
                let what = "with `parties`, a node in `corrupt` can only forge snapshots; expected a `what` such as `forged-balance`";
                return Err(Mistake::at(entry, what));
            }
        }
        Ok(nodes)
    }

    fn read_mute(&self) -> Result<BTreeSet<String>, Mistake> {
        let mut keys = BTreeSet::new();
        for entry in &self.mute {
            let key = entry.get_ref();
            if !is_operation_key(key) {
                let what = format!("invalid operation key `{key}`; expected the form `c1-17`");
                return Err(Mistake::at(entry, what));
            }
            keys.insert(key.clone());
        }
        Ok(keys)
    }

    fn read_programs(
        &self,
        file: &Path,
        nodes: &Nodes,
        duration_ms: u64,
    ) -> Result<Vec<ProgramSpec>, Mistake> {
        let mut programs = Vec::new();
        for table in &self.programs {
            if self.has_parties() {
                let what = "a program needs a development cluster; remove `parties`";
                return Err(Mistake::at(table, what));
            }

            let program = table.get_ref().read(file, &programs, |node| nodes.contains(node));
            let program = program.map_err(|what| Mistake::at(table, what))?;
            if program.start_ms >= Some(duration_ms) {
                return Err(too_late(table, "the program's `start` is too late", duration_ms));
            }
            programs.push(program);
        }
        Ok(programs)
    }

    fn read_faults(&self, day: Option<&Day>, nodes: &mut Nodes, duration_ms: u64) -> Result<Faults, Mistake> {
        let mut faults = Faults::default();
        for entry in &self.faults {
            let here = |what: String| Mistake::at(entry, what);
            let step = entry.get_ref();
            let in_virtual_time = day::to_virtual_step(day, step).map_err(here)?;
            let timed = nodes.read_step(&in_virtual_time).map_err(here)?;

            let has_wrong = timed
                .iter()
                .any(|timed| matches!(timed.step, Step::Inject(Fault::Wrong { .. })));
            if self.has_parties() && has_wrong {
                let what = "`wrong` needs a development cluster; remove `parties`";
                return Err(Mistake::at(entry, what));
            }
            nodes.add_wrong(&timed).map_err(here)?;

            for fault in timed {
                check_fault_times(&step.name, &fault, duration_ms).map_err(here)?;
                faults.timed.push(fault);
            }
            faults
                .on_clock
                .extend(day::fault_on_clock(step, &in_virtual_time));
        }
        Ok(faults)
    }

    fn read_drawn(&self, founders: u64, duration_ms: u64) -> Result<Drawn, Mistake> {
        let Some(given) = &self.drawn else {
            return Ok(Drawn::Nothing);
        };

        if let Drawn::Kinds(kinds) = given.get_ref() {
            let faults = drawn::faults_of_kinds(kinds, self.seed, founders, duration_ms);
            drawn::check_kinds(kinds, &faults).map_err(|what| Mistake::at(given, what))?;
        }
        Ok(given.get_ref().clone())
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
        let Some(trade) = lists.read()? else {
            return Ok(None);
        };

        if let Some(given) = &self.duration
            && duration_ms > trade.start_ms + MAX_DURATION_MS
        {
            let what = "`duration` is too long for a trade; expected at most `10m`";
            return Err(Mistake::at(given, what));
        }
        Ok(Some(trade))
    }

    fn read_expect(
        &self,
        trade: Option<&Trade>,
        day: Option<&Day>,
        nodes: &Nodes,
        duration_ms: u64,
    ) -> Result<Vec<Expect>, Mistake> {
        let mut expectations = Vec::new();
        for entry in &self.expect {
            let expect = read_expectation(entry.get_ref().trim(), trade, day, nodes, duration_ms);
            let expect = expect.map_err(|what| Mistake::at(entry, what))?;
            if expect.begins_ms() >= duration_ms {
                let begins = duration(expect.begins_ms());
                let what = format!("`{expect}` refers to {begins}, after the end");
                return Err(too_late(entry, &what, duration_ms));
            }
            expectations.push(expect);
        }
        Ok(expectations)
    }

    /// This is decided on reading, because shrinking drops expectations, which must not change the run.
    fn read_test_writes(&self, expect: &[Expect]) -> Result<Option<bool>, Mistake> {
        let Some(given) = &self.test_writes else {
            let limits_outage = expect
                .iter()
                .any(|expect| matches!(expect.in_virtual_time(), Expect::WritesResume(_)));
            return Ok(limits_outage.then_some(true));
        };

        if !self.has_trade() {
            let what = "`test_writes` needs a trade; add the lists `meter` and `ppa`, or remove it";
            return Err(Mistake::at(given, what));
        }
        Ok(Some(*given.get_ref()))
    }
}

/// The mistake of an entry whose time is not before the scenario's end.
fn too_late<T>(entry: &Spanned<T>, what: &str, duration_ms: u64) -> Mistake {
    let end = duration(duration_ms);
    Mistake::at(entry, format!("{what}; expected a time before `duration`, {end}"))
}

fn check_fault_times(name: &str, fault: &TimedStep, duration_ms: u64) -> Result<(), String> {
    for (verb, at_ms) in [("begins", Some(fault.at_ms)), ("ends", fault.until_ms)] {
        if let Some(at_ms) = at_ms
            && at_ms > duration_ms
        {
            return Err(format!(
                "`{name}` {verb} at {}, after the end; expected a time up to `duration`, {}",
                duration(at_ms),
                duration(duration_ms)
            ));
        }
    }
    Ok(())
}

fn read_expectation(
    sentence: &str,
    trade: Option<&Trade>,
    day: Option<&Day>,
    nodes: &Nodes,
    duration_ms: u64,
) -> Result<Expect, String> {
    let explain = |what| format!("`{sentence}`: {what}");
    if let Some(trade) = trade
        && let Some(of_trade) = trade.read_expectation(sentence).map_err(explain)?
    {
        return Ok(Expect::with_claim(sentence, Claim::Within(of_trade.allowed)));
    }

    let translated = day::to_virtual_limit(day, sentence).map_err(explain)?;
    let expect = nodes.read_expectation(translated.as_deref().unwrap_or(sentence))?;
    if matches!(expect, Expect::FinalSealsWithin(_)) && trade.is_none() {
        return Err(needs_trade(sentence));
    }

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
    Ok(Expect::with_claim(sentence, Claim::Translated(expect)))
}

/// Whether `key` has the form `cCLIENT-N`, where `N` numbers that client's operations.
fn is_operation_key(key: &str) -> bool {
    let parts = key.strip_prefix('c').and_then(|rest| rest.split_once('-'));
    parts.is_some_and(|(client, n)| client.parse::<u64>().is_ok() && n.parse::<u64>().is_ok())
}

#[cfg(test)]
mod tests {

    use phrases::{Says as _, phrase};

    use super::*;
    use crate::faults::Partition;

    #[test]
    fn errors_give_the_file_the_line_and_the_expected_value() {
        for (text, line, message) in [
            ("title = 7", 1, phrase!("expected a string")),
            (
                "title = \"x\"\nnode = 3",
                2,
                phrase!("unknown field `node`, expected one of"),
            ),
            ("title = \"x\"\nnodes = 10", 2, phrase!("expected 1 to 9")),
            (
                "title = \"x\"\n\nduration = \"30\"",
                3,
                phrase!("expected a time from `1s` to `24h`"),
            ),
            (
                "title = \"x\"\nexpect = [\n  \"alarm on node 3\",\n  \"luck\",\n]",
                4,
                phrase!("expected one of"),
            ),
            (
                "title = \"x\"\n[[fault]]\nat = \"1s\"\ndo = \"fire\"",
                2,
                phrase!("The common faults are partition"),
            ),
            (
                "title = \"x\"\n[[fault]]\nat = \"31s\"\ndo = \"ring\"",
                2,
                phrase!("after the end"),
            ),
            (
                "title = \"x\"\n[[fault]]\nat = \"9s\"\ndo = \"kill\"\nnode = 1\nfor = \"30s\"",
                2,
                phrase!("`kill` ends at 39s, after the end"),
            ),
            (
                "title = \"x\"\nexpect = [\"node 1 leads at 1h\"]",
                2,
                phrase!("expected a time before `duration`, 30s"),
            ),
            (
                "title = \"x\"\nmute = [\"first\"]",
                2,
                phrase!("expected the form `c1-17`"),
            ),
            (
                "title = \"x\"\nprobes_from = \"30s\"",
                2,
                phrase!("expected a time before `duration`, 30s"),
            ),
            (
                "title = \"x\"\nduration = 30",
                2,
                phrase!("expected a duration such as"),
            ),
            (
                "title = \"x\"\n[workload]\nsettle = 0",
                2,
                phrase!("at least one of settle"),
            ),
            (
                "title = \"x\"\ncorrupt = [{ node = 6, from_entry = 1 }]",
                2,
                phrase!("expected one from 1 to 5"),
            ),
            (
                "title = 'x'\nexpect = ['final seals within 2s']",
                2,
                phrase!("needs a trade"),
            ),
            ("title = 'x'\ndrawn = 'kill'", 2, phrase!("or a list of faults")),
            (
                "title = 'x'\ndrawn = ['kill', 'kil']",
                2,
                phrase!("`kil` is not a fault"),
            ),
            ("title = 'x'\ndrawn = ['heal']", 2, phrase!("can't draw `heal`")),
            ("title = \"x\nnodes = 3", 1, ""),
        ] {
            let error = RunSpec::parse("my.toml", text).unwrap_err();
            assert_eq!(
                (error.file.as_str(), error.line),
                ("my.toml", line),
                "{text}\n{error}"
            );
            assert!(error.to_string().says(message), "{text}\n{error}");
        }
    }

    #[test]
    fn a_file_tests_a_real_cluster_by_default() {
        let plain = "fault = [{ at = '2s', do = 'partition', node = 3 }]\nexpect = ['the nodes agree']";
        let in_full = format!("title = '{UNTITLED}'\nrules = {NEWEST}\nsettings = 'default'\n{plain}");
        let case = RunSpec::parse("my.toml", plain).unwrap();
        assert_eq!(Ok(&case), RunSpec::parse("my.toml", &in_full).as_ref());
        assert_eq!(case.steps, [(2_000, Step::from(Partition::around(3)))]);
        assert_eq!(RunSpec::parse("my.toml", &case.to_toml()), Ok(case));
    }

    #[test]
    fn no_other_key_changes_the_rules_or_the_settings() {
        let rules_and_settings = |keys: &str| {
            let case = RunSpec::parse("my.toml", keys).unwrap();
            (case.rules, case.settings)
        };

        for key in [
            "workload = { settle = 1 }",
            "corrupt = [{ node = 1, from_entry = 9 }]",
            "mute = ['c1-1']",
            "thorough = true",
            "drawn = true",
            "parties = true",
            "probes_from = '1s'",
            "program = [{ command = ['true'] }]",
        ] {
            assert_eq!(rules_and_settings(key), (NEWEST, NodeSettings::Default), "{key}");
        }
        assert_eq!(rules_and_settings("rules = 1"), (1, NodeSettings::Default));
        assert_eq!(
            rules_and_settings("settings = 'drawn'"),
            (NEWEST, NodeSettings::Drawn)
        );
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
            assert!(
                refusal.says_last(phrase!("or add `on the day's clock`")),
                "{refusal}"
            );
            assert!(parse(DAY, &with("96999ms")).is_ok() && parse("", &with("1h")).is_ok());

            for clock in ["day", "community"] {
                let on_clock = |limit| format!("{} on the {clock}'s clock", with(limit));
                let case = parse(DAY, &on_clock("15m")).unwrap();
                assert_eq!(case.expect[0].to_string(), on_clock("15m"));
                assert_eq!(case.to_toml(), parse(DAY, &with("1s")).unwrap().to_toml());

                assert!(
                    parse(DAY, &on_clock("25h"))
                        .unwrap_err()
                        .says_last(phrase!("shorten it"))
                );
                assert!(
                    parse("", &on_clock("15m"))
                        .unwrap_err()
                        .says(phrase!("needs the scenario's day"))
                );
            }
        }
    }
}
