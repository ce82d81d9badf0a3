//! Pagination, the same for every long list.
//!
//! `offset` is the number of items to skip and `limit` the maximum to return. While there are more, the
//! header `GridSeal-Next` has the `offset` of the next page.

use std::ops::Range;

use axum::http::HeaderName;

use super::error::ApiError;
use super::params::Params;
use super::parse::{page, whole};

/// The header that carries the next page's offset.
pub(crate) const NEXT: HeaderName = HeaderName::from_static("gridseal-next");

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Page {
    offset: usize,
    limit: usize,
}

impl Page {
    #[cfg(test)]
    pub(crate) const ALL: Page = Page {
        offset: 0,
        limit: usize::MAX,
    };

    /// The requested page; everything by default.
    pub(crate) fn from_params(params: &Params) -> Result<Page, ApiError> {
        Page::within(params, usize::MAX, usize::MAX)
    }

    /// The requested page: `default_limit` items by default, and at most `max_limit`.
    pub(crate) fn within(params: &Params, default_limit: usize, max_limit: usize) -> Result<Page, ApiError> {
        let offset = params.optional("offset", whole(0, i64::MAX))?.unwrap_or(0);
        Ok(Page {
            offset: usize::try_from(offset).unwrap_or(usize::MAX),
            limit: params
                .optional("limit", page(max_limit))?
                .unwrap_or(default_limit),
        })
    }

    /// The page's range within a list of `len` items.
    pub(crate) fn of(self, len: usize) -> Range<usize> {
        let begin = self.offset.min(len);
        begin..self.offset.saturating_add(self.limit).min(len)
    }

    /// The items of this page, and the next page's offset if there are more.
    pub(crate) fn take<T>(self, items: impl Iterator<Item = T>) -> (Vec<T>, Option<usize>) {
        let mut items = items.skip(self.offset);
        let page = items.by_ref().take(self.limit).collect();
        let has_more = items.next().is_some();
        (page, has_more.then_some(self.offset.saturating_add(self.limit)))
    }

    pub(crate) fn offset_and_limit(self) -> (usize, usize) {
        (self.offset, self.limit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_lie_within_the_list() {
        for (offset, limit, len, visible) in [
            (0, usize::MAX, 7, 0..7),
            (2, 3, 7, 2..5),
            (5, 3, 7, 5..7),
            (9, 3, 7, 7..7),
            (usize::MAX, usize::MAX, 7, 7..7),
            (0, 1, 0, 0..0),
        ] {
            assert_eq!(
                Page { offset, limit }.of(len),
                visible,
                "{offset} {limit} of {len}"
            );
        }
    }
}
