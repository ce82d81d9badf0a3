//! Words the causes for which a recovery stops.

use std::path::Path;

use admin::cluster_file;
use admin::dial_out::Unelectable;
use admin::recovery::losses::{Holder, Losses, LostActions};
use admin::recovery::revived::RevivedKeys;
use causes::{Command, Remedy, Report};
use config::Cluster;
use config::identity::{self, key_x};
use formatting::{abridged_list, counted, list};
use ledger::NodeId;
use serde_json::json;

use super::Recover;

/// The maximum number of revived rights that a message names. Its remedy has them all.
const MAX_NAMED: usize = 10;

pub(super) struct Wording<'a> {
    pub(super) command: &'a Recover,
    pub(super) cluster: &'a Cluster,
    /// The voters of the new generation.
    pub(super) voters: &'a [NodeId],
    pub(super) keeps_log: bool,
}

impl Wording<'_> {
    pub(super) fn reports(&self, losses: &Losses) -> Vec<Report> {
        let mut reports = Vec::from_iter(losses.actions.iter().map(|lost| self.lost_actions(lost)));
        reports.extend(losses.revived.as_ref().map(|revived| self.revived_keys(revived)));
        reports
    }

    fn lost_actions(&self, lost: &LostActions) -> Report {
        let mut report = Report::of(lost, lost_message(lost));
        let Some(newest) = lost.holders.first() else {
            return report;
        };
        let Some(disk) = &newest.disk else {
            return report.remedy(Remedy::new(format!(
                "Stop node {}, and recover from its data: on its host, or here with --from and a backup that was taken there with \
                 --allow-stale",
                newest.node
            )));
        };

        let advice = if self.command.sign.is_some() {
            "Don't sign. Stop all nodes, and ask for a recovery from that disk instead"
        } else {
            "Recover from that disk instead"
        };
        report = report.remedy(Remedy::new(advice).run(self.recover_from(disk, newest.node)));
        if self.keeps_log && lost.count > lost.first.len() {
            let log = Command::new("log").option("from", disk.display());
            report =
                report.remedy(Remedy::new("To see its newest confirmed actions").run(self.in_place(log)));
        }
        report
    }

    /// This command with another source, which is the disk of `node`.
    fn recover_from(&self, disk: &Path, node: NodeId) -> Command {
        let mut command = Command::new("recover").option("from", disk.display());
        if !self.command.nodes.is_empty() {
            let nodes = Vec::from_iter(self.command.nodes.iter().map(NodeId::to_string));
            command = command.option("nodes", nodes.join(","));
        }
        for (node, key) in &self.command.key {
            command = command.option("key", format!("{node}={}", key_x(key)));
        }

        let server = || Unelectable::of(self.cluster, self.voters, node)?.server();
        if let Some(id) = self.command.id.or_else(server) {
            command = command.option("id", id);
        }
        self.in_place(command)
    }

    fn revived_keys(&self, revived: &RevivedKeys) -> Report {
        let mut rights = Vec::new();
        let mut commands = Vec::new();
        for grant in &revived.grants {
            let key = key_x(&grant.key);
            rights.push(format!("the role {} of {key} on {}", grant.role, grant.scope));
            let revoke = Command::new("role revoke").operand(&grant.role);
            commands.push(self.as_admin(revoke.option("from", key).option("on", &grant.scope)));
        }
        for (node, successor) in &revived.nodes {
            rights.push(format!("the old key of node {node}"));
            let change = match successor {
                Some(key) => Command::new("member key").option("key", key_x(key)),
                None => Command::new("member remove"),
            };
            commands.push(self.in_place(change.option("id", node)));
        }
        for revoked in &revived.keys {
            let key = key_x(&revoked.key);
            rights.push(format!("the key {key}"));
            let mut replace = Command::new("call access.replaceKey").operand(format!("old={key}"));
            if let Some(successor) = &revoked.successor {
                replace = replace.operand(format!("new={}", key_x(successor)));
            }
            commands.push(self.as_admin(replace));
        }
        if !revived.former_admins.is_empty() {
            rights.extend(
                revived
                    .former_admins
                    .iter()
                    .map(|key| format!("the admin {}", key_x(key))),
            );
            let admins = json!(Vec::from_iter(revived.admins.iter().map(key_x)));
            let set = Command::new("call access.setAdmins").operand(format!("admins:={admins}"));
            commands.push(self.as_admin(set));
        }

        let message = format!(
            "the recovery would undo revocations in {}, and make valid again {}",
            list(revived.disks.iter().map(|disk| disk.display())),
            abridged_list(rights, MAX_NAMED)
        );
        let advice = "Recover from the newer disk instead. If you go back on purpose, keep clients away from the nodes until the admins \
                      have revoked these again";
        Report::of(revived, message).remedy(Remedy {
            commands,
            ..Remedy::new(advice)
        })
    }

    /// Adds the options for a command that works on this data directory.
    fn in_place(&self, mut command: Command) -> Command {
        let data = &self.command.place.data;
        if data != Path::new(cluster_file::DATA) {
            command = command.option("data", data.display());
        }
        self.with_cluster(command)
    }

    /// Adds the options for a call that this admin signs.
    fn as_admin(&self, command: Command) -> Command {
        let key = identity::admin_key_path(&self.command.place.data);
        self.with_cluster(command.option("key", key.display()))
    }

    fn with_cluster(&self, command: Command) -> Command {
        match &self.command.place.cluster {
            Some(file) => command.option("cluster", file.display()),
            None => command,
        }
    }
}

/// The cause if the source is from before this host's generation, of which no log could be compared.
pub(super) fn unseen_generation(number: u32) -> Report {
    let message = format!(
        "the recovery would give up all of generation {number}, which this data directory is in, and of which no log is here. \
         New certificates would contradict those of that generation"
    );
    let advice = format!("Recover from a backup or a node of generation {number} instead");
    Report::of(&LostActions::unlisted(), message).remedy(Remedy::new(advice))
}

/// The cause if the source has lost data, which a voter that wasn't compared may still have.
pub(super) fn incomplete_source(disk: &Path) -> Report {
    let message = format!(
        "{} has lost data, so the recovery may give up acknowledged writes that another voter still has",
        disk.display()
    );
    let advice = "Recover from the data of a voter that wasn't compared: on its host, or here with --from and a backup that was taken \
                  there with --allow-stale";
    Report::of(&LostActions::unlisted(), message).remedy(Remedy::new(advice))
}

fn lost_message(lost: &LostActions) -> String {
    let name = |holder: &Holder| match &holder.disk {
        Some(disk) => disk.display().to_string(),
        None => format!("the running node {}", holder.node),
    };
    let holders = list(lost.holders.iter().map(name));
    if lost.count == 0 {
        return format!(
            "the recovery would give up the newer entries of {holders}, whose actions can't be listed"
        );
    }

    let mut message = format!(
        "the recovery would give up {} in {holders}",
        counted(lost.count, "action")
    );
    if lost.has_unlisted {
        message += ", and perhaps earlier ones that can't be listed";
    }
    for action in &lost.first {
        message += &format!(". {}", action.trim_end_matches('.'));
    }
    if lost.count > lost.first.len() {
        message += &format!(". {} more follow", lost.count - lost.first.len());
    }
    message
}
