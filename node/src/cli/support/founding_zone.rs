//! The option with which `up` and `keys init` choose a cluster's time zone.

use std::path::Path;

use admin::time_zone::{notice, of_machine, parse_name, set_once};
use causes::Failure;
use clap::Args;
use config::identity;
use terminal::errln;

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
pub(in crate::cli) struct FoundingZone {
    /// The cluster's time zone, such as Europe/Berlin, in which commands read dates. A new cluster has this
    /// machine's by default. An existing cluster without a zone gets this one.
    #[arg(long, visible_alias = "time-zone", value_name = "ZONE", value_parser = parse_name)]
    pub(in crate::cli) zone: Option<String>,
}

impl FoundingZone {
    /// The zone for the cluster in `data`, if that has yet to be founded.
    pub(in crate::cli) fn of_new_cluster(&self, data: &Path) -> Result<Option<String>, Failure> {
        if identity::genesis_path(data).exists() {
            return Ok(None);
        }

        let zone = self.zone.clone().or_else(of_machine).ok_or_else(|| {
            Failure::usage(
                "this machine's time zone has no name; give the new cluster one, as in --zone Europe/Berlin"
                    .to_owned(),
            )
        })?;
        Ok(Some(zone))
    }

    /// Gives the founded cluster in `data` the zone of the option, if there is one.
    pub(in crate::cli) fn apply(&self, data: &Path) -> Result<(), Failure> {
        if let Some(zone) = &self.zone
            && set_once(data, zone)?
        {
            errln!(
                "{} Nodes that are running report it after a restart.",
                notice(zone)
            );
        }
        Ok(())
    }
}
