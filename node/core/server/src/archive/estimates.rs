//! Finds out which assets' positions rest on estimated meter values. A bill's proof can't show that of its
//! contract partners.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use ledger::model::estimate::Estimates;
use ledger::state::archive::Row;
use ledger::{AssetId, Epoch, Label, Ledger, Statement};
use raft::AttachmentError;

use super::content::Content;
use super::pass::{EpochData, Wanted};
use super::{Archive, format};

/// Assets, each with the epochs that are asked about, or that are found.
pub(crate) type AssetEpochs = BTreeMap<AssetId, BTreeSet<Epoch>>;

impl Archive {
    /// Those of the assets' epochs in which they rest on estimates.
    pub(crate) async fn estimated(&self, asked: &AssetEpochs) -> Result<AssetEpochs, AttachmentError> {
        let epochs: BTreeSet<Epoch> = asked.values().flatten().copied().collect();
        let mut found = AssetEpochs::new();
        self.pass(Vec::from_iter(epochs), Wanted::Statements, &mut |epoch, data| {
            match data {
                EpochData::Resident(ledger) => {
                    add(asked, epoch, &|asset| resident(ledger, asset, epoch), &mut found)
                }
                EpochData::Archived(tables) => {
                    self.add_archived(asked, epoch, &tables.statements, &mut found)?
                }
            }
            Ok(())
        })
        .await?;
        Ok(found)
    }

    fn add_archived(
        &self,
        asked: &AssetEpochs,
        epoch: Epoch,
        contents: &[Content],
        found: &mut AssetEpochs,
    ) -> io::Result<()> {
        let mut rows = Vec::<(Row, Option<Label>)>::new();
        for statements in contents {
            rows.extend(format::rows(&statements.open("statements", epoch)?)?);
        }
        let mut places = BTreeMap::<u32, Vec<usize>>::new();
        for (place, (row, _)) in rows.iter().enumerate() {
            places.entry(row.from).or_default().push(place);
            places.entry(row.to).or_default().push(place);
        }
        let ledger = self.view.read();
        let journal = |asset: &AssetId| -> Vec<Statement> {
            let own = ledger.asset_number(asset).and_then(|number| places.get(&number));
            let own = own.into_iter().flatten().map(|place| rows[*place].clone());
            own.filter_map(|(row, label)| ledger.statement_of_row(epoch, row, label))
                .collect()
        };
        add(asked, epoch, &journal, found);
        Ok(())
    }
}

/// Like [`Archive::estimated`], from a ledger without an archive.
pub(crate) fn of_resident(ledger: &Ledger, asked: &AssetEpochs) -> AssetEpochs {
    let mut found = AssetEpochs::new();
    for epoch in asked.values().flatten().copied().collect::<BTreeSet<_>>() {
        add(asked, epoch, &|asset| resident(ledger, asset, epoch), &mut found);
    }
    found
}

fn resident(ledger: &Ledger, asset: &AssetId, epoch: Epoch) -> Vec<Statement> {
    ledger.journal(asset, epoch).unwrap_or_default().statements
}

type Journals<'a> = &'a dyn Fn(&AssetId) -> Vec<Statement>;

fn add(asked: &AssetEpochs, epoch: Epoch, journals: Journals<'_>, found: &mut AssetEpochs) {
    for (asset, epochs) in asked {
        if epochs.contains(&epoch) && has_estimate(asset, journals) {
            found.entry(asset.clone()).or_default().insert(epoch);
        }
    }
}

/// Whether the asset, or a meter or group whose energy is booked to it, has an estimate.
fn has_estimate(asset: &AssetId, journals: Journals<'_>) -> bool {
    let mut open = vec![asset.clone()];
    let mut seen = BTreeSet::from([asset.clone()]);
    while let Some(asset) = open.pop() {
        let journal = journals(&asset);
        if Estimates::of(&asset, &journal).any() {
            return true;
        }
        let below = journal
            .iter()
            .filter_map(|statement| statement.meter().or(statement.closing()));
        open.extend(below.filter(|below| seen.insert((*below).clone())).cloned());
    }
    false
}
