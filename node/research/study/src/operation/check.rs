//! What a community file must have, and must not have, to be operated.

use formatting::abridged_list;
use jiff::tz::TimeZone;

use crate::CommunityError;
use crate::input::community::operation::OperationBlock;
use crate::input::community::period::Period;
use crate::input::community::{Community, SharingPrice};
use crate::input::price_rule::PriceRule;
use crate::input::quantity::{Factor, SUSPECT_PRICE_RATIO, WHOLE};
use crate::input::timeline;

/// The years for which the terms have the time zone's offsets.
const YEARS: std::ops::RangeInclusive<i16> = 2000..=2099;
/// The most members that a warning lists.
const NAMED: usize = 5;

/// The lengths of IBANs by country. Those of other countries may have any.
const IBAN_LENGTHS: [(usize, &str); 18] = [
    (15, "NO"),
    (16, "BE"),
    (18, "DK FI FK FO GL NL SD"),
    (19, "MK SI"),
    (20, "AT BA EE KZ LT LU MN XK"),
    (21, "CH HR LI LV"),
    (22, "BG BH CR DE GB GE IE ME RS VA"),
    (23, "AE GI IL IQ OM SO TL"),
    (24, "AD CZ ES MD PK RO SA SE SK TN VG"),
    (25, "LY PT ST"),
    (26, "IS TR"),
    (27, "BI DJ FR GR IT MC MR SM"),
    (28, "AL AZ BY CY DO GT HN HU LB NI PL SV"),
    (29, "BR EG PS QA UA"),
    (30, "JO KW MU YE"),
    (31, "MT SC"),
    (32, "LC"),
    (33, "RU"),
];

fn only_in_studies(word: &str, key: &str, remedy: &str) -> Result<(), CommunityError> {
    Err(CommunityError::about(word, format!("only a study can have `{word}`: {remedy}")).at(key))
}

pub(super) fn no_sweep(text: &str) -> Result<(), CommunityError> {
    if text
        .parse::<toml::Table>()
        .is_ok_and(|file| file.contains_key("sweep"))
    {
        only_in_studies(
            "sweep",
            "sweep",
            "write the values that you chose into the terms, and remove it",
        )
    } else {
        Ok(())
    }
}

/// Refuses terms that invent quantities, or that the ledger can't compute.
pub(super) fn no_hypotheticals(community: &Community) -> Result<(), CommunityError> {
    for (is_used, key, reason) in [
        (
            !community.batteries.is_empty(),
            "battery",
            "a real battery is already in the meter values",
        ),
        (
            community.has_lines(),
            "line",
            "measured values already include every cut",
        ),
        (
            community.market.is_some(),
            "market",
            "a community's invoices can't include a market's trades",
        ),
        (
            community.trades.is_some(),
            "trades",
            "a cluster trades by [[ppa]] and [sharing]",
        ),
        (
            community.random_ppa.is_some(),
            "random_ppa",
            "each real agreement is a [[ppa]]",
        ),
    ] {
        if is_used {
            return only_in_studies(
                key,
                key,
                &format!("{reason}. Remove it, or operate a variant with {key} = false"),
            );
        }
    }
    for (index, terms) in community.member_terms().enumerate() {
        let (word, remedy) = if terms.scale_production != Factor::default() {
            (
                "scale_production",
                "invoices are for metered energy. Remove it, or move it into a variant",
            )
        } else if terms.participation.is_some_and(|part| i64::from(part.0) < WHOLE) {
            (
                "participation",
                "the ledger shares all of a member's demand and surplus. Remove it, or use key = \"fixed\" instead",
            )
        } else {
            continue;
        };
        return only_in_studies(word, &format!("member.{index}.{word}"), remedy);
    }
    if let Some(index) = community.ppa.iter().position(|ppa| ppa.share.is_some()) {
        let remedy =
            "the ledger can't compute a share of production. Limit the agreement with `at_most` instead";
        return only_in_studies("share", &format!("ppa.{index}.share"), remedy);
    }
    let pooled = PriceRule::BillSharingPeriod;
    if community
        .sharing
        .as_ref()
        .is_some_and(|sharing| sharing.price == SharingPrice::Rule(pooled))
    {
        let remedy = "its price is known only when the study ends. Choose a price or another rule, such as \"mid-market\"";
        return only_in_studies(pooled.name(), "sharing.price", remedy);
    }
    if community.has_trades() {
        Ok(())
    } else {
        Err(CommunityError::new(
            "the members don't trade, so there is nothing to operate; add [sharing] or a [[ppa]], or choose a variant that has one",
        ))
    }
}

/// Returns `[operation]` and its days.
pub(super) fn period(community: &Community) -> Result<(&OperationBlock, Period), CommunityError> {
    let block = community.operation.as_ref().ok_or_else(|| {
        CommunityError::new("the first day to bill is missing; add an [operation] table with a line such as from = \"2026-01-01\"")
    })?;
    if !YEARS.contains(&block.from.0.year()) {
        let message = format!("`from` must be in the years {} to {}", YEARS.start(), YEARS.end());
        return Err(CommunityError::new(message).at("operation.from"));
    }
    let period = Period::new(Some(block.from), block.until);
    period
        .check()
        .map_err(|reason| CommunityError::new(reason).at("operation.until"))?;
    Ok((block, period))
}

