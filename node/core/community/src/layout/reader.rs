//! Reads a quarter-hour's quantities from its sealed statements.

use std::collections::BTreeMap;

use ledger::model::statement::{KindName, MeterSide};
use ledger::state::archive::Row;
use ledger::{AssetId, Ledger};

use super::ids::Ids;
use super::wanted::{self, overlap};
use crate::calendar::{Calendar, Span};
use crate::error::Error;
use crate::quantities::Quantities;
use crate::terms::Terms;

/// What a contract's deliveries count as.
#[derive(Clone, Copy, Debug)]
enum Subject {
    Share {
        member: usize,
    },
    Agreement {
        index: usize,
    },
    /// It is the community's, but not of these terms. Its deliveries must have been reversed.
    Obsolete,
    Unrelated,
}

/// A member whose meter an asset is, and when.
#[derive(Clone, Debug)]
struct Owner {
    member: usize,
    span: Span,
}

#[derive(Clone, Debug)]
struct Trader {
    asset: AssetId,
    is_meter: bool,
}

/// Reads the quantities of one version of the terms. It holds no reference to the ledger.
#[derive(Clone, Debug)]
pub struct Reader {
    calendar: Calendar,
    /// The lowest asset number of a meter.
    first_meter: usize,
    /// By asset number from there on.
    meters: Vec<Vec<Owner>>,
    /// By contract number.
    contracts: Vec<Subject>,
    /// By asset number: the community's assets that a market has admitted.
    traders: BTreeMap<u32, Trader>,
}

fn add(sum: &mut i64, energy: i64) -> Result<(), Error> {
    *sum = sum.checked_add(energy).ok_or(Error::TooLarge)?;
    Ok(())
}

/// What the deliveries of each of the ledger's contracts count as, by contract number.
fn subjects(ledger: &Ledger, ids: &Ids, terms: &Terms) -> Vec<Subject> {
    let member_ids = terms.members.iter().map(|member| &*member.id);
    let members: BTreeMap<&str, usize> = member_ids.zip(0..).collect();
    let agreement_ids = terms.agreements.iter().map(|agreement| &*agreement.id);
    let agreements: BTreeMap<&str, usize> = agreement_ids.zip(0..).collect();

    let contracts = (0..).map_while(|number| ledger.terms_numbered(number));
    let subjects = contracts.map(|contract| {
        let Some((_, agreement)) = ids.contract_parts(&contract.id) else {
            return Subject::Unrelated;
        };
        let Some(buyer) = ids.member_id(&contract.partner) else {
            return Subject::Unrelated;
        };
        let subject = match agreement {
            None => members.get(buyer).map(|&member| Subject::Share { member }),
            Some(id) => agreements.get(id).map(|&index| Subject::Agreement { index }),
        };
        subject.unwrap_or(Subject::Obsolete)
    });
    subjects.collect()
}

impl Reader {
    /// Looks up the numbers of the meters and contracts. Make a new reader once the ledger has further ones.
    pub fn new(ledger: &Ledger, ids: &Ids, terms: &Terms) -> Result<Reader, Error> {
        let mut owners = BTreeMap::<usize, Vec<_>>::new();
        for (index, member) in terms.members.iter().enumerate() {
            for meter in &member.meters {
                if let Some(number) = ledger.asset_number(&ids.meter(&meter.id)?) {
                    let span = overlap(&meter.span, &member.span);
                    owners
                        .entry(number as usize)
                        .or_default()
                        .push(Owner { member: index, span });
                }
            }
        }
        let first_meter = owners.keys().next().copied().unwrap_or(0);
        let last_meter = owners.keys().next_back().copied().unwrap_or(0);
        let mut meters = vec![Vec::new(); last_meter - first_meter + 1];
        for (number, owners) in owners {
            meters[number - first_meter] = owners;
        }

        let admitted = ledger.markets().flat_map(|(_, market)| market.members());
        let traders = admitted.filter(|asset| ids.manages(asset)).filter_map(|asset| {
            let trader = Trader {
                asset: asset.clone(),
                is_meter: ids.meter_id(asset).is_some(),
            };
            Some((ledger.asset_number(asset)?, trader))
        });
        Ok(Reader {
            calendar: terms.calendar.clone(),
            first_meter,
            meters,
            contracts: subjects(ledger, ids, terms),
            traders: traders.collect(),
        })
    }

