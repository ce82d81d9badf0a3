//! The fast path for tables with a row per quarter-hour and a column per series: books runs of regular rows
//! in blocks.
//!
//! Row by row, a wide table touches more state than the processor's caches hold. A block passes three stages
//! instead:
//!
//! 1. Its rows are parsed into numbers. The first row that is not regular ends the run, and is left to the
//!    general code.
//! 2. Each register takes its column, and the amounts are remembered for finding repeats.
//! 3. The amounts are rounded and passed to the sink, row by row as in the general code.
//!
//! Stage 2 shares no state with the others, so for large blocks it runs on a second thread, with the same
//! result.

use std::sync::LazyLock;
use std::sync::mpsc::channel;
use std::thread;

use super::place::Places;
use super::regular::{Column, Parser};
use super::time::Times;
use crate::base::energy::EPOCH_SECONDS;
use crate::base::fast_path;
use crate::heading::rank::Rank;
use crate::layout::{Fill, Layout, Series, TimeColumns};
use crate::output::collector::Collector;
use crate::output::repeats::Repeats;
use crate::table::booking::Booking;
use crate::table::lookahead::Lookahead;
use crate::table::register::lane::{Block, Lane};

/// Cells in a block that make a second thread worthwhile.
const MIN_THREAD_CELLS: usize = if cfg!(test) { 97 } else { 10_000 };
/// Columns that stage 2 copies and clears together, row by row. Going down a column of a block that the other
/// core has just used would wait for one cache miss after another.
const TILE_COLUMNS: usize = if cfg!(test) { 3 } else { 32 };
/// Blocks that are parsed ahead of the one that goes to the sink.
const BLOCKS_AHEAD: usize = 2;
/// Rows after which a run is tried again at the latest.
const MAX_PAUSE_ROWS: u32 = 32;

static HAS_SECOND_CORE: LazyLock<bool> =
    LazyLock::new(|| cfg!(test) || thread::available_parallelism().is_ok_and(|cores| cores.get() > 1));

/// What a table keeps between its runs.
pub(super) struct Runs {
    time_columns: Vec<usize>,
    time_cells: Vec<String>,
    block: Block,
    /// Consecutive attempts that took no row. After each, one more row passes before the next, so that
    /// irregular tables lose little.
    failures: u32,
    /// Rows that are left to the general code before the next attempt.
    pause_rows: u32,
}

impl Runs {
    /// `None` if no row of such a table is regular.
    pub(super) fn new(layout: &Layout) -> Option<Self> {
        let is_plain = |series: &Series| {
            series.rank == Rank::default() && series.unit_column.or(series.quality_column).is_none()
        };
        let has_runs = fast_path::is_enabled()
            && matches!(layout.when, TimeColumns::One(..) | TimeColumns::Between(..))
            && layout.step == EPOCH_SECONDS
            && !layout.descending
            && layout.peak.is_none()
            && layout.descriptors.is_empty()
            && layout.series.iter().all(is_plain);
        if !has_runs {
            return None;
        }

        let time_columns: Vec<usize> = layout.when.columns().into_iter().collect();
        Some(Self {
            time_cells: vec![String::new(); time_columns.last()? + 1],
            time_columns,
            block: Block::default(),
            failures: 0,
            pause_rows: 0,
        })
    }

    /// Takes the regular rows that come next.
    pub(super) fn take(
        &mut self,
        rows: &mut Lookahead<'_>,
        layout: &Layout,
        fill: &mut Fill,
        times: &mut Times,
        places: &mut Places,
        booking: &mut Booking<'_, '_>,
    ) {
        if self.pause_rows > 0 {
            self.pause_rows -= 1;
            return;
        }

        let mut parser = Parser {
            layout,
            fill,
            times,
            time_columns: &self.time_columns,
            time_cells: &mut self.time_cells,
            columns: Vec::new(),
            idle: Vec::new(),
            places: Vec::new(),
            checked: Vec::new(),
            tallies: places
                .last_kind()
                .map(|kind| std::mem::take(&mut kind.tallies))
                .unwrap_or_default(),
            epoch: i32::MIN,
            line: places.last_kind().map_or(0, |kind| kind.last_line),
        };

        let mut has_rows = false;
        if let Some(mut lanes) = Lanes::new(&mut parser, places, booking) {
            parser.prepare_checks();
            let is_full = parser.fill(&mut self.block, rows);
            has_rows = !self.block.times.is_empty();
            if has_rows {
                let next = |block: &mut Block| parser.fill(block, rows);
                lanes.book(&mut self.block, is_full, next, booking);
            }
        }

        if let Some(kind) = places.last_kind() {
            kind.last_line = parser.line;
            kind.tallies = parser.tallies;
        }
        if has_rows {
            self.failures = 0;
        } else {
            self.pause_rows = self.failures;
            self.failures = MAX_PAUSE_ROWS.min(self.failures + 1);
        }
    }
}

/// The registers of a run, and the collector's series for each.
struct Lanes<'a> {
    lanes: Vec<Lane<'a>>,
    series: Vec<usize>,
}