pub(super) fn time_zone(community: &Community) -> Result<(String, TimeZone), CommunityError> {
    let name = community.time_zone.as_deref().ok_or_else(|| {
        let message = "months are billed in local time; add a line such as time_zone = \"Europe/Berlin\" after the community's name";
        CommunityError::new(message).at("name")
    })?;

    // The nodes look the stored name up in the IANA's database.
    let zone = timeline::zone(name)?;
    if zone.iana_name().is_none() {
        let message = "a cluster can't bill by this offset; expected a zone such as \"Asia/Kolkata\", or whole hours such as \"UTC+1\"";
        return Err(CommunityError::new(message).at("time_zone"));
    }
    Ok((formatting::zone::iana_name(name), zone))
}

/// Checks the form, the length and the check digits (ISO 13616) of the IBAN under `key`.
pub(super) fn iban(text: Option<&str>, key: &str) -> Result<Option<String>, CommunityError> {
    let Some(text) = text else { return Ok(None) };
    let compact = text.replace(char::is_whitespace, "").to_ascii_uppercase();
    let country = compact.get(..2).unwrap_or_default();
    let found = compact.chars().count();
    let known = IBAN_LENGTHS
        .iter()
        .find(|(_, countries)| countries.split(' ').any(|one| one == country));
    if let Some((length, _)) = known.filter(|(length, _)| *length != found) {
        let message = format!(
            "{text:?} is not a valid IBAN: it has {found} characters, but one of {country} has {length}"
        );
        return Err(CommunityError::about(text, message).at(key));
    }
    let digits: Option<Vec<u32>> = compact.chars().map(|c| c.to_digit(36)).collect();
    let is_valid = digits.is_some_and(|digits| {
        let append = |rest: u32, digit: &u32| (rest * if *digit < 10 { 10 } else { 100 } + digit) % 97;
        (15..=34).contains(&digits.len())
            && matches!(digits[..4], [10..=35, 10..=35, 0..=9, 0..=9])
            && digits[4..].iter().chain(&digits[..4]).fold(0, append) == 1
    });
    if is_valid {
        Ok(Some(text.to_owned()))
    } else {
        Err(CommunityError::about(
            text,
            format!("{text:?} is not a valid IBAN; check it for typing errors"),
        )
        .at(key))
    }
}

/// Describes what is valid, but may not be meant.
pub(super) fn warnings(community: &Community, terms: &community::Terms) -> Vec<String> {
    let mut named = Vec::new();
    let mut absent = Vec::new();
    let mut unmetered = Vec::new();
    for (member, billed) in community.member.iter().zip(&terms.members) {
        // A name that is the meter's id is no person's.
        if member.contact.id.is_none() && billed.meters.iter().all(|meter| meter.id != billed.id) {
            named.push(member.name.as_str());
        }
        let spans = || billed.meters.iter().map(|meter| &meter.span);
        let is_gap = |epoch: &u64| billed.span.contains(epoch) && !spans().any(|span| span.contains(epoch));
        if billed.span.is_empty() {
            absent.push(member.name.as_str());
        } else if let Some(epoch) = spans()
            .map(|span| span.end)
            .chain([billed.span.start])
            .filter(is_gap)
            .min()
            && !member.contact.is_unmetered
        {
            unmetered.push(format!("{} on {}", member.name, terms.calendar.date(epoch)));
        }
    }
    let lists = [
        (
            named,
            "members without an `id` enter the ledger under their names, which it can't erase",
        ),
        (
            absent,
            "members whose dates are outside [operation] get no invoice",
        ),
        (
            unmetered.iter().map(String::as_str).collect(),
            "no energy is billed while a member has no meter",
        ),
        (
            suspect_prices(terms),
            "check the unit of prices far above the supplier's",
        ),
    ];
    let lists = lists.iter().filter(|(names, _)| !names.is_empty());
    lists
        .map(|(names, what)| format!("{what}: {}", abridged_list(names, NAMED)))
        .collect()
}

/// Names the agreements and the sharing whose fixed price is far above all of the supplier's, if those are
/// fixed too.
pub(super) fn suspect_prices(terms: &community::Terms) -> Vec<&str> {
    let mut highest = 0_i64;
    for (_, rate) in terms.tariffs.iter().flat_map(|tariff| &tariff.buy.entries) {
        let community::Rate::Fixed(price) = rate else {
            return Vec::new();
        };
        highest = highest.max(*price);
    }
    let is_suspect = |rate: &community::Rate| matches!(rate, community::Rate::Fixed(price) if price / SUSPECT_PRICE_RATIO > highest);
    let agreed = terms.agreements.iter().map(|one| (one.id.as_str(), &one.price));
    agreed
        .chain(terms.sharing.iter().map(|sharing| ("[sharing]", &sharing.price)))
        .filter(|(_, price)| highest > 0 && price.entries.iter().any(|(_, rate)| is_suspect(rate)))
        .map(|(name, _)| name)
        .collect()
}
