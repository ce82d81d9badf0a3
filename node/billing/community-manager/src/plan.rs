//! Compares a community's file with the cluster.

use causes::{Command, Failure};
use community::layout::{Observed, Plan};
use community::{SeriesSet, Stored as _};
use gridseal_client::ApiRequest;
use ledger::Role;
use ledger::crypto::jws::base64url_decode;
use protocol::request::community::Layout;
use protocol::response::books::community::CommunityLayout;
use session::refusals;
use terminal::text::{self, say};

use crate::changes;
use crate::deployment::Deployment;
use crate::wording::some_of;

/// A subcommand for the same file and variant.
pub fn command(deployment: &Deployment, name: &str) -> String {
    Command::new("community")
        .operand(name)
        .operand(deployment.file.display())
        .optional("variant", deployment.operation.variant.as_deref())
        .printed()
}

/// How to get the role that `apply` needs.
fn grant(deployment: &Deployment) -> String {
    let scope = deployment.ids.scope().to_string();
    refusals::how_to_grant(Role::Operator, Some(&scope), deployment.client.signer().as_ref()).printed()
}

/// The difference between the file and the cluster.
pub struct Comparison {
    /// The actions that remove the difference.
    pub plan: Plan,
    /// What the ledger has of the community.
    pub observed: Observed,
    layout: CommunityLayout,
}

impl Comparison {
    /// Fetches the community's state, and plans for the file with these price series.
    pub async fn of(deployment: &Deployment, series: &SeriesSet) -> Result<Comparison, Failure> {
        let request = ApiRequest::of(&Layout::new(deployment.ids.community()));
        let layout: CommunityLayout = deployment
            .client
            .call(0, &request)
            .await?
            .parse(&request.action)?;
        let unexpected = || Failure::broken(format!("{}: unexpected response", request.action));
        let refused = |why: community::Error| Failure::refused(why.to_string());
        let bytes = base64url_decode(&layout.state).ok_or_else(unexpected)?;
        let observed = Observed::from_bytes(&bytes).map_err(refused)?;
        Ok(Comparison {
            plan: Plan::new(&deployment.ids, &deployment.operation.terms, series, &observed)
                .map_err(refused)?,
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
    pub fn keep_default_meters(&self, deployment: &Deployment) -> Result<(), Failure> {
        let names = deployment.operation.dropped_default_meters(self.observed.terms());
        if names.is_empty() {
            return Ok(());
        }
        Err(Failure::usage(format!(
            "{}: `meters = []` means no meter, but these members have one of their own name: {}. To keep it, remove `meters`. If it never \
             existed, first apply meters = [{{ id = \"NAME\", until = \"2000-01-01\" }}]",
            deployment.file.display(),
            some_of(&names)
        )))
    }

    /// Whether the file's terms are the recorded ones.
    pub(crate) fn has_terms(&self, deployment: &Deployment) -> bool {
        self.observed.terms() == Some(&deployment.operation.terms)
    }

    /// Prints the file's warnings, and the changes.
    pub fn print(&self, deployment: &Deployment) {
        let operation = &deployment.operation;
        let plan = &self.plan;
        for warning in &operation.warnings {
            text::note(&format!("warning: {warning}"));
        }
        if self.observed.terms().is_none() {
            deployment.warn_of_default_currency();
        }
        if plan.is_empty() {
            return say(&format!(
                "No changes: the cluster matches {}.",
                deployment.file.display()
            ));
        }
        for line in changes::of_terms(self.observed.terms(), operation) {
            say(&line);
        }
        for change in &plan.prices {
            say(&changes::of_prices(change, &operation.terms));
        }
        if plan.assets() + plan.contracts() > 0 {
            if self.has_terms(deployment) {
                say("The terms are recorded, but some meters or contracts don't match them.");
            }
            say(&format!(
                "Applying the file sets {} asset(s) and {} contract(s) in the ledger, with ids that begin with `{}`.",
                plan.assets(),
                plan.contracts(),
                deployment.ids.scope()
            ));
        }
        if let Some(month) = plan.reopens {
            say(&format!(
                "This changes what was billed, from {month} on. The next invoices will have the corrections."
            ));
        }
    }

    /// Prints who must sign the changes.
    pub fn print_signers(&self, deployment: &Deployment) {
        let CommunityLayout {
            operators,
            admins,
            development,
            ..
        } = &self.layout;
        let operator = format!("an operator of `{}`", deployment.ids.scope());
        let author = match deployment.client.signer() {
            None if *development => return say("Nobody must sign: this is a development cluster."),
            Some(key) if operators.contains(&key) => format!("you, as {operator}"),
            _ if operators.is_empty() => {
                format!("{operator}. No key has that role yet; {}", grant(deployment))
            }
            _ => format!("{operator}, with --key"),
        };
        say(&format!("Must sign: {author}"));
        for action in &self.plan.approvals {
            say(&format!(
                "Must sign after `apply`: {admins} of the admins, with: {}",
                Command::new("approve")
                    .operand(action.digest())
                    .option("key", "data/admin.key")
                    .printed()
            ));
        }
    }
}
