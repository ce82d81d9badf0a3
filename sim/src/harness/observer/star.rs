//! Tells the checker of [stars](checkers::consensus::star) which voters only dial out, and how their logs
//! compare with the server's.

use std::collections::BTreeSet;

use checkers::Checker;
use checkers::consensus::star::{Sample, Star, Stars};

use super::Observer;
use crate::env::host::{self, Host};
use crate::env::world::World;
use crate::harness::cluster::ClusterView;
use crate::scenario::timing::limits_percent;

/// How long a leader may take to notice that it can't dial a node, with the default timing.
const NOTICE_MS: u64 = 1_000;

/// The checker, and the voters that it is about.
pub(super) struct StarWatch {
    pub(super) checker: Stars,
    /// The last known voters, which also apply while no node runs. Empty during a change of voters.
    voters: BTreeSet<u64>,
}

impl StarWatch {
    pub(super) fn new(founders: u64) -> Self {
        StarWatch {
            checker: Stars::default(),
            voters: (1..=founders).collect(),
        }
    }
}

impl Observer {
    /// Checks that the server of a star could be elected.
    pub(super) fn check_star(&mut self, world: &World, view: &ClusterView) {
        match &self.configs[..] {
            [] => {}
            [voters] => self.star.voters.clone_from(voters),
            _ => self.star.voters.clear(),
        }

        let now = world.now_ms();
        let mut sample = Sample {
            at_ms: now,
            star: self.sound_star(world),
            written_to: self.watch.written_to(),
            committed_to: self.watch.committed_to(),
            ..Sample::default()
        };
        if let Some(Star { server, homes }) = &sample.star {
            let is_awake = |host: &Host| host.id() == *server && host.is_awake(now);
            sample.server_leads = view.leader() == Some(*server) && world.nodes().iter().any(is_awake);

            let is_ahead = |home: &u64| self.watch.has_newer_log(*home, *server);
            sample.homes_ahead = homes.iter().copied().filter(is_ahead).collect();
        }

        let notice_ms = NOTICE_MS * limits_percent(self.grace_ms) / 100;
        let violation = self.star.checker.look(sample, notice_ms);
        self.watch.complain(now, Checker::MajorityProgress, violation);
    }

    /// The star that the voters form, if all of them are honest and keep what they have synced.
    fn sound_star(&self, world: &World) -> Option<Star> {
        let net = world.net();
        let voters = &self.star.voters;
        let star = Star::of(voters, |from, to| net.admits(host::ip(from), host::ip(to)))?;

        let is_sound = |host: &Host| {
            let node = host.id();
            let is_suspect = self.excused.contains(&node) || self.dishonest.contains(&node);
            !is_suspect && !host.disk().faults().lies
        };
        let mut hosts = world.nodes().iter().filter(|host| voters.contains(&host.id()));
        hosts.all(is_sound).then_some(star)
    }
}
