//! Applies each kind of step to the hosts, disks and network.

use std::io;

use bytes::Bytes;
use checkers::storage::retention;
use checkers::wal::DiskView;

use super::lasting::Stall;
use super::{Corruption, World};
use crate::env::disk::{Damage, DiskFaults, Loss, SimDisk};
use crate::env::host::{Host, ip};
use crate::env::network::Quality;
use crate::faults::timeline::{self, EventKind};
use crate::faults::{
    BLINK_MS, Ending, Fault, FileKind, HANG_CUT_MS, LinkKind, Order, Partition, STALLED_MS, STRAND_HEALS_MS,
    STRAND_MS, Step,
};
use crate::support::rng::PerMillion;
use crate::support::trace::{self, Origin};

/// An archive file is damaged only if this many other undamaged disks hold an intact copy. One copy is not
/// enough, because its node may leave the cluster.
const MIN_INTACT_COPIES: usize = 2;

/// The probability of choosing an archive file that the node's newest snapshot references, if there is one.
const PREFER_REFERENCED: PerMillion = PerMillion::percent(75);

/// The probability that a write is misdirected under [`Fault::Misdirect`].
const MISDIRECTED: PerMillion = PerMillion(2_000);

/// The share of the syncs that are slow under [`Fault::SlowDisk`].
const SLOW_SYNCS: PerMillion = PerMillion::percent(20);

/// The maximum size of a segment's header and checkpoint, in bytes.
const SEGMENT_START: u64 = 212;

impl World {
    /// Whether the step would have no effect and so need not be recorded. For a change of the build this also
    /// sets the host's build.
    fn is_no_op(&mut self, step: &Step) -> bool {
        let node = step.nodes().first().copied().unwrap_or_default();
        let running = self.node(node).is_some_and(|host| host.is_running());
        let disk = self
            .node(node)
            .map(|host| host.disk().faults())
            .unwrap_or_default();
        let is_hung = self.node(node).is_some_and(|host| host.disk().is_hung());

        match step {
            Step::Inject(Fault::Crash { .. } | Fault::Restart { .. } | Fault::ZeroLogEnd { .. }) => !running,
            Step::Inject(Fault::Pause { .. }) => !self.node(node).is_some_and(|host| host.has_started()),
            Step::Inject(Fault::DamageArchive { .. }) => self.damageable(node).is_empty(),
            Step::Inject(Fault::NewerBuild { .. }) => {
                !self.node(node).is_some_and(|host| host.set_newer(true))
            }
            Step::End(Ending::CurrentBuild { .. }) => {
                !self.node(node).is_some_and(|host| host.set_newer(false))
            }
            Step::End(Ending::Start { .. }) => running || self.node(node).is_none(),
            Step::End(Ending::QuickNode { .. }) => !self.slow.contains(&node),
            Step::End(Ending::FreeDisk { .. }) => disk.capacity.is_none(),
            Step::End(Ending::QuickDisk { .. }) => disk.slow_sync == PerMillion::NEVER && !is_hung,
            Step::End(Ending::HealOne(fault)) => self.cuts.iter().all(|(other, _)| other != fault),
            _ => false,
        }
    }

    /// Whether a node has more unfinished archive files than the two of one epoch or group.
    fn is_writing_batch(&mut self, node: u64) -> bool {
        let is_draft = |(path, _): &(String, u64)| path.starts_with("archive/") && path.ends_with(".draft");
        self.node(node)
            .is_some_and(|host| host.disk().files().into_iter().filter(is_draft).count() > 2)
    }

