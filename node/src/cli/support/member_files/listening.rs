//! Sets where a party's own node listens.
//!
//! A node can't simply listen at its DNS name. Debian and Ubuntu resolve a host's own name to 127.0.1.1, and behind NAT the name
//! resolves to the router.
//!
//! A comment marks the lines that are written here. The same lines from an operator may belong to a proxy or a firewall that we can't see,
//! so they mean no more than they did in earlier releases. The mark is not an option, because they refuse unknown ones.

use std::net::IpAddr;

use ledger::NodeId;

use super::{MemberFiles, whole_lines};
use crate::cli::Failure;
use server::keys::identity::card::{Card, SignedCard};
use server::keys::identity::host_certificate::host_of;

/// Whether an address has a DNS name that is meant for other hosts.
pub(in crate::cli) fn has_dns_name(address: &str) -> bool {
    let host = host_of(address).trim_end_matches('.').to_ascii_lowercase();
    host.parse::<IpAddr>().is_err() && host != "localhost" && !host.ends_with(".localhost")
}

/// The port of `address` on all of this host's addresses.
pub(in crate::cli) fn all_addresses(address: &str) -> String {
    format!("[::]:{}", address.rsplit(':').next().unwrap_or_default())
}

/// The start of the line that marks a node's listeners as those of its card.
fn label(id: NodeId) -> String {
    format!("## Direct listeners of node {id}:")
}

impl MemberFiles {
    /// Whether the node's section has the mark of [`MemberFiles::bind_own_node`].
    pub(in crate::cli) fn has_direct_listeners(&self, id: NodeId) -> bool {
        self.labelled_line(&label(id)).is_some()
    }

    /// In a new cluster file, makes the party's own node listen on all addresses if its card has a certificate for a DNS name.
    /// It then returns a notice for the user.
    pub(in crate::cli) fn bind_own_node(
        &mut self,
        id: NodeId,
        own: &SignedCard,
    ) -> Result<Option<String>, Failure> {
        if self.path.exists() || own.certificate.is_none() || !has_dns_name(&own.card.api) {
            return Ok(None);
        }
        let layout = self.layout()?;
        let Some(peer) = layout.node(id).and_then(|table| table.get_ref().get("peer")) else {
            return Ok(None);
        };

        let bind_api = all_addresses(&own.card.api);
        let bind_peer = all_addresses(&own.card.peer);
        let lines = format!(
            "{} [::] includes IPv4, and uses the card's ports and certificate.\nbind_api = {bind_api:?}\nbind_peer = {bind_peer:?}\n",
            label(id)
        );
        self.text
            .insert_str(whole_lines(&self.text, peer.span()).end, &lines);
        Ok(Some(format!(
            "Your node listens on all of this host's addresses. To restrict that, change bind_api and bind_peer in {}.",
            self.path.display()
        )))
    }

    /// Gives the lines of [`MemberFiles::bind_own_node`] the ports of a new card, unless the operator has changed them.
    pub(super) fn follow_ports(&mut self, id: NodeId, card: &Card) -> Result<(), Failure> {
        if !self.has_direct_listeners(id) {
            return Ok(());
        }

        let cluster = self.cluster()?;
        let Some(old) = cluster.node(id) else {
            return Ok(());
        };
        if old.bind_api == all_addresses(&old.api) {
            self.set_option(id, "bind_api", &all_addresses(&card.api))?;
        }
        if old.bind_peer == all_addresses(&old.peer) {
            self.set_option(id, "bind_peer", &all_addresses(&card.peer))?;
        }
        Ok(())
    }
}
