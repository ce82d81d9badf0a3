//! Applies each kind of fault to the hosts, disks and network.

use std::collections::BTreeSet;
use std::io;

use bytes::Bytes;
use checkers::storage::retention;
use checkers::wal::DiskView;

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

/// On how many other disks, of those that nothing else is wrong with, a file must be whole to be damaged on one. One of these
/// nodes may leave the cluster, and then gives nobody anything any more.
const WHOLE_ELSEWHERE: usize = 2;

/// How often it is one that the node's newest snapshot names, if there are any.
const LASTING: PerMillion = PerMillion::percent(75);

/// How often a write of a misdirecting disk goes astray.
const MISDIRECTED: PerMillion = PerMillion(2_000);

impl World {
    /// Whether it would change nothing, so that it is not worth telling.
    fn is_idle(&mut self, fault: &Fault) -> bool {
        let node = fault.nodes().first().copied().unwrap_or_default();
        let runs = self.node(node).is_some_and(|host| host.is_running());
        let disk = self
            .node(node)
            .map(|host| host.disk().faults())
            .unwrap_or_default();
        match fault {
            Fault::Start(_) => runs || self.node(node).is_none(),
            Fault::Crash { .. } | Fault::Pause(..) | Fault::Restart(_) => !runs,
            Fault::SlowNode(_, false) => !self.slow.contains(&node),
            Fault::FullDisk(_, false) => disk.capacity.is_none(),
            Fault::SlowDisk(_, false) => disk.slow_sync == PerMillion::NEVER && disk.hangs_ms == 0,
            Fault::DamageArchive(_) => self.damageable(node).is_empty(),
            Fault::NewerBuild(_, newer) => !self.node(node).is_some_and(|host| host.set_newer(*newer)),
            Fault::Ends(cut) => self.cuts.iter().all(|(other, _)| *other != **cut),
            _ => false,
        }
    }

    /// Injects a fault, unless it would have no effect.
    pub(super) fn inject(&mut self, fault: &Fault) -> io::Result<()> {
        let now = self.time.now_ms();
        if let Fault::Crash {
            node,
            loss: Some(loss),
            ..
        } = fault
            && let Some(host) = self.node(*node)
            && !host.is_running()
        {
            // Its process is gone already, and what that had not synced still in the machine's memory.
            host.disk().crash(*loss);
            self.record(format!("n{node} loses power while no process is running"));
            return Ok(());
        }
        if self.is_idle(fault) {
            return Ok(());
        }
        self.record(fault.to_string());
        timeline::note(EventKind::Fault(fault.clone()));
        if let Fault::Crash { node, .. } | Fault::EmptyDisk(node) | Fault::WrongDisk(node, _) = fault {
            // It does not come back before it is started.
            self.ending.remove(node);
        }
        match fault {
            Fault::Start(node) | Fault::Join(node) => {
                if let Some(host) = self.node(*node) {
                    host.start()?;
                }
            }
            Fault::NewerBuild(node, _) => self.replace(*node)?,
            other => self.apply(other),
        }
        trace::enter(now, Origin::World);
        Ok(())
    }

