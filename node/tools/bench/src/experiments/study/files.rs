//! Generates the seeded meter files and community files of a synthetic town.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use formatting::decimal;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use rand_xoshiro::SplitMix64;
use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};

const FILES: &str = "{ path = '*.csv' }";
const ZONE: &str = "Europe/Vienna";
/// 1 January 2026 in that zone, in Unix seconds.
const START: i64 = 1_767_222_000;
/// One in this many homes has solar panels.
const ROOFS: u32 = 4;
/// The homes on a line.
const LINE_HOMES: usize = 20;
/// Of ten homes, this many have a heat pump.
const PUMPS: u32 = 3;
/// The control `community` can plan only about a hundred flexible loads for a year.
const MAX_PUMPS: usize = 30;
/// The file of the heat pumps, which the pattern for the other meter files doesn't match.
const PUMP_FILE: &str = "pumps.txt";
/// Quarter-hours in a small file.
const MONTH: u32 = 30 * 96;

/// How meter values are laid out.
#[derive(Clone, Copy)]
pub(super) enum Shape {
    /// One file with a column for each series, in Wh and Unix seconds.
    Wide,
    /// One file with a row for each value, in kWh and ISO 8601.
    Long,
    /// A file for each home and 30 days, as from a portal: kWh with a decimal comma, in local time.
    Small,
}

/// Homes, and their quarter-hours.
#[derive(Clone, Copy)]
pub(super) struct Town {
    pub(super) homes: u32,
    pub(super) quarters: u32,
}

fn random(seed: [u32; 2], end: u32) -> u32 {
    SplitMix64::seed_from_u64(u64::from(seed[0]) << 32 | u64::from(seed[1])).next_u32() % end
}

/// Watt-hours: a base load, and more in the evening.
fn used(home: u32, quarter: u32) -> u32 {
    let is_evening = (68..88).contains(&(quarter % 96));
    10 + random([2 * home, quarter], if is_evening { 240 } else { 90 })
}

/// Watt-hours: a parabola from 6 to 18 o'clock, scaled by the day's weather. `None` without solar panels.
fn made(home: u32, quarter: u32) -> Option<u32> {
    home.is_multiple_of(ROOFS).then(|| {
        let sun = 576_u32.saturating_sub((quarter % 96).abs_diff(48).pow(2));
        let weather = 20 + random([u32::MAX, quarter / 96], 80);
        sun * weather * (120 + random([2 * home + 1, quarter], 60)) / 10_000
    })
}

fn name(home: u32) -> String {
    format!("House_{home:04}")
}

fn seconds(quarter: u32) -> i64 {
    START + i64::from(quarter) * 900
}

impl Town {
    pub(super) fn values(self) -> u64 {
        u64::from(self.homes + self.homes.div_ceil(ROOFS)) * u64::from(self.quarters)
    }

    /// The watt-hours that all homes used, and produced.
    pub(super) fn totals(self) -> [u64; 2] {
        let all = (0..self.homes).flat_map(|home| (0..self.quarters).map(move |quarter| (home, quarter)));
        all.fold([0; 2], |[all_used, all_made], (home, quarter)| {
            [
                all_used + u64::from(used(home, quarter)),
                all_made + u64::from(made(home, quarter).unwrap_or(0)),
            ]
        })
    }

    /// Writes the meter files into an existing folder, and returns their bytes.
    pub(super) fn write(self, shape: Shape, folder: &Path) -> io::Result<u64> {
        let all = folder.join("meters.csv");
        match shape {
            Shape::Wide => {
                write_file(folder.join(PUMP_FILE), |out| self.pumps(out))?;
                write_file(all, |out| self.wide(out))
            }
            Shape::Long => write_file(all, |out| self.long(out)),
            Shape::Small => self.small(folder),
        }
    }

    fn wide(self, out: &mut BufWriter<File>) -> io::Result<()> {
        write!(out, "start")?;
        for home in 0..self.homes {
            write!(out, ",{}_load_Wh", name(home))?;
        }
        for home in (0..self.homes).filter(|home| made(*home, 0).is_some()) {
            write!(out, ",{}_pv_Wh", name(home))?;
        }
        for quarter in 0..self.quarters {
            write!(out, "\n{}", seconds(quarter))?;
            let loads = (0..self.homes).map(|home| used(home, quarter));
            for value in loads.chain((0..self.homes).filter_map(|home| made(home, quarter))) {
                write!(out, ",{value}")?;
            }
        }
        writeln!(out)
    }

    fn homes_with_pumps(self) -> impl Iterator<Item = u32> {
        (0..self.homes).filter(|home| home % 10 < PUMPS).take(MAX_PUMPS)
    }

    fn pumps(self, out: &mut BufWriter<File>) -> io::Result<()> {
        write!(out, "start")?;
        for home in self.homes_with_pumps() {
            write!(out, ",Pump{}_load_Wh", name(home))?;
        }
        for quarter in 0..self.quarters {
            write!(out, "\n{}", seconds(quarter))?;
            for home in self.homes_with_pumps() {
                write!(out, ",{}", random([u32::MAX - 1 - home, quarter], 400))?;
            }
        }
        writeln!(out)
    }

