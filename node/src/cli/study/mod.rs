//! `gridseal study`: compares what a community shares, pays and saves under several trading variants.

mod certify;

use std::path::{Path, PathBuf};
use std::time::Duration;

use causes::Failure;
use clap::Args;
use gridseal_client::Connector;
use proofs::table;
use reporter::Progress;
use study::indicators::sum;
use study::{Assessment, Study};
use terminal::{outln, text};
use tokio::time::Instant;

use super::support;
use crate::cli::printed_causes;
use crate::cli::printed_commands::{Printed as _, printable_failure, reporter};

/// Compare ways of trading in an energy community over the time that its meter files cover.
///
/// The community's file defines its members, energy prices and sharing. Tables (CSV, Parquet), an HTML report
/// and a manifest of digests are written beside it.
/// Nothing is sent anywhere and no node is needed, except with --certify, where a running cluster reproduces
/// the figures and signs them.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gridseal study --example street
  gridseal study street")]
pub(super) struct Command {
    /// The community's file, or a folder with a `community.toml`.
    #[arg(value_name = "COMMUNITY.toml", required_unless_present = "example")]
    file: Option<PathBuf>,
    /// Write an example to start from into this folder: a street of twenty houses, and a week of their
    /// meters. A folder named `island` gets a village without a grid instead.
    #[arg(long, value_name = "DIR", conflicts_with = "file")]
    example: Option<PathBuf>,
    /// Where the results go; by default `results` beside the community's file.
    #[arg(long, value_name = "DIR", conflicts_with = "example")]
    out: Option<PathBuf>,
    /// Read meter files only by a saved or known layout, or as a standard format.
    #[arg(long, conflicts_with = "example")]
    strict: bool,
    /// Go on where a meter file or a series needs a guess, as `guess = true` in the community's file does. The
    /// report and the manifest record each guess.
    #[arg(long, conflicts_with = "example", overrides_with = "no_guess")]
    guess: bool,
    /// Stop at a guess, and print a draft layout with the open points. This is the default.
    #[arg(long, conflicts_with = "example")]
    no_guess: bool,
    #[command(flatten)]
    certify: certify::Certify,
    /// Go on in spite of this cause, as `accept = ["NAME"]` in the community's file does. The report and the
    /// manifest record it.
    #[arg(long, value_name = "NAME", conflicts_with = "example", value_parser = printed_causes::names(&[study::CAUSES]))]
    accept: Vec<String>,
}

impl Command {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        self.study(connector).await.map_err(printable_failure)
    }

    async fn study(self, connector: &Connector) -> Result<(), Failure> {
        if let Some(folder) = &self.example {
            return example(folder);
        }
        let mut file = self.file.unwrap_or_default();
        if file.is_dir() {
            file.push("community.toml");
        }
        let out = self.out.unwrap_or_else(|| file.with_file_name("results"));
        let supplied = study::Supplied {
            strict: self.strict,
            guess: (self.guess || self.no_guess).then_some(self.guess),
            accept: support::plain_text_option::others(&self.accept),
            ..study::Supplied::default()
        };
        let study = compare(&file, &out, &supplied)?;
        self.certify.run(&study, &out, connector).await
    }
}

/// A study that takes longer than this shows its progress.
const QUIET: Duration = Duration::from_secs(2);

fn simulate(file: &Path, supplied: &study::Supplied) -> Result<Study, study::Error> {
    let start = Instant::now();
    let mut progress = None::<Progress>;
    let study = study::Source::read(file)?.prepare(supplied)?.run(|done, total| {
        match &progress {
            Some(progress) => progress.add(1),
            None if done < total && start.elapsed() > QUIET => {
                progress
                    .insert(reporter().progress("variants", total as u64))
                    .add(done as u64);
            }
            None => {}
        }
        Ok(())
    });
    progress.inspect(Progress::finish);
    study
}

