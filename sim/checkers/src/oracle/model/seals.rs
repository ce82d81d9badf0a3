//! The refusals and steps of sealing that all rules share (docs/internals/rules.md, section 6).

use super::{Allocation, LIMIT, Oracle, ROOT, Refused, Seal, Sealed, refuse_if};

/// How many assets a `downstream_open` refusal lists.
const MAX_LISTED_OPEN: usize = 16;

impl Oracle {
    /// Creates version 0 of a seal.
    ///
    /// # Errors
    /// Returns the first refusal that applies, in the order of section 6.
    pub fn seal(&mut self, asset: &str, epoch: u64) -> Result<Seal, Refused> {
        self.check_sealable(asset)?;
        refuse_if(!self.versions(asset, epoch).is_empty(), "already_sealed")?;
        self.close_due(asset, epoch, "nothing_to_seal")
    }

    /// Creates the next version of a seal.
    ///
    /// # Errors
    /// Returns the first refusal that applies, in the order of section 6.
    pub fn correct(&mut self, asset: &str, epoch: u64) -> Result<Seal, Refused> {
        self.check_sealable(asset)?;
        refuse_if(self.versions(asset, epoch).is_empty(), "not_sealed")?;
        self.close_due(asset, epoch, "nothing_late")
    }

    pub(in crate::oracle) fn check_sealable(&self, asset: &str) -> Result<(), Refused> {
        refuse_if(asset == ROOT, "root_not_sealable")?;
        refuse_if(!self.known(asset), "unknown_asset")
    }

    fn close_due(&mut self, asset: &str, epoch: u64, not_due_code: &str) -> Result<Seal, Refused> {
        let allocated = self.allocated(epoch);
        refuse_if(!self.is_due(asset, epoch, &allocated), not_due_code)?;
        self.close(asset, epoch, &allocated)
    }

    /// The auditors who have approved an asset's next seal.
    ///
    /// # Errors
    /// `approval_missing`.
    pub(in crate::oracle) fn approved(&self, asset: &str, epoch: u64) -> Result<Vec<String>, Refused> {
        let (required, auditors) = self.audit.get(asset).cloned().unwrap_or_default();
        let has_approved = |auditor: &String| {
            let approval = (asset.to_owned(), epoch, auditor.clone());
            self.approvals.contains(&approval)
        };
        let approvals: Vec<String> = auditors.into_iter().filter(has_approved).collect();
        refuse_if(approvals.len() < required, "approval_missing")?;
        Ok(approvals)
    }

    /// Books the statements that close an asset's balance, and seals it. A refusal has no effect.
    pub(in crate::oracle) fn close(
        &mut self,
        asset: &str,
        epoch: u64,
        allocated: &Allocation,
    ) -> Result<Seal, Refused> {
        let below = self.downstream(asset, epoch).into_iter();
        let open: Vec<String> = below
            .filter(|lower| self.is_open(lower, epoch))
            .take(MAX_LISTED_OPEN)
            .collect();
        if !open.is_empty() {
            return Err(format!("downstream_open {}", open.join(" ")));
        }
        let approvals = self.approved(asset, epoch)?;

        let before = self.statements.len();
        let closed = match allocated {
            None => self.close_rules_1(asset, epoch),
            Some(allocated) => self.close_current(asset, epoch, allocated),
        };

        let booked = self.statements.len() - before;
        let sealed = |closed| Seal {
            approvals,
            booked,
            ..closed
        };
        let result = closed.and_then(|closed| self.create_seal(asset, epoch, sealed(closed)));
        result.inspect_err(|_| self.truncate_statements(before))
    }

    /// Creates a seal over the whole journal, whose closing statements are already booked.
    fn create_seal(&mut self, asset: &str, epoch: u64, closed: Seal) -> Result<Seal, Refused> {
        let journal = self.journal(asset, epoch);
        let incoming = || journal.iter().filter(|s| s.to == asset);
        let outgoing = || journal.iter().filter(|s| s.to != asset);
        let (upstream_from, upstream_to) = self.upstreams(asset, epoch);
        let seal = Seal {
            asset: asset.to_owned(),
            epoch,
            version: self.versions(asset, epoch).len(),
            watermark: journal.len(),
            energy_in: incoming().map(|s| s.energy).sum(),
            energy_out: outgoing().map(|s| s.energy).sum(),
            co2_in: incoming().map(|s| s.co2).sum(),
            co2_out: outgoing().map(|s| s.co2).sum(),
            upstream_from,
            upstream_to,
            ..closed
        };

        let figures = [
            seal.residual,
            seal.position,
            seal.standing.unwrap_or_default(),
            seal.energy_in,
            seal.energy_out,
            seal.co2_in,
            seal.co2_out,
        ];
        let served = seal.contracts.iter().map(|served| served.energy);
        let mut figures = figures.into_iter().chain(served);
        refuse_if(figures.any(|figure| figure.abs() > LIMIT), "out_of_range")?;

        // A correction needs new approvals.
        self.approvals
            .retain(|(approved, approved_epoch, _)| approved != asset || *approved_epoch != epoch);
        self.epoch_rules.entry(epoch).or_insert(self.in_force);
        let by_asset = self.sealed.entry(epoch).or_default();
        by_asset
            .entry(asset.to_owned())
            .or_default()
            .push(self.seals.len());
        self.seals.push(seal.clone());
        Ok(seal)
    }

    /// Seals everything that is due in an epoch. Returns the seals in order, and the held assets with their
    /// refusal codes.
    ///
    /// # Errors
    /// `unknown_asset`.
    pub fn seal_epoch(&mut self, epoch: u64, under: Option<&str>) -> Result<Sealed, Refused> {
        refuse_if(under.is_some_and(|under| !self.known(under)), "unknown_asset")?;
        Ok(match self.allocated(epoch) {
            None => self.seal_epoch_rules_1(epoch, under),
            allocated => self.seal_epoch_current(epoch, under, &allocated),
        })
    }

    /// Whether `asset` is in the scope of sealing an epoch under `under`.
    pub(in crate::oracle) fn is_inside(&self, asset: &str, under: Option<&str>, epoch: u64) -> bool {
        asset != ROOT && under.is_none_or(|under| under == ROOT || self.leads_to(asset, under, epoch))
    }
}
