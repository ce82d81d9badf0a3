//! The forwarder's TOML file.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use causes::Accepted;
use gridseal_client::address::is_loopback;
use jiff::tz::TimeZone;
use ledger::AssetId;
use ledger::model::estimate::is_mark;
use ledger::model::statement::Label;
use serde::Deserialize;
use site::Definition;

use crate::error::Error;
use crate::payload::Unit;

/// The only cause that the file can accept.
const PLAIN_TEXT: &str = "plain-text";

/// A checked configuration.
#[derive(Debug)]
pub struct Config {
    pub(crate) accept: Accepted,
    pub(crate) data: PathBuf,
    pub(crate) metrics: Option<String>,
    pub(crate) epoch_ms: i64,
    pub(crate) is_epoch_default: bool,
    pub(crate) separate: Vec<String>,
    pub(crate) replace_folders: Vec<String>,
    pub(crate) mqtt: Option<Broker>,
    pub(crate) registers: Vec<Source>,
}

/// A register, and where its readings are found.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    pub(crate) definition: Definition,
    pub(crate) topic: String,
    /// `None` if the whole payload is the number.
    pub(crate) path: Option<String>,
    pub(crate) unit: Unit,
    pub(crate) time: Option<String>,
    pub(crate) zone: Option<TimeZone>,
}

