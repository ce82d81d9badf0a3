//! `gridseal recover`: starts a new generation of the cluster from a backup or a surviving node.
//!
//! Nothing is changed before the plan has been printed and confirmed, and no data is deleted: the old files
//! move into a subdirectory of each disk, which may be a mount point.

mod survey;
mod wording;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use admin::recovery::kept::Kept;
use admin::recovery::losses::LostActions;
use admin::recovery::members::{self, KeyOrigin, PlannedVoter};
use admin::recovery::repeat::{self, Interrupted};
use admin::recovery::request::Request;
use admin::recovery::revived::RevivedKeys;
use admin::recovery::swap::{self, Swap};
use admin::recovery::{self, Options, cluster_check, plan};
use admin::{cluster_file, disk_source, local_nodes, member_files};
use causes::{Accepted, Cause as _, Command, Failure, Message, Report, at};
use clap::Args;
use config::Cluster;
use config::identity::{self, os_entropy};
use ed25519_dalek::SigningKey;
use gridseal_client::Connector;
use ledger::log::generation::{Lineage, Member, Recovery};
use ledger::{Digest, Genesis, NodeId, PublicKey};
use raft::FileDisk;
use server::cluster::recovery::Source;
use terminal::{errln, outln, text};

use self::survey::Survey;
use super::ClusterPaths;
use super::support::cluster_paths::{self, check_finished};
use super::support::confirmation;
use crate::cli::printed_causes;
use crate::cli::printed_commands::{Printed as _, printed, reporter};

/// Start a new generation of the cluster from a backup, or from a surviving node after a majority was lost.
///
/// Stop all nodes first, and run it where admin.key is. It prints what is kept and what may be lost, and asks
/// before it changes anything. It then writes the ledger for one node, and generation.json, which the other
/// machines need a copy of. Nodes with data of an earlier generation can't rejoin. Everything certified
/// before the cut still verifies.
///
/// It stops if a disk here or a running node has actions that the source lacks, or has revoked keys that would
/// be valid again. To go back on purpose, accept those causes.
///
/// The cluster file decides which nodes stay, and at which addresses. On a new machine, first copy
/// cluster.toml and any certificates out of the backup.
///
/// In a jointly founded cluster it writes recovery.json instead. Other admins add their signatures with
/// --sign, and once a majority has signed, the first command is run again with --signed. A request works only
/// once.
///
/// A node that only dials out can't get the ledger unless it and the reachable nodes are a majority. On its
/// host, name a reachable node with --id, and take that node's ledger to it.
///
/// If the command is interrupted, repeat it.
///
/// As long as a majority of the nodes has its data, you don't need this: replace the lost node with
/// `gridseal member`.
#[derive(Debug, Args)]
pub(super) struct Recover {
    /// A backup, a node's directory or a data directory; by default the most up-to-date node in the data
    /// directory.
    #[arg(long, value_name = "DIR")]
    from: Option<PathBuf>,
    #[command(flatten)]
    pub(super) place: ClusterPaths,
    /// The voters of the new generation, as in 1,2,3; by default the old voters that the cluster file lists.
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    nodes: Vec<NodeId>,
    /// The public key of a node on another machine that has a new one, as `gridseal keys new` printed it.
    #[arg(long, value_name = "ID=KEY", value_parser = parse_key)]
    key: Vec<(NodeId, PublicKey)>,
    /// The node that gets the ledger and passes it on; by default one whose key is in the data directory. A
    /// node on another host keeps its key, and the command says what to copy there.
    #[arg(long, value_name = "ID")]
    id: Option<NodeId>,
    /// Add this admin's signature to another admin's request, and change nothing else.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["from", "nodes", "key", "id", "signed"])]
    sign: Option<PathBuf>,
    /// Carry out this request, which a majority of the admins have signed.
    #[arg(long, value_name = "FILE")]
    signed: Option<PathBuf>,
    /// Recover, or sign, in spite of this cause.
    #[arg(long, value_name = "NAME", value_parser = printed_causes::names(&[LostActions::NAMES, RevivedKeys::NAMES]))]
    accept: Vec<String>,
    /// Don't ask for confirmation.
    #[arg(long)]
    yes: bool,
}