fn compare(file: &Path, out: &Path, supplied: &study::Supplied) -> Result<Study, Failure> {
    let study = simulate(file, supplied).map_err(|error| match error {
        study::Error::Causes(open) => Failure::stopped("nothing was written", &open),
        error => error.into(),
    })?;
    let assessment = study.assess()?;
    for line in study
        .values
        .notes
        .iter()
        .chain(&study.values.missing)
        .chain(&assessment.notes())
    {
        text::note(line);
    }
    assessment.write(out)?;
    outln!("{}", compared(&study, &assessment));
    outln!(
        "\n{} has the tables. Report: {}",
        formatting::printable(&out.to_string_lossy()),
        formatting::printable(&out.join("report.html").to_string_lossy())
    );
    Ok(study)
}

/// Renders a table with one row for each variant.
fn compared(study: &Study, assessment: &Assessment) -> String {
    let currency = formatting::printable(&study.variants[0].0.community.currency);
    let decimals = community::currency::decimals(&currency) as usize;
    let money = |millionths: i64| format!("{:.decimals$}", millionths as f64 / 1e6);
    let percent =
        |part: Option<f64>| part.map_or_else(|| "–".to_owned(), |part| format!("{:.1}", part * 100.0));
    // The column "saved by trading" is shown only if it can differ from "saved".
    let columns = if assessment.tariffs_differ() { 8 } else { 7 };
    // Unserved energy lowers a bill, so it is shown beside the saving.
    let cut_columns = if assessment.has_lines() { 3 } else { 0 };
    let row = |(place, (variant, outcome)): (usize, &(study::Variant, study::Outcome))| {
        let all = sum(&outcome.accounts);
        let figures = assessment.total(place);
        let mut row = vec![
            formatting::printable(&variant.name).into_owned(),
            money(all.bill),
            money(figures.saving),
            formatting::whole_kwh(all.bought),
            formatting::whole_kwh(all.from_grid),
            percent(figures.self_sufficiency()),
            percent(figures.self_consumption()),
            money(figures.saving_by_trading),
        ];
        row.truncate(columns);
        let cuts = [
            format!("{:.1}", figures.unserved as f64 / 1e3),
            format!("{:.2}", assessment.unserved_hours(place)),
            format!("{:.1}", figures.curtailed as f64 / 1e3),
        ];
        row.splice(3..3, cuts.into_iter().take(cut_columns));
        row
    };
    let rows: Vec<Vec<String>> = study.variants.iter().enumerate().map(row).collect();
    let bills = format!("bills, {currency}");
    let head = [
        "",
        &bills,
        "saved",
        "traded, kWh",
        "from the grid, kWh",
        "self-sufficient, %",
        "self-consumed, %",
        "saved by trading",
    ];
    let cuts = ["unserved, kWh", "for hours", "curtailed, kWh"];
    let head = [&head[..3], &cuts[..cut_columns], &head[3..columns]].concat();
    let is_number = Vec::from_iter((0..head.len()).map(|column| column > 0));
    table::render(&head, &is_number, &rows)
}

/// Writes the example's files, and fails if one of them exists.
fn example(folder: &Path) -> Result<(), Failure> {
    let failed = |path: &Path, error: &std::io::Error| Failure::usage(format!("{}: {error}", path.display()));
    let (files, what) = if folder.file_name().is_some_and(|name| name == "island") {
        (study::ISLAND_EXAMPLE, "a village of eight houses without a grid")
    } else {
        (study::EXAMPLE, "a street of twenty houses")
    };
    let paths = files.map(|(name, _)| folder.join(name));
    if let Some(there) = paths.iter().find(|path| path.exists()) {
        return Err(Failure::usage(format!(
            "{} already exists and was not changed: name another folder",
            there.display()
        )));
    }
    std::fs::create_dir_all(folder).map_err(|error| failed(folder, &error))?;
    for (path, (_, text)) in paths.iter().zip(files) {
        std::fs::write(path, text).map_err(|error| failed(path, &error))?;
    }
    let file = paths[0].display().to_string();
    let next = causes::Command::new("study").operand(&file).printed();
    outln!("{file} describes {what}. Change it as you like, then: {next}");
    Ok(())
}