    /// Performs a step, unless it would have no effect.
    pub(super) fn perform(&mut self, step: &Step) -> io::Result<()> {
        if let Step::OnLeader { lasts_ms, .. } = step {
            return self.perform_on_leader(step, *lasts_ms);
        }

        let now = self.time.now_ms();
        if self.crash_stopped_host(step) {
            return Ok(());
        }
        if let Step::End(Ending::Start { node }) = step
            && self.postpones_start(*node)
        {
            return Ok(());
        }
        if self.is_no_op(step) {
            self.miss_skipped(step);
            return Ok(());
        }

        // Record the step first, so that the trace shows it before its effects.
        self.record(step.to_string());
        timeline::note(EventKind::Step(step.clone()));
        self.damaged_nodes.extend(step.damages());

        match step {
            Step::Inject(fault) => {
                self.track(fault);
                self.inject(fault)?;
            }
            Step::End(ending) => self.end(ending)?,
            Step::Order(order) => self.prepare_for(order)?,
            Step::OnLeader { .. } => unreachable!("the leader is resolved above"),
        }

        // The step may have run a node's code, and the next lines of the trace are the world's again.
        trace::enter(now, Origin::World);
        Ok(())
    }

    /// Applies a crash to a host whose process is already dead. Returns `false`, and does nothing, for any
    /// other step or host.
    fn crash_stopped_host(&mut self, step: &Step) -> bool {
        let Step::Inject(Fault::Crash { node, silent, loss }) = step else {
            return false;
        };
        let Some(host) = self.node(*node) else {
            return false;
        };
        if !host.has_started() || host.is_running() {
            return false;
        }

        // The process's unsynced writes are still in the page cache, and this fault keeps it down too.
        if let Some(loss) = loss {
            host.disk().crash(*loss);
        }
        if *silent {
            self.net.crash(ip(*node), true);
        }
        self.shutting_down.remove(node);

        self.record(format!("while no process is running: {step}"));
        timeline::note(EventKind::Step(step.clone()));
        true
    }

