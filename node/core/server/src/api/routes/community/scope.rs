//! Who may read what of a community: everything with a role on its whole prefix, and a member's part with a
//! role on that member.

use std::ops::Range;

use community::layout::Ids;
use community::{Month, Terms};
use ledger::{AssetId, Ledger, Refusal, Role};
use protocol::request::community::{COMMUNITY, MEMBER};

use crate::api::guard;
use crate::api::http::parse::{self, ParseError};
use crate::api::http::{ApiError, ApiRequest, Json};
use crate::api::reader::{Part, Reader};

/// A community, as one reader sees it.
pub(super) struct Viewer {
    pub(super) ids: Ids,
    reader: Reader,
    pub(super) reads_all: bool,
}

impl Viewer {
    pub(super) fn new(ledger: &Ledger, reader: Reader, ids: Ids) -> Viewer {
        let roles = [Role::Operator, Role::Reader, Role::Auditor];
        let reads_all = reader.passes(ledger, |key| {
            roles
                .iter()
                .any(|role| ledger.access().holds_on(key, *role, &ids.scope()))
        });
        Viewer {
            ids,
            reader,
            reads_all,
        }
    }

    /// The viewer for the parameter `community`.
    pub(super) fn of(request: &ApiRequest) -> Result<Viewer, ApiError> {
        let ids = request.params.required("community", |json: &Json| {
            Ids::of(&parse::asset(json)?).ok_or_else(|| ParseError::Expected(COMMUNITY.about.to_owned()))
        })?;
        Ok(Viewer::new(&request.ledger(), request.reader, ids))
    }

    /// Whether the reader may read the member with this id within the community.
    pub(super) fn reads(&self, ledger: &Ledger, member: &str) -> bool {
        self.reads_all
            || self
                .ids
                .member(member)
                .is_ok_and(|asset| self.reader.reads(ledger, Part::Whole, &asset))
    }

    pub(super) fn require_all(&self) -> Result<(), ApiError> {
        if self.reads_all {
            return Ok(());
        }
        let role = Role::Reader;
        let scope = self.ids.scope();
        Err(Refusal::MissingRole { role, scope }.into())
    }

    /// The id within the community of the member that a request names, if the reader may read it.
    pub(super) fn require_member(&self, request: &ApiRequest, named: &AssetId) -> Result<String, ApiError> {
        let id = self.ids.member_id(named).unwrap_or(named.as_str());
        let asset = self
            .ids
            .member(id)
            .map_err(|_| request.params.invalid("member", MEMBER.about))?;
        guard::require(&request.ledger(), self.reader, Part::Whole, &asset)?;
        Ok(id.to_owned())
    }
}

/// Whether a member still has every meter in every epoch for which it was billed in a month. After a
/// backdated move it hasn't, and its invoice shows somebody else's consumption.
pub(super) fn still_has_its_meters(billed: &Terms, current: &Terms, member: &str, month: Month) -> bool {
    let meters = |terms: &Terms| -> Vec<(String, Range<u64>)> {
        let members = terms.members.iter().filter(|found| found.id == member);
        let meters = members.flat_map(|found| {
            found
                .meters
                .iter()
                .map(|meter| (meter.id.clone(), overlap(&meter.span, &found.span)))
        });
        meters.collect()
    };

    let kept = meters(current);
    let period = billed.epochs(month);
    meters(billed).iter().all(|(meter, span)| {
        overlap(span, &period).all(|epoch| kept.iter().any(|(id, span)| id == meter && span.contains(&epoch)))
    })
}

pub(super) fn overlap(one: &Range<u64>, other: &Range<u64>) -> Range<u64> {
    one.start.max(other.start)..one.end.min(other.end)
}
