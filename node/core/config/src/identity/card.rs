//! Cards: what a party publishes to found a cluster with others, and the genesis that follows from
//! everybody's cards.

use std::collections::BTreeMap;

use causes::{Command, Message};
use ed25519_dalek::{Signer as _, SigningKey};
use ledger::crypto::digest::digest;
use ledger::crypto::jws::{base64url, base64url_decode};
use ledger::state::rules_version::NEWEST;
use ledger::{Digest, Genesis, NodeId, PublicKey, Signature, Timestamp};
use serde::{Deserialize, Serialize};

use super::host_certificate::HostCertificate;
use super::{key_x, parse_key_x, public};

const FORMAT: &str = "gridseal-card-v1";
/// The rules of a card that names none.
const UNNAMED_RULES: u32 = 2;

/// A party's name, addresses and public keys. It holds no secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Card {
    /// The party's name, as used by the other parties.
    pub name: String,
    /// The address at which clients reach the party's node.
    pub api: String,
    /// The address at which the other nodes reach the party's node.
    pub peer: String,
    /// When the card was made.
    pub created: Timestamp,
    /// The key that signs the node's block headers and identifies the node to its peers.
    pub node_key: PublicKey,
    /// The key with which the party votes as an admin.
    pub admin_key: PublicKey,
}

/// Everything that a card's signatures cover.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SignedCard {
    /// The part that the fingerprint covers.
    pub card: Card,
    /// The rules to found a cluster with.
    pub rules: u32,
    /// The node's HTTPS certificate. The fingerprint doesn't cover it, so that it can be renewed.
    pub certificate: Option<HostCertificate>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct CardJson {
    format: String,
    name: String,
    api: String,
    peer: String,
    created: Timestamp,
    node_key: String,
    admin_key: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    rules: Option<u32>,
    /// The certificate's DER in base64url.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    certificate: Option<String>,
    /// The node's and admin's signatures over [`Card::signed_digest`]. They detect damage and prove
    /// possession of both keys.
    signatures: [String; 2],
}

impl Card {
    /// Signs a card for founding a cluster with these keys and this rules version, and returns its text. It
    /// may carry the node's HTTPS certificate.
    ///
    /// # Errors
    /// The name is invalid.
    pub fn issue(
        name: &str,
        (api, peer): (&str, &str),
        created: Timestamp,
        [node, admin]: [&SigningKey; 2],
        rules: u32,
        certificate: Option<&HostCertificate>,
    ) -> Result<String, String> {
        check_name(name)?;
        let card = Card {
            name: name.to_owned(),
            api: api.to_owned(),
            peer: peer.to_owned(),
            created,
            node_key: public(node),
            admin_key: public(admin),
        };
        let rules = Some(rules).filter(|rules| *rules != UNNAMED_RULES);
        let certificate = certificate.map(|certificate| base64url(certificate.der()));
        let signed = card.signed_digest(rules, certificate.as_deref());
        let json = CardJson {
            rules,
            certificate,
            format: FORMAT.to_owned(),
            node_key: key_x(&card.node_key),
            admin_key: key_x(&card.admin_key),
            signatures: [node, admin].map(|key| base64url(&key.sign(&signed.0).to_bytes())),
            name: card.name,
            api: card.api,
            peer: card.peer,
            created,
        };
        serde_json::to_string_pretty(&json).map_err(|error| error.to_string())
    }

    /// Reads and checks a card's text.
    ///
    /// # Errors
    /// Returns a description of the error in the card.
    pub fn parse(text: &str) -> Result<SignedCard, Message> {
        Card::parse_text(text).map_err(|why| Message::from(why).mentioning(&Command::new("keys card")))
    }

    fn parse_text(text: &str) -> Result<SignedCard, String> {
        let text = text.trim_start_matches('\u{feff}');
        // A parser's message could quote the secret.
        if text
            .trim_start()
            .starts_with(gridseal_client::key_file::KEY_MAGIC)
        {
            return Err(format!(
                "this is a secret key, not a card; keep it on its machine, and send what `{}` prints",
                Command::new("keys card")
            ));
        }
        let json: CardJson = serde_json::from_str(text)
            .map_err(|error| format!("not a card as `{}` prints it: {error}", Command::new("keys card")))?;
        if json.format != FORMAT {
            return Err(format!("format is {:?}, expected {FORMAT:?}", json.format));
        }
        check_name(&json.name)?;
        let rules = json.rules.unwrap_or(UNNAMED_RULES);
        if !(UNNAMED_RULES..=NEWEST).contains(&rules) {
            return Err(format!(
                "the card names rules {rules}, and this build founds clusters with rules {UNNAMED_RULES} to {NEWEST}"
            ));
        }
        let card = Card {
            name: json.name,
            api: json.api,
            peer: json.peer,
            created: json.created,
            node_key: parse_key_x(&json.node_key)?,
            admin_key: parse_key_x(&json.admin_key)?,
        };
        let digest = card.signed_digest(json.rules, json.certificate.as_deref());
        let signed = |(key, signature): (&PublicKey, &String)| {
            let bytes = base64url_decode(signature).and_then(|bytes| bytes.try_into().ok());
            bytes.is_some_and(|bytes| key.verify(&digest.0, &Signature(bytes)))
        };
        if ![card.node_key, card.admin_key]
            .iter()
            .zip(&json.signatures)
            .all(signed)
        {
            return Err(format!(
                "the card was changed after it was signed; its party makes a new one with `{}`",
                Command::new("keys card")
            ));
        }
        let certificate = json
            .certificate
            .map(|text| HostCertificate::new(base64url_decode(&text).unwrap_or_default(), &card.api));
        Ok(SignedCard {
            certificate: certificate.transpose()?,
            card,
            rules,
        })
    }

