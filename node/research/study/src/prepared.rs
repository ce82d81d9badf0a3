//! A study between reading its input and simulating it. Here a program's own mechanisms make their trades.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use meters::Clock;

use crate::assessment::untraded_bills;
use crate::input::community::Community;
use crate::input::community::market::Bids;
use crate::input::community::trades::Trade;
use crate::input::findings::Finding;
use crate::input::limits;
use crate::input::rows::{Cell, Names};
use crate::input::timeline::Timeline;
use crate::input::trade_files::{self, TradeCount};
use crate::input::variant::{self, Variant};
use crate::output::report::CHARTED;
use crate::trade::{self, Inputs};
use crate::{CommunityError, Error, MeterValues, Outcome, Study};

/// What a program supplies in place of files that the community names.
#[derive(Clone, Debug, Default)]
pub struct Supplied {
    /// Absolute paths of temporary files, which the community names by their file names alone. They are
    /// copied into the results.
    pub files: BTreeSet<PathBuf>,
    /// The values of `mechanism` in `[trades]` that [`PreparedStudy::run_mechanisms`] is to run.
    pub mechanisms: Vec<String>,
    /// Whether meter files need a saved or known layout, or a standard format.
    pub strict: bool,
    /// Whether the study goes on where the reader has to guess, whatever the community says.
    pub guess: Option<bool>,
    /// Replaces the seed of every market with random bids.
    pub bid_seed: Option<u64>,
    /// The names of the causes that are accepted besides those in the community's `accept`.
    pub accept: Vec<String>,
}

impl Supplied {
    /// Points a community to what is supplied, and returns the kind and path of its other files.
    pub(crate) fn apply(&self, community: &mut Community) -> Vec<(&'static str, PathBuf)> {
        if let Some(block) = &mut community.trades
            && block
                .mechanism
                .as_ref()
                .is_some_and(|name| self.mechanisms.contains(name))
        {
            block.file = None;
        }
        if let (Some(market), Some(seed)) = (&mut community.market, self.bid_seed)
            && matches!(market.bids, Bids::Random(_))
        {
            market.bids = Bids::Random(seed);
        }
        community.strict = self.strict;
        community.allows_guesses = self.guess.unwrap_or(community.allows_guesses);
        let mut others = Vec::new();
        for (kind, path) in community.files_mut() {
            match self
                .files
                .iter()
                .find(|file| file.file_name() == Some(path.as_os_str()))
            {
                Some(file) => path.clone_from(file),
                None => others.push((kind, path.clone())),
            }
        }

        let accepted = community
            .accepted
            .names()
            .chain(self.accept.iter().map(String::as_str));
        community.accepted = accepted.collect();
        others
    }
}

/// A quarter-hour of a variant, in which a mechanism makes trades.
pub struct TradingRound<'a> {
    /// The mechanism's name.
    pub mechanism: &'a str,
    /// The variant's name.
    pub variant: &'a str,
    /// Unix seconds / 900.
    pub epoch: u64,
    /// By member: the watt-hours needed after batteries and agreements, or left over if negative.
    pub positions: Vec<i64>,
    /// By member, in millionths of the currency per kWh and with VAT: the supplier's price with grid fees,
    /// what the supplier pays, and the grid fee on energy from members.
    pub prices: Vec<[i64; 3]>,
    /// By member, in millionths: the VAT rate in those prices, which is also added to a trade's fee.
    pub vat: Vec<i64>,
    community: &'a Community,
    timeline: &'a Timeline,
    members: Names,
    count: &'a mut TradeCount,
    trades: Vec<Trade>,
}

