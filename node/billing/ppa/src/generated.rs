//! Recognises generated contracts by their ids, as the web page's `generated.js` does.

use std::fmt;

use formatting::shell_word as quoted;
use proofs::bill::is_of_community;
use protocol::response::books::ppa::Ppa;

/// A generated contract without a limit has at least this many watt-hours.
pub const UNLIMITED: i64 = 1 << 32;

/// What has generated a contract.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Origin<'a> {
    /// The community of this name.
    Community(&'a str),
    /// The certification of the study of this name.
    Study(&'a str),
    /// The demonstration of `gridseal up`.
    Demonstration,
}

impl<'a> Origin<'a> {
    /// `None` for a user's own PPA.
    pub fn of(ppa: &'a Ppa) -> Option<Self> {
        if ppa.id().starts_with("ppa-") && sides_start_with(ppa, "LV3.101_House_") {
            return Some(Origin::Demonstration);
        }
        community(ppa)
            .map(Origin::Community)
            .or_else(|| study(ppa).map(Origin::Study))
    }
}

impl fmt::Display for Origin<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Origin::Community(name) => write!(f, "The community {}", quoted(name)),
            Origin::Study(name) => write!(f, "The study {}", quoted(name)),
            Origin::Demonstration => f.write_str("The demonstration"),
        }
    }
}

fn sides_start_with(ppa: &Ppa, prefix: &str) -> bool {
    ppa.roles().iter().all(|side| side.starts_with(prefix))
}

/// A community numbers its contracts, as in `street/7/roof`.
fn community(ppa: &Ppa) -> Option<&str> {
    let mut parts = ppa.id().split('/');
    let name = parts.next()?;
    let is_numbered = parts.next()?.parse::<u32>().is_ok();
    let is_within =
        sides_start_with(ppa, &format!("{name}/")) && ppa.roles().into_iter().all(is_of_community);
    (is_numbered && is_within).then_some(name)
}

/// A study's ids begin with its name and a hash of the variant, as in `Street 0123abcd / agreement 1`.
fn study(ppa: &Ppa) -> Option<&str> {
    ppa.id().match_indices(" / ").find_map(|(end, _)| {
        let group = &ppa.id()[..end];
        let (name, hash) = group.rsplit_once(' ')?;
        let is_hash = hash.len() == 8 && hash.bytes().all(|byte| byte.is_ascii_hexdigit());
        (is_hash && sides_start_with(ppa, group)).then_some(name)
    })
}