impl Source {
    /// The part whose change makes earlier readings incomparable.
    pub(crate) fn remembered(&self) -> site::Source {
        site::Source {
            topic: self.topic.clone(),
            path: self.path.clone(),
            unit: self.unit.name().to_owned(),
        }
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Broker {
    pub(crate) url: Url,
    pub(crate) username: Option<String>,
    pub(crate) password_file: Option<PathBuf>,
    pub(crate) ca: Option<PathBuf>,
    pub(crate) client_id: Option<String>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct Url {
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) is_tls: bool,
}

impl Url {
    /// The broker's `host:port`.
    pub(crate) fn authority(&self) -> String {
        let Url { host, port, .. } = self;
        let is_ipv6 = host.contains(':');
        if is_ipv6 {
            format!("[{host}]:{port}")
        } else {
            format!("{host}:{port}")
        }
    }
}

impl TryFrom<String> for Url {
    type Error = &'static str;

    fn try_from(url: String) -> Result<Self, Self::Error> {
        const EXPECTED: &str = "expected mqtt://HOST[:PORT], or mqtts://HOST[:PORT] for TLS";
        let (is_tls, default_port, rest) = match url.trim_end_matches('/').split_once("://") {
            Some(("mqtt", rest)) => (false, 1883, rest),
            Some(("mqtts", rest)) => (true, 8883, rest),
            _ => return Err(EXPECTED),
        };
        let (host, port) = match rest.rsplit_once(':').filter(|_| !rest.ends_with(']')) {
            Some((host, port)) => (host, port.parse().map_err(|_| EXPECTED)?),
            None => (rest, default_port),
        };
        let host = host.trim_matches(['[', ']']).to_owned();
        (!host.is_empty() && !host.contains(['/', '@', ' ']))
            .then_some(Url { host, port, is_tls })
            .ok_or(EXPECTED)
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    accept: Accepted,
    data: Option<PathBuf>,
    metrics: Option<String>,
    epoch_seconds: Option<i64>,
    #[serde(default)]
    separate: Vec<String>,
    #[serde(default)]
    replace_folders: Vec<String>,
    mqtt: Option<Broker>,
    #[serde(default)]
    meter: Vec<Meter>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Meter {
    id: String,
    topic: Option<String>,
    unit: Unit,
    time: Option<String>,
    time_zone: Option<String>,
    max_kw: Option<f64>,
    registers: Vec<Register>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Register {
    direction: Direction,
    topic: Option<String>,
    path: Option<String>,
    label: Option<String>,
}

#[derive(PartialEq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Direction {
    Drawn,
    FedIn,
}

impl Config {
    /// Parses the text of the file at `path`, to whose folder its own paths are relative.
    ///
    /// # Errors
    /// [`Error::Config`], which names the file and the line or the meter.
    pub fn parse(path: &Path, text: &str) -> Result<Config, Error> {
        let file = toml::from_str::<File>(text).map_err(|error| {
            let before = error
                .span()
                .and_then(|span| text.get(..span.start))
                .unwrap_or_default();
            format!("line {}: {}", before.split('\n').count(), error.message())
        });
        file.and_then(|file| file.check(path.parent().unwrap_or(Path::new(""))))
            .map_err(|why| Error::Config(format!("{}: {why}", path.display())))
    }

    /// Whether the file lets the password and the token go to other hosts without TLS.
    #[must_use]
    pub fn accepts_plain_text(&self) -> bool {
        self.accept.contains(PLAIN_TEXT)
    }

    /// The broker's `host:port`, if a password would leave this host for it without TLS.
    #[must_use]
    pub fn broker_with_plain_password(&self) -> Option<String> {
        let broker = self.mqtt.as_ref()?;
        let authority = broker.url.authority();
        let is_exposed = broker.password_file.is_some() && !broker.url.is_tls && !is_loopback(&authority);
        is_exposed.then_some(authority)
    }

    /// Makes it read standard input, even if the file names a broker.
    pub fn use_stdin(&mut self) {
        self.mqtt = None;
    }
}

fn require(holds: bool, otherwise: &str) -> Result<(), String> {
    holds.then_some(()).ok_or_else(|| otherwise.to_owned())
}

impl File {
    fn check(mut self, folder: &Path) -> Result<Config, String> {
        let accepted = self.accept.check(&[&[PLAIN_TEXT]]);
        accepted.map_err(|unknown| format!("`accept`: {unknown}"))?;
        let epoch_seconds = self.epoch_seconds.unwrap_or(900);
        require(
            (1..=86_400).contains(&epoch_seconds),
            "`epoch_seconds` must be from 1 to 86400",
        )?;
        require(
            !self.meter.is_empty(),
            "it needs a [[meter]] with `id`, `topic`, `unit` and `registers`",
        )?;
        require(
            self.replace_folders.iter().all(|id| site::is_folder_id(id)),
            "`replace_folders` must list ids such as \"5c0ffee1\", as the log names them",
        )?;
        if let Some(broker) = &mut self.mqtt {
            require(
                broker.ca.is_none() || broker.url.is_tls,
                "`ca` needs a `url` with mqtts://",
            )?;
            require(
                broker.password_file.is_none() || broker.username.is_some(),
                "`password_file` needs a `username`",
            )?;
            require(
                broker.client_id.as_deref() != Some(""),
                "`client_id` must not be empty",
            )?;
            for path in [&mut broker.ca, &mut broker.password_file].into_iter().flatten() {
                *path = folder.join(&path);
            }
        }
        self.check_limits()?;

        let mut registers = Vec::new();
        let mut labels = BTreeSet::new();
        let mut places = BTreeSet::new();
        for meter in &self.meter {
            let in_meter = |why| format!("meter {:?}: {why}", meter.id);
            require(
                !meter.registers.is_empty(),
                "`registers` needs an entry such as { direction = \"drawn\" }",
            )
            .map_err(in_meter)?;
            for register in &meter.registers {
                let source = meter.source(register).map_err(in_meter)?;
                let is_new =
                    labels.insert((source.definition.meter.clone(), source.definition.label.clone()));
                require(
                    is_new,
                    "two registers have the same label; give each its own `label`",
                )
                .map_err(in_meter)?;
                let is_new = places.insert((source.topic.clone(), source.path.clone()));
                require(
                    is_new,
                    "another register has the same `topic` and `path`, so its energy would count twice",
                )
                .map_err(in_meter)?;
                registers.push(source);
            }
        }
        Ok(Config {
            accept: self.accept,
            data: folder.join(self.data.unwrap_or_else(|| "forward-data".into())),
            metrics: self.metrics,
            epoch_ms: epoch_seconds * 1_000,
            is_epoch_default: self.epoch_seconds.is_none(),
            separate: self.separate,
            replace_folders: self.replace_folders,
            mqtt: self.mqtt,
            registers,
        })
    }

    /// Energy above a meter's limit isn't counted, so no default would be safe.
    fn check_limits(&self) -> Result<(), String> {
        let unlimited = self.meter.iter().filter(|meter| meter.max_kw.is_none());
        let ids = Vec::from_iter(unlimited.map(|meter| format!("{:?}", meter.id)));
        if ids.is_empty() {
            return Ok(());
        }

        Err(format!(
            "`max_kw` is missing for the meter{} {}. Add it to each [[meter]], a little above the highest real power, \
             because energy at a higher power isn't counted. Up to release 0.12.0, the default was max_kw = 100",
            formatting::plural(ids.len()),
            formatting::list(&ids)
        ))
    }
}

impl Meter {
    fn source(&self, register: &Register) -> Result<Source, String> {
        let meter = protocol::input::ids::normalized(&self.id).unwrap_or_else(|| self.id.clone());
        meter
            .parse::<AssetId>()
            .map_err(|error| format!("`id`: {error}"))?;
        let is_fed_in = register.direction == Direction::FedIn;
        let label = register
            .label
            .as_deref()
            .unwrap_or(if is_fed_in { "fed-in" } else { "drawn" });
        Label::try_from(label).map_err(|error| format!("`label`: {error}"))?;
        require(
            !is_mark(label, 0),
            "this `label` is reserved for marking estimates",
        )?;
        let topic = register.topic.clone().or(self.topic.clone()).unwrap_or_default();
        require(
            (1..=1_000).contains(&topic.len()) && !topic.contains(['+', '#', '\0']),
            "it or each of its registers needs a `topic` without the wildcards + and #",
        )?;
        require(
            self.time.is_none() || register.path.is_some(),
            "with `time`, each register needs a `path`",
        )?;
        require(
            self.time.is_some() || self.time_zone.is_none(),
            "`time_zone` needs `time`",
        )?;
        let max_kw = self.max_kw.unwrap_or_default();
        require(
            (0.001..=1e7).contains(&max_kw),
            "`max_kw` must be from 0.001 to 10000000",
        )?;
        let zone = self.time_zone.as_ref().map(|name| {
            let zone = formatting::zone::named(name);
            zone.ok_or_else(|| format!("unknown `time_zone` {name:?}; expected a name such as Europe/Berlin, or an offset such as +01:00"))
        });
        Ok(Source {
            definition: Definition {
                meter,
                label: label.to_owned(),
                is_fed_in,
                max_watts: ((max_kw * 1e3).round() as i64).unsigned_abs(),
            },
            topic,
            path: register.path.clone(),
            unit: self.unit,
            time: self.time.clone(),
            zone: zone.transpose()?,
        })
    }
}