impl Recover {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let data = &self.place.data;
        let from = self.from.as_deref().unwrap_or(data);
        let file = cluster_paths::path_of(&self.place).unwrap_or_else(|| cluster_file::HERE.into());
        cluster_check::has_certificates(file, from)?;
        let cluster_file::Found {
            cluster, connector, ..
        } = cluster_paths::of(&self.place, connector)?;
        let genesis_file = [data, from]
            .map(identity::genesis_path)
            .into_iter()
            .find(|path| path.exists());
        let genesis_file = genesis_file.ok_or_else(|| {
            at(data)("has no genesis.json; name the data directory with --data, or a backup with --from")
        })?;
        let genesis = identity::read_genesis(&genesis_file)?;
        if let Some(path) = &self.sign {
            return self.add_signature(path, &cluster, &genesis, &connector).await;
        }
        let signed = self
            .signed
            .as_deref()
            .map(|path| Request::read(path, &genesis))
            .transpose()?;

        if let Some(interrupted) = Interrupted::find(data, &genesis) {
            return self.resume(&interrupted, signed.as_ref(), &genesis).await;
        }
        if let Some((file, request)) = self.signed.as_ref().zip(signed.as_ref())
            && repeat::is_recorded(data, &genesis, &request.recovery)
        {
            return Err(used_request(file));
        }

        let admin = self.admin_key()?;
        let other_nodes = cluster_check::against_files(&cluster, from, &genesis)?;
        let survey = Survey::take(&self, &cluster, &genesis, &connector).await?;
        // Test readiness, because a node that has just started names its last leader even without a majority.
        if let Some((node, _)) = survey.running.iter().find(|(_, status)| status.is_ready()) {
            return Err(Failure::refused(format!(
                "the cluster is working, or was a few seconds ago: node {node} runs and knows a leader. To replace a lost node, use \
                 `{}`. To recover from a lost majority or go back to an earlier state, stop all nodes first",
                printed("member")
            )));
        }
        let disks = local_nodes::disks(data);
        let mut locks = swap::lock_all(&disks).await?;
        // Another recovery may have held the locks until a moment ago.
        check_finished(&self.place, &genesis)?;
        let (path, image) = disk_source::open(from, &genesis, &reporter()).await?;
        let survivor = image.owner().node;
        let current = identity::load_lineage(data, &genesis).unwrap_or_default();
        let source = Source::load_knowing(image, &genesis, current.clone())
            .await
            .map_err(at(&path))?;
        if let Some((file, request)) = self.signed.as_ref().zip(signed.as_ref())
            && repeat::has_been_run(data, &genesis, source.ledger().lineage(), &request.recovery).await?
        {
            return Err(used_request(file));
        }
        let access = source.ledger().access();
        if !access.admins().contains(&identity::public(&admin)) {
            let message = format!(
                "holds the key {}, which is not an admin's key in {}. {}. Put such a key into this file, or recover from a backup that \
                 was taken after this key became an admin's. {}",
                identity::key_x(&identity::public(&admin)),
                path.display(),
                needed_keys(&source),
                self.through_an_admin()
            );
            return Err(at(&identity::admin_key_path(data))(message));
        }
        cluster_check::against_members(&cluster, from, source.ledger().members(), !self.nodes.is_empty())?;
        let mut members = members::plan(&self.options(), &cluster, source.ledger())?;
        let first = members::first(self.id, survivor, &members)?;
        members::check_electable(&self.options(), &cluster, first, &members)?;

        let kept = Kept::of(&path, &source, &genesis).await?;
        let keys = BTreeMap::from_iter(members.iter().map(|member| (member.node, member.key)));
        let mut findings = survey.compare(&kept, Some(&path), &keys).await?;
        // A backup doesn't tell what its node has done since.
        if !identity::backup_manifest_path(&path).exists() {
            findings.asked.insert(survivor);
        }

        let old_voters = source.ledger().members().voters.iter().copied();
        let unasked = plan::unasked_warning(old_voters, &findings.asked);
        let loss = disk_source::loss_warning(&path).await?;
        // If all voters were compared, whatever is left of the lost data is a cause already.
        if loss.is_some() && unasked.is_some() {
            findings.causes.push(wording::incomplete_source(&path));
        }