    /// The match has no wildcard, so that a new fault doesn't compile until it has an effect.
    #[deny(clippy::wildcard_enum_match_arm)]
    fn inject(&mut self, fault: &Fault) -> io::Result<()> {
        if let Fault::Crash { node, .. } | Fault::EmptyDisk { node } | Fault::WrongDisk { node, .. } = fault {
            // Cancel a pending restart: the node stays down until it is started explicitly.
            self.shutting_down.remove(node);
        }

        match *fault {
            // The network.
            Fault::Partition(ref partition) => self.partition(fault, partition),
            Fault::Undiallable { .. } => {
                self.cut(fault, []);
                self.update_undiallable();
            }
            Fault::Refuse { from, to } => {
                self.cut(fault, []);
                self.update_refusals();
                self.net.reset(ip(from), ip(to));
            }
            Fault::TunnelMtu { .. } => {
                self.cut(fault, []);
                self.update_tunnels();
            }
            Fault::Line {
                node,
                property,
                value,
            } => self.net.set_line(ip(node), self.ips(|_| true), property, value),
            Fault::Reset { node, other } => self.net.reset(ip(node), ip(other)),
            Fault::Lose { node, other } => self.net.lose(ip(node), ip(other)),
            Fault::Link { from, to, kind } => self.net.set_quality(ip(from), ip(to), quality(kind)),

            // Combined faults that are aimed at the current leader.
            Fault::IsolateLeader => self.cut_off_leader(fault),
            Fault::UndiallableLeader { lasts_ms } => {
                if let Some(node) = (self.leader)() {
                    let lasts = self.now_ms()..self.end_after(lasts_ms);
                    self.parts.push((lasts, Fault::Undiallable { node }));
                }
            }
            Fault::BlinkLeader { lasts_ms } => self.blink_leader(lasts_ms),
            Fault::HangLeader { lasts_ms } => self.hang_leader(lasts_ms),
            Fault::StallFollowers { lasts_ms } => self.stall_followers(lasts_ms),
            Fault::RestartFollower { lasts_ms } => self.restart_follower(lasts_ms),
            Fault::StrandLeader { lasts_ms } => self.strand_leader(lasts_ms),
            Fault::CornerLeader { lasts_ms } => self.corner_leader(lasts_ms),

            // Processes and clocks.
            Fault::CrashAtChange => self.pending_change_crashes += 1,
            Fault::Crash { node, silent, loss } => {
                if loss.is_some() && self.is_writing_batch(node) {
                    self.cut_short.push(super::AMID_BATCH.into());
                }
                self.on(node, |host| host.crash(silent, loss));
            }
            Fault::Pause { node, lasts_ms } => self.pause(lasts_ms, |id| id == node),
            Fault::Restart { node } => self.restart(node),
            Fault::Wrong { node } if self.node(node).is_some_and(|host| host.is_running()) => {
                self.restart(node)
            }
            // A node that is down computes wrongly once it starts.
            Fault::Wrong { .. } => {}
            Fault::NewerBuild { node } => self.change_build(node)?,
            Fault::SlowNode { node } => {
                self.slow.insert(node);
            }
            Fault::Clock { node, by_ms } => self.on(node, |host| host.clock().jump(by_ms)),

            // Disks and files.
            Fault::FailSync { node } => self.on(node, |host| host.disk().fail_next_sync()),
            Fault::FailFileSync { node } => self.on(node, |host| host.disk().fail_next_sync_beside("log")),
            Fault::FailDirSync { node, file } => {
                self.on(node, |host| host.disk().fail_next_dir_sync(file.dir()))
            }
            Fault::HangDisk { node } => self.on(node, |host| host.disk().set_hung(true)),
            Fault::ZeroLogEnd { node } => {
                self.logs_to_zero.insert(node);
                self.restart(node);
            }
            Fault::CrashAtFile { node } => self.on(node, |host| host.disk().set_trap("log")),
            Fault::CrashAtFileKind { node, file } => {
                self.on(node, |host| {
                    host.disk().set_trap_in(file.dir(), file == FileKind::Log)
                });
            }
            Fault::SlowDisk { node } => self.set_slow_syncs(node, SLOW_SYNCS),
            Fault::LateDisk { node, sync_ms } => self.on_disk(node, |faults| {
                faults.slow_sync = PerMillion::ALWAYS;
                faults.slow_sync_ms = sync_ms / 2..=sync_ms;
            }),
            Fault::FullDisk { node } => self.on(node, |host| {
                let used = host.disk().files().iter().map(|(_, len)| len).sum();
                host.disk().change(|faults| faults.capacity = Some(used));
            }),
            Fault::Misdirect { node } => self.on_disk(node, |faults| faults.misdirected = MISDIRECTED),
            Fault::Rot { node } => self.damage(node, |disk, path, offset| {
                disk.rot(path, offset, u8::try_from(offset % 8).unwrap_or(0));
            }),
            Fault::Latent { node } => self.damage(node, |disk, path, offset| {
                disk.spoil(path, offset);
            }),
            Fault::LoseFile { node, file } => self.lose_file(fault, node, file, |_| Damage::Lose),
            Fault::ShortenFile { node, file } => self.lose_file(fault, node, file, |at| Damage::Cut { at }),
            Fault::DamageArchive { node } => self.damage_archive(node),
            Fault::EmptyDisk { node } => self.on(node, |host| {
                host.crash(false, None);
                host.disk().wipe();
            }),
            Fault::WrongDisk { node, other } => {
                if let Some(other) = self.node(other).map(|host| host.disk().clone()) {
                    self.on(node, |host| {
                        host.crash(false, None);
                        host.disk().copy_of(&other);
                    });
                }
            }
        }
        Ok(())
    }

