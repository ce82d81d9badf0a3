//! `gridseal role`: grants, revokes and lists roles.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;
use std::time::Duration;

use admin::cluster_file;
use admin::grants::{self, KeptGrant, Revocation};
use causes::{Accepted, Cause as _, Failure};
use clap::builder::PossibleValuesParser;
use clap::{Args, Subcommand};
use config::identity::{self, key_x};
use gridseal_client::ApiRequest;
use gridseal_client::Connector;
use gridseal_client::key_file::KEY_MAGIC;
use ledger::{Role, Scope};
use proofs::table;
use protocol::Call as _;
use protocol::input::ids::normalized;
use protocol::input::{Json, parse};
use protocol::request::access;
use protocol::response::books::write::Pending;
use session::idempotency::random_key;
use session::{Response, Session};
use terminal::{outln, text};

use super::printed_commands::{printable_failure, printed, quoted};
use super::support::client::{self, Connection};
use crate::cli::printed_causes;

const TIMEOUT: Duration = Duration::from_secs(20);
/// How much of a public key's file is read. A valid one is much shorter.
const MAX_KEY_FILE_BYTES: u64 = 1 << 10;
const KEY_HELP: &str = "Your key file; by default data/admin.key, or $GRIDSEAL_KEY if there is no such file";

/// Grant, revoke and list roles, which say what a key may do with which assets.
///
/// These commands sign with data/admin.key, unless --key names another key. In a jointly founded cluster, a
/// change is in force once a majority of the admins has run the same command. An operator grants `member` and
/// `reader` on its own assets alone.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gridseal role grant operator,metering --to barn.pub --on barn/
  gridseal role grant reader --to ann.pub --on barn/house --key work.key
  gridseal role revoke metering --from barn.pub --on barn/
  gridseal role list

Exit codes: 0 done, or signed and waiting for others; 1 refused; 2 invalid usage; 3 no response.")]
pub(super) struct Command {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Give a key roles on some assets.
    Grant(Change),
    /// Take back grants, each with exactly the scope that it was given on.
    Revoke {
        #[command(flatten)]
        change: Change,
        /// Revoke in spite of this cause.
        #[arg(long, value_name = "NAME", value_parser = printed_causes::names(&[KeptGrant::NAMES]))]
        accept: Vec<String>,
    },
    /// List the admins, and the grants in force that your key may see.
    List(List),
}

#[derive(Debug, Args)]
#[command(mut_arg("key", |key| key.help(KEY_HELP)))]
struct Change {
    /// The roles, separated by commas.
    #[arg(value_name = "ROLES", required = true, value_delimiter = ',', value_parser = role_parser())]
    roles: Vec<String>,
    /// The public key that `gridseal keys new` has printed, or a file that contains it.
    #[arg(
        long,
        visible_alias = "from",
        value_name = "PUBLIC_KEY",
        allow_hyphen_values = true
    )]
    to: String,
    /// The assets: one id, a prefix such as barn/, or '*' for all.
    #[arg(long, value_name = "SCOPE", value_parser = scope)]
    on: Scope,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Args)]
#[command(mut_arg("key", |key| key.help(KEY_HELP)))]
struct List {
    /// Print the grants as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connection: Connection,
}

fn role_parser() -> PossibleValuesParser {
    PossibleValuesParser::new(Role::ALL.iter().map(|role| role.as_str()))
}

fn scope(text: &str) -> Result<Scope, String> {
    let text = normalized(text).unwrap_or_else(|| text.to_owned());
    parse::scope(&Json::Text(text))
        .map_err(|_| "expected an asset's id, a prefix such as barn/, or '*'".to_owned())
}

/// Reads a public key or its file. No error quotes the file, which may be a secret key.
fn public_key(argument: &str) -> Result<String, String> {
    let parse = |text: &str| parse::public_key(&Json::Text(text.trim().to_owned())).map(|key| key_x(&key));
    if let Ok(key) = parse(argument) {
        return Ok(key);
    }

    let mut text = String::new();
    let read = File::open(argument).and_then(|file| file.take(MAX_KEY_FILE_BYTES).read_to_string(&mut text));
    read.map_err(|error| format!("expected a public key of 43 characters, or a file with one ({error})"))?;
    if text.starts_with(KEY_MAGIC) {
        return Err("this file is a secret key, which must stay with its owner. `gridseal keys new` with its name prints the public key".to_owned());
    }
    parse(&text).map_err(|_| {
        "this file must contain only a public key, as `gridseal keys new FILE` prints it".to_owned()
    })
}

/// Makes the admin's key the connection's, unless it names another or there is none. $GRIDSEAL_KEY is usually
/// a key for daily work.
fn prefer_admin_key(connection: &mut Connection) {
    let data = cluster_file::running_up().map(|up| up.data);
    let admin_key = identity::admin_key_path(data.as_deref().unwrap_or(Path::new(cluster_file::DATA)));
    let credentials = &mut connection.credentials;
    if credentials.key.is_none() && credentials.token.is_none() && admin_key.exists() {
        credentials.key = Some(admin_key);
    }
}

