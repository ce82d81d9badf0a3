//! Compares a community's file with the cluster.

use community::layout::{Observed, Plan};
use community::{SeriesSet, Stored as _};
use formatting::currency;
use gridseal_client::ApiRequest;
use ledger::crypto::jws::base64url_decode;
use protocol::Call as _;
use protocol::request::community::Layout;
use protocol::response::books::community::CommunityLayout;
use session::Session;

use crate::Error;
use crate::deployment::Deployment;
use crate::wording::some_of;

/// A new currency must be a code, or a sign or a word for a whole unit, so that its decimals are known. A billed
/// one can't be changed, so the `applied` one stays valid.
pub(crate) fn is_valid_currency(name: &str, applied: Option<&str>) -> bool {
    let is_known = currency::named(name).is_some() && !currency::is_cent(&name.trim().to_lowercase());
    is_known || applied == Some(name)
}

/// The difference between the file and the cluster.
pub struct Comparison {
    /// The actions that remove the difference.
    pub plan: Plan,
    /// What the ledger has of the community.
    pub observed: Observed,
    /// The node's response, which also says who may sign.
    pub layout: CommunityLayout,
}

impl Comparison {
    /// Fetches the community's state, and plans for the file with these price series.
    pub async fn of(
        session: &Session,
        deployment: &Deployment,
        series: &SeriesSet,
    ) -> Result<Comparison, Error> {
        let request = ApiRequest::of(&Layout::new(deployment.ids.community()));
        let layout: CommunityLayout = session.call(0, &request).await?.parse(Layout::NAME)?;
        let bytes = base64url_decode(&layout.state).ok_or(Error::UndecodableLayout)?;
        let observed = Observed::from_bytes(&bytes).map_err(Error::Plan)?;

        let currency = &deployment.operation.terms.currency;
        let applied = observed.terms().map(|terms| terms.currency.as_str());
        if !is_valid_currency(currency, applied) {
            return Err(Error::UnknownCurrency {
                file: deployment.file.clone(),
                currency: currency.clone(),
            });
        }

        Ok(Comparison {
            plan: Plan::new(&deployment.ids, &deployment.operation.terms, series, &observed)
                .map_err(Error::Plan)?,
            layout,
            observed,
        })
    }

    /// Says which members' names the plan would add to the ledger without the file asking for it.
    pub fn exposed_names(&self, deployment: &Deployment) -> Option<String> {
        let names = deployment.operation.names_as_ids(self.observed.terms());
        (!names.is_empty()).then(|| format!("these names would become ids in the ledger, which can't erase them: {}. Give each of these members an `id`, such as a \
                 member number, and `meters`; or run `apply` with --allow-names", some_of(&names)))
    }

    /// `meters = []` once meant one meter named after the member, and now means none. Refuses a plan that
    /// would remove such a meter, because the member would be refunded all its energy.
    pub fn keep_default_meters(&self, deployment: &Deployment) -> Result<(), Error> {
        let names = deployment.operation.dropped_default_meters(self.observed.terms());
        if names.is_empty() {
            return Ok(());
        }
        Err(Error::DroppedDefaultMeters {
            file: deployment.file.clone(),
            members: names.into_iter().map(str::to_owned).collect(),
        })
    }

    /// Whether the file's terms are the recorded ones.
    pub fn has_terms(&self, deployment: &Deployment) -> bool {
        self.observed.terms() == Some(&deployment.operation.terms)
    }
}
