//! The assets and contracts that represent one trading variant in the cluster.

use ledger::crypto::digest::digest;
use serde_json::{Value, json};
use study::{EpochAllocation, LedgerSetup, Study};
use unicode_normalization::UnicodeNormalization as _;

use super::super::super::support::client;
use super::super::super::{Failure, totals};
use server::client::{ApiRequest, Client};

const ROOT: &str = "eaf_generic_balancegroup";
/// What the meters' values are booked under.
const LABEL: &str = "study";

/// A member's two assets. Who never fed anything in has only the first.
pub(super) struct Member {
    pub(super) name: String,
    pub(super) drawn: String,
    pub(super) fed_in: Option<String>,
    /// The contract by which he gets his part of what is shared, if he does.
    pub(super) shared: Option<String>,
}

/// An agreement in the cluster.
pub(super) struct Agreement {
    pub(super) id: String,
    pub(super) age: u64,
}

/// One way of trading in the cluster.
pub(super) struct Group {
    /// The asset above all others, which shares what is left.
    pub(super) id: String,
    pub(super) members: Vec<Member>,
    pub(super) agreements: Vec<Agreement>,
}

/// A name within an id: in the one form that ids have, not too long, and without characters that they can't have.
fn short(name: &str, most: usize, place: usize) -> String {
    let name: String = name.trim().nfc().collect();
    if name.chars().count() <= most && !name.chars().any(char::is_control) {
        return name;
    }
    let plain = name.chars().filter(|c| !c.is_control()).take(most);
    format!("{} #{}", plain.collect::<String>(), place + 1)
}

impl Group {
    /// Makes what is missing. Other terms give another name, so what has the name is the same, or somebody else's.
    pub(super) async fn open(client: &Client, study: &Study, books: &LedgerSetup) -> Result<Self, Failure> {
        let (variant, outcome) = &study.variants[books.variants[0]];
        let community = &variant.community;
        let names: Vec<&String> = community.member.iter().map(|member| &member.name).collect();
        let terms = json!([names, books.contracts, books.co2]).to_string();
        let mark = &digest("study", terms.as_bytes()).to_string()[..8];
        let id = format!("{} {mark}", short(&community.name, 40, 0));
        let is_seller = |place| {
            books
                .contracts
                .iter()
                .any(|contract| contract.seller == Some(place))
        };
        let member = |(place, name): (usize, &&String)| {
            let within = format!("{id} / {}", short(name, 50, place));
            let feeds_in = outcome.accounts[place].made > 0 || is_seller(place);
            Member {
                name: (*name).clone(),
                drawn: format!("{within} / drawn"),
                fed_in: feeds_in.then(|| format!("{within} / fed in")),
                shared: None,
            }
        };
        let mut members: Vec<Member> = names.iter().enumerate().map(member).collect();
        if members.iter().all(|member| member.fed_in.is_none()) {
            let message = "there is nothing to certify: no member feeds anything in";
            return Err(Failure::Usage(message.to_owned()));
        }
        asset(client, &id, json!({"from": ROOT, "to": ROOT})).await?;
        for member in &members {
            for asset_id in [Some(&member.drawn), member.fed_in.as_ref()]
                .into_iter()
                .flatten()
            {
                asset(client, asset_id, json!({"from": ROOT, "to": id})).await?;
            }
        }
        let mut agreements = Vec::new();
        for terms in &books.contracts {
            let partner = members[terms.buyer].drawn.clone();
            let (contract, owner) = match terms.seller {
                Some(seller) => (
                    format!("{id} / agreement {}", agreements.len() + 1),
                    members[seller].fed_in.clone(),
                ),
                None => (partner.replace(" / drawn", " / shared"), None),
            };
            let mut wanted = json!({
                "contractId": contract, "assetId": owner.as_ref().unwrap_or(&id), "partnerId": partner, "direction": "to",
                "delivery": terms.delivery, "energy": terms.energy, "priority": terms.priority, "price": terms.price.unwrap_or(0),
            });
            if let Some(share) = terms.share {
                wanted["share"] = json!(f64::from(share) / 1e6);
            }
            let there = ensure(client, ["contract.get", "contract.add"], "contractId", wanted).await?;
            match terms.seller {
                Some(_) => agreements.push(Agreement {
                    id: contract,
                    age: there["age"].as_u64().unwrap_or_default(),
                }),
                None => members[terms.buyer].shared = Some(contract),
            }
        }
        Ok(Self {
            id,
            members,
            agreements,
        })
    }

    /// Books a quarter-hour, and seals it.
    pub(super) async fn book(
        &self,
        client: &Client,
        epoch: u64,
        dealt: &EpochAllocation,
    ) -> Result<(), Failure> {
        let total = |id: &str, drawn: i64, co2: i64| json!({"meterId": id, "epoch": epoch, "drawn": drawn, "label": LABEL, "co2eq": co2});
        let mut rows = Vec::new();
        for (member, quantities) in self.members.iter().zip(&dealt.members) {
            rows.push(total(&member.drawn, quantities.drawn, quantities.drawn_co2));
            rows.extend(member.fed_in.iter().map(|id| total(id, -quantities.fed_in, 0)));
        }
        for rows in rows.chunks(totals::BATCH) {
            totals::set(client, rows.to_vec()).await?;
        }
        totals::seal(client, epoch, Some(&self.id)).await?;
        Ok(())
    }
}

async fn asset(client: &Client, id: &str, rule: Value) -> Result<(), Failure> {
    let wanted = json!({"assetId": id, "type": "study", "balancerule": rule});
    ensure(client, ["asset.get", "asset.upsert"], "assetId", wanted)
        .await
        .map(drop)
}

/// What has this id in the cluster: made if nothing has it, and refused if it isn't what is wanted.
async fn ensure(client: &Client, [get, make]: [&str; 2], id: &str, wanted: Value) -> Result<Value, Failure> {
    let look = ApiRequest::new(get, &json!({ id: wanted[id] }));
    let mut there = client.call(0, &look).await?;
    if there.status == 404 {
        let ask = ApiRequest::once(make, &wanted, client::random_key()?);
        client.call(0, &ask).await?.ok(&ask.action)?;
        there = client.call(0, &look).await?;
    }
    let there = there.ok(get)?;
    let other = wanted
        .as_object()
        .into_iter()
        .flatten()
        .find(|(name, value)| there[*name] != **value);
    match other {
        None => Ok(there),
        Some((name, value)) => Err(Failure::Refused(format!(
            "{} already exists in this cluster with other values: its {name} is {}, not {value}. Another `name` in the community's file gives other ids",
            wanted[id], there[name]
        ))),
    }
}