    /// The card's `[[node]]` section of a cluster file.
    pub fn section(&self, id: NodeId) -> String {
        let [api, peer] = [&self.api, &self.peer].map(|address| toml::Value::from(address.as_str()));
        format!(
            "\n# {}\n[[node]]\nid = {id}\napi = {api}\npeer = {peer}\n",
            self.name
        )
    }

    fn signed_digest(&self, rules: Option<u32>, certificate: Option<&str>) -> Digest {
        let uncertified = match rules {
            None => self.digest(),
            Some(rules) => digest(
                "card-rules",
                &[&self.digest().0[..], &rules.to_be_bytes()].concat(),
            ),
        };
        certificate.map_or(uncertified, |certificate| {
            digest(
                "card-certificate",
                &[&uncertified.0, certificate.as_bytes()].concat(),
            )
        })
    }

    fn digest(&self) -> Digest {
        let fields = (
            &self.name,
            &self.api,
            &self.peer,
            self.created,
            self.node_key,
            self.admin_key,
        );
        digest("card", &serde_json::to_vec(&fields).unwrap_or_default())
    }
}

fn check_name(name: &str) -> Result<(), String> {
    let plain = name.trim() == name && !name.contains(char::is_control);
    if plain && (1..=64).contains(&name.chars().count()) {
        Ok(())
    } else {
        Err(format!(
            "the name {name:?} must have 1 to 64 characters, without control characters or spaces at its ends"
        ))
    }
}

/// The founders of a cluster, numbered from 1 in the order of their names.
#[derive(Clone, Debug)]
pub struct Founders(Vec<Card>);

impl Founders {
    /// Creates the list of founders from their cards, given in any order.
    ///
    /// # Errors
    /// Two of them share a name, a key or an address.
    pub fn new(mut cards: Vec<Card>) -> Result<Founders, String> {
        cards.sort_by(|a, b| a.name.cmp(&b.name));
        let mut seen = BTreeMap::new();
        for card in &cards {
            let name = ("name", card.name.clone());
            let keys = [card.node_key, card.admin_key].map(|key| ("key", key_x(&key)));
            let addresses = [&card.api, &card.peer].map(|address| ("address", address.clone()));
            for (what, value) in [name].into_iter().chain(keys).chain(addresses) {
                if let Some(other) = seen.insert((what, value.clone()), &card.name) {
                    return Err(format!(
                        "the cards of {other:?} and {:?} have the same {what}, {value}; give each party's card once, each with its own {what}",
                        card.name
                    ));
                }
            }
        }
        Ok(Founders(cards))
    }

    /// Each card with its node's id.
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &Card)> {
        (1..).zip(&self.0)
    }

    /// The genesis, which is the same on every machine. `time_zone` goes into its salt, so that parties who
    /// name different zones get different fingerprints.
    pub fn genesis(&self, epoch_ms: u64, rules: u32, time_zone: &str) -> Genesis {
        let mut digests: Vec<u8> = self.0.iter().flat_map(|card| card.digest().0).collect();
        // The cards of a cluster that was founded without a zone must still give its genesis.
        if time_zone != "UTC" {
            digests.extend(time_zone.as_bytes());
        }

        let genesis = Genesis {
            salt: digest("cards", &digests).0,
            created: self
                .0
                .iter()
                .map(|card| card.created)
                .max()
                .unwrap_or(Timestamp::ZERO),
            epoch_ms,
            nodes: self.iter().map(|(id, card)| (id, card.node_key)).collect(),
            admins: self.0.iter().map(|card| card.admin_key).collect(),
            gateways: Vec::new(),
            development: false,
        };
        genesis.jointly(rules)
    }

    /// The text of the cluster file.
    pub fn cluster_file(&self, epoch_ms: u64) -> String {
        let sections: String = self.iter().map(|(id, card)| card.section(id)).collect();
        cluster_file_head(epoch_ms) + &sections
    }
}

