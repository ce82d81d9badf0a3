//! Records in the cluster file which card was last accepted for each node.
//!
//! The record travels with that file to customers and into backups. It is a comment, because earlier releases
//! refuse unknown options.

use config::identity::card::{Card, SignedCard};
use config::identity::{key_x, parse_key_x};
use ledger::{Genesis, NodeId, PublicKey};

use super::{MemberFiles, whole_lines};
use crate::error::Error;

#[derive(Debug, PartialEq)]
struct Record {
    /// When the card was made, in Unix milliseconds.
    created: u64,
    node_key: PublicKey,
    admin_key: PublicKey,
}

impl Record {
    fn parse(text: &str) -> Option<Record> {
        let words = Vec::from_iter(text.split_whitespace());
        let [created, node_key, admin_key] = words[..] else {
            return None;
        };
        Some(Record {
            created: created.parse().ok()?,
            node_key: parse_key_x(node_key).ok()?,
            admin_key: parse_key_x(admin_key).ok()?,
        })
    }

    fn text(&self) -> String {
        format!(
            "{} {} {}",
            self.created,
            key_x(&self.node_key),
            key_x(&self.admin_key)
        )
    }
}

/// The start of a record's line. The second `#` sets it apart from the comment with a party's name, which
/// that party chooses.
fn label(id: NodeId) -> String {
    format!("## Last accepted card of node {id}:")
}

impl MemberFiles {
    /// Whether a card has both keys that were last accepted for a node. At first those are the genesis's.
    pub fn has_accepted_keys(&self, id: NodeId, card: &Card, genesis: &Genesis) -> Result<bool, Error> {
        if let Some(record) = self.record(id)? {
            return Ok(record.node_key == card.node_key && record.admin_key == card.admin_key);
        }
        let mut founders = genesis.nodes.iter().zip(&genesis.admins);
        Ok(founders.any(|(node, admin)| *node == (id, card.node_key) && *admin == card.admin_key))
    }

    /// Whether these files have a later card for this node. Its keys don't matter, because a party may have
    /// replaced both.
    pub fn has_newer_card(&self, id: NodeId, signed: &SignedCard) -> Result<bool, Error> {
        let record = self.record(id)?;
        if let Some(record) = &record
            && record.created > signed.card.created.get()
        {
            return Ok(true);
        }

        // The files of earlier releases have no record, and a bundle may have been copied without its cluster
        // file.
        let Some(stored) = self.stored_certificate(id) else {
            return Ok(false);
        };
        Ok(match &signed.certificate {
            Some(offered) => stored.expires() > offered.expires(),
            None => record.is_none(),
        })
    }

    /// Writes the record below the header of the node's section, so that it is removed with that section.
    pub(super) fn record_card(&mut self, id: NodeId, card: &Card) -> Result<(), Error> {
        let record = Record {
            created: card.created.get(),
            node_key: card.node_key,
            admin_key: card.admin_key,
        };
        let line = format!("{} {}\n", label(id), record.text());

        if let Some(old) = self.labelled_line(&label(id)) {
            self.text.replace_range(old, &line);
        } else if let Some(table) = self.layout()?.node(id) {
            self.append("");
            let header = whole_lines(&self.text, table.span().start..table.span().start);
            self.text.insert_str(header.end, &line);
        }
        Ok(())
    }

    fn record(&self, id: NodeId) -> Result<Option<Record>, Error> {
        let label = label(id);
        let Some(line) = self.labelled_line(&label) else {
            return Ok(None);
        };
        match self.text[line]
            .trim()
            .strip_prefix(&label)
            .and_then(Record::parse)
        {
            Some(record) => Ok(Some(record)),
            None => Err(Error::DamagedCardRecord {
                path: self.path.clone(),
                label,
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn a_damaged_record_is_never_taken_for_a_missing_one() {
        let key = config::identity::public(&ed25519_dalek::SigningKey::from_bytes(&[1; 32]));
        let record = Record {
            created: 17,
            node_key: key,
            admin_key: key,
        };
        let text = record.text();
        // The first line is the name of a party, and the second is the record of another node.
        let read = |text: &str| {
            let file = format!("# {0} 1\n{1} 2\n  {0} {text}\r\n", label(4), label(41));
            MemberFiles::new(Path::new("cluster.toml"), file).record(4)
        };
        assert_eq!(read(&text).expect("intact"), Some(record));

        for position in 0..text.len() {
            for damage in ["\n", "é", "\0", " x "] {
                let mut damaged = text.clone();
                damaged.replace_range(position..=position, damage);
                assert!(read(&damaged).is_err(), "{damaged:?}");
            }
        }
    }
}
