//! A bitmap of the assets that have a journal in an archived epoch.

use crate::base::canonical::{Decoder, Encoder};
use crate::model::asset::Handle;
use crate::state::snapshot::{SnapshotError, inconsistent};
use std::sync::Arc;

/// A bitmap with one bit per asset. Identical pages are shared between epochs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AssetBitmap {
    pages: Vec<Option<Arc<Page>>>,
}

const WORDS: usize = 64;
type Page = [u64; WORDS];

impl AssetBitmap {
    fn place(handle: Handle) -> (usize, usize, u64) {
        let handle = handle as usize;
        (handle / (WORDS * 64), handle / 64 % WORDS, 1 << (handle % 64))
    }

    pub(crate) fn of(handles: impl IntoIterator<Item = Handle>) -> AssetBitmap {
        let mut pages: Vec<Option<Page>> = Vec::new();
        for handle in handles {
            let (page, word, bit) = AssetBitmap::place(handle);
            if pages.len() <= page {
                pages.resize(page + 1, None);
            }
            pages[page].get_or_insert([0; WORDS])[word] |= bit;
        }
        let pages = pages.iter().map(|page| page.map(Arc::new)).collect();
        AssetBitmap { pages }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.pages.is_empty()
    }

    pub(crate) fn contains(&self, handle: Handle) -> bool {
        let (page, word, bit) = AssetBitmap::place(handle);
        matches!(self.pages.get(page), Some(Some(page)) if page[word] & bit != 0)
    }

    /// The assets, ascending.
    pub(crate) fn iter(&self) -> impl Iterator<Item = Handle> {
        let words = self
            .pages
            .iter()
            .flat_map(|page| page.as_deref().unwrap_or(&[0; WORDS]));
        let used = (0..).step_by(64).zip(words).filter(|(_, word)| **word != 0);
        used.flat_map(|(first, word): (Handle, &u64)| {
            let bits = (0..64).filter(move |bit| word >> bit & 1 == 1);
            bits.map(move |bit| first + bit)
        })
    }

    /// Shares the pages that are identical in `other`.
    pub(crate) fn share(&mut self, other: &AssetBitmap) {
        for (page, theirs) in self.pages.iter_mut().zip(&other.pages) {
            if page == theirs {
                page.clone_from(theirs);
            }
        }
    }

    pub(crate) fn encode(&self, before: Option<&AssetBitmap>, out: &mut Encoder) {
        out.count(self.pages.len());
        for (place, page) in self.pages.iter().enumerate() {
            match page {
                None => out.byte(0),
                page if before.and_then(|before| before.pages.get(place)) == Some(page) => out.byte(1),
                Some(page) => {
                    out.byte(2);
                    page.iter().for_each(|word| out.raw(&word.to_be_bytes()));
                }
            }
        }
    }

    pub(crate) fn decode(
        before: Option<&AssetBitmap>,
        from: &mut Decoder<'_>,
    ) -> Result<AssetBitmap, SnapshotError> {
        let mut pages = Vec::new();
        for place in 0..from.count()? {
            pages.push(match from.byte()? {
                0 => None,
                1 => match before.and_then(|before| before.pages.get(place)) {
                    Some(page) => page.clone(),
                    None => return Err(inconsistent("pages of an archived epoch")),
                },
                2 => {
                    let mut page = [0; WORDS];
                    for word in &mut page {
                        *word = u64::from_be_bytes(from.array()?);
                    }
                    Some(Arc::new(page))
                }
                _ => return Err(inconsistent("pages of an archived epoch")),
            });
        }
        Ok(AssetBitmap { pages })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bitmap_pages_equal_to_those_of_the_previous_epoch_are_shared() {
        let first = AssetBitmap::of([1, 5_000, 9_000]);
        let second = AssetBitmap::of([1, 5_000, 9_000, 5_001]);
        assert!(second.iter().eq([1, 5_000, 5_001, 9_000]));
        let mut out = Encoder::new();
        first.encode(None, &mut out);
        second.encode(Some(&first), &mut out);
        let bytes = out.into_bytes();
        let mut from = Decoder::new(&bytes);
        let back = AssetBitmap::decode(None, &mut from).expect("our own bytes");
        assert_eq!(back, first);
        assert_eq!(
            AssetBitmap::decode(Some(&back), &mut from).expect("our own bytes"),
            second
        );
    }
}