    #[deny(clippy::wildcard_enum_match_arm)]
    fn end(&mut self, ending: &Ending) -> io::Result<()> {
        match *ending {
            Ending::Heal => {
                self.cuts.clear();
                self.update_undiallable();
                self.update_refusals();
                self.update_tunnels();
                self.net.heal(|_, _| true);
            }
            Ending::HealOne(ref fault) => self.end_cut(fault),
            Ending::Smooth => self.smooth(),
            Ending::GoodLink { from, to } => self.net.set_quality(ip(from), ip(to), Quality::default()),
            Ending::RestoreLine { node, property } => {
                self.net.set_line(ip(node), self.ips(|_| true), property, 0)
            }
            Ending::Start { node } => self.start_process(node)?,
            Ending::QuickNode { node } => {
                self.slow.remove(&node);
            }
            Ending::CurrentBuild { node } => self.change_build(node)?,
            Ending::QuickDisk { node } => {
                self.on(node, |host| host.disk().set_hung(false));
                self.set_slow_syncs(node, PerMillion::NEVER);
            }
            Ending::FreeDisk { node } => self.on_disk(node, |faults| faults.capacity = None),
        }
        Ok(())
    }

    /// Does on the machines what an order needs. The admin's client sends it, in `Admin::execute`.
    #[deny(clippy::wildcard_enum_match_arm)]
    fn prepare_for(&mut self, order: &Order) -> io::Result<()> {
        match *order {
            Order::Join { node } => self.start_process(node)?,
            Order::RotateKey { node } => (self.new_key)(node),
            Order::Promote { .. }
            | Order::Remove { .. }
            | Order::RemoveLeader
            | Order::Transfer { .. }
            | Order::Snapshot { .. } => {}
        }
        Ok(())
    }

    /// Replaces a running process by one of the host's build. A node that is down gets it once it starts.
    fn change_build(&mut self, node: u64) -> io::Result<()> {
        if self.node(node).is_some_and(|host| host.is_running()) {
            self.replace_process(node)?;
        }
        Ok(())
    }

    /// See [`Fault::Restart`].
    fn restart(&mut self, node: u64) {
        let until = self.time.now_ms() + super::SHUTDOWN_TIMEOUT_MS;
        self.on(node, |host| host.ask_to_end());
        self.shutting_down.entry(node).or_insert(until);
    }

    /// See [`Fault::IsolateLeader`].
    fn cut_off_leader(&mut self, fault: &Fault) {
        let Some(leader) = (self.leader)() else { return };
        self.record(format!("the leader is n{leader}"));
        timeline::note(EventKind::Aimed(leader));

        self.partition(fault, &Partition::around(leader));
    }

    /// Cuts the links of a partition until `fault` ends.
    fn partition(&mut self, fault: &Fault, partition: &Partition) {
        let links = partition.links(&self.ids());
        let links = Vec::from_iter(links.into_iter().map(|(from, to)| (ip(from), ip(to))));

        if partition.resets_connections() {
            // A reset affects both directions.
            for (from, to) in &links {
                if to < from || !links.contains(&(*to, *from)) {
                    self.net.reset(*from, *to);
                }
            }
        }
        self.cut(fault, links);
    }

    /// Makes this share of a node's syncs slow, by the default latency.
    fn set_slow_syncs(&mut self, node: u64, share: PerMillion) {
        self.on_disk(node, |faults| {
            faults.slow_sync = share;
            faults.slow_sync_ms = DiskFaults::default().slow_sync_ms;
        });
    }

    /// See [`Ending::Smooth`].
    fn smooth(&self) {
        for from in &self.nodes {
            from.disk()
                .change(|faults| faults.read_ms = DiskFaults::default().read_ms);
            for to in self.nodes.iter().filter(|to| to.id() != from.id()) {
                self.net.set_quality(from.ip(), to.ip(), Quality::default());
            }
        }
    }

    /// Kills a process and damages its newest file of a kind. `how` is given a random position within the
    /// content.
    fn lose_file(&mut self, fault: &Fault, node: u64, kind: FileKind, how: fn(u64) -> Damage) {
        self.shutting_down.remove(&node);
        let Some(host) = self.node(node) else { return };
        host.crash(false, Some(Loss::Nothing));

        let disk = host.disk().clone();
        let dir = kind.dir();
        let finished = |name: &String| !name.ends_with(".spare") && !name.ends_with(".draft");
        let Some(name) = DiskView::list(&disk, dir).into_iter().rfind(finished) else {
            self.miss_fault(fault, "the node was killed, but had no such file");
            return self.record(format!("n{node} has no file in {dir}/ yet"));
        };

        let path = format!("{dir}/{name}");
        let content = DiskView::read(&disk, &path, 0, usize::MAX);
        let last = content.iter().rposition(|byte| *byte != 0).unwrap_or(0);
        let damage = how(self.fault_rng.within(0..=last as u64));
        disk.harm(&path, damage);

        self.lost_files.insert(node);
        self.record(format!("damaged {path}: {damage}"));
    }

