//! Packs a completely sealed epoch into variable-length integers. Most epochs are never touched again before they are archived.

use allocation::flows::EnergyCo2;
use ledger::Digest;
use ledger::base::canonical::{Canonical, Decoder, Encoder};
use ledger::crypto::merkle::Frontier;
use ledger::model::balance::{Balance, Flow};

use super::account::{Account, Accounts, Line};
use super::asset_numbers::AssetNum;
use super::epoch_book::{EpochBook, Hashes, SealedPart};
use super::rules_version::Rules;

/// The approximate packed size of an asset with a meter and a contract, in bytes.
const RECORD_BYTES: usize = 224;

/// Energy and CO2.
type Pair = (i128, i128);
/// An asset, its seal's version, its balance, its foreign flows and its lines. Its hashes follow as canonical bytes.
type Record = (AssetNum, u32, [Pair; 4], [Pair; 2], Vec<(Line, Pair)>);

/// Appends postcard's output to a vector. Most numbers take one byte, for which its own flavours call `memcpy`.
struct Append<'a>(&'a mut Vec<u8>);

impl postcard::ser_flavors::Flavor for Append<'_> {
    type Output = ();

    #[inline]
    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        self.0.push(byte);
        Ok(())
    }

    fn finalize(self) -> postcard::Result<()> {
        Ok(())
    }
}

impl EpochBook {
    /// Packs the book, unless something in it is open.
    pub(super) fn pack(&mut self) {
        if self.packed.is_none()
            && self.completely_sealed().is_some()
            && let Some(packed) = self.encode()
        {
            self.replace_by(packed.into());
        }
    }

    fn encode(&self) -> Option<Vec<u8>> {
        let (mut hashes, nothing) = (Encoder::new(), Account::default());
        let mut packed = Vec::with_capacity(self.completely_sealed()? * RECORD_BYTES);
        for asset in self.assets() {
            let past = self.past(asset)?;
            let Hashes { digest, frontier } = past.hashes.as_ref()?;
            hashes.clear();
            digest.encode(&mut hashes);
            frontier.encode(&mut hashes);
            let sums = &past.sealed;
            let balance = [sums.production, sums.consumption, sums.inflow, sums.outflow];
            let account = self.accounts.as_ref().and_then(|accounts| accounts.get(asset));
            let account = account.unwrap_or(&nothing);
            let pair = |mix: EnergyCo2| (mix.energy, mix.co2);
            let lines = account.lines.iter().map(|(line, mix)| (*line, pair(*mix)));
            let record: Record = (
                asset,
                past.version,
                balance.map(|flow| (flow.energy, flow.co2)),
                [account.got, account.gave].map(pair),
                lines.collect(),
            );
            postcard::serialize_with_flavor(&record, Append(&mut packed)).ok()?;
            packed.extend_from_slice(hashes.as_bytes());
        }
        Some(packed)
    }

    /// Unpacks the book if it is packed; `None` if the bytes are corrupt.
    pub(super) fn unpack(&mut self) -> Option<()> {
        let Some(packed) = self.packed.take() else {
            return Some(());
        };
        self.accounts = (self.rules >= Some(Rules::Two)).then(Accounts::default);
        let mut rest = &*packed;
        while !rest.is_empty() {
            let record: Record;
            (record, rest) = postcard::take_from_bytes(rest).ok()?;
            let (asset, version, balance, foreign, lines) = record;
            let [production, consumption, inflow, outflow] =
                balance.map(|(energy, co2)| Flow { energy, co2 });
            let mut hashes = Decoder::new(rest);
            let past = SealedPart {
                version,
                sealed: Balance {
                    production,
                    consumption,
                    inflow,
                    outflow,
                },
                hashes: Some(Hashes {
                    digest: Digest::decode(&mut hashes).ok()?,
                    frontier: Frontier::decode(&mut hashes).ok()?,
                }),
            };
            rest = &rest[rest.len() - hashes.remaining()..];
            self.restore(asset, past);
            if let Some(accounts) = &mut self.accounts {
                let (account, mix) = (accounts.entry(asset), |(energy, co2)| EnergyCo2 { energy, co2 });
                [account.got, account.gave] = foreign.map(mix);
                for (line, has) in lines {
                    account.lines.add(line, mix(has));
                }
            }
        }
        Some(())
    }
}