        let mut warnings = Vec::from_iter(unasked);
        warnings.extend(
            survey
                .running
                .keys()
                .map(|node| format!("Node {node} is still running; stop it.")),
        );
        warnings.extend(loss);
        warnings.extend(
            source
                .warning()
                .map(|why| format!("{why}. Go on only if you trust its source.")),
        );
        let mut warnings = Vec::from_iter(warnings.into_iter().map(Message::from));
        warnings.extend(plan::sibling_warning(&current, &source.ledger().lineage()));
        warnings.extend(other_nodes.map(Message::from));
        outln!(
            "{}",
            plan::describe(&path, &source, &kept, &members, &warnings).printed()
        );
        let accepted = self.accept_all("nothing was changed", &findings.causes)?;
        self.confirm(if access.threshold() > 1 && signed.is_none() {
            "Ask the other admins to sign this recovery?"
        } else {
            "Start the new generation? This can't be undone."
        })?;

        for member in members
            .iter_mut()
            .filter(|member| member.origin == KeyOrigin::New)
        {
            let key = identity::ensure_key(&identity::node_key_path(data, member.node), &mut os_entropy)?;
            member.key = Some(identity::public(&key));
        }
        let voters = members.iter().filter_map(PlannedVoter::member).collect();
        let own = Request::new(
            source.propose(voters, &admin, salt(signed.as_ref())?),
            kept,
            accepted,
        );
        let Some(Request {
            recovery,
            cosignatures,
            ..
        }) = self.authorize(&source, own, signed)?
        else {
            return Ok(());
        };

        let swap = Swap::new(data, first, &recovery);
        if !disks.contains_key(&first) {
            identity::create_private_dir(&swap.disk()).map_err(at(data))?;
            locks.push(swap::lock(first, &swap.disk()).await?);
        }
        let draft = swap.draft();
        swap.create_draft().map_err(at(&draft))?;
        let recovered = source
            .carry_out(&recovery, cosignatures, (first, Arc::new(FileDisk::new(&draft))))
            .await;
        let lineage = recovered
            .map_err(at(&path))
            .inspect_err(|_| drop(fs::remove_dir_all(&draft)))?;

