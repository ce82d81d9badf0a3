//! The `[[line]]` blocks, and the tree that they form.

use std::collections::BTreeMap;

use formatting::abridged_list;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use toml::Value;

use super::battery::{matching, watts};
use super::{Community, Delivery};
use crate::CommunityError;
use crate::input::limits;

/// The most lines that an error lists.
const NAMED: usize = 8;

/// A `[[line]]` block.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LineBlock {
    name: String,
    parent: Option<String>,
    #[serde(default)]
    members: Vec<String>,
    /// In watts.
    #[serde(default, deserialize_with = "limit")]
    import: Option<i64>,
    #[serde(default, deserialize_with = "limit")]
    export: Option<i64>,
    #[serde(default)]
    batteries_first: bool,
}

impl LineBlock {
    /// Returns the most watt-hours that the line can import and export in a quarter-hour.
    fn limits(&self) -> [i64; 2] {
        [self.import, self.export].map(|limit| limit.map_or(Line::UNLIMITED, |watts| watts / 4))
    }
}

/// A variant can't delete a key, so `false` stands for no limit.
fn limit<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<i64>, D::Error> {
    match Value::deserialize(deserializer)? {
        Value::Boolean(false) => Ok(None),
        value => watts(value)
            .map(Some)
            .map_err(|error| D::Error::custom(format!("{}, or false for no limit", error.message()))),
    }
}

/// A line in a [`Tree`].
#[derive(Clone, Debug)]
pub(crate) struct Line {
    pub(crate) name: String,
    /// The index of the line above. That of the root means nothing.
    pub(crate) parent: usize,
    /// The lines below this one follow it, up to this index.
    pub(crate) end: usize,
    /// The most watt-hours in a quarter-hour towards the members, and away from them.
    pub(crate) import: i64,
    pub(crate) export: i64,
    /// The members on this line itself, in ascending order.
    pub(crate) members: Vec<usize>,
}

impl Line {
    pub(crate) const UNLIMITED: i64 = i64::MAX;
}

/// A community's lines in depth-first order, so the root comes first. Each member is on exactly one.
#[derive(Clone, Debug)]
pub(crate) struct Tree {
    pub(crate) lines: Vec<Line>,
    pub(crate) batteries_first: bool,
}

impl Community {
    /// Whether the community has `[[line]]` blocks.
    pub fn has_lines(&self) -> bool {
        !self.lines.is_empty()
    }

    /// Returns the most watt-hours that the root can import and export in a quarter-hour, if there are lines.
    pub(crate) fn root_limits(&self) -> Option<[i64; 2]> {
        self.lines
            .iter()
            .find(|line| line.parent.is_none())
            .map(LineBlock::limits)
    }

    /// Returns an error about a key of a line. In a variant, it is located by `word`.
    fn line_error(&self, block: usize, key: &str, word: &str, reason: &str) -> CommunityError {
        let message = format!("[[line]] {:?}: {reason}", self.lines[block].name);
        CommunityError::about(word, message).at(format!("line.{block}.{key}"))
    }

    /// Returns the index of each block's parent.
    fn parents(&self) -> Result<Vec<Option<usize>>, CommunityError> {
        let blocks = &self.lines;
        let mut by_name = BTreeMap::new();
        for (index, block) in blocks.iter().enumerate() {
            if by_name.insert(block.name.as_str(), index).is_some() {
                return Err(self.line_error(index, "name", &block.name, "names must be unique"));
            }
        }
        let mut parents = Vec::new();
        for (index, block) in blocks.iter().enumerate() {
            let find = |name: &str| {
                by_name.get(name).copied().ok_or_else(|| {
                    let others = by_name.keys().copied().filter(|other| *other != block.name);
                    let reason = match abridged_list(&Vec::from_iter(others), NAMED) {
                        others if others.is_empty() => format!("unknown parent {name:?}; the root has none"),
                        others => format!("unknown parent {name:?}; expected one of {others}"),
                    };
                    self.line_error(index, "parent", name, &reason)
                })
            };
            parents.push(block.parent.as_deref().map(find).transpose()?);
        }
        Ok(parents)
    }

