//! Describes what a recovery keeps and what it may lose.

use std::collections::BTreeSet;
use std::path::Path;

use causes::{Command, Message, message};
use ledger::log::generation::Lineage;
use ledger::{Ledger, NodeId, Timestamp};
use protocol::response::node::certificate::named;

use super::kept::Kept;
use super::members::{KeyOrigin, PlannedVoter};
use server::cluster::recovery::Source;

/// The warning about what a recovery makes valid again.
pub(super) fn revocations() -> Message {
    message!(
        "Keys and grants that were revoked after that entry become valid again, also those of admins. Before \
         clients can reach the nodes, check `{roles}` and revoke them again. Offers and requests that were \
         withdrawn after that entry return and can be approved, so check `{ppas}` and `{pending}` too.";
        roles = Command::new("role list"),
        ppas = Command::new("ppa list"),
        pending = Command::new("pending --signed")
    )
}

/// The text that is shown before anything is changed.
pub fn describe(
    path: &Path,
    source: &Source,
    details: &Kept,
    members: &[PlannedVoter],
    warnings: &[Message],
) -> Message {
    let ledger = source.ledger();
    let cut = source.cut();
    let mut text = Message::from(format!(
        "Source: {}, generation {} of cluster {}.",
        path.display(),
        ledger.lineage().number(),
        ledger.cluster()
    ));

    text += format!(
        "\n\nKept: the log up to entry {cut}, at {} by the ledger's time.",
        time(ledger.now())
    );
    for line in kept(source) {
        text += format!("\n  {line}");
    }

    text += message!(
        "\n\nMay be lost: every value, contract and seal that the cluster accepted after entry {cut}.\n  \
         Clients must send these again. Certificates of blocks after {cut} are abandoned.\n  {revocations}";
        revocations = revocations()
    );
    if ledger.next_gate().is_some() {
        text += "\n  The order books that were open at that entry become void: nobody trades in them.";
    }
    for warning in warnings {
        text += message!("\n  {warning}"; warning = warning);
    }

    text += "\n\nVoters of the new generation:";
    for line in voters(ledger, members) {
        text += message!("\n  {line}"; line = line);
    }

    text += "\n";
    for line in details.rights.describe() {
        text += format!("\n{line}");
    }
    text
}

fn kept(source: &Source) -> Vec<String> {
    let ledger = source.ledger();
    let mut lines = vec![match ledger.certified() {
        Some(block) => {
            format!("The newest certified block is {block}; all certificates up to it stay valid.")
        }
        None => "No block is certified yet.".to_owned(),
    }];
    if let Some(epoch) = ledger.epochs().next_back() {
        let start = Timestamp::new(epoch.get().saturating_mul(ledger.epoch_ms().unwrap_or(0)));
        let start = start
            .map(|start| format!(" ({})", time(start)))
            .unwrap_or_default();
        lines.push(format!("The newest epoch with values is {epoch}{start}."));
    }
    let uncertified = ledger
        .blocks(ledger.certified().map_or(0, |block| block + 1), usize::MAX)
        .count();
    if uncertified > 0 {
        lines.push(format!(
            "Blocks without a certificate, which they get with the next seal: {uncertified}."
        ));
    }
    if source.unconfirmed_requests() > 0 {
        lines.push(format!(
            "Requests after that entry, not known to be committed, which are applied in the new generation: {}.",
            source.unconfirmed_requests()
        ));
    }
    lines
}

fn voters(ledger: &Ledger, members: &[PlannedVoter]) -> Vec<Message> {
    let is_changed = |member: &PlannedVoter| {
        member.key.is_none() || member.key.as_ref() != ledger.node_keys().get(&member.node)
    };
    let line = |member: &PlannedVoter| {
        let PlannedVoter { node, peer, .. } = member;
        let key = match member.origin {
            KeyOrigin::New => "a new key, made here".to_owned(),
            _ if is_changed(member) => "a new key".to_owned(),
            KeyOrigin::Registered => format!("its old key (if that is lost, pass --key {node}=KEY)"),
            _ => "its old key".to_owned(),
        };
        format!("node {node} at {peer}, with {key}").into()
    };
    let mut lines: Vec<Message> = members.iter().map(line).collect();
    let stays = |node: &u64| members.iter().any(|member| member.node == *node);
    let removed: Vec<String> = ledger
        .node_keys()
        .keys()
        .filter(|node| !stays(node))
        .map(u64::to_string)
        .collect();
    if !removed.is_empty() {
        lines.push(format!("Removed, with their keys revoked: {}.", removed.join(", ")).into());
    }
    if !removed.is_empty() || members.iter().any(is_changed) {
        lines.push(message!(
            "Verifiers need a new list of keys for new certificates: `{voters}`.";
            voters = Command::new("keys voters")
        ));
    }
    lines
}

/// A warning that names the voters which were not `asked`, if there are any.
pub fn unasked_warning(voters: impl IntoIterator<Item = NodeId>, asked: &BTreeSet<NodeId>) -> Option<String> {
    let unasked = Vec::from_iter(voters.into_iter().filter(|node| !asked.contains(node)));
    (!unasked.is_empty()).then(|| {
        format!(
            "Not compared, because this host has neither a readable disk nor a response of theirs: {}. They may have later actions.",
            named(&unasked)
        )
    })
}

/// A warning if the data directory's generation is not part of the source's history.
pub fn sibling_warning(current: &Lineage, source: &Lineage) -> Option<Message> {
    (!source.0.starts_with(&current.0)).then(|| {
        message!(
            "The source is from before generation {}, which this data directory is in. All of that generation is lost, and \
             `{verify}` reports its certificates and those of the new one as a contradiction.",
            current.number();
            verify = Command::new("verify")
        )
    })
}

fn time(at: Timestamp) -> String {
    let seconds = i64::try_from(at.get() / 1000).ok();
    let at_utc = seconds.and_then(|seconds| jiff::Timestamp::from_second(seconds).ok());
    at_utc.map_or_else(|| format!("{} ms", at.get()), |at| at.to_string())
}
