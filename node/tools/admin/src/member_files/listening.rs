//! Sets where a party's own node listens.
//!
//! A node can't simply listen at its DNS name. Debian and Ubuntu resolve a host's own name to 127.0.1.1, and
//! behind NAT the name resolves to the router. A node that only dials out listens on the loopback interface.
//!
//! A comment marks the lines that are written here. The same lines from an operator may belong to a proxy or
//! a firewall that we can't see, so they mean no more than they did in earlier releases. The mark is not an
//! option, because they refuse unknown ones.

use std::net::IpAddr;
use std::ops::Range;

use config::identity::card::{Card, SignedCard};
use config::identity::host_certificate::host_of;
use gridseal_client::address::{is_dial_out, on_loopback};
use ledger::NodeId;

use super::{MemberFiles, whole_lines};
use crate::error::Error;

/// Whether an address has a DNS name that is meant for other hosts.
pub fn has_dns_name(address: &str) -> bool {
    let host = host_of(address).trim_end_matches('.').to_ascii_lowercase();
    host.parse::<IpAddr>().is_err() && host != "localhost" && !host.ends_with(".localhost")
}

/// The port of `address` on all of this host's addresses.
pub fn all_addresses(address: &str) -> String {
    format!("[::]:{}", address.rsplit(':').next().unwrap_or_default())
}

/// The start of the line that marks a node's listeners as those of its card.
fn label(id: NodeId) -> String {
    format!("## Direct listeners of node {id}:")
}

impl MemberFiles {
    /// Whether the node's section has the mark of [`MemberFiles::bind_own_node`].
    pub fn has_direct_listeners(&self, id: NodeId) -> bool {
        self.labelled_line(&label(id)).is_some()
    }

    /// Makes the party's own node listen on the loopback interface if it only dials out. In a new cluster
    /// file, makes it listen on all addresses if its card has a certificate for a DNS name. Returns a notice
    /// for the user if it has changed something.
    pub fn bind_own_node(&mut self, id: NodeId, own: &SignedCard) -> Result<Option<String>, Error> {
        if is_dial_out(&own.card.api) {
            return self.bind_to_loopback(id);
        }
        if self.path.exists() {
            return Ok(None);
        }
        self.bind_to_all(id, own)
    }

    /// [`MemberFiles::put`] for the party's own node. If that begins or ceases to only dial out, it listens
    /// as a new node would.
    pub fn put_own(&mut self, id: NodeId, own: &SignedCard, options: &str) -> Result<Option<String>, Error> {
        let dialled_out = self.cluster()?.node(id).is_some_and(|old| is_dial_out(&old.api));
        self.put(id, own, options)?;

        if is_dial_out(&own.card.api) {
            return self.bind_to_loopback(id);
        }
        if dialled_out {
            return self.bind_to_all(id, own);
        }
        Ok(None)
    }

    /// Does nothing unless the node's section only dials out and doesn't say where it listens.
    fn bind_to_loopback(&mut self, id: NodeId) -> Result<Option<String>, Error> {
        let cluster = self.cluster()?;
        let Some(node) = cluster.node(id).filter(|node| is_dial_out(&node.api)) else {
            return Ok(None);
        };

        let mut lines = String::new();
        for (key, address) in [("bind_api", &node.api), ("bind_peer", &node.peer)] {
            if self.option_lines(id, key)?.is_none() {
                lines += &format!("{key} = {:?}\n", on_loopback(address));
            }
        }
        if lines.is_empty() {
            return Ok(None);
        }

        self.insert_below_peer(id, &lines)?;
        Ok(Some(format!(
            "Your node only dials out. Commands and browsers on this host reach it at {}. For other programs, add this line \
             to /etc/hosts:\n  127.0.0.1 {}",
            node.api,
            host_of(&node.api)
        )))
    }

    fn bind_to_all(&mut self, id: NodeId, own: &SignedCard) -> Result<Option<String>, Error> {
        if own.certificate.is_none() || !has_dns_name(&own.card.api) {
            return Ok(None);
        }

        let bind_api = all_addresses(&own.card.api);
        let bind_peer = all_addresses(&own.card.peer);
        let lines = format!(
            "{} [::] includes IPv4, and uses the card's ports and certificate.\nbind_api = {bind_api:?}\nbind_peer = {bind_peer:?}\n",
            label(id)
        );
        self.insert_below_peer(id, &lines)?;
        Ok(Some(format!(
            "Your node listens on all of this host's addresses. To restrict that, change bind_api and bind_peer in {}.",
            self.path.display()
        )))
    }

    /// The lines of an option in a node's section.
    fn option_lines(&self, id: NodeId, key: &str) -> Result<Option<Range<usize>>, Error> {
        let layout = self.layout()?;
        let value = layout.node(id).and_then(|table| table.get_ref().get(key));
        Ok(value.map(|value| whole_lines(&self.text, value.span())))
    }

    fn insert_below_peer(&mut self, id: NodeId, lines: &str) -> Result<(), Error> {
        self.append("");
        if let Some(peer) = self.option_lines(id, "peer")? {
            self.text.insert_str(peer.end, lines);
        }
        Ok(())
    }

    /// Gives the lines of [`MemberFiles::bind_own_node`] the ports of a new card, unless the operator has
    /// changed them. If the node begins or ceases to only dial out, no earlier listener suits it, so they are
    /// deleted.
    pub(super) fn follow_card(&mut self, id: NodeId, card: &Card) -> Result<(), Error> {
        let cluster = self.cluster()?;
        let Some(old) = cluster.node(id) else {
            return Ok(());
        };
        if is_dial_out(&old.api) != is_dial_out(&card.api) {
            return self.delete_listeners(id);
        }

        let listener: fn(&str) -> String = if is_dial_out(&card.api) {
            on_loopback
        } else if self.has_direct_listeners(id) {
            all_addresses
        } else {
            return Ok(());
        };
        if old.bind_api == listener(&old.api) {
            self.set_option(id, "bind_api", &listener(&card.api))?;
        }
        if old.bind_peer == listener(&old.peer) {
            self.set_option(id, "bind_peer", &listener(&card.peer))?;
        }
        Ok(())
    }

    fn delete_listeners(&mut self, id: NodeId) -> Result<(), Error> {
        for key in ["bind_api", "bind_peer"] {
            if let Some(lines) = self.option_lines(id, key)? {
                self.text.replace_range(lines, "");
            }
        }
        if let Some(mark) = self.labelled_line(&label(id)) {
            self.text.replace_range(mark, "");
        }
        Ok(())
    }
}
