//! Parses and validates the cluster file.

use std::collections::BTreeSet;
use std::path::PathBuf;

use causes::{Accepted, Cause, Command};
use ledger::PublicKey;
use ledger::crypto::jws::base64url_decode;
use serde::Deserialize;
use toml::Spanned;

use super::timing::{Network, TimingTable};
use super::tls::{HttpsFiles, PeerTlsMode, Tls, split_scheme};
use super::{Actors, Archiving, Cluster, ConfigError, Exposure, Limits, Log, Member, Sealing, Timing};

/// The allowed epoch lengths in milliseconds: one second to one day.
const EPOCH_MS: std::ops::RangeInclusive<u64> = 1_000..=86_400_000;
/// The further lengths of a development cluster, with which a benchmark gets through months of auctions in
/// minutes.
const DEVELOPMENT_EPOCH_MS: std::ops::Range<u64> = 10..1_000;

impl Cluster {
    /// Parses and validates the text of a cluster file; `source` names it in messages.
    ///
    /// # Errors
    /// Returns the first error, with its line and field.
    pub fn parse(source: &str, text: &str) -> Result<Self, ConfigError> {
        let at = Located { source, text };
        let file: File = toml::from_str(text).map_err(|error| at.syntax(&error))?;

        let epoch_ms = *file.epoch_ms.get_ref();
        if !(EPOCH_MS.contains(&epoch_ms) || (file.development && DEVELOPMENT_EPOCH_MS.contains(&epoch_ms))) {
            let message =
                format!("expected 1000 (a second) to 86400000 (a day) milliseconds, found {epoch_ms}");
            return Err(at.field(&file.epoch_ms, "epoch_ms", message));
        }
        if let Err(unknown) = file.accept.get_ref().check(&[Exposure::NAMES]) {
            return Err(at.field(&file.accept, "accept", unknown.to_string()));
        }
        at.tls(&file)?;
        let nodes = at.nodes(file.node)?;
        let timing = at.complete_timing(&file.timing, file.network)?;
        at.log(&file.log)?;
        at.limits(&file.limits)?;
        at.actors(&file.actors)?;

        Ok(Self {
            source: source.to_owned(),
            epoch_ms,
            development: file.development,
            accept: file.accept.into_inner(),
            nodes,
            timing,
            log: file.log.into_inner(),
            limits: file.limits.into_inner(),
            seal: file.seal,
            archive: file.archive,
            actors: file.actors.into_inner(),
        })
    }
}

impl Tls {
    /// Reads the settings from the text of a cluster file; `source` names it in messages.
    ///
    /// # Errors
    /// The file's syntax or these settings are invalid.
    pub fn parse(source: &str, text: &str) -> Result<Self, ConfigError> {
        let at = Located { source, text };
        at.tls(&toml::from_str(text).map_err(|error| at.syntax(&error))?)
    }
}

/// The file as written, before its fields are checked against each other.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default = "default_epoch_ms")]
    epoch_ms: Spanned<u64>,
    #[serde(default)]
    development: bool,
    #[serde(default = "unplaced")]
    accept: Spanned<Accepted>,
    #[serde(default)]
    node: Vec<Spanned<Node>>,
    #[serde(default = "unplaced")]
    timing: Spanned<TimingTable>,
    #[serde(default)]
    network: Network,
    #[serde(default = "unplaced")]
    log: Spanned<Log>,
    #[serde(default = "unplaced")]
    limits: Spanned<Limits>,
    #[serde(default)]
    seal: Sealing,
    #[serde(default)]
    archive: Archiving,
    #[serde(default = "unplaced")]
    actors: Spanned<Actors>,
    #[serde(default)]
    tls: TlsTable,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct TlsTable {
    peers: Option<PeerTlsMode>,
    ca: Option<PathBuf>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Node {
    id: Spanned<u64>,
    api: Spanned<String>,
    peer: Spanned<String>,
    bind_api: Option<Spanned<String>>,
    bind_peer: Option<Spanned<String>>,
    genesis: Option<bool>,
    public_key: Option<Spanned<String>>,
    https_cert: Option<Spanned<String>>,
    https_key: Option<Spanned<String>>,
}

/// The default epoch length in milliseconds: one hour.
fn default_epoch_ms() -> Spanned<u64> {
    Spanned::new(0..0, 3_600_000)
}

fn unplaced<T: Default>() -> Spanned<T> {
    Spanned::new(0..0, T::default())
}

/// Converts byte offsets to line numbers for error messages.
struct Located<'a> {
    source: &'a str,
    text: &'a str,
}

