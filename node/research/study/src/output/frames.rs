//! Collects the result tables in memory, column by column, for data frames.

use std::collections::BTreeMap;

use super::{member_quarters, tables};
use crate::table::{Column, Columns};
use crate::{Assessment, Error};

/// A result table, with the name and columns of its files.
#[derive(Debug)]
pub struct Frame {
    /// Such as `members`.
    pub name: String,
    /// In the order of the files.
    pub columns: Vec<(&'static str, FrameColumn)>,
}

/// The values of a column.
#[derive(Debug)]
pub enum FrameColumn {
    /// Texts, and for each row the index of its text.
    Text(Vec<String>, Vec<i64>),
    /// Whole numbers, none of them missing.
    Whole(Vec<i64>),
    /// Numbers; NaN where one is missing.
    Real(Vec<f64>),
}

/// A column under construction.
#[derive(Default)]
struct Builder {
    texts: BTreeMap<String, i64>,
    column: Option<FrameColumn>,
}

impl Builder {
    fn append(&mut self, part: Column) {
        let column = self.column.get_or_insert_with(|| match part {
            Column::Text(_) | Column::Same(..) => FrameColumn::Text(Vec::new(), Vec::new()),
            Column::Whole(_) | Column::Known(_) => FrameColumn::Whole(Vec::new()),
            Column::Real(_) => FrameColumn::Real(Vec::new()),
        });
        if let (FrameColumn::Whole(known), Column::Known(values)) = (&*column, &part)
            && values.contains(&None)
        {
            *column = FrameColumn::Real(known.iter().map(|value| *value as f64).collect());
        }
        let mut code = |texts: &mut Vec<String>, text: String| {
            let next = self.texts.len().cast_signed() as i64;
            *self.texts.entry(text).or_insert_with_key(|text| {
                texts.push(text.clone());
                next
            })
        };
        match (column, part) {
            (FrameColumn::Text(texts, codes), Column::Text(values)) => {
                codes.extend(values.into_iter().map(|text| code(texts, text)));
            }
            (FrameColumn::Text(texts, codes), Column::Same(text, rows)) => {
                codes.extend(std::iter::repeat_n(code(texts, text), rows));
            }
            (FrameColumn::Whole(all), Column::Whole(values)) => all.extend(values),
            (FrameColumn::Whole(all), Column::Known(values)) => all.extend(values.into_iter().flatten()),
            (FrameColumn::Real(all), Column::Known(values)) => {
                all.extend(
                    values
                        .into_iter()
                        .map(|value| value.map_or(f64::NAN, |value| value as f64)),
                );
            }
            (FrameColumn::Real(all), Column::Real(values)) => {
                all.extend(values.into_iter().map(|value| value.unwrap_or(f64::NAN)));
            }
            _ => unreachable!("a column has the same type in every part"),
        }
    }
}

fn collect(name: &str, parts: &mut dyn Iterator<Item = Columns>) -> Frame {
    let mut builders: Vec<(&'static str, Builder)> = Vec::new();
    for part in parts {
        if builders.is_empty() {
            builders.extend(part.iter().map(|(name, _)| (*name, Builder::default())));
        }
        for ((_, builder), (_, column)) in builders.iter_mut().zip(part) {
            builder.append(column);
        }
    }
    let columns = builders
        .into_iter()
        .filter_map(|(name, builder)| Some((name, builder.column?)));
    Frame {
        name: name.to_owned(),
        columns: columns.collect(),
    }
}

impl Assessment<'_> {
    /// Returns the tables that [`Self::write`] writes, except for `member_quarters`.
    pub fn frames(&self) -> Result<Vec<Frame>, Error> {
        let mut frames = Vec::new();
        tables::emit(self, &mut |name, parts| {
            frames.push(collect(name, parts));
            Ok(())
        })?;
        Ok(frames)
    }

    /// Returns the number of rows in `member_quarters`, if the community asks for that table.
    pub fn member_quarters_rows(&self) -> Option<u64> {
        let variants = &self.study.variants;
        let values = &self.study.values;
        let community = &variants[0].0.community;
        let rows = (variants.len() * community.member.len()) as u64 * (values.end - values.first);
        community.results.member_quarters.then_some(rows)
    }

    /// Returns the table `member_quarters`, which takes up to 152 bytes a row.
    pub fn member_quarters_frame(&self) -> Result<Option<Frame>, Error> {
        let mut frame = None;
        member_quarters::emit(self.study, &mut |name, parts| {
            frame = Some(collect(name, parts));
            Ok(())
        })?;
        Ok(frame)
    }
}
