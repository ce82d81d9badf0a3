//! Applies each kind of fault to the hosts, disks and network.

use std::collections::BTreeSet;
use std::io;

use bytes::Bytes;
use checkers::storage::retention;
use checkers::wal::DiskView;

use super::lasting::Stall;
use super::{Corruption, World, both_ways};
use crate::env::disk::{Damage, DiskFaults, Loss, SimDisk};
use crate::env::host::{Host, ip};
use crate::env::network::Quality;
use crate::faults::timeline::{self, EventKind};
use crate::faults::{
    BLINK_MS, Fault, FileKind, HANG_CUT_MS, LinkKind, STALLED_MS, STRAND_HEALS_MS, STRAND_MS,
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

/// The maximum size of a segment's header and checkpoint, in bytes.
const SEGMENT_START: u64 = 212;

impl World {
    /// Whether the fault would have no effect and so need not be recorded. For [`Fault::NewerBuild`] this
    /// also sets the host's build.
    fn is_no_op(&mut self, fault: &Fault) -> bool {
        let node = fault.nodes().first().copied().unwrap_or_default();
        let running = self.node(node).is_some_and(|host| host.is_running());
        let disk = self
            .node(node)
            .map(|host| host.disk().faults())
            .unwrap_or_default();
        let is_hung = self.node(node).is_some_and(|host| host.disk().is_hung());

        match fault {
            Fault::Start(_) => running || self.node(node).is_none(),
            Fault::Crash { .. } | Fault::Restart(_) | Fault::ZeroLogEnd(_) => !running,
            Fault::Pause(..) => !self.node(node).is_some_and(|host| host.has_started()),
            Fault::SlowNode(_, false) => !self.slow.contains(&node),
            Fault::FullDisk(_, false) => disk.capacity.is_none(),
            Fault::SlowDisk(_, false) => disk.slow_sync == PerMillion::NEVER && !is_hung,
            Fault::DamageArchive(_) => self.damageable(node).is_empty(),
            Fault::NewerBuild(_, newer) => !self.node(node).is_some_and(|host| host.set_newer(*newer)),
            Fault::Ends(cut) => self.cuts.iter().all(|(other, _)| *other != **cut),
            _ => false,
        }
    }

    /// Whether a node has more unfinished archive files than the two of one epoch or group.
    fn is_writing_batch(&mut self, node: u64) -> bool {
        let is_draft = |(path, _): &(String, u64)| path.starts_with("archive/") && path.ends_with(".draft");
        self.node(node)
            .is_some_and(|host| host.disk().files().into_iter().filter(is_draft).count() > 2)
    }

    /// Injects a fault, unless it would have no effect.
    pub(super) fn inject(&mut self, fault: &Fault) -> io::Result<()> {
        if let Fault::OnLeader(_, lasts_ms) = fault {
            return self.inject_on_leader(fault, *lasts_ms);
        }

        let now = self.time.now_ms();
        if self.crash_stopped_host(fault) {
            return Ok(());
        }
        if let Fault::Start(node) = fault
            && self.postpones_start(*node)
        {
            return Ok(());
        }
        if self.is_no_op(fault) {
            self.miss_skipped(fault);
            return Ok(());
        }

        // Record the fault first, so that the trace shows it before its effects.
        self.record(fault.to_string());
        timeline::note(EventKind::Fault(fault.clone()));
        self.track(fault);
        self.damaged_nodes.extend(fault.damages());

        if let Fault::Crash { node, .. } | Fault::EmptyDisk(node) | Fault::WrongDisk(node, _) = fault {
            // Cancel a pending restart: the node stays down until it is started explicitly.
            self.shutting_down.remove(node);
        }
        self.apply(fault)?;

        // The fault may have run a node's code, and the next lines of the trace are the world's again.
        trace::enter(now, Origin::World);
        Ok(())
    }

    /// Applies a crash to a host whose process is already dead. Returns `false`, and does nothing, for any
    /// other fault or host.
    fn crash_stopped_host(&mut self, fault: &Fault) -> bool {
        let Fault::Crash { node, silent, loss } = fault else {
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

        self.record(format!("while no process is running: {fault}"));
        timeline::note(EventKind::Fault(fault.clone()));
        true
    }

    /// The match has no wildcard, so that a new fault doesn't compile until it has an effect.
    #[deny(clippy::wildcard_enum_match_arm)]
    fn apply(&mut self, fault: &Fault) -> io::Result<()> {
        match fault {
            // The network.
            Fault::Partition(side) => self.cut_off(fault, side),
            Fault::OneWay(from, to) => self.cut(fault, [(ip(*from), ip(*to))]),
            Fault::Cut(a, b) => self.cut(fault, both_ways((ip(*a), ip(*b)))),
            Fault::IsolateLeader => self.cut_off_leader(fault),
            Fault::Ring => self.cut_links(fault),
            Fault::Shatter => self.shatter(fault),
            Fault::Bridge(node) => self.bridge(fault, *node),
            Fault::Heal => {
                self.cuts.clear();
                self.update_undiallable();
                self.update_call_backs();
                self.update_refusals();
                self.update_tunnels();
                self.net.heal(|_, _| true);
            }
            Fault::Smooth => self.smooth(),
            Fault::Ends(cut) => self.end_cut(cut),
            Fault::Undiallable(_) => {
                self.cut(fault, []);
                self.update_undiallable();
            }
            Fault::NoCallBacks(_) => {
                self.cut(fault, []);
                self.update_call_backs();
            }
            Fault::Refuse(from, to) => {
                self.cut(fault, []);
                self.update_refusals();
                self.net.reset(ip(*from), ip(*to));
            }
            Fault::TunnelMtu(..) => {
                self.cut(fault, []);
                self.update_tunnels();
            }
            Fault::UndiallableLeader(ms) => {
                if let Some(cut) = (self.leader)().map(Fault::Undiallable) {
                    self.parts.push((self.now_ms()..self.end_after(*ms), cut));
                }
            }
            Fault::Line(node, property, value) => {
                self.net
                    .set_line(ip(*node), self.ips(|_| true), *property, *value)
            }
            Fault::Reset(a, b) => self.net.reset(ip(*a), ip(*b)),
            Fault::Lose(a, b) => self.net.lose(ip(*a), ip(*b)),
            Fault::Link(from, to, kind) => self.net.set_quality(ip(*from), ip(*to), quality(*kind)),

            // Combined faults that are aimed at the current leader.
            Fault::BlinkLeader(ms) => self.blink_leader(*ms),
            Fault::HangLeader(ms) => self.hang_leader(*ms),
            Fault::StallFollowers(ms) => self.stall_followers(*ms),
            Fault::RestartFollower(ms) => self.restart_follower(*ms),
            Fault::StrandLeader(ms) => self.strand_leader(*ms),
            Fault::CornerLeader(ms) => self.corner_leader(*ms),

            // Processes, clocks and keys.
            Fault::Start(node) | Fault::Join(node) => self.start_process(*node)?,
            Fault::CrashAtChange => self.pending_change_crashes += 1,
            Fault::Crash { node, silent, loss } => {
                if loss.is_some() && self.is_writing_batch(*node) {
                    self.cut_short.push(super::AMID_BATCH.into());
                }
                self.on(*node, |host| host.crash(*silent, *loss));
            }
            Fault::Pause(node, ms) => self.pause(*ms, |id| id == *node),
            Fault::Restart(node) => self.restart(*node),
            Fault::Wrong(node) if self.node(*node).is_some_and(|host| host.is_running()) => {
                self.restart(*node);
            }
            Fault::NewerBuild(node, _) if self.node(*node).is_some_and(|host| host.is_running()) => {
                self.replace_process(*node)?;
            }
            // A node that is down computes wrongly, or gets the other build, once it starts.
            Fault::Wrong(_) | Fault::NewerBuild(..) => {}
            Fault::SlowNode(node, true) => {
                self.slow.insert(*node);
            }
            Fault::SlowNode(node, false) => {
                self.slow.remove(node);
            }
            Fault::Clock(node, ms) => self.on(*node, |host| host.clock().jump(*ms)),
            Fault::RotateKey(node) => (self.new_key)(*node),

            // Disks and files.
            Fault::FailSync(node) => self.on(*node, |host| host.disk().fail_next_sync()),
            Fault::FailFileSync(node) => self.on(*node, |host| host.disk().fail_next_sync_beside("log")),
            Fault::FailDirSync(node, file) => {
                self.on(*node, |host| host.disk().fail_next_dir_sync(file.dir()))
            }
            Fault::HangDisk(node) => self.on(*node, |host| host.disk().set_hung(true)),
            Fault::ZeroLogEnd(node) => {
                self.logs_to_zero.insert(*node);
                self.restart(*node);
            }
            Fault::CrashAtFile(node) => self.on(*node, |host| host.disk().set_trap("log")),
            Fault::CrashAtFileKind(node, file) => {
                self.on(*node, |host| {
                    host.disk().set_trap_in(file.dir(), *file == FileKind::Log)
                });
            }
            Fault::SlowDisk(node, is_slow) => self.set_slow_disk(*node, *is_slow),
            Fault::LateDisk(node, ms) => self.on_disk(*node, |faults| {
                faults.slow_sync = PerMillion::ALWAYS;
                faults.slow_sync_ms = ms / 2..=*ms;
            }),
            Fault::FullDisk(node, full) => self.on(*node, |host| {
                let used = host.disk().files().iter().map(|(_, len)| len).sum();
                host.disk()
                    .change(|faults| faults.capacity = full.then_some(used));
            }),
            Fault::Misdirect(node) => self.on_disk(*node, |faults| faults.misdirected = MISDIRECTED),
            Fault::Rot(node) => self.damage(*node, |disk, path, offset| {
                disk.rot(path, offset, u8::try_from(offset % 8).unwrap_or(0));
            }),
            Fault::Latent(node) => self.damage(*node, |disk, path, offset| {
                disk.spoil(path, offset);
            }),
            Fault::LoseFile(node, file) => self.lose_file(fault, *node, *file, |_| Damage::Lose),
            Fault::ShortenFile(node, file) => self.lose_file(fault, *node, *file, |at| Damage::Cut { at }),
            Fault::DamageArchive(node) => self.damage_archive(*node),
            Fault::EmptyDisk(node) => self.on(*node, |host| {
                host.crash(false, None);
                host.disk().wipe();
            }),
            Fault::WrongDisk(node, other) => {
                if let Some(other) = self.node(*other).map(|host| host.disk().clone()) {
                    self.on(*node, |host| {
                        host.crash(false, None);
                        host.disk().copy_of(&other);
                    });
                }
            }

            // The admin's client carries these out, in `Admin::execute_orders`.
            Fault::Promote(_)
            | Fault::Remove(_)
            | Fault::RemoveLeader
            | Fault::Transfer(_)
            | Fault::Snapshot(_) => {}

            Fault::OnLeader(..) => unreachable!("`inject` resolves the leader first"),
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

        self.cut_off(fault, &BTreeSet::from([leader]));
    }

    /// Cuts the links that a symmetric partition blocks.
    fn cut_links(&mut self, fault: &Fault) {
        let ids = Vec::from_iter(self.nodes.iter().map(Host::id));
        self.cut_unless(fault, |a, b| !fault.blocks(&ids, ids[a], ids[b]));
    }

    /// See [`Fault::Shatter`].
    fn shatter(&mut self, fault: &Fault) {
        let ips = self.ips(|_| true);
        for a in &ips {
            for b in ips.iter().filter(|b| *b < a) {
                self.net.reset(*a, *b);
            }
        }

        self.cut_unless(fault, |_, _| false);
    }

    /// See [`Fault::Bridge`].
    fn bridge(&mut self, fault: &Fault, node: u64) {
        if self.node(node).is_some() {
            self.cut_links(fault);
        }
    }

    /// See [`Fault::SlowDisk`]. Its end also releases a disk that hangs.
    fn set_slow_disk(&mut self, node: u64, is_slow: bool) {
        if !is_slow {
            self.on(node, |host| host.disk().set_hung(false));
        }

        self.on_disk(node, |faults| {
            faults.slow_sync = if is_slow {
                PerMillion::percent(20)
            } else {
                PerMillion::NEVER
            };
            faults.slow_sync_ms = DiskFaults::default().slow_sync_ms;
        });
    }

    /// See [`Fault::Smooth`].
    fn smooth(&self) {
        for from in &self.nodes {
            from.disk()
                .change(|faults| faults.read_ms = DiskFaults::default().read_ms);
            for to in self.nodes.iter().filter(|to| to.id() != from.id()) {
                self.net.set_quality(from.ip(), to.ip(), quality(LinkKind::Good));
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
            self.miss(fault, "the node was killed, but had no such file");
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
        self.scheduled.push((shutdown_ms, Fault::Restart(follower)));
    }

    /// See [`Fault::StrandLeader`]. All effects end by the end of the fault phase.
    fn strand_leader(&mut self, ms: u64) {
        let Some(leader) = (self.leader)() else { return };
        self.record(format!("the leader is n{leader}"));

        let inbound = self.now_ms()..self.end_after(ms);
        let outbound = self.end_after(STRAND_MS.min(ms))..self.end_after(ms.saturating_add(STRAND_HEALS_MS));
        let others = self.nodes.iter().map(Host::id).filter(|id| *id != leader);
        for other in others {
            self.parts.push((inbound.clone(), Fault::OneWay(other, leader)));
            self.parts.push((outbound.clone(), Fault::OneWay(leader, other)));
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
        for other in unreachable {
            self.parts.push((lasts.clone(), Fault::Cut(leader, *other)));
        }
        for node in isolated {
            for other in self.nodes.iter().map(Host::id).filter(|id| id != node) {
                self.parts.push((lasts.clone(), Fault::Cut(*node, other)));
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
            .extend(others.map(|other| (cut.clone(), Fault::Cut(leader, other))));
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
        debug_assert!(!files.is_empty(), "`inject` skips the fault without such a file");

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

    /// Cuts the links between all pairs of nodes, except pairs for whose indices `stays` is true.
    fn cut_unless(&mut self, fault: &Fault, stays: impl Fn(usize, usize) -> bool) {
        let ips = self.ips(|_| true);
        let mut links = Vec::new();
        for a in 0..ips.len() {
            for b in 0..a {
                if !stays(a, b) {
                    links.extend(both_ways((ips[a], ips[b])));
                }
            }
        }

        self.cut(fault, links);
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
        LinkKind::Good => good,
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
