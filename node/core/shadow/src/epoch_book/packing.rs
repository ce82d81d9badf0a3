//! Packs a completely sealed epoch into variable-length integers. Most epochs are never touched again before
//! they are archived.

use allocation::flows::EnergyCo2;
use ledger::Digest;
use ledger::base::canonical::{Canonical, Decoder, Encoder};
use ledger::crypto::merkle::Frontier;
use ledger::model::balance::{Balance, Flow};
use serde::{Deserialize, Serialize};

use super::{EpochBook, Hashes, SealedPart};
use crate::account::{Account, Accounts, Posting};
use crate::asset_numbers::AssetNum;
use crate::rules_version::Rules;

/// The approximate packed size of an asset with a meter and a contract, in bytes.
const RECORD_BYTES: usize = 224;

/// Energy and CO2.
type Pair = (i128, i128);

/// What is kept of one asset. Its hashes follow as canonical bytes.
#[derive(Serialize, Deserialize)]
struct Record {
    asset: AssetNum,
    /// The version of its newest seal.
    version: u32,
    /// Production, consumption, inflow and outflow.
    balance: [Pair; 4],
    /// The inflow that other assets booked.
    got: Pair,
    /// The outflow that other assets booked.
    gave: Pair,
    postings: Vec<(Posting, Pair)>,
}

impl Record {
    fn new(asset: AssetNum, sealed_part: &SealedPart, account: &Account) -> Record {
        let sums = &sealed_part.balance;
        let flows = [sums.production, sums.consumption, sums.inflow, sums.outflow];
        let pair = |amount: EnergyCo2| (amount.energy, amount.co2);
        let postings = account
            .postings
            .iter()
            .map(|(posting, amount)| (*posting, pair(*amount)));
        Record {
            asset,
            version: sealed_part.version,
            balance: flows.map(|flow| (flow.energy, flow.co2)),
            got: pair(account.got),
            gave: pair(account.gave),
            postings: postings.collect(),
        }
    }

    fn sealed_part(&self, hashes: Hashes) -> SealedPart {
        let [production, consumption, inflow, outflow] =
            self.balance.map(|(energy, co2)| Flow { energy, co2 });
        SealedPart {
            version: self.version,
            balance: Balance {
                production,
                consumption,
                inflow,
                outflow,
            },
            hashes: Some(hashes),
        }
    }

    fn restore_account(self, account: &mut Account) {
        let amount = |(energy, co2)| EnergyCo2 { energy, co2 };
        account.got = amount(self.got);
        account.gave = amount(self.gave);
        for (posting, booked) in self.postings {
            account.postings.add(posting, amount(booked));
        }
    }
}

/// Appends postcard's output to a vector. Most numbers take one byte, for which its own flavours call
/// `memcpy`.
struct Append<'a>(&'a mut Vec<u8>);

impl postcard::ser_flavors::Flavor for Append<'_> {
    type Output = ();
    type PushError = !;
    type FinalizeError = !;

    #[inline]
    fn try_push(&mut self, byte: u8) -> Result<(), !> {
        self.0.push(byte);
        Ok(())
    }

    fn finalize(self) -> Result<(), !> {
        Ok(())
    }
}

impl EpochBook {
    /// Packs the book, unless something in it is open.
    pub(crate) fn pack(&mut self) {
        if self.packed.is_none()
            && self.completely_sealed().is_some()
            && let Some(packed) = self.encode()
        {
            self.replace_by(packed.into());
        }
    }

    /// The packed form; `None` while a journal is open or a seal is being hashed.
    fn encode(&self) -> Option<Vec<u8>> {
        let empty_account = Account::default();
        let mut hashes = Encoder::new();
        let mut packed = Vec::with_capacity(self.completely_sealed()? * RECORD_BYTES);

        for asset in self.assets() {
            let sealed_part = self.sealed_part(asset)?;
            let Hashes { digest, frontier } = sealed_part.hashes.as_ref()?;
            hashes.clear();
            digest.encode(&mut hashes);
            frontier.encode(&mut hashes);

            let account = self.accounts.as_ref().and_then(|accounts| accounts.get(asset));
            let record = Record::new(asset, sealed_part, account.unwrap_or(&empty_account));
            postcard::serialize_with_flavor(&record, Append(&mut packed)).ok()?;
            packed.extend_from_slice(hashes.as_bytes());
        }
        Some(packed)
    }

    /// Unpacks the book if it is packed; `None` if the bytes are corrupt.
    pub(crate) fn unpack(&mut self) -> Option<()> {
        let Some(packed) = self.packed.take() else {
            return Some(());
        };
        self.accounts = (self.rules >= Some(Rules::Two)).then(Accounts::default);

        let mut rest = &*packed;
        while !rest.is_empty() {
            let (record, after_record) = postcard::take_from_bytes::<Record>(rest).ok()?;
            let mut decoder = Decoder::new(after_record);
            let hashes = Hashes {
                digest: Digest::decode(&mut decoder).ok()?,
                frontier: Frontier::decode(&mut decoder).ok()?,
            };
            rest = &after_record[after_record.len() - decoder.remaining()..];

            let asset = record.asset;
            self.restore(asset, record.sealed_part(hashes));
            if let Some(accounts) = &mut self.accounts {
                record.restore_account(accounts.entry(asset));
            }
        }
        Some(())
    }
}