impl<'a> Lanes<'a> {
    /// Finds the registers that can take regular rows, and tells the parser their columns. `None` if no run
    /// can start.
    fn new(parser: &mut Parser<'_>, places: &'a mut Places, booking: &Booking<'_, '_>) -> Option<Self> {
        let kind = places.last_kind()?;
        if kind.is_taken() != Ok(true) {
            return None;
        }
        let row_unit = kind.unit();

        let mut lanes = Vec::new();
        let mut all_series = Vec::new();
        for (series, register) in parser.layout.series.iter().zip(places.energy_registers()) {
            let open = || {
                let unit = row_unit.or(series.unit)?;
                let lane = Lane::new(register?, unit, parser.layout)?;
                let target = booking.direct_series(lane.source(), lane.epoch.into())?;
                Some((lane, unit, target))
            };
            let Some((lane, unit, target)) = open() else {
                parser.idle.push(series.column);
                continue;
            };
            parser.epoch = parser.epoch.max(lane.epoch);
            parser.columns.push(Column {
                index: series.column,
                mark: series.mark,
                unit,
            });
            lanes.push(lane);
            all_series.push(target);
        }

        // The parser measures the next row's distance from the latest epoch.
        if lanes
            .iter()
            .any(|lane| lane.line() == parser.line && lane.epoch != parser.epoch)
        {
            return None;
        }

        // Two columns of one series can conflict.
        let mut distinct = all_series.clone();
        distinct.sort_unstable();
        distinct.dedup();
        (!lanes.is_empty() && distinct.len() == lanes.len()).then_some(Self {
            lanes,
            series: all_series,
        })
    }

    /// Books a block, and while the blocks are full, those that `next` fills.
    fn book(
        &mut self,
        block: &mut Block,
        mut is_full: bool,
        mut next: impl FnMut(&mut Block) -> bool,
        booking: &mut Booking<'_, '_>,
    ) {
        let Self { lanes, series } = self;
        let mut repeats = std::mem::take(booking.into.repeats());
        let mut convert = |block: &mut Block| convert(block, lanes, series, &mut repeats);
        let is_large = is_full && block.numbers.len() >= MIN_THREAD_CELLS && *HAS_SECOND_CORE;
        let is_booked = is_large && on_two_threads(block, &mut next, &mut convert, series, booking.into);
        if !is_booked {
            loop {
                convert(block);
                booking.into.append(series, &block.booked);
                if !is_full {
                    break;
                }
                is_full = next(block);
            }
        }

        *booking.into.repeats() = repeats;
        for lane in lanes {
            booking.mark_appended(lane.source(), &lane.booked);
        }
    }
}

/// Stage 2: gives each lane its column of the block, and remembers the resulting amounts.
fn convert(block: &mut Block, lanes: &mut [Lane<'_>], series: &[usize], repeats: &mut Repeats) {
    block.booked.resize(series.len(), block.times.len());
    let mut tile = Vec::new();
    for (first, lanes) in (0..).step_by(TILE_COLUMNS).zip(lanes.chunks_mut(TILE_COLUMNS)) {
        let columns = first..first + lanes.len();
        tile.clear();
        for row in block.numbers.chunks(series.len()) {
            tile.extend_from_slice(&row[columns.clone()]);
        }
        block.booked.clear(columns.clone());
        for (column, lane) in columns.clone().zip(lanes) {
            let numbers = tile.chunks_exact(columns.len()).map(|row| &row[column - first]);
            lane.push_column(block.times.iter().zip(numbers), &mut block.booked, column);
        }
    }
    repeats.remember_grid(series, &block.booked);
}

/// Books a full block and the rest of its run, with `convert` on a second thread. Does nothing and returns
/// `false` if the system refuses a thread.
fn on_two_threads(
    first: &mut Block,
    next: &mut impl FnMut(&mut Block) -> bool,
    convert: &mut (impl FnMut(&mut Block) + Send),
    series: &[usize],
    into: &mut Collector<'_>,
) -> bool {
    thread::scope(|scope| {
        let (to_worker, parsed) = channel::<Block>();
        let (from_worker, converted) = channel::<Block>();
        // Sending and receiving fail only after a panic on the other side, which the scope passes on.
        let work = move || {
            for mut block in parsed {
                convert(&mut block);
                _ = from_worker.send(block);
            }
        };
        if thread::Builder::new().spawn_scoped(scope, work).is_err() {
            return false;
        }

        _ = to_worker.send(std::mem::take(first));
        let mut spare: Vec<Block> = (0..BLOCKS_AHEAD).map(|_| Block::default()).collect();
        let mut is_full = true;
        while is_full {
            let mut block = if let Some(block) = spare.pop() {
                block
            } else {
                let Ok(block) = converted.recv() else { break };
                into.append(series, &block.booked);
                block
            };
            is_full = next(&mut block);
            _ = to_worker.send(block);
        }

        drop(to_worker);
        for block in converted {
            into.append(series, &block.booked);
            *first = block;
        }
        true
    })
}
