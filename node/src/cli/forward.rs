//! `gridseal forward`: the command line of the crate `gridseal-forward`.

use std::path::PathBuf;
use std::time::Duration;

use admin::plain_text;
use causes::Failure;
use clap::Args;
use config::Exposure;
use forward::Config;
use gridseal_client::Connector;
use ledger::Role;
use tokio::signal::unix::{SignalKind, signal};
use tracing_subscriber::EnvFilter;

use super::support::client::Connection;
use crate::cli::printed_causes;

/// Records the readings of a site's meters from MQTT, and books their totals whenever the cluster can be
/// reached.
///
/// The key needs only the role `metering`. Without a broker, it reads lines of `TOPIC PAYLOAD` until standard
/// input ends, and then succeeds only if every total is delivered.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLE)]
pub(super) struct Forward {
    /// The TOML file that names the broker and the meters.
    #[arg(value_name = "FILE", default_value = "forward.toml")]
    file: PathBuf,
    /// Show what arrives and what would be booked. Nothing is stored or sent.
    #[arg(long)]
    dry_run: bool,
    /// Read standard input, even if the file names a broker.
    #[arg(long)]
    stdin: bool,
    /// How long a request is retried before the cluster counts as unreachable.
    #[arg(long, value_name = "SECONDS", default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=300))]
    timeout: u64,
    /// With plain-text, send the broker's password and the token to other hosts without TLS.
    #[arg(long, value_name = "NAME", value_parser = printed_causes::names(&[&[Exposure::PLAIN_TEXT]]))]
    accept: Vec<String>,
    #[command(flatten)]
    connection: Connection,
}

const EXAMPLE: &str = r#"An example of the file (docs/reference/forwarder.md has all keys):

  [mqtt]
  url = "mqtt://localhost"

  [[meter]]
  id = "roof"
  topic = "tele/roof/SENSOR"
  unit = "kWh"
  max_kw = 12
  time = "Time"
  registers = [{ direction = "fed-in", path = "ENERGY.Total" }]"#;

impl Forward {
    pub(super) async fn run(mut self, connector: &Connector) -> Result<(), Failure> {
        let text = gridseal_table::toml_file::read(&self.file);
        let text = text.map_err(|error| Failure::usage(format!("{}: {error}", self.file.display())))?;
        let mut config = Config::parse(&self.file, &text)?;
        if self.stdin {
            config.use_stdin();
        }

        let mut connector = connector.clone();
        // The cluster file has no say about the broker, because it comes from the cluster's operator.
        if config.accepts_plain_text() || self.accept.iter().any(|name| name == Exposure::PLAIN_TEXT) {
            connector = connector.with_plain_text();
        } else if let Some(broker) = config.broker_with_plain_password() {
            return Err(Failure::stopped(
                "nothing was sent",
                &[plain_text::wording::password(&broker)],
            ));
        }

        let filter =
            EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new("gridseal_forward=info"));
        let log = tracing_subscriber::fmt()
            .with_env_filter(filter)
            .with_writer(std::io::stderr)
            .with_target(false);
        let installed = log.log_internal_errors(false).with_ansi(false).try_init();
        installed.map_err(|error| Failure::broken(format!("can't set up logging: {error}")))?;

        let listen = |kind| {
            signal(kind).map_err(|error| Failure::broken(format!("can't install a signal handler: {error}")))
        };
        let mut interrupt = listen(SignalKind::interrupt())?;
        let mut terminate = listen(SignalKind::terminate())?;
        let stop = async {
            tokio::select! {
                _ = interrupt.recv() => {}
                _ = terminate.recv() => {}
            }
        };
        if self.dry_run {
            return Ok(forward::dry_run(&config, |line| terminal::outln!("{line}"), stop).await?);
        }

        self.connection.needs(Role::Metering, None);
        let client = self
            .connection
            .client(Duration::from_secs(self.timeout), &connector)?;
        Ok(forward::run(&config, &client, stop).await?)
    }
}