    /// Completes a [`Fault::ZeroLogEnd`], if one is waiting for this node's shutdown.
    pub(super) fn zero_log_end(&mut self, node: u64) {
        let was_waiting = self.logs_to_zero.remove(&node);
        if !was_waiting || self.now_ms() >= self.quiet_from_ms {
            return;
        }

        let Some(disk) = self.node(node).map(|host| host.disk().clone()) else {
            return;
        };
        let Some((path, _)) = disk.files().into_iter().rfind(|(path, _)| path.ends_with(".wal")) else {
            return;
        };

        let content = DiskView::read(&disk, &path, 0, usize::MAX);
        let last = content.iter().rposition(|byte| *byte != 0).unwrap_or(0) as u64;
        let at = self.fault_rng.within(SEGMENT_START.min(last)..=last);
        disk.zero_from(&path, at);

        self.zeroed_logs.push(node);
        self.lost_files.insert(node);
        self.record(format!("damaged {path}: zeroed from byte {at}"));
    }

    /// Pauses some nodes for `ms`, but not beyond the fault phase.
    fn pause(&mut self, ms: u64, is_paused: impl Fn(u64) -> bool) {
        let ms = self.end_after(ms) - self.now_ms();
        for host in &mut self.nodes {
            if is_paused(host.id()) {
                host.pause(ms);
            }
        }
    }

    /// See [`Fault::StallFollowers`].
    fn stall_followers(&mut self, ms: u64) {
        let Some(leader) = (self.leader)() else { return };
        self.record(format!("the leader is n{leader}"));
        self.pause(ms, |id| id != leader);
    }

    /// See [`Fault::RestartFollower`].
    fn restart_follower(&mut self, ms: u64) {
        let Some(leader) = (self.leader)() else { return };
        let followers = self
            .nodes
            .iter()
            .filter(|host| host.id() != leader && host.is_running());
        let followers: Vec<u64> = followers.map(Host::id).collect();
        if followers.is_empty() {
            return;
        }

        let follower = *self.fault_rng.pick(&followers);
        self.record(format!("the leader is n{leader}; n{follower} will be shut down"));
        self.pause(ms, |id| id != leader && id != follower);

        let shutdown_ms = (self.time.now_ms() + STALLED_MS).min(self.quiet_from_ms);
        self.scheduled
            .push((shutdown_ms, Fault::Restart { node: follower }.into()));
    }

    /// See [`Fault::StrandLeader`]. All effects end by the end of the fault phase.
    fn strand_leader(&mut self, ms: u64) {
        let Some(leader) = (self.leader)() else { return };
        self.record(format!("the leader is n{leader}"));

        let inbound = self.now_ms()..self.end_after(ms);
        let outbound = self.end_after(STRAND_MS.min(ms))..self.end_after(ms.saturating_add(STRAND_HEALS_MS));
        let others = self.nodes.iter().map(Host::id).filter(|id| *id != leader);
        for other in others {
            let to_leader = Partition::OneWay {
                from: other,
                to: leader,
            };
            let from_leader = Partition::OneWay {
                from: leader,
                to: other,
            };
            self.parts.push((inbound.clone(), to_leader.into()));
            self.parts.push((outbound.clone(), from_leader.into()));
        }
    }