    /// Adds up an epoch's statements, which must all be sealed. `quantities` must be zeros for the reader's
    /// terms.
    pub fn read(
        &self,
        epoch: u64,
        rows: impl IntoIterator<Item = Row>,
        quantities: &mut Quantities,
    ) -> Result<(), Error> {
        let mut obsolete = 0;
        let mut traded = BTreeMap::new();
        for row in rows {
            // A reversal counts against the direction that it takes back.
            let signed = row.signed();
            if let Some(side) = row.meter() {
                let meter = if side == MeterSide::From { row.from } else { row.to };
                if let Some(member) = self.member_of(meter, epoch) {
                    let member = &mut quantities.members[member];
                    let sum = if signed.from == meter {
                        &mut member.produced
                    } else {
                        &mut member.drawn
                    };
                    add(sum, signed.energy)?;
                }
            } else if row.kind_name() == KindName::Contract {
                let sum = match self.contracts.get(row.subject as usize) {
                    Some(Subject::Share { member }) => &mut quantities.members[*member].shared,
                    Some(Subject::Agreement { index }) => &mut quantities.agreements[*index],
                    Some(Subject::Obsolete) => &mut obsolete,
                    Some(Subject::Unrelated) | None => continue,
                };
                add(sum, signed.energy)?;
            } else if row.kind_name() == KindName::Market
                && let Some(asset) = self.billed_trader(&row, epoch)
            {
                add(traded.entry(asset).or_default(), signed.energy)?;
            }
        }

        // A member's meters are netted within each quarter-hour. See "What is billed" in
        // docs/reference/community-billing.md.
        for member in &mut quantities.members {
            let own_use = member.drawn.min(member.produced);
            member.drawn -= own_use;
            member.fed_in = member.produced - own_use;
        }

        let reason = if obsolete != 0 {
            format!("{obsolete} Wh were delivered under earlier terms; seal it again")
        } else if let Some((asset, energy)) = traded.into_iter().find(|(_, energy)| *energy != 0) {
            // The ledger refuses a member's orders, but it may have placed them before it joined.
            format!(
                "a market already bills {energy} Wh of `{asset}`; set the `from` of its member or meter to after its last trade, and apply the file again"
            )
        } else {
            return Ok(());
        };
        let time = self.calendar.time(epoch).strftime("%Y-%m-%d %H:%M").to_string();
        Err(Error::Quantities { time, reason })
    }

    /// [`Self::read`] for an epoch that is in the ledger's memory.
    pub fn read_resident(
        &self,
        ledger: &Ledger,
        epoch: u64,
        quantities: &mut Quantities,
    ) -> Result<(), Error> {
        let resident = ledger.resident_epoch(wanted::epoch(epoch));
        self.read(
            epoch,
            resident.iter().flat_map(|resident| resident.rows()),
            quantities,
        )
    }

    /// The side of a market's delivery whose energy the community bills in this epoch.
    fn billed_trader(&self, row: &Row, epoch: u64) -> Option<&AssetId> {
        [row.from, row.to].into_iter().find_map(|side| {
            let Trader { asset, is_meter } = self.traders.get(&side)?;
            (!is_meter || self.member_of(side, epoch).is_some()).then_some(asset)
        })
    }

    fn member_of(&self, meter: u32, epoch: u64) -> Option<usize> {
        let owners = self.meters.get((meter as usize).checked_sub(self.first_meter)?)?;
        let owner = owners.iter().find(|owner| owner.span.contains(&epoch))?;
        Some(owner.member)
    }
}