impl Command {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let outcome = match self.verb {
            Verb::Grant(change) => change.grant(connector).await,
            Verb::Revoke { change, accept } => change.revoke(&Accepted::from_iter(accept), connector).await,
            Verb::List(list) => list.run(connector).await,
        };
        outcome.map_err(printable_failure)
    }
}

impl Change {
    async fn grant(mut self, connector: &Connector) -> Result<(), Failure> {
        let client = self.prepare(connector).await?;
        for role in &self.roles {
            let request = ApiRequest::of(&access::Grant::new(&self.to, role, self.on.to_string()));
            let response = client.call(0, &request.with_key(random_key()?)).await?;
            report(response, &format!("{} has {}", self.to, self.describe(role)))?;
        }
        Ok(())
    }

    async fn revoke(mut self, accepted: &Accepted, connector: &Connector) -> Result<(), Failure> {
        let client = self.prepare(connector).await?;
        for role in &self.roles {
            let parameters = serde_json::json!(access::Revoke::new(&self.to, role, self.on.to_string()));
            if let Some(revocation) = Revocation::of_call(access::Revoke::NAME, &parameters) {
                printed_causes::note_accepted(&revocation.check(&client, accepted).await?);
            }
        }

        let mut unknown = Vec::new();
        for role in &self.roles {
            let request = ApiRequest::of(&access::Revoke::new(&self.to, role, self.on.to_string()));
            let response = client.call(0, &request.with_key(random_key()?)).await?;
            // A grant that doesn't exist must not leave the key with the remaining ones.
            if response.code() == "unknown_grant" {
                unknown.push(role.as_str());
                continue;
            }
            report(
                response,
                &format!("{} no longer has {}", self.to, self.describe(role)),
            )?;
        }

        if unknown.is_empty() {
            return Ok(());
        }
        Err(Failure::refused(format!(
            "{} has no grant of {}. The other admins may have revoked it already; `{role_list}` shows the grants in force",
            self.to,
            self.describe(&unknown.join(" or ")),
            role_list = printed("role list")
        )))
    }

    /// Replaces the name of a key's file by that key, and connects with the signer's.
    async fn prepare(&mut self, connector: &Connector) -> Result<Session, Failure> {
        self.to = public_key(&self.to).map_err(|why| Failure::usage(format!("{}: {why}", self.to)))?;

        prefer_admin_key(&mut self.connection);
        if self.connection.credentials.key_path().is_none() {
            return Err(Failure::usage(
                "this needs a key to sign with: run it where data/admin.key is, or name a key with --key FILE".to_owned(),
            ));
        }
        self.connection.connect(TIMEOUT, connector).await
    }

    /// Spells the scope out, because a forgotten slash turns a prefix into a single asset.
    fn describe(&self, role: &str) -> String {
        let assets = match &self.on {
            Scope::All {} => "every asset".to_owned(),
            Scope::Prefix { prefix } => {
                format!("the assets whose ids begin with {}", quoted(prefix.as_str()))
            }
            Scope::Asset { asset } => format!("the one asset {}", quoted(asset.as_str())),
        };
        format!("the role {role} on {assets}")
    }
}

/// Says whether the `effect` is in force, or who must still sign.
fn report(response: Response, effect: &str) -> Result<(), Failure> {
    let Ok(pending) = response.decode::<Pending>() else {
        response.ok("role")?;
        text::say(&format!("In force: {effect}."));
        return Ok(());
    };

    // Only the revocation of `member` has a date.
    if let Some(epoch) = pending.valid_from {
        text::say(&format!(
            "In force: {effect}. Its assets leave the group in epoch {epoch}, after their notice."
        ));
        return Ok(());
    }
    let who = match pending.missing.admins {
        1 => "1 more admin has".to_owned(),
        count => format!("{count} more admins have"),
    };
    text::say(&format!("Signed. Once {who} run the same command, {effect}."));
    Ok(())
}

impl List {
    async fn run(mut self, connector: &Connector) -> Result<(), Failure> {
        prefer_admin_key(&mut self.connection);
        let client = self.connection.connect(TIMEOUT, connector).await?;
        let rights = grants::all(&client).await?;
        if self.json {
            return client::print(&rights.grants, false);
        }

        let admins = rights.admins.iter().map(|key| [key.as_str(), "admin", ""]);
        let gateways = rights.gateways.iter().map(|key| [key.as_str(), "gateway", "*"]);
        let grants = rights
            .grants
            .iter()
            .map(|grant| [grant.key.as_str(), &grant.role, &grant.scope]);
        let row = |cells: [&str; 3]| Vec::from(cells.map(|cell| formatting::printable(cell).into_owned()));
        let rows = Vec::from_iter(admins.chain(gateways).chain(grants).map(row));
        outln!("{}", table::render(&["key", "role", "scope"], &[], &rows));
        Ok(())
    }
}