impl TradingRound<'_> {
    /// Names the mechanism, the variant and the quarter-hour, for an error.
    pub fn describe(&self) -> String {
        let time = Clock::of(self.community.time_zone.as_deref()).moment(self.epoch);
        format!(
            "the mechanism {} in variant {:?} at {time} (epoch {})",
            self.mechanism, self.variant, self.epoch
        )
    }

    /// Adds a trade with the units and limits of a row in a file, or says what is wrong with it.
    pub fn trade(
        &mut self,
        seller: &str,
        buyer: &str,
        energy_wh: f64,
        price: f64,
        fee: Option<f64>,
    ) -> Result<(), String> {
        // A solver returns whole numbers only up to its tolerance.
        let energy = Some(energy_wh.round()).filter(|whole| (whole - energy_wh).abs() <= 1e-6);
        let cells = [
            Cell::Text(buyer),
            Cell::Real(energy.unwrap_or(energy_wh)),
            Cell::Real(price),
            fee.map_or(Cell::Missing, Cell::Real),
            Cell::Missing,
        ];
        let seller = self.members.member(Cell::Text(seller))?;
        if let Some(trade) = trade_files::parse(self.epoch, seller, cells, &self.members)? {
            self.count.admit(&trade, self.community, self.timeline)?;
            self.trades.push(trade);
        }
        Ok(())
    }
}

/// A study whose input has been read and checked.
pub struct PreparedStudy {
    variants: Vec<Variant>,
    pub(crate) values: MeterValues,
    count: TradeCount,
    /// What errors call the community file, and its text.
    pub(crate) origin: Option<(PathBuf, String)>,
}

impl PreparedStudy {
    pub(crate) fn new(
        text: &str,
        supplied: &Supplied,
        values: impl FnOnce(&Community) -> Result<MeterValues, Error>,
    ) -> Result<Self, Error> {
        let mut variants = variant::read(text)?;
        let files = variants
            .iter_mut()
            .flat_map(|variant| supplied.apply(&mut variant.community))
            .collect();
        let described = &variants[0].community;
        let mut values = values(described)?;
        let epochs = values.epochs();
        limits::check_rows(variants.len(), &epochs)?;
        let lines = variants.iter().map(|variant| variant.community.lines.len());
        limits::check_line_rows(lines.sum(), &epochs)?;
        if described.results.member_quarters {
            limits::check_member_rows(variants.len(), described.member.len(), &epochs)?;
        }
        let timeline = Timeline::new(described.time_zone.as_deref(), epochs.clone())?;
        let sellers = values.sellers();
        for variant in &mut variants {
            values.market_files.read(&variant.community, &timeline)?;
            values.schedules.read(&variant.community, &epochs)?;
            variant.community.add_random_agreements(&sellers)?;
        }
        let count = trade_files::read_all(&mut variants, &values.market_files.folder, &timeline)?;

        let communities = Vec::from_iter(variants.iter().map(|variant| &variant.community));
        values.check_input(text, &communities)?;

        values.sources.add_terms(text, &values.market_files.folder, files);
        values.sources.attached.clone_from(&supplied.files);
        Ok(Self {
            variants,
            values,
            count,
            origin: None,
        })
    }

    /// Returns the variants, the baseline first.
    pub fn variants(&self) -> &[Variant] {
        &self.variants
    }

    /// Calls `mechanism` for each quarter-hour, in order, of each variant whose mechanism is
    /// [supplied](Supplied::mechanisms).
    pub fn run_mechanisms<E: From<Error>>(
        &mut self,
        mut mechanism: impl FnMut(&mut TradingRound) -> Result<(), E>,
    ) -> Result<(), E> {
        let inputs = Inputs::new(&self.variants[0].community, &self.values).map_err(Error::from)?;
        let mut row = Vec::new();
        for index in 0..self.variants.len() {
            let Variant { name, community } = &self.variants[index];
            let Some(mut block) = community.trades.clone().filter(|block| block.file.is_none()) else {
                continue;
            };
            // A sweep that repeats a value repeats a variant, and the saved table has its trades once.
            if let Some(same) = self.variants[..index].iter().find(|other| other.name == *name) {
                self.variants[index].community.trades = same.community.trades.clone();
                continue;
            }
            let mut market = inputs
                .market(community)
                .map_err(|error| Error::from(error.within(name)))?;
            let mut round = TradingRound {
                mechanism: block.mechanism.as_deref().unwrap_or_default(),
                variant: name,
                epoch: 0,
                positions: Vec::new(),
                prices: vec![[0; 3]; community.member.len()],
                vat: vec![0; community.member.len()],
                community,
                timeline: &inputs.timeline,
                members: Names::of_members(community),
                count: &mut self.count,
                trades: Vec::new(),
            };
            for epoch in self.values.epochs() {
                self.values.block(epoch, 1, &mut row);
                round.epoch = epoch;
                round.positions = market.open_positions(epoch, &row);
                for (member, prices) in round.prices.iter_mut().enumerate() {
                    let own = market.prices().of_member(member, epoch);
                    *prices = [own.buy, own.sell, own.within];
                    round.vat[member] = market.prices().gross(member, epoch).0 - community::money::WHOLE;
                }
                mechanism(&mut round)?;
            }
            block.rows = Arc::new(round.trades);
            self.variants[index].community.trades = Some(block);
        }
        Ok(())
    }