        if !identity::time_zone_path(data).exists()
            && let Some(zone) = identity::load_time_zone(from)?
        {
            identity::write_time_zone(data, &zone)?;
        }
        if !identity::genesis_path(data).exists() {
            let text = fs::read_to_string(&genesis_file).map_err(at(&genesis_file))?;
            member_files::replace(&identity::genesis_path(data), &text).map_err(at(data))?;
        }
        identity::write_generation(data, lineage.clone(), recovery.clone())?;
        swap.finish().await?;
        self.report(&genesis, &lineage, &recovery, &swap);
        Ok(())
    }

    fn options(&self) -> Options<'_> {
        Options {
            data: &self.place.data,
            from: self.from.as_deref(),
            nodes: &self.nodes,
            keys: &self.key,
            id: self.id,
        }
    }

    /// Finishes an interrupted recovery. It needs no key, because its admins have signed it already.
    async fn resume(
        &self,
        interrupted: &Interrupted,
        signed: Option<&Request>,
        genesis: &Genesis,
    ) -> Result<(), Failure> {
        let Interrupted {
            recovery,
            lineage,
            swap,
        } = interrupted;
        let data = &self.place.data;
        let _locks = swap::lock_all(&local_nodes::disks(data)).await?;
        if !interrupted
            .is_asked_for(&self.options(), signed, genesis, &reporter())
            .await
        {
            return Err(at(data)(format!(
                "an earlier recovery was interrupted, and these options don't match it; nothing was changed. First finish it with \
                 `{}`",
                cluster_paths::at_place(Command::new("recover"), &self.place).printed()
            )));
        }

        outln!(
            "The recovery that begins generation {} was interrupted. It keeps the log up to entry {}. Its voters:",
            lineage.number(),
            recovery.cut
        );
        for member in &recovery.members {
            outln!("  node {} at {}", member.node, member.peer);
        }
        self.confirm("Finish it?")?;
        swap.finish().await?;
        self.report(genesis, lineage, recovery, swap);
        Ok(())
    }

    /// Stops unless all causes are accepted. Returns their names.
    fn accept_all(&self, consequence: &str, found: &[Report]) -> Result<Accepted, Failure> {
        let accepted = Accepted::from_iter(&self.accept);
        let open = accepted.open(found);
        if !open.is_empty() {
            return Err(Failure::stopped(consequence, &open));
        }

        // The remedies are repeated too, because revived keys must be revoked after the recovery.
        printed_causes::note_accepted(found);
        for report in found
            .iter()
            .filter(|report| RevivedKeys::NAMES.contains(&report.name.as_str()))
        {
            text::note("Once the nodes run, revoke them again:");
            for command in report.remedies.iter().flat_map(|remedy| &remedy.commands) {
                text::note(&format!("  {}", command.printed()));
            }
        }
        Ok(accepted.used(found))
    }

    async fn add_signature(
        &self,
        path: &Path,
        cluster: &Cluster,
        genesis: &Genesis,
        connector: &Connector,
    ) -> Result<(), Failure> {
        let admin = self.admin_key()?;
        let key = identity::public(&admin);
        let mut request = Request::read(path, genesis)?;
        if key == request.recovery.admin {
            return Err(at(path)("this is your own request; send it to another admin"));
        }
        if repeat::is_recorded(&self.place.data, genesis, &request.recovery) {
            return Err(used_request(path));
        }
        if !genesis.admins.contains(&key) {
            errln!(
                "Your admin.key is not in the genesis. Its signature counts only if it was made an admin later."
            );
        }

        let lineage = identity::load_lineage(&self.place.data, genesis).unwrap_or_default();
        let members = &request.recovery.members;
        let keys = BTreeMap::from_iter(members.iter().map(|member| (member.node, Some(member.key))));
        let survey = Survey::take(self, cluster, genesis, connector).await?;
        let findings = survey.compare(&request.kept(lineage), None, &keys).await?;

        outln!("{}", request.describe().printed());
        if let Some(warning) = plan::unasked_warning(keys.into_keys(), &findings.asked) {
            outln!("{warning}");
        }
        self.accept_all("nothing was signed", &findings.causes)?;
        self.confirm("Sign this recovery?")?;
        request.sign(&admin);
        request.write(path)?;
        outln!(
            "Signed. Pass {} on to the next admin, or back to the one who asked.",
            path.display()
        );
        Ok(())
    }

    /// The recovery with enough signatures. If there is no request yet and one signature isn't enough, writes
    /// this command's `own` and returns `None`.
    fn authorize(
        &self,
        source: &Source,
        own: Request,
        signed: Option<Request>,
    ) -> Result<Option<Request>, Failure> {
        let is_another = signed.as_ref().is_some_and(|signed| !signed.asks_for_same(&own));
        let request = signed.unwrap_or(own);
        let access = source.ledger().access();
        let signers = request.recovery.signers(&request.cosignatures);
        let missing = access
            .threshold()
            .saturating_sub(signers.intersection(access.admins()).count());
        match &self.signed {
            Some(path) if is_another => Err(at(path)(
                "it asks for another recovery than this one; run the command that wrote it, on the same data and with the same admin.key",
            )),
            Some(path) if missing > 0 => Err(Failure::refused(format!(
                "{}: {missing} more admin(s) must sign it with `{recover}`; nothing was changed. {}",
                path.display(),
                needed_keys(source),
                recover = printed("recover --sign")
            ))),
            None if missing > 0 => {
                let path = self.place.data.join("recovery.json");
                request.write(&path)?;
                let steps = format!(
                    "\nNothing is recovered yet. Send {0} to the other admins; {missing} of them must run `{recover}`, one \
                     after the other. Then repeat this command with --signed FILE.\n{1}.",
                    path.display(),
                    needed_keys(source),
                    recover = printed("recover --sign FILE")
                );
                outln!("{steps}");
                Ok(None)
            }
            _ => Ok(Some(request)),
        }
    }

    fn admin_key(&self) -> Result<SigningKey, Failure> {
        let path = identity::admin_key_path(&self.place.data);
        if !path.exists() {
            let mut message = "no such file; the admin's key signs a recovery. Backups have no secret keys: put the cluster's key \
                               files back first"
                .to_owned();
            if self.sign.is_none() {
                message += &format!(". {}", self.through_an_admin());
            }
            return Err(at(&path)(message));
        }
        Ok(identity::read_key(&path)?)
    }

    /// The way to recover for an operator who is no admin.
    fn through_an_admin(&self) -> String {
        let node = self
            .id
            .or(admin::local_nodes::ids(&self.place.data).first().copied());
        let id = node.map_or("ID".to_owned(), |node| node.to_string());
        format!(
            "If you are no admin, you need nobody's secret key: an admin runs `{}` on the admin's own host, with \
             --from and your backup if that is newer, and sends you this node's ledger",
            Command::new("recover").option("id", id).printed()
        )
    }

    fn confirm(&self, question: &str) -> Result<(), Failure> {
        if self.yes {
            return Ok(());
        }
        confirmation::ask(question)
    }

    fn report(&self, genesis: &Genesis, lineage: &Lineage, recovery: &Recovery, swap: &Swap) {
        let data = &self.place.data;
        let first = swap.node;
        let mut lines = vec![format!(
            "\nGeneration {} ({}) has begun. Node {first} has the ledger; the others get it from there.",
            lineage.number(),
            lineage.id()
        )];
        if swap.has_kept_old_data() {
            lines.push(format!(
                "The old data is kept in {}/node-*/disk/{}; delete it when you no longer need it.",
                data.display(),
                swap.old_name()
            ));
        }
        let is_here = |member: &Member| {
            let key = identity::read_key(&identity::node_key_path(data, member.node));
            key.is_ok_and(|key| identity::public(&key) == member.key)
        };
        if !recovery.members.iter().all(is_here) {
            lines.push(format!(
                "Copy {} into the data directory of each other machine, and move that node's old `disk` directory away.",
                identity::generation_path(data).display()
            ));
        }
        if recovery
            .members
            .iter()
            .any(|member| member.node == first && !is_here(member))
        {
            lines.push(format!(
                "Node {first} runs on another host, and keeps its key. After those steps, copy {} to node-{first}/disk in that host's \
                 data directory, and delete {} here.",
                swap.disk().display(),
                identity::node_dir(data, first).display()
            ));
        }
        for (path, use_) in [
            (identity::peers_key_path(data), "no node starts without it"),
            (
                identity::gateway_key_path(data),
                "unsigned calls and automatic seals need it",
            ),
        ] {
            lines.extend(
                (!path.exists() && !genesis.is_joint())
                    .then(|| format!("{} is missing: {use_}. Put it back.", path.display())),
            );
        }
        let here = |words| cluster_paths::at_place(Command::new(words), &self.place).printed();
        let up = if genesis.development {
            format!("`{}`, or ", here("up"))
        } else {
            String::new()
        };
        lines.push(format!(
            "Start the nodes ({up}`{}` on each machine), then take a new backup.",
            here("node --id N")
        ));
        outln!("{}", lines.join("\n"));
    }
}