    /// See [`Fault::CornerLeader`]. All effects end by the end of the fault phase.
    fn corner_leader(&mut self, ms: u64) {
        let Some(leader) = (self.leader)() else { return };
        let running = self.nodes.iter().filter(|host| host.is_running());
        let running: Vec<u64> = running.map(Host::id).collect();
        let majority = running.len() / 2 + 1;

        // Keep a bare majority of followers connected to each other, of which the leader reaches one.
        let others: Vec<u64> = running.into_iter().filter(|id| *id != leader).collect();
        let (isolated, rest) = others.split_at(others.len().saturating_sub(majority));
        let [unreachable @ .., reachable] = rest else {
            return;
        };
        if unreachable.len() < 2 {
            return;
        }

        self.record(format!("the leader is n{leader}; it still reaches n{reachable}"));
        let lasts = self.now_ms()..self.end_after(ms);
        for &other in unreachable {
            self.parts
                .push((lasts.clone(), Partition::Cut { node: leader, other }.into()));
        }
        for &node in isolated {
            for other in self.nodes.iter().map(Host::id).filter(|id| *id != node) {
                self.parts
                    .push((lasts.clone(), Partition::Cut { node, other }.into()));
            }
        }
    }

    /// See [`Fault::HangLeader`]. All effects end by the end of the fault phase.
    fn hang_leader(&mut self, ms: u64) {
        let Some(leader) = (self.leader)() else { return };
        self.record(format!("the leader is n{leader}"));

        let now = self.now_ms();
        let until_ms = self.end_after(ms);
        self.stall(Stall {
            node: leader,
            until_ms,
            min_sync_ms: 0,
            hangs_ms: until_ms - now,
        });

        let cut = now..self.end_after(HANG_CUT_MS.min(ms));
        let others = self.nodes.iter().map(Host::id).filter(|id| *id != leader);
        self.parts
            .extend(others.map(|other| (cut.clone(), Partition::Cut { node: leader, other }.into())));
    }

    /// See [`Fault::BlinkLeader`]. All effects end by the end of the fault phase.
    fn blink_leader(&mut self, down_ms: u64) {
        let Some(leader) = (self.leader)() else { return };
        self.record(format!("the leader is n{leader}"));

        let down = (self.time.now_ms() + BLINK_MS).min(self.quiet_from_ms.saturating_sub(1));
        let up = down.saturating_add(down_ms).min(self.quiet_from_ms);
        self.stall(Stall {
            node: leader,
            until_ms: down,
            min_sync_ms: 2 * BLINK_MS,
            hangs_ms: 0,
        });

        // Either all unsynced writes are lost, or the batch is torn.
        let loss = match self.fault_rng.below(2) {
            0 => Loss::Everything,
            _ => Loss::Some,
        };

        // Cut the power, because peers notice a killed process immediately: its port refuses connections.
        self.parts.push((down..up, Fault::power_cut(leader, loss)));
    }

    /// Returns the names and contents of a node's finished archive files that it could fetch again from other
    /// nodes. Files that are already damaged are excluded.
    fn damageable(&self, node: u64) -> Vec<(String, Bytes)> {
        const DIR: &str = "archive";
        let Some(host) = self.nodes.iter().find(|host| host.id() == node) else {
            return Vec::new();
        };

        let others = || {
            let is_healthy_peer =
                |host: &&Host| host.id() != node && !self.damaged_nodes.contains(&host.id());
            self.nodes.iter().filter(is_healthy_peer)
        };
        let has_intact_copies = |path: &str, content: &Bytes| {
            let holders = others().filter(|other| other.disk().settled(path).as_ref() == Some(content));
            holders.count() >= MIN_INTACT_COPIES
        };

        let mut files = Vec::new();
        for name in DiskView::list(host.disk(), DIR) {
            if name.ends_with(".draft") {
                continue;
            }

            let path = format!("{DIR}/{name}");
            let Some(content) = host.disk().settled(&path) else {
                continue;
            };
            if !content.is_empty() && has_intact_copies(&path, &content) {
                files.push((name, content));
            }
        }
        files
    }

