//! `genesis.json`: the genesis in human-readable form. Derived fields are checked on reading.

use ledger::crypto::jws::thumbprint;
use ledger::state::rules_version::NEWEST;
use ledger::{Genesis, PublicKey, Timestamp};
use serde::{Deserialize, Serialize};

use crate::keys::{key_x, parse_key_x};

/// Parses the text of a genesis file, which `cluster.genesis` returns too.
///
/// # Errors
/// Returns a message if the text isn't a genesis, or if its fields don't hash to its cluster id.
pub fn parse(text: &str) -> Result<Genesis, String> {
    serde_json::from_str::<GenesisJson>(text)
        .map_err(|error| error.to_string())
        .and_then(Genesis::try_from)
}

/// Returns the text of a genesis file.
#[must_use]
pub fn to_json(genesis: &Genesis) -> String {
    #[expect(
        clippy::expect_used,
        reason = "a struct of strings, numbers and lists always serializes"
    )]
    let text = serde_json::to_string_pretty(&GenesisJson::from(genesis)).expect("the genesis is plain JSON");
    text + "\n"
}

/// The JSON form of the genesis.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct GenesisJson {
    /// One of [`FORMATS`].
    format: String,
    /// The cluster's id, for human readers; it is recomputed and checked.
    cluster: String,
    salt: String,
    created: u64,
    epoch_ms: u64,
    development: bool,
    nodes: Vec<NodeJson>,
    admins: Vec<KeyJson>,
    gateways: Vec<KeyJson>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct NodeJson {
    id: u64,
    x: String,
    kid: String,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct KeyJson {
    x: String,
    kid: String,
}

/// The file's format. Joint founding and a kept log need version 2, so that older builds refuse the file
/// instead of misreading it.
fn format_of(genesis: &Genesis) -> &'static str {
    FORMATS[usize::from(genesis.is_joint() || genesis.keeps_log())]
}

const FORMATS: [&str; 2] = ["gridseal-genesis-v1", "gridseal-genesis-v2"];

impl From<&PublicKey> for KeyJson {
    fn from(key: &PublicKey) -> Self {
        Self {
            x: key_x(key),
            kid: thumbprint(key),
        }
    }
}

impl From<&Genesis> for GenesisJson {
    fn from(genesis: &Genesis) -> Self {
        let node = |(id, key): &(u64, PublicKey)| NodeJson {
            id: *id,
            x: key_x(key),
            kid: thumbprint(key),
        };
        Self {
            format: format_of(genesis).to_owned(),
            cluster: genesis.cluster().to_string(),
            salt: hex::encode(genesis.salt),
            created: genesis.created.get(),
            epoch_ms: genesis.epoch_ms,
            development: genesis.development,
            nodes: genesis.nodes.iter().map(node).collect(),
            admins: genesis.admins.iter().map(KeyJson::from).collect(),
            gateways: genesis.gateways.iter().map(KeyJson::from).collect(),
        }
    }
}

impl TryFrom<GenesisJson> for Genesis {
    type Error = String;

    fn try_from(json: GenesisJson) -> Result<Self, String> {
        if !FORMATS.contains(&json.format.as_str()) {
            return Err(format!(
                "format is {:?}, expected one of {FORMATS:?}",
                json.format
            ));
        }
        let key = |x: &str, kid: &str| {
            let key = parse_key_x(x)?;
            if thumbprint(&key) == kid {
                Ok(key)
            } else {
                Err(format!("kid {kid:?} is not the thumbprint of {x:?}"))
            }
        };
        let keys = |list: &[KeyJson]| {
            list.iter()
                .map(|entry| key(&entry.x, &entry.kid))
                .collect::<Result<_, _>>()
        };
        let genesis = Self {
            salt: hex::decode(&json.salt)
                .ok()
                .and_then(|bytes| bytes.try_into().ok())
                .ok_or("salt is not 64 hexadecimal digits")?,
            created: Timestamp::new(json.created).map_err(|error| format!("created: {error}"))?,
            epoch_ms: json.epoch_ms,
            nodes: json
                .nodes
                .iter()
                .map(|node| Ok((node.id, key(&node.x, &node.kid)?)))
                .collect::<Result<_, String>>()?,
            admins: keys(&json.admins)?,
            gateways: keys(&json.gateways)?,
            development: json.development,
        };
        if let Some(fault) = genesis.fault() {
            return Err(fault.to_owned());
        }
        if let Some(rules) = genesis.rules().filter(|rules| !(1..=NEWEST).contains(rules)) {
            return Err(format!(
                "it names rules {rules}, and this build knows rules 1 to {NEWEST}"
            ));
        }
        let cluster = genesis.cluster().to_string();
        if cluster == json.cluster {
            Ok(genesis)
        } else {
            Err(format!(
                "cluster is {:?}, but the fields hash to {cluster:?}: one of them was changed",
                json.cluster
            ))
        }
    }
}
