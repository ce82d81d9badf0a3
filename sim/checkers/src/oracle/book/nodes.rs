//! Nodes, their keys and votes, and the adoption of rules (docs/internals/rules.md, sections 7, 8 and 10).

use std::collections::BTreeSet;

use super::{Book, quorum};
use crate::oracle::answer::Answer;
use crate::oracle::digest::{self, Bytes, Key};
use crate::oracle::entry::Record;
use crate::oracle::model::{Refused, Rules, refuse_if};

impl Book {
    /// Applies a Raft membership change.
    pub fn membership(&mut self, configs: Vec<BTreeSet<u64>>) {
        // Membership entries aren't signed, so from rules 4 on they can't drop an appointed voter.
        let mut kept = self.appointed_voters.clone();
        kept.retain(|node| {
            self.oracle.in_force >= Rules::Four && self.configs.iter().all(|set| set.contains(node))
        });
        self.configs = configs.into_iter().map(|set| &set | &kept).collect();
    }

    /// The current configurations, with each voter's key.
    pub(super) fn voters_with_keys(&self) -> Vec<Vec<(u64, Option<Key>)>> {
        let with_key = |node: &u64| (*node, self.node_keys.get(node).copied());
        let configs = self.configs.iter();
        configs
            .map(|nodes| nodes.iter().map(with_key).collect())
            .collect()
    }

    /// Adds a node, or replaces its key and revokes the old one.
    pub(super) fn register_node(&mut self, node: u64, key: Key) -> Result<Answer, Refused> {
        let is_of_a_party =
            self.parties.revoked.contains(&key) || self.parties.is_taken(&key, self.oracle.in_force);
        refuse_if(is_of_a_party, "key_taken")?;
        refuse_if(self.removed_nodes.contains(&node), "node_removed")?;
        let is_of_another_node = self
            .node_keys
            .iter()
            .any(|(other, other_key)| *other != node && *other_key == key);
        refuse_if(
            is_of_another_node || self.revoked_node_keys.contains(&key),
            "key_taken",
        )?;

        self.all_keys.insert((node, key));
        // Grants of `member` and `reader` don't prevent the registration, but a node's key loses them.
        self.parties.grants.retain(|grant| grant.key != key);
        if let Some(old) = self.node_keys.insert(node, key)
            && old != key
        {
            self.revoked_node_keys.insert(old);
        }
        Ok(Answer::Done)
    }

    pub(super) fn promote_node(&mut self, node: u64) -> Result<Answer, Refused> {
        refuse_if(!self.node_keys.contains_key(&node), "unknown_node")?;
        self.appointed_voters.insert(node);
        Ok(Answer::Done)
    }

    pub(super) fn revoke_node(&mut self, node: u64) -> Result<Answer, Refused> {
        refuse_if(
            self.appointed_voters.iter().all(|voter| *voter == node),
            "last_voter",
        )?;
        let key = self.node_keys.remove(&node).ok_or("unknown_node")?;

        self.appointed_voters.remove(&node);
        self.removed_nodes.insert(node);
        self.revoked_node_keys.insert(key);
        Ok(Answer::Done)
    }

    /// Checks an endorsement ("Endorsements"). No later outcome depends on it, so the oracle doesn't keep it.
    pub(super) fn endorse(
        &self,
        voters: &[(u64, Option<Key>)],
        admins: &[Key],
        signer: &Key,
    ) -> Result<Answer, Refused> {
        let may_endorse =
            self.parties.admins.contains(signer) || self.node_keys.values().any(|key| key == signer);
        refuse_if(!may_endorse, "not_admin")?;

        let current = self.voters_with_keys();
        let of_blocks = self.blocks.values().flat_map(|block| &block.voters);
        let are_voters = current.iter().chain(of_blocks).any(|config| config == voters);
        let are_admins = self.parties.admins.iter().eq(admins);
        refuse_if(!are_voters || !are_admins, "not_in_force")?;
        Ok(Answer::Done)
    }

    pub(super) fn announce_rules(&mut self, node: u64, rules: u64, signer: &Key) -> Result<Answer, Refused> {
        let key = self.node_keys.get(&node).ok_or("unknown_node")?;
        refuse_if(key != signer, "bad_signature")?;

        self.known_rules.insert(node, rules);
        Ok(Answer::Rules(self.oracle.in_force.number()))
    }

    pub(super) fn adopt_rules(&mut self, number: u64) -> Result<Answer, Refused> {
        let requested = Rules::from_number(number).ok_or("out_of_range")?;
        refuse_if(requested < self.oracle.in_force, "rules_go_forward")?;

        let mut voters = self.configs.iter().flatten();
        let lacks_support = |node: &u64| self.known_rules.get(node).is_none_or(|known| *known < number);
        if requested > self.oracle.in_force && voters.any(lacks_support) {
            // In the log, only a premature adoption of rules 2 has its own code (section 10).
            let code = if requested == Rules::Two {
                "rules_unknown_to"
            } else {
                "out_of_range"
            };
            return Err(code.into());
        }

        self.oracle.in_force = requested;
        Ok(Answer::Rules(number))
    }

    /// Whether a record has the voters' signatures that it needs, and no others. A document needs none.
    pub(super) fn is_confirmed(&self, asset: &str, record: &Record) -> bool {
        let Record::Run(run) = record else { return true };
        let Some(cluster) = &self.cluster else { return true };

        let mut message = Bytes::default();
        message.raw(b"gridseal/run-signature/v1\0");
        message.raw(cluster).name(asset).raw(&run.header);
        let has_signed = |node: &u64| {
            run.signatures.iter().any(|(key, signature)| {
                self.node_keys.get(node) == Some(key) && digest::verifies(key, message.as_slice(), signature)
            })
        };

        let voters = self.configs.iter().flatten().copied();
        let signers: BTreeSet<u64> = voters.filter(has_signed).collect();
        let has_quorum = |config: &BTreeSet<u64>| (config & &signers).len() >= quorum(config.len());
        signers.len() == run.signatures.len() && self.configs.iter().all(has_quorum)
    }
}