impl Located<'_> {
    fn line(&self, offset: usize) -> usize {
        let before = self.text.get(..offset).unwrap_or(self.text);
        before.bytes().filter(|&byte| byte == b'\n').count() + 1
    }

    fn error(&self, offset: usize, field: String, message: String) -> ConfigError {
        ConfigError {
            file: self.source.to_owned(),
            line: self.line(offset),
            field,
            message,
        }
    }

    fn field<T>(&self, value: &Spanned<T>, field: impl Into<String>, message: String) -> ConfigError {
        self.error(value.span().start, field.into(), message)
    }

    /// Converts a TOML parser error, keeping its message and adding the key on that line.
    fn syntax(&self, error: &toml::de::Error) -> ConfigError {
        let offset = error.span().map_or(0, |span| span.start);
        let line = self.text.lines().nth(self.line(offset) - 1).unwrap_or_default();
        let field = match line.split_once('=') {
            Some((key, _)) if !line.trim_start().starts_with('#') => key.trim().to_owned(),
            _ => line.trim().to_owned(),
        };
        let message = error.message().trim().replace('\n', ", ");
        self.error(offset, field, message)
    }

    /// The line on which `key` of the table that starts at `table` is set, or the table's own.
    fn key_in(&self, table: &std::ops::Range<usize>, key: &str) -> usize {
        let body = self.text.get(table.start..).unwrap_or_default();
        body.match_indices(key)
            .map(|(at, _)| table.start + at)
            .find(|&at| {
                let line_start = self.text[..at].rfind('\n').map_or(0, |newline| newline + 1);
                self.text[line_start..at].trim().is_empty()
            })
            .unwrap_or(table.start)
    }

    fn check<T>(&self, table: &Spanned<T>, name: &str, key: &str, rule: Rule) -> Result<(), ConfigError> {
        if rule.holds {
            return Ok(());
        }
        let message = format!("expected {}, found {}", rule.expected, rule.found);
        Err(self.error(self.key_in(&table.span(), key), format!("{name}.{key}"), message))
    }

    /// Fills in the network's defaults, or the local ones if the stated values are too short for those.
    fn complete_timing(&self, table: &Spanned<TimingTable>, network: Network) -> Result<Timing, ConfigError> {
        let complete = |network| {
            let timing = table.get_ref().with_defaults(network);
            self.timing(&Spanned::new(table.span(), timing)).map(|()| timing)
        };
        complete(network).or_else(|error| complete(Network::Lan).map_err(|_| error))
    }

    fn timing(&self, table: &Spanned<Timing>) -> Result<(), ConfigError> {
        let t = table.get_ref();
        let check = |key, rule| self.check(table, "timing", key, rule);
        check("heartbeat_ms", Rule::between(t.heartbeat_ms, 5, 60_000))?;
        let min = 2 * t.heartbeat_ms;
        check(
            "election_min_ms",
            Rule {
                holds: (min..=600_000).contains(&t.election_min_ms),
                expected: format!("at least two heartbeats ({min} ms) and at most 600000 ms"),
                found: t.election_min_ms,
            },
        )?;
        check(
            "election_max_ms",
            Rule {
                holds: t.election_max_ms > t.election_min_ms && t.election_max_ms <= 600_000,
                expected: format!(
                    "more than election_min_ms ({}), so that elections rarely tie, and at most 600000 ms",
                    t.election_min_ms
                ),
                found: t.election_max_ms,
            },
        )?;
        check("request_ms", Rule::between(t.request_ms, 100, 600_000))
    }

    fn log(&self, table: &Spanned<Log>) -> Result<(), ConfigError> {
        let log = table.get_ref();
        let check = |key, rule| self.check(table, "log", key, rule);
        check(
            "snapshot_after_entries",
            Rule::between(log.snapshot_after_entries, 1, 1_000_000_000),
        )?;
        check(
            "snapshot_after_bytes",
            Rule::between(log.snapshot_after_bytes, 1 << 20, 1 << 40),
        )?;
        check("keep_entries", Rule::between(log.keep_entries, 0, 1_000_000_000))?;
        check("keep_bytes", Rule::between(log.keep_bytes, 0, 1 << 40))?;
        check(
            "segment_bytes",
            Rule::between(log.segment_bytes, 64 << 10, 1 << 30),
        )?;
        // A batch may not exceed the maximum entry size, which every node accepts even if their cluster files
        // differ.
        let batch_bytes = u64::try_from(log.batch_bytes).unwrap_or(u64::MAX);
        check("batch_bytes", Rule::between(batch_bytes, 4 << 10, 8 << 20))
    }

    fn limits(&self, table: &Spanned<Limits>) -> Result<(), ConfigError> {
        let limits = table.get_ref();
        let check = |key, value, max| {
            let value = u64::try_from(value).unwrap_or(u64::MAX);
            self.check(table, "limits", key, Rule::between(value, 1, max))
        };
        check("body_bytes", limits.body_bytes, 64 << 20)?;
        check("batch", limits.batch, 1_000_000)?;
        check("pending", limits.pending, 1_000_000)?;
        let memory_bytes = u64::try_from(limits.memory_bytes).unwrap_or(u64::MAX);
        let rule = Rule::between(memory_bytes, 16 << 20, 1 << 40);
        self.check(table, "limits", "memory_bytes", rule)
    }

    fn actors(&self, table: &Spanned<Actors>) -> Result<(), ConfigError> {
        let balancing = u64::try_from(table.get_ref().balancing).unwrap_or(u64::MAX);
        self.check(table, "actors", "balancing", Rule::between(balancing, 0, 64))
    }

    fn tls(&self, file: &File) -> Result<Tls, ConfigError> {
        let mut tls = Tls {
            peers: file.tls.peers,
            ca: file.tls.ca.clone(),
            ..Tls::default()
        };
        for (position, node) in file.node.iter().map(Spanned::get_ref).enumerate() {
            let id = *node.id.get_ref();
            let invalid = |value, key: &str, message: &str| {
                self.field(value, format!("node[{}].{key}", position + 1), message.to_owned())
            };
            if let Some(text) = &node.public_key {
                let key = base64url_decode(text.get_ref()).and_then(|bytes| bytes.try_into().ok());
                let expected = format!(
                    "expected a public key as `{}` prints it (x): 43 characters of base64url",
                    Command::new("keys")
                );
                let key = key.ok_or_else(|| invalid(text, "public_key", &expected))?;
                tls.pinned.insert(id, PublicKey(key));
            }
            match (&node.https_cert, &node.https_key) {
                (Some(cert), Some(key)) => {
                    let cert = cert.get_ref().into();
                    let key = key.get_ref().into();
                    tls.https.insert(id, HttpsFiles { cert, key });
                }
                (Some(cert), None) => return Err(invalid(cert, "https_cert", "expected https_key as well")),
                (None, Some(key)) => return Err(invalid(key, "https_key", "expected https_cert as well")),
                (None, None) => {}
            }
        }
        Ok(tls)
    }

    fn nodes(&self, nodes: Vec<Spanned<Node>>) -> Result<Vec<Member>, ConfigError> {
        let mut ids = BTreeSet::new();
        let mut addresses = BTreeSet::new();
        let mut members = Vec::with_capacity(nodes.len());
        for (position, node) in nodes.into_iter().enumerate() {
            let name = |key: &str| format!("node[{}].{key}", position + 1);
            let node = node.into_inner();
            let id = *node.id.get_ref();
            if id == 0 || !ids.insert(id) {
                let message = format!("expected an id from 1 that no other node has, found {id}");
                return Err(self.field(&node.id, name("id"), message));
            }
            let address = |value: &Spanned<String>, key: &str| match check_address(value.get_ref()) {
                Ok(()) => Ok(value.get_ref().clone()),
                Err(message) => Err(self.field(value, name(key), message)),
            };
            let authority = Spanned::new(node.api.span(), split_scheme(node.api.get_ref()).1.to_owned());
            address(&authority, "api")?;
            let member = Member {
                id,
                api: node.api.get_ref().clone(),
                peer: address(&node.peer, "peer")?,
                bind_api: address(node.bind_api.as_ref().unwrap_or(&authority), "bind_api")?,
                bind_peer: address(node.bind_peer.as_ref().unwrap_or(&node.peer), "bind_peer")?,
                genesis: node.genesis.unwrap_or(true),
            };
            for (key, place) in [("api", &authority), ("peer", &node.peer)] {
                if !addresses.insert(place.get_ref().clone()) {
                    let message = format!("expected a unique address, found {:?} twice", place.get_ref());
                    return Err(self.field(place, name(key), message));
                }
            }
            members.push(member);
        }
        if members.is_empty() {
            let message = "expected at least one [[node]], found none".to_owned();
            return Err(ConfigError {
                file: self.source.to_owned(),
                line: 0,
                field: "node".to_owned(),
                message,
            });
        }
        members.sort_by_key(|member| member.id);
        Ok(members)
    }
}