    /// Simulates every variant. After each, `progress` gets the number done and the total; its error ends the
    /// study.
    pub fn run(mut self, progress: impl FnMut(usize, usize) -> Result<(), Error>) -> Result<Study, Error> {
        let origin = self.origin.take();
        self.simulate(progress).map_err(|error| match origin {
            Some((file, text)) => error.in_file(&file, &text),
            None => error,
        })
    }

    fn simulate(self, mut progress: impl FnMut(usize, usize) -> Result<(), Error>) -> Result<Study, Error> {
        let mut values = self.values;
        let count = self.variants.len();
        let inputs = Inputs::new(&self.variants[0].community, &values)?;
        // Runs without shifting have their own cache of plans, so that they don't evict the one that the next
        // variant reuses.
        let unshifted = inputs.without_plans();
        let mut fairness = trade::fairness::Fairness::default();
        let mut variants = Vec::<(Variant, Outcome)>::new();
        let mut headline = 1;
        let mut stale = Vec::new();
        for (index, mut variant) in self.variants.into_iter().enumerate() {
            let within = |error: CommunityError| error.within(&variant.name);
            let mut outcome = trade::run(&variant.community, &inputs).map_err(within)?;

            // The assessment needs this run, and would have to plan the batteries a second time for it.
            let is_known =
                |(other, _): &(Variant, Outcome)| other.community.is_same_without_trading(&variant.community);
            if index > 0
                && variant.community.has_schedules_independent_of_trading()
                && !variants.iter().any(is_known)
            {
                outcome.untraded = Some(untraded_bills(&variant.community, &inputs).map_err(within)?);
            }

            let note = fairness
                .assess(&variant.community, &inputs, &mut outcome)
                .map_err(within)?;
            let shifting =
                trade::shifting::assess(&variant.community, &unshifted, &mut outcome).map_err(within)?;
            if index < CHARTED {
                for note in note.into_iter().chain(shifting) {
                    outcome.notes.push(format!("{}: {note}", variant.name));
                }
            }

            let is_stale = trade::saved_trades::record_or_check(&mut variant.community, &mut outcome);
            if is_stale {
                stale.push(variant.name.clone());
            }
            let block = variant.community.trades.as_ref();
            if block.is_some_and(|block| block.mechanism.is_some())
                && variants.iter().any(|(other, _)| other.name == variant.name)
            {
                let warning = "the sweep repeats a value, so the mechanism's trades are copied; for independent runs, repeat the function in `trades`";
                outcome.warnings.push(warning.to_owned());
            }
            variants.push((variant, outcome));

            // Of the later variants, only the best has charts.
            let (_, baseline) = &variants[0];
            let rank = |index: usize| {
                let (variant, outcome) = &variants[index];
                outcome.rank(baseline, &variant.community.currency)
            };
            let other = if index > 1 && rank(index) > rank(headline) {
                std::mem::replace(&mut headline, index)
            } else {
                index
            };
            if other >= CHARTED {
                let (_, uncharted) = &mut variants[other];
                uncharted.coverage.forget_quarters();
            }
            progress(index + 1, count)?;
        }

        let mut findings = trade::price_units::judge(&mut variants);
        if !stale.is_empty() {
            findings.push(Finding::StaleTrades { variants: stale });
        }
        let (baseline, _) = &variants[0];
        values.accept(
            &baseline.community,
            findings.iter().map(Finding::report).collect(),
        )?;

        // From here on, the caller may change the files.
        values.sources.files()?;
        Ok(Study { variants, values })
    }
}