/// Parses `ID=KEY`.
fn parse_key(text: &str) -> Result<(NodeId, PublicKey), String> {
    let expected = "expected a node's id and its public key, as in 2=KEY";
    let (node, key) = text.split_once('=').ok_or(expected)?;
    Ok((node.parse().map_err(|_| expected)?, identity::parse_key_x(key)?))
}

fn used_request(path: &Path) -> Failure {
    let path = path.to_owned();
    recovery::Error::UsedRequest { path }.into()
}

/// The salt of a signed request, or else a new one.
fn salt(signed: Option<&Request>) -> Result<Digest, Failure> {
    if let Some(request) = signed {
        return Ok(request.recovery.salt);
    }
    let mut salt = Digest::ZERO;
    os_entropy(&mut salt.0).map_err(|error| Failure::broken(error.to_string()))?;
    Ok(salt)
}

/// Names the admins at the source's last entry. Keys that have replaced them since then don't count.
fn needed_keys(source: &Source) -> String {
    let access = source.ledger().access();
    let keys: Vec<String> = access.admins().iter().map(identity::key_x).collect();
    match &keys[..] {
        [key] => format!("This recovery needs the admin key {key}"),
        _ => format!(
            "This recovery needs {} of the admin keys {}",
            access.threshold(),
            keys.join(", ")
        ),
    }
}
