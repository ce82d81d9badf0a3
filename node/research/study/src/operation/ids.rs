//! The ids of a community, its members, meters and agreements. They stay the same when others join or leave.

use std::collections::{BTreeMap, BTreeSet};

use unicode_normalization::UnicodeNormalization as _;

use crate::CommunityError;
use crate::input::community::Community;
use crate::input::community::assignment::meters_of;
use crate::input::community::operation::OperationBlock;

/// These lengths leave room for the prefixes within the ledger's 128 characters.
const LONGEST_ID: usize = 40;
const LONGEST_METER_ID: usize = 80;

/// The lists have the order of the community's.
pub(super) struct Ids {
    pub(super) community: String,
    pub(super) members: Vec<String>,
    pub(super) agreements: Vec<String>,
}

/// Returns an id in the ledger's form.
pub(super) fn normalized(id: &str) -> String {
    id.trim().nfc().collect()
}

fn is_valid(id: &str, longest: usize) -> bool {
    (1..=longest).contains(&id.chars().count()) && !id.contains(char::is_control)
}

/// Checks an id, and adds it to those that are `taken`. `whose` says where the file sets it.
fn claim(text: &str, taken: &mut BTreeSet<String>, whose: &str) -> Result<String, CommunityError> {
    let id = normalized(text);
    let message = if !is_valid(&id, LONGEST_ID) || id.contains('/') {
        format!(
            "{text:?} can't be an id in the ledger; set {whose} to 1 to {LONGEST_ID} characters, without \"/\" and control characters"
        )
    } else if !taken.insert(id.clone()) {
        format!("the id {id:?} is used twice; change {whose}")
    } else {
        return Ok(id);
    };
    Err(CommunityError::new(message))
}

impl Ids {
    pub(super) fn of(community: &Community, block: &OperationBlock) -> Result<Self, CommunityError> {
        check_meters(community)?;
        let own = claim(
            block.id.as_ref().unwrap_or(&community.name),
            &mut BTreeSet::new(),
            "`id` in [operation]",
        );
        let mut members = Vec::new();
        let mut taken = BTreeSet::new();
        for (index, member) in community.member.iter().enumerate() {
            let id = claim(
                member.contact.id.as_ref().unwrap_or(&member.name),
                &mut taken,
                "this member's `id`",
            );
            members.push(id.map_err(|error| error.at(format!("member.{index}.id")))?);
        }
        Ok(Self {
            community: own.map_err(|error| error.at("operation.id"))?,
            agreements: agreements(community, &members)?,
            members,
        })
    }
}

fn agreements(community: &Community, members: &[String]) -> Result<Vec<String>, CommunityError> {
    let mut ids = Vec::new();
    let mut taken = BTreeSet::new();
    for (index, ppa) in community.ppa.iter().enumerate() {
        if let Some(name) = &ppa.name {
            let id = claim(name, &mut taken, "this agreement's `name`");
            ids.push(id.map_err(|error| error.at(format!("ppa.{index}.name")))?);
            continue;
        }
        let [seller, buyer] =
            [&ppa.seller, &ppa.buyer].map(|name| &members[community.member_index(name).expect("checked")]);
        let mut id = format!("{seller} to {buyer}");
        let mut number = 1;
        while !taken.insert(id.clone()) {
            number += 1;
            id = format!("{seller} to {buyer} {number}");
        }
        ids.push(id);
    }
    Ok(ids)
}

fn check_meters(community: &Community) -> Result<(), CommunityError> {
    let mut spellings = BTreeMap::new();
    for (index, member) in community.member.iter().enumerate() {
        for (place, text) in meters_of(member).enumerate() {
            let id = normalized(text);
            let first = *spellings.entry(id.clone()).or_insert(text);
            let message = if !is_valid(&id, LONGEST_METER_ID) {
                format!(
                    "{text:?} can't be a meter id; expected 1 to {LONGEST_METER_ID} characters, without control characters"
                )
            } else if first != text {
                format!(
                    "{first:?} and {text:?} are the same meter in the ledger; spell both as the meter files do"
                )
            } else {
                continue;
            };
            return Err(CommunityError::new(message).at(format!("member.{index}.meters.{place}")));
        }
    }
    Ok(())
}

/// Whether a member's name is a code such as `House_01` or `AT0042`. A digit isn't enough: `Huber2` names a
/// person.
pub(super) fn is_code(name: &str) -> bool {
    const NOUNS: &[&str] = &[
        "apartment",
        "building",
        "consumer",
        "flat",
        "haus",
        "home",
        "house",
        "household",
        "member",
        "meter",
        "producer",
        "prosumer",
        "roof",
        "shop",
        "top",
        "unit",
        "wohnung",
    ];
    let is_neutral = |word: &str| {
        word.len() <= 1
            || (word.len() <= 3 && word.bytes().all(|byte| byte.is_ascii_uppercase()))
            || NOUNS.iter().any(|noun| noun.eq_ignore_ascii_case(word))
    };
    name.contains(|c: char| c.is_ascii_digit())
        && !name.contains(char::is_whitespace)
        && name.split(|c: char| !c.is_alphabetic()).all(is_neutral)
}