/// The part of a jointly founded cluster's file that precedes the nodes.
pub fn cluster_file_head(epoch_ms: u64) -> String {
    format!(
        "# A jointly founded cluster. Each party may add options of its own, such as bind_api and bind_peer for its node.\n\
         epoch_ms = {epoch_ms}\ndevelopment = false\n\
         # Timeouts for nodes at different sites. \"lan\" fails over sooner, if all nodes share a local network.\n\
         network = \"wan\"\n"
    )
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;

    fn text(name: &str, n: u8) -> String {
        let keys = [n, n + 100].map(|seed| SigningKey::from_bytes(&[seed; 32]));
        let addresses = [format!("host:{n}"), format!("host:1{n}")];
        let created = Timestamp::ZERO.plus(n.into());
        Card::issue(
            name,
            (&addresses[0], &addresses[1]),
            created,
            [&keys[0], &keys[1]],
            NEWEST,
            None,
        )
        .expect("a card")
    }

    fn founders(parties: &[(&str, u8)]) -> Result<Founders, String> {
        Founders::new(
            parties
                .iter()
                .map(|(name, n)| Card::parse(&text(name, *n)).expect("valid").card)
                .collect(),
        )
    }

    #[test]
    fn the_order_of_the_cards_does_not_matter_but_every_name_does() {
        let genesis = |parties| founders(parties).expect("distinct").genesis(900_000, 2, "UTC");
        let first = genesis(&[("a", 1), ("b", 2), ("c", 3)]);
        assert_eq!(first, genesis(&[("c", 3), ("a", 1), ("b", 2)]));
        assert_ne!(
            first.cluster(),
            genesis(&[("a", 1), ("b", 2), ("d", 3)]).cluster()
        );
        assert!(first.is_joint() && first.keeps_log() && first.fault().is_none());
        assert!(!first.keeping_log(false).keeps_log());
    }

    #[test]
    fn a_cards_rules_are_signed() {
        let [node, admin] = [1, 2].map(|seed| SigningKey::from_bytes(&[seed; 32]));
        let issue = |rules| {
            Card::issue("a", ("h:1", "h:2"), Timestamp::ZERO, [&node, &admin], rules, None).expect("a card")
        };
        let rules = |text: &str| Card::parse(text).map(|signed| signed.rules);
        assert_eq!([rules(&issue(2)), rules(&issue(3))], [Ok(2), Ok(3)]);
        assert!(!issue(2).contains("\"rules\""));
        for other in ["", "\"rules\": 2,"] {
            assert!(
                rules(&issue(3).replace("\"rules\": 3,", other))
                    .is_err_and(|why| why.says(phrase!("was changed")))
            );
        }
        assert!(rules(&issue(99)).is_err_and(|why| why.says(phrase!("names rules 99"))));
    }

    #[test]
    fn a_cards_certificate_is_signed_and_is_for_its_own_host() {
        let [node, admin] = [1, 2].map(|seed| SigningKey::from_bytes(&[seed; 32]));
        let made = |api| {
            HostCertificate::generate(api, Timestamp::ZERO)
                .expect("a certificate")
                .certificate
        };
        let issue = |certificate| {
            let addresses = ("https://h:1", "h:2");
            Card::issue("a", addresses, Timestamp::ZERO, [&node, &admin], 3, certificate).expect("a card")
        };
        let (own, renewed, foreign) = (made("https://h:1"), made("https://h:1"), made("https://i:1"));
        let text = issue(Some(&own));
        assert_eq!(
            Card::parse(&text).expect("valid").certificate.as_ref(),
            Some(&own)
        );
        assert_eq!(
            Card::parse(&text).expect("valid").card,
            Card::parse(&issue(Some(&renewed))).expect("valid").card,
            "the fingerprint stays"
        );
        assert!(!issue(None).contains("certificate"));

        let field = format!("\"certificate\": \"{}\",", base64url(own.der()));
        for other in [
            String::new(),
            format!("\"certificate\": \"{}\",", base64url(renewed.der())),
        ] {
            assert!(
                Card::parse(&text.replace(&field, &other)).is_err_and(|why| why.says(phrase!("was changed")))
            );
        }
        assert!(Card::parse(&issue(Some(&foreign))).is_err_and(|why| why.says(phrase!("only the host"))));
    }

    #[test]
    fn duplicate_founders_are_refused() {
        assert!(founders(&[("a", 1), ("a", 2)]).is_err_and(|why| why.says(phrase!("same name"))));
        assert!(founders(&[("a", 1), ("b", 1)]).is_err_and(|why| why.says(phrase!("same key"))));
    }

    #[test]
    fn a_card_with_any_changed_character_is_refused() {
        let good = text("coop", 1);
        for (place, character) in good
            .char_indices()
            .filter(|(_, character)| character.is_alphanumeric())
        {
            let other = if character == '7' { "3" } else { "7" };
            let changed = format!("{}{other}{}", &good[..place], &good[place + 1..]);
            assert!(Card::parse(&changed).is_err(), "{changed}");
            assert!(Card::parse(&good[..place]).is_err());
        }
        assert!(Card::parse(&format!("\u{feff}{}", good.replace('\n', "\r\n"))).is_ok());
    }
}