    /// Damages one of the [`World::damageable`] files, preferring one that was also damaged on another node.
    fn damage_archive(&mut self, node: u64) {
        let files = self.damageable(node);
        debug_assert!(!files.is_empty(), "`perform` skips the fault without such a file");

        let referenced_names = match self.nodes.iter().find(|host| host.id() == node) {
            Some(host) => retention::of_newest_snapshot(host.disk()),
            None => return,
        };

        // A restarted process needs the files that its snapshot references; it rewrites the others.
        let referenced: Vec<_> = files
            .iter()
            .filter(|(name, _)| referenced_names.contains(name))
            .cloned()
            .collect();
        let rng = &mut self.archive_rng;
        let use_referenced = rng.chance(PREFER_REFERENCED) && !referenced.is_empty();

        let is_corrupted = |name: &str| {
            self.corruptions
                .iter()
                .any(|other| other.node != node && other.name == name)
        };
        let damaged_elsewhere: Vec<_> = files
            .iter()
            .filter(|(name, _)| is_corrupted(name))
            .cloned()
            .collect();

        let choice = if !damaged_elsewhere.is_empty() {
            &damaged_elsewhere
        } else if use_referenced {
            &referenced
        } else {
            &files
        };
        let (name, content) = rng.pick(choice).clone();

        let at = rng.below(content.len() as u64);
        let bit = u8::try_from(rng.below(8)).unwrap_or(0);
        let damage = *rng.pick(&[Damage::Flip { at, bit }, Damage::Cut { at }, Damage::Lose]);

        let path = format!("archive/{name}");
        self.record(format!("damaged {path}: {damage}"));
        self.on(node, |host| {
            host.disk().harm(&path, damage);
        });
        self.corruptions.push(Corruption { node, name, content });
    }

    fn on(&mut self, node: u64, op: impl FnOnce(&mut Host)) {
        if let Some(host) = self.node(node) {
            op(host);
        }
    }

    fn on_disk(&mut self, node: u64, change: impl FnOnce(&mut DiskFaults)) {
        self.on(node, |host| host.disk().change(change));
    }

    /// Damages a random byte of a non-empty file in one of the node's subdirectories.
    fn damage(&mut self, node: u64, how: impl FnOnce(&SimDisk, &str, u64)) {
        // Draw even if there is nothing to damage, so that later faults get the same numbers either way.
        let draw = self.fault_rng.next();

        self.on(node, |host| {
            let files = host.disk().files();
            let candidates: Vec<_> = files
                .iter()
                .filter(|(path, len)| path.contains('/') && *len > 0)
                .collect();
            if candidates.is_empty() {
                return;
            }

            let mut segments = candidates.iter().filter(|(path, _)| path.ends_with(".wal"));
            // Half of the time, pick the newest log segment, since a node writes to it most.
            let pick = usize::try_from(draw >> 32).unwrap_or(0);
            let (path, len) = match segments.next_back() {
                Some(newest) if pick % 2 == 0 => *newest,
                _ => candidates[pick / 2 % candidates.len()],
            };

            // Skip the trailing zeros: damage to bytes that were never written would test nothing.
            let bytes = DiskView::read(host.disk(), path, 0, usize::try_from(*len).unwrap_or(usize::MAX));
            let written = bytes
                .iter()
                .rposition(|byte| *byte != 0)
                .map_or(*len, |last| last as u64 + 1);
            how(host.disk(), path, draw % written);
        });
    }
}

pub(super) fn quality(kind: LinkKind) -> Quality {
    let good = Quality::default();
    match kind {
        LinkKind::Slow => Quality {
            latency_ms: 50..=300,
            ..good
        },
        LinkKind::Delayed(ms) => Quality {
            latency_ms: ms..=ms,
            ..good
        },
        LinkKind::Lossy => Quality {
            loss: PerMillion::percent(20),
            ..good
        },
        LinkKind::Breaking => Quality {
            reset: PerMillion::percent(1),
            split: PerMillion::percent(30),
            ..good
        },
    }
}
