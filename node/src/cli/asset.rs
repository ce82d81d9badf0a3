//! `gridseal asset add`: creates an asset.

use std::time::Duration;

use causes::Failure;
use clap::{Args, Subcommand};
use gridseal_client::{ApiRequest, Connector};
use ledger::{AssetId, Role};
use protocol::Call as _;
use protocol::request::asset;
use protocol::response::books::asset::Asset;
use session::idempotency::random_key;
use session::{Response, Session};
use terminal::text;

use super::printed_commands::{Printed as _, printable_failure, printed, quoted};
use super::support::client::Connection;
use super::support::id::{parse_id, parse_new_id};

const TIMEOUT: Duration = Duration::from_secs(20);

/// Create assets: the meters, buildings and groups that trade.
#[derive(Debug, Args)]
pub(super) struct Command {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    Add(Add),
}

/// Create an asset, so that another party can offer it a PPA. An existing asset is never changed.
///
/// Where keys have roles, this needs the role `operator` on the asset, and `operator` or `member` on its
/// upstream.
#[derive(Debug, Args)]
struct Add {
    /// The asset's id, such as barn/house.
    #[arg(value_parser = parse_new_id)]
    id: String,
    /// The existing asset that covers its deficit and takes its surplus; by default the grid.
    #[arg(long, value_name = "ASSET", value_parser = parse_id)]
    upstream: Option<String>,
    #[command(flatten)]
    connection: Connection,
}

impl Command {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let Verb::Add(add) = self.verb;
        add.run(connector).await.map_err(printable_failure)
    }
}

async fn look_up(client: &Session, id: &str) -> Result<Response, Failure> {
    Ok(client.call(0, &ApiRequest::of(&asset::Get::new(id))).await?)
}

impl Add {
    async fn run(mut self, connector: &Connector) -> Result<(), Failure> {
        self.connection.needs(Role::Operator, Some(&self.id));

        let client = self.connection.connect(TIMEOUT, connector).await?;
        let id = quoted(&self.id);

        let found = look_up(&client, &self.id).await?;
        if !found.is_not_found() {
            return self.repeat(&found.parse(asset::Get::NAME)?);
        }

        let mut request = asset::Upsert::new(&self.id);
        if let Some(upstream) = &self.upstream {
            // The ledger would create a mistyped upstream, and assets can't be deleted.
            if look_up(&client, upstream).await?.is_not_found() {
                return Err(Failure::refused(format!(
                    "nothing was created, because the upstream {} doesn't exist; check its id, or add it first",
                    quoted(upstream)
                )));
            }
            request = request.balancerule(asset::Rule {
                from: Some(upstream.clone()),
                to: Some(upstream.clone()),
            });
        }

        let response = client
            .call(0, &ApiRequest::of(&request).with_key(random_key()?))
            .await?;
        if let Some(waiting) = response.pending().map(|waiting| waiting.printed()) {
            text::say(&format!("The creation of {id} is {waiting}."));
            return Ok(());
        }
        response.ok(asset::Upsert::NAME)?;
        match &self.upstream {
            Some(upstream) => text::say(&format!("Created {id}, with the upstream {}.", quoted(upstream))),
            None => text::say(&format!("Created {id}.")),
        }
        Ok(())
    }

    /// Succeeds if the existing asset has what this command asks for.
    fn repeat(&self, existing: &Asset) -> Result<(), Failure> {
        let id = quoted(&self.id);
        let rule = &existing.balancerule;
        let upstreams = [&rule.from, &rule.to].map(|side| side.as_ref().map(AssetId::as_str));
        if self.upstream.is_some() && upstreams != [self.upstream.as_deref(); 2] {
            return Err(Failure::refused(format!(
                "{id} exists with another upstream, and was not changed; `{}` describes how to move it",
                printed("call asset.upsert --help")
            )));
        }

        text::say(&format!("Nothing was changed: {id} exists already."));
        Ok(())
    }
}