/// A bound on a numeric setting, with its error message.
struct Rule {
    holds: bool,
    expected: String,
    found: u64,
}

impl Rule {
    fn between(found: u64, min: u64, max: u64) -> Self {
        Self {
            holds: (min..=max).contains(&found),
            expected: format!("{min} to {max}"),
            found,
        }
    }
}

/// Checks that `address` is `host:port`, with a name, an IPv4 address or a bracketed IPv6 address.
///
/// # Errors
/// Returns a message with the expected and the actual value.
pub fn check_address(address: &str) -> Result<(), String> {
    let bad = || format!("expected host:port, as \"127.0.0.1:3000\", found {address:?}");
    let (host, port) = address.rsplit_once(':').ok_or_else(bad)?;
    let name = host
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_'));
    let v6 = host
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'))
        .is_some_and(|inner| inner.parse::<std::net::Ipv6Addr>().is_ok());
    let named = !host.is_empty() && (name || v6);
    let numbered = port.parse::<u16>().is_ok_and(|port| port > 0);
    if named && numbered { Ok(()) } else { Err(bad()) }
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;

    const ONE: &str = "[[node]]\nid = 1\napi = \"127.0.0.1:3000\"\npeer = \"127.0.0.1:4000\"\n";

    fn refused(text: &str) -> String {
        Cluster::parse("c.toml", text)
            .expect_err("this file is wrong")
            .to_string()
    }

    #[test]
    fn every_mistake_is_named_with_line_field_and_expectation() {
        let cases = [
            (
                "",
                phrase!("c.toml: node: expected at least one [[node]], found none"),
            ),
            (
                "epoch_ms = 999",
                phrase!(
                    "c.toml:1: epoch_ms: expected 1000 (a second) to 86400000 (a day) milliseconds, found 999"
                ),
            ),
            (
                "epoch_ms = 7",
                phrase!(
                    "c.toml:1: epoch_ms: expected 1000 (a second) to 86400000 (a day) milliseconds, found 7"
                ),
            ),
            (
                "\nepoch_ms = \"x\"",
                phrase!("c.toml:2: epoch_ms: invalid type: string \"x\", expected u64"),
            ),
            (
                "\naccept = [\"all\"]",
                phrase!(
                    "c.toml:2: accept: there is no cause \"all\"; expected one of public-reads, plain-text,"
                ),
            ),
            (
                "[[node]]\nid = 0\napi = \"a:1\"\npeer = \"b:2\"",
                phrase!("c.toml:2: node[1].id: expected an id from 1 that"),
            ),
            (
                "[[node]]\nid = 1\napi = \"a\"\npeer = \"b:2\"",
                phrase!("c.toml:3: node[1].api: expected host:port, as \"127.0.0.1:3000\", found \"a\""),
            ),
            (
                "[[node]]\nid = 1\napi = \"a:1\"\npeer = \"a:1\"",
                phrase!("c.toml:4: node[1].peer: expected a unique address, found \"a:1\" twice"),
            ),
        ];
        for (text, expected) in cases {
            let found = refused(text);
            assert!(
                found.says_first(expected),
                "for {text:?}\nexpected {expected}\nfound    {found}"
            );
        }
    }

    #[test]
    fn an_error_in_a_table_names_the_line_of_its_key() {
        let cases = [
            (
                "[timing]\n# election_max_ms is fine\nheartbeat_ms = 1",
                phrase!("c.toml:7: timing.heartbeat_ms: expected 5 to"),
            ),
            (
                "[timing]\nelection_min_ms = 75",
                phrase!("c.toml:6: timing.election_min_ms: expected at least two heartbeats (100 ms)"),
            ),
            (
                "[timing]\nelection_max_ms = 200",
                phrase!("c.toml:6: timing.election_max_ms: expected more than election_min_ms (250)"),
            ),
            (
                "[limits]\nbatch = 0",
                phrase!("c.toml:6: limits.batch: expected 1 to 1000000, found 0"),
            ),
            (
                "[actors]\nbalancing = 65",
                phrase!("c.toml:6: actors.balancing: expected 0 to 64, found 65"),
            ),
            (
                "[tls]\npeers = \"on\"",
                phrase!("c.toml:6: peers: unknown variant `on`, expected one of `off`"),
            ),
            (
                "public_key = \"AAAA\"",
                phrase!("c.toml:5: node[1].public_key: expected a public key"),
            ),
            (
                "https_key = \"k.pem\"",
                phrase!("c.toml:5: node[1].https_key: expected https_cert as well"),
            ),
            (
                "[log]\nsegment_bytes = 5",
                phrase!("c.toml:6: log.segment_bytes: expected 65536 to"),
            ),
            (
                "[log]\nbatch_bytes = 9_000_000",
                phrase!("c.toml:6: log.batch_bytes: expected 4096 to 8388608"),
            ),
        ];
        for (text, expected) in cases {
            let found = refused(&format!("{ONE}{text}"));
            assert!(
                found.says_first(expected),
                "for {text:?}\nexpected {expected}\nfound    {found}"
            );
        }
    }

    #[test]
    fn an_unknown_key_is_an_error_that_lists_the_known_ones() {
        let found = refused(&format!("{ONE}[timing]\nheartbeat = 100"));
        assert!(found.says(phrase!("c.toml:6: heartbeat:")), "{found}");
        assert!(found.says(phrase!("unknown field `heartbeat`")), "{found}");
        assert!(found.contains("election_min_ms"), "{found}");
    }

    #[test]
    fn addresses_are_names_or_ip_with_a_port() {
        for good in ["127.0.0.1:80", "node-1:4000", "[::1]:3000", "a.b_c:65535"] {
            assert_eq!(check_address(good), Ok(()), "{good}");
        }
        for bad in [
            "",
            ":1",
            "a:",
            "a:0",
            "a:70000",
            "a b:1",
            "::1:3000",
            "[zz]:1",
            "http://a:1",
        ] {
            assert!(check_address(bad).is_err(), "{bad}");
        }
    }
}