    fn apply(&mut self, fault: &Fault) {
        match fault {
            Fault::Partition(side) => self.cut_off(fault, side),
            Fault::OneWay(from, to) => self.cut(fault, [(ip(*from), ip(*to))]),
            Fault::Cut(a, b) => self.cut(fault, both_ways((ip(*a), ip(*b)))),
            Fault::IsolateLeader => {
                if let Some(leader) = (self.leader)() {
                    self.record(format!("the leader is n{leader}"));
                    timeline::note(EventKind::Aimed(leader));
                    self.cut_off(fault, &BTreeSet::from([leader]));
                }
            }
            Fault::Ring => {
                let many = self.nodes.len();
                self.cut_unless(fault, |a, b| (b + 1) % many == a || (a + 1) % many == b);
            }
            Fault::Shatter => {
                let ips = self.ips(|_| true);
                for a in &ips {
                    ips.iter().filter(|b| *b < a).for_each(|b| self.net.reset(*a, *b));
                }
                self.cut_unless(fault, |_, _| false);
            }
            Fault::Bridge(node) => {
                let Some(bridge) = self.nodes.iter().position(|host| host.id() == *node) else {
                    return;
                };
                let half = (self.nodes.len() - 1) / 2;
                let half = |i: usize| i - usize::from(i > bridge) < half;
                self.cut_unless(fault, |a, b| a == bridge || b == bridge || half(a) == half(b));
            }
            Fault::Heal => {
                self.cuts.clear();
                self.update_undiallable();
                self.net.heal(|_, _| true);
            }
            Fault::Ends(cut) => self.end_cut(cut),
            Fault::Undiallable(_) => {
                self.cut(fault, []);
                self.update_undiallable();
            }
            Fault::UndiallableLeader(ms) => {
                if let Some(cut) = (self.leader)().map(Fault::Undiallable) {
                    let now = self.time.now_ms();
                    self.later.extend([
                        (now, cut.clone()),
                        ((now + ms).min(self.quiet_from_ms), cut.ends()),
                    ]);
                }
            }
            Fault::Line(node, property, value) => {
                self.net
                    .set_line(ip(*node), self.ips(|_| true), *property, *value)
            }
            Fault::LoseFile(node, file) => self.lose_file(*node, *file, |_| Damage::Lose),
            Fault::ShortenFile(node, file) => self.lose_file(*node, *file, |at| Damage::Cut { at }),
            Fault::Reset(a, b) => self.net.reset(ip(*a), ip(*b)),
            Fault::Lose(a, b) => self.net.lose(ip(*a), ip(*b)),
            Fault::Link(from, to, way) => self.net.set_quality(ip(*from), ip(*to), quality(*way)),
            Fault::BlinkLeader(ms) => self.blink_leader(*ms),
            Fault::HangLeader(ms) => self.hang_leader(*ms),
            Fault::StallFollowers(ms) => self.stall_followers(*ms),
            Fault::RestartFollower(ms) => self.restart_follower(*ms),
            Fault::StrandLeader(ms) => self.strand_leader(*ms),
            Fault::CornerLeader(ms) => self.corner_leader(*ms),
            Fault::CrashAtChange => self.cut_changes += 1,
            Fault::Crash { node, silent, loss } => self.on(*node, |host| host.crash(*silent, *loss)),
            Fault::Pause(node, ms) => self.on(*node, |host| host.pause(*ms)),
            Fault::Restart(node) => {
                let until = self.time.now_ms() + super::ENDS_WITHIN_MS;
                self.on(*node, |host| host.ask_to_end());
                self.ending.entry(*node).or_insert(until);
            }
            Fault::SlowNode(node, true) => {
                self.slow.insert(*node);
            }
            Fault::SlowNode(node, false) => {
                self.slow.remove(node);
            }
            Fault::Clock(node, ms) => self.on(*node, |host| host.clock().jump(*ms)),
            Fault::RotateKey(node) => (self.new_key)(*node),
            Fault::FailSync(node) => self.on(*node, |host| host.disk().fail_next_sync()),
            Fault::FailFileSync(node) => self.on(*node, |host| host.disk().fail_next_sync_beside("log")),
            Fault::CrashAtFile(node) => self.on(*node, |host| host.disk().set_trap("log")),
            Fault::SlowDisk(node, slow) => self.on_disk(*node, |faults| {
                faults.slow_sync = if *slow {
                    PerMillion::percent(20)
                } else {
                    PerMillion::NEVER
                };
                (faults.slow_sync_ms, faults.hangs_ms) = (DiskFaults::default().slow_sync_ms, 0);
            }),
            Fault::LateDisk(node, ms) => self.on_disk(*node, |faults| {
                faults.slow_sync = PerMillion::ALWAYS;
                (faults.slow_sync_ms, faults.hangs_ms) = (ms / 2..=*ms, 0);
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
            // Processes begin where they are struck; the other orders of admins are for a client to carry out.
            _ => {}
        }
    }

    /// Kills a process and damages its newest file of a kind. `how` is given a random position within the content.
    fn lose_file(&mut self, node: u64, kind: FileKind, how: fn(u64) -> Damage) {
        self.ending.remove(&node);
        let Some(host) = self.node(node) else { return };
        host.crash(false, Some(Loss::Nothing));
        let (disk, dir) = (host.disk().clone(), kind.dir());
        let finished = |name: &String| !name.ends_with(".spare") && !name.ends_with(".draft");
        let Some(name) = DiskView::list(&disk, dir).into_iter().rfind(finished) else {
            return self.record(format!("n{node} has no file in {dir}/ yet"));
        };
        let path = format!("{dir}/{name}");
        let content = DiskView::read(&disk, &path, 0, usize::MAX);
        let last = content.iter().rposition(|byte| *byte != 0).unwrap_or(0);
        let damage = how(self.restart.within(0..=last as u64));
        disk.harm(&path, damage);
        self.lost_files.insert(node);
        self.record(format!("damaged {path}: {damage}"));
    }

    /// See [`Fault::StallFollowers`].
    fn stall_followers(&mut self, ms: u64) {
        let Some(leader) = (self.leader)() else { return };
        self.record(format!("the leader is n{leader}"));
        let followers = self.nodes.iter_mut().filter(|host| host.id() != leader);
        followers.for_each(|host| host.pause(ms));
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
        let one = *self.restart.pick(&followers);
        self.record(format!("the leader is n{leader}; n{one} will be shut down"));
        let paused = self
            .nodes
            .iter_mut()
            .filter(|host| ![leader, one].contains(&host.id()));
        paused.for_each(|host| host.pause(ms));
        let asked = (self.time.now_ms() + STALLED_MS).min(self.quiet_from_ms);
        self.later.push((asked, Fault::Restart(one)));
    }

    /// See [`Fault::StrandLeader`]. Nothing of it is left when the faults are over.
    fn strand_leader(&mut self, ms: u64) {
        let Some(leader) = (self.leader)() else { return };
        self.record(format!("the leader is n{leader}"));
        let (now, quiet) = (self.time.now_ms(), self.quiet_from_ms);
        let deaf = (now + ms).min(quiet);
        let others = self.nodes.iter().map(Host::id).filter(|id| *id != leader);
        self.later.extend(others.flat_map(|other| {
            [
                (now, Fault::OneWay(other, leader)),
                ((now + STRAND_MS).min(deaf), Fault::OneWay(leader, other)),
                (deaf, Fault::OneWay(other, leader).ends()),
                (
                    (deaf + STRAND_HEALS_MS).min(quiet),
                    Fault::OneWay(leader, other).ends(),
                ),
            ]
        }));
    }

    /// See [`Fault::CornerLeader`]. Nothing of it is left when the faults are over.
    fn corner_leader(&mut self, ms: u64) {
        let Some(leader) = (self.leader)() else { return };
        let running = self.nodes.iter().filter(|host| host.is_running());
        let running: Vec<u64> = running.map(Host::id).collect();
        let majority = running.len() / 2 + 1;
        let others: Vec<u64> = running.into_iter().filter(|id| *id != leader).collect();
        let (missed, rest) = others.split_at(others.len().saturating_sub(majority));
        let [beyond @ .., friend] = rest else { return };
        if beyond.len() < 2 {
            return;
        }
        self.record(format!("the leader is n{leader}; it still reaches n{friend}"));
        let now = self.time.now_ms();
        let well = (now + ms).min(self.quiet_from_ms);
        let from_leader = beyond.iter().map(|other| (leader, *other));
        let from_missed = missed
            .iter()
            .flat_map(|gone| (self.nodes.iter().map(Host::id)).map(|other| (*gone, other)));
        let cuts = from_leader.chain(from_missed.filter(|(a, b)| a != b));
        self.later.extend(cuts.flat_map(|(a, b)| {
            let cut = Fault::Cut(a, b);
            [(now, cut.clone()), (well, cut.ends())]
        }));
    }

    /// See [`Fault::HangLeader`]. Nothing of it is left when the faults are over.
    fn hang_leader(&mut self, ms: u64) {
        let Some(leader) = (self.leader)() else { return };
        self.record(format!("the leader is n{leader}"));
        let (now, quiet) = (self.time.now_ms(), self.quiet_from_ms);
        let well = (now + ms).min(quiet);
        self.on_disk(leader, |faults| faults.hangs_ms = well.saturating_sub(now));
        let others = self.nodes.iter().map(Host::id).filter(|id| *id != leader);
        let healed = (now + HANG_CUT_MS).min(well);
        self.later.extend(others.flat_map(|other| {
            [
                (now, Fault::Cut(leader, other)),
                (healed, Fault::Cut(leader, other).ends()),
            ]
        }));
        self.later.push((well, Fault::SlowDisk(leader, false)));
    }

    /// See [`Fault::BlinkLeader`]. Nothing of it is left when the faults are over.
    fn blink_leader(&mut self, down_ms: u64) {
        let Some(leader) = (self.leader)() else { return };
        self.record(format!("the leader is n{leader}"));
        self.on_disk(leader, |faults| {
            (faults.slow_sync, faults.slow_sync_ms) = (PerMillion::ALWAYS, 2 * BLINK_MS..=2 * BLINK_MS);
        });
        let down = (self.time.now_ms() + BLINK_MS).min(self.quiet_from_ms.saturating_sub(1));
        let up = (down + down_ms).min(self.quiet_from_ms);
        // All of it, or what a torn batch leaves.
        let loss = match self.restart.below(2) {
            0 => Loss::Everything,
            _ => Loss::Some,
        };
        self.later.extend([
            // A process that ends takes its port with it, which refuses from then on: that is noticed at once.
            (down, Fault::power_cut(leader, loss)),
            (up, Fault::SlowDisk(leader, false)),
            (up, Fault::Start(leader)),
        ]);
    }

    /// The finished files of a node's archive that others can give it again, with what is in them. One that is damaged already
    /// is not among them.
    fn damageable(&self, node: u64) -> Vec<(String, Bytes)> {
        const DIR: &str = "archive";
        let Some(host) = self.nodes.iter().find(|host| host.id() == node) else {
            return Vec::new();
        };
        let others = || {
            let sound = |host: &&Host| host.id() != node && !self.unsound.contains(&host.id());
            self.nodes.iter().filter(sound)
        };
        let is_elsewhere = |path: &str, content: &Bytes| {
            let have = others().filter(|other| other.disk().settled(path).as_ref() == Some(content));
            have.count() >= WHOLE_ELSEWHERE
        };
        let finished = |name: &String| !name.ends_with(".draft");
        let names = DiskView::list(host.disk(), DIR).into_iter().filter(finished);
        names
            .filter_map(|name| {
                let path = format!("{DIR}/{name}");
                let content = host.disk().settled(&path).filter(|content| !content.is_empty())?;
                is_elsewhere(&path, &content).then_some((name, content))
            })
            .collect()
    }

    /// Damages one of them; one that is damaged elsewhere as well, if there is any.
    fn damage_archive(&mut self, node: u64) {
        let files = self.damageable(node);
        let named = match self.nodes.iter().find(|host| host.id() == node) {
            Some(host) => retention::of_newest_snapshot(host.disk()),
            None => return,
        };
        // Others are written anew by a process that is started anew: these it needs.
        let lasting: Vec<_> = files
            .iter()
            .filter(|(name, _)| named.contains(name))
            .cloned()
            .collect();
        let rng = &mut self.archives;
        let lasts = rng.chance(LASTING) && !lasting.is_empty();
        let is_corrupted = |name: &str| {
            self.corruptions
                .iter()
                .any(|other| other.node != node && other.name == name)
        };
        let also: Vec<_> = files
            .iter()
            .filter(|(name, _)| is_corrupted(name))
            .cloned()
            .collect();
        let choice = if !also.is_empty() {
            &also
        } else if lasts {
            &lasting
        } else {
            &files
        };
        let (name, content) = rng.pick(choice).clone();
        let at = rng.below(content.len() as u64);
        let bit = u8::try_from(rng.below(8)).unwrap_or(0);
        let harm = *rng.pick(&[Damage::Flip { at, bit }, Damage::Cut { at }, Damage::Lose]);
        let path = format!("archive/{name}");
        self.record(format!("damaged {path}: {harm}"));
        self.on(node, |host| {
            host.disk().harm(&path, harm);
        });
        self.corruptions.push(Corruption { node, name, content });
    }

    /// Cuts all pairs of nodes, by their places, but these.
    fn cut_unless(&mut self, fault: &Fault, stays: impl Fn(usize, usize) -> bool) {
        let ips = self.ips(|_| true);
        let pairs = (0..ips.len()).flat_map(|a| (0..a).map(move |b| (a, b)));
        let cut = pairs.filter(|(a, b)| !stays(*a, *b));
        self.cut(fault, cut.flat_map(|(a, b)| both_ways((ips[a], ips[b]))));
    }

    fn on(&mut self, node: u64, op: impl FnOnce(&mut Host)) {
        if let Some(host) = self.node(node) {
            op(host);
        }
    }

    fn on_disk(&mut self, node: u64, change: impl FnOnce(&mut DiskFaults)) {
        self.on(node, |host| host.disk().change(change));
    }

    /// Damages a byte of a file that matters.
    fn damage(&mut self, node: u64, how: impl FnOnce(&SimDisk, &str, u64)) {
        let draw = self.restart.next();
        self.on(node, |host| {
            let files = host.disk().files();
            let of_note: Vec<_> = files
                .iter()
                .filter(|(path, len)| path.contains('/') && *len > 0)
                .collect();
            if of_note.is_empty() {
                return;
            }
            let mut segments = of_note.iter().filter(|(path, _)| path.ends_with(".wal"));
            // What a node writes most is what is damaged most: half of the time it is the log's newest segment.
            let pick = usize::try_from(draw >> 32).unwrap_or(0);
            let (path, len) = match segments.next_back().filter(|_| pick % 2 == 0) {
                Some(newest) => *newest,
                None => of_note[pick / 2 % of_note.len()],
            };
            // Damage to what was never written would say nothing.
            let bytes = DiskView::read(host.disk(), path, 0, usize::try_from(*len).unwrap_or(usize::MAX));
            let written = bytes
                .iter()
                .rposition(|byte| *byte != 0)
                .map_or(*len, |last| last as u64 + 1);
            how(host.disk(), path, draw % written);
        });
    }
}

fn quality(way: LinkKind) -> Quality {
    let good = Quality::default();
    match way {
        LinkKind::Good => good,
        LinkKind::Slow => Quality {
            latency_ms: 50..=300,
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