    fn long(self, out: &mut BufWriter<File>) -> io::Result<()> {
        let times = times(self.quarters, "UTC", "%Y-%m-%dT%H:%M:%SZ")?;
        writeln!(out, "meter,start,register,kWh")?;
        for home in 0..self.homes {
            let name = name(home);
            for (quarter, time) in (0..).zip(&times) {
                let export = made(home, quarter).map(|made| ("export", made));
                for (register, value) in std::iter::once(("import", used(home, quarter))).chain(export) {
                    writeln!(out, "{name},{time},{register},{}", kwh(value, "."))?;
                }
            }
        }
        Ok(())
    }

    fn small(self, folder: &Path) -> io::Result<u64> {
        let times = times(self.quarters, ZONE, "%d.%m.%Y %H:%M")?;
        let mut bytes = 0;
        for home in 0..self.homes {
            let name = name(home);
            let export = made(home, 0).map_or("", |_| ";Einspeisung (kWh)");
            for (first, times) in (0..).step_by(MONTH as usize).zip(times.chunks(MONTH as usize)) {
                bytes += write_file(folder.join(format!("{name}-{:03}.csv", first / MONTH)), |out| {
                    writeln!(out, "Zählpunkt;Beginn;Bezug (kWh){export}")?;
                    for (quarter, time) in (first..).zip(times) {
                        write!(out, "{name};{time};{}", kwh(used(home, quarter), ","))?;
                        match made(home, quarter) {
                            Some(made) => writeln!(out, ";{}", kwh(made, ","))?,
                            None => writeln!(out)?,
                        }
                    }
                    Ok(())
                })?;
            }
        }
        Ok(bytes)
    }

    /// A community whose only member has all meters. Its study reads and stores every value, and has next to
    /// nothing to trade.
    pub(super) fn single_member(self) -> String {
        let meters: Vec<String> = (0..self.homes).map(name).collect();
        format!("{}[[member]]\nname = 'all'\nmeters = {meters:?}\n", head())
    }

    /// Lines of twenty homes each, of which the first is the root. The evenings, a fifth of the day, overload
    /// all of them.
    pub(super) fn lines(self) -> String {
        let root = format!("[[line]]\nname = 'root'\nimport = '{} W'\n", 290 * self.homes);
        let others = Vec::from_iter((0..self.homes).skip(LINE_HOMES).map(name));
        let lanes = others.chunks(LINE_HOMES).enumerate().map(|(number, homes)| {
            let watts = 310 * homes.len();
            format!("[[line]]\nname = 'lane {number}'\nparent = 'root'\nmembers = {homes:?}\nimport = '{watts} W'\n")
        });
        std::iter::once(root).chain(lanes).collect()
    }

    /// Like [`Self::community`], with a store in each home that has a heat pump. `kind` has the keys for a
    /// battery or a tank. Both read the pumps' file, so that they differ only in their stores.
    pub(super) fn with_stores(self, kind: &str, control: &str) -> String {
        let owners = Vec::from_iter(self.homes_with_pumps().map(name));
        let block = format!(
            "[[battery]]\nname = 'store'\nmembers = {owners:?}\ncapacity = '3 kWh'\npower = '3 kW'\ncontrol = '{control}'\n{kind}\n"
        );
        self.community(&block)
            .replace(FILES, &format!("{FILES}, {{ path = '{PUMP_FILE}' }}"))
    }

    /// A community of all homes that shares by demand, with `more` blocks.
    pub(super) fn community(self, more: &str) -> String {
        let members = (0..self.homes).map(|home| format!("[[member]]\nname = '{}'\n", name(home)));
        let members: String = members.collect();
        format!(
            "{}[sharing]\nkey = 'dynamic'\nprice = '12 ct'\n{members}{more}",
            head()
        )
    }
}

/// The start of each quarter-hour on the clock of a zone.
fn times(quarters: u32, zone: &str, format: &str) -> io::Result<Vec<String>> {
    let zone = TimeZone::get(zone).map_err(io::Error::other)?;
    let time = |quarter| {
        let at = Timestamp::from_second(seconds(quarter)).map_err(io::Error::other)?;
        Ok(zone.to_datetime(at).strftime(format).to_string())
    };
    (0..quarters).map(time).collect()
}

fn head() -> String {
    format!(
        "name = 'Town'\ntime_zone = '{ZONE}'\ngrid_co2 = '200 g/kWh'\nfiles = [{FILES}]\n\
         [[tariff]]\nname = 'standard'\nbuy = '22 ct'\nsell = '7 ct'\ngrid = '11 ct'\ngrid_community = '7 ct'\n"
    )
}

fn kwh(watt_hours: u32, mark: &str) -> String {
    decimal(watt_hours.into(), 3).replace('.', mark)
}

/// Returns the file's bytes.
fn write_file(path: PathBuf, fill: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>) -> io::Result<u64> {
    let mut out = BufWriter::new(File::create(path)?);
    fill(&mut out)?;
    Ok(out.into_inner()?.metadata()?.len())
}