    /// Returns the blocks' indexes in depth-first order, and fails unless they form one tree.
    fn depth_first(&self, parents: &[Option<usize>]) -> Result<Vec<usize>, CommunityError> {
        let name = |block: usize| self.lines[block].name.as_str();
        let mut children = vec![Vec::new(); parents.len()];
        let mut stack = Vec::new();
        for (block, parent) in parents.iter().enumerate() {
            match (parent, stack.first()) {
                (Some(parent), _) => children[*parent].push(block),
                (None, None) => stack.push(block),
                (None, Some(&root)) => {
                    let reason = format!(
                        "neither this line nor {:?} has a `parent`, but only one can be the root; give the other a `parent`, \
                         or check the `name` if a variant is meant to change a line",
                        name(root)
                    );
                    return Err(self.line_error(block, "name", name(block), &reason));
                }
            }
        }
        let mut order = Vec::new();
        let mut is_reached = vec![false; parents.len()];
        while let Some(block) = stack.pop() {
            order.push(block);
            is_reached[block] = true;
            stack.extend(children[block].iter().rev());
        }
        let Some(lost) = is_reached.iter().position(|is_reached| !is_reached) else {
            return Ok(order);
        };
        // A line that doesn't lead to the root leads into a cycle.
        let above = |from: usize| std::iter::successors(parents[from], |block| parents[*block]);
        let start = above(lost).nth(parents.len()).unwrap_or(lost);
        let others = above(start).take_while(|block| *block != start);
        let cycle = Vec::from_iter(std::iter::once(start).chain(others).map(name));
        let reason = format!(
            "the parents form a cycle ({}); every line must lead to the root, which has no `parent`",
            abridged_list(&cycle, NAMED)
        );
        Err(self.line_error(start, "parent", "parent", &reason))
    }

    /// Returns, by member, the block that names it.
    fn blocks_of_members(&self) -> Result<Vec<Option<usize>>, CommunityError> {
        let mut blocks = vec![None; self.member.len()];
        for (index, block) in self.lines.iter().enumerate() {
            for (place, pattern) in block.members.iter().enumerate() {
                let error =
                    |reason: String| self.line_error(index, &format!("members.{place}"), pattern, &reason);
                let members = matching(self.member.iter().map(|member| &member.name), pattern);
                if members.is_empty() {
                    return Err(error(format!(
                        "no member matches {pattern:?}; write a member's name, in which * stands for any text"
                    )));
                }
                for member in members {
                    if let Some(other) = blocks[member].replace(index).filter(|other| *other != index) {
                        return Err(error(format!(
                            "{:?} is already on {:?}; name a member only on the line that it is directly connected to",
                            self.member[member].name, self.lines[other].name
                        )));
                    }
                }
            }
        }
        Ok(blocks)
    }

    /// Returns the tree of the lines, if there are any.
    pub(crate) fn tree(&self) -> Result<Option<Tree>, CommunityError> {
        let blocks = &self.lines;
        if blocks.is_empty() {
            return Ok(None);
        }
        if blocks.len() > limits::LINES {
            let reason = format!("a study has at most {} lines", limits::LINES);
            return Err(self.line_error(limits::LINES, "name", "line", &reason));
        }
        let parents = self.parents()?;
        let order = self.depth_first(&parents)?;
        let mut places = vec![0; blocks.len()];
        let mut lines = Vec::new();
        for (place, &index) in order.iter().enumerate() {
            let block = &blocks[index];
            if block.batteries_first && place > 0 {
                let reason = format!(
                    "only the root, {:?}, can have `batteries_first`",
                    blocks[order[0]].name
                );
                return Err(self.line_error(index, "batteries_first", "batteries_first", &reason));
            }
            let [import, export] = block.limits();
            places[index] = place;
            lines.push(Line {
                name: block.name.clone(),
                parent: parents[index].map_or(0, |parent| places[parent]),
                end: place + 1,
                import,
                export,
                members: Vec::new(),
            });
        }
        for place in (1..lines.len()).rev() {
            let parent = lines[place].parent;
            let end = lines[place].end;
            lines[parent].end = lines[parent].end.max(end);
        }
        for (member, block) in self.blocks_of_members()?.into_iter().enumerate() {
            lines[block.map_or(0, |block| places[block])].members.push(member);
        }
        Ok(Some(Tree {
            lines,
            batteries_first: blocks[order[0]].batteries_first,
        }))
    }

    /// Checks the lines, and refuses the terms that have no meaning with them.
    pub(super) fn check_lines(&self) -> Result<(), CommunityError> {
        let Some(tree) = self.tree()? else {
            return Ok(());
        };
        if self.fairness.is_some() {
            let message = "Shapley values can't account for lines, because it is undefined what they would cut of a coalition alone; \
                           remove [fairness] or the [[line]] blocks";
            return Err(CommunityError::about("fairness", message).at("fairness"));
        }
        let root = &tree.lines[0];
        let firm = self.ppa.iter().position(|ppa| ppa.delivery == Delivery::Firm);
        if let Some(index) = firm.filter(|_| root.import == 0) {
            let message = format!(
                "the firm agreement of {} with {} needs a supplier to deliver what the seller lacks, but the line {:?} can't import; \
                 write delivery = \"matched\", or raise `import`",
                self.ppa[index].seller, self.ppa[index].buyer, root.name
            );
            return Err(CommunityError::about("firm", message).at(format!("ppa.{index}.delivery")));
        }
        Ok(())
    }
}
