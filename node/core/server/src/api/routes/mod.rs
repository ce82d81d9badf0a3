//! The route table: one module per service, each with its `ROUTES` and their handlers.

mod access;
mod asset;
mod asset_filter;
mod audit;
mod balancing;
mod cluster;
mod community;
mod contract;
pub(super) mod contract_version;
mod demometer;
mod envelope;
pub(super) mod events;
pub(super) mod fault_injection;
pub(super) mod health;
mod market;
mod meritorder;
mod metering;
mod parties;
pub(super) mod relay;
mod settlement;
pub(super) mod stream;
pub(super) mod web_page;

pub(crate) use self::cluster::status::status_json;
use crate::api::http::Route;
use crate::api::http::suggest::nearest;

/// The maximum edit distance between an unknown action's name and the one that is suggested.
const MAX_TYPOS: usize = 4;

pub(crate) fn all() -> impl Iterator<Item = &'static Route> {
    const SERVICES: &[&[Route]] = &[
        asset::ROUTES,
        contract::ROUTES,
        meritorder::ROUTES,
        balancing::settle::ROUTES,
        balancing::seal::ROUTES,
        balancing::seal_many::ROUTES,
        balancing::journal::ROUTES,
        balancing::metered::ROUTES,
        balancing::balance::ROUTES,
        balancing::proof::ROUTES,
        balancing::bill::ROUTES,
        balancing::diagnosis::ROUTES,
        balancing::upstream::ROUTES,
        balancing::epoch::ROUTES,
        market::terms::ROUTES,
        market::orders::ROUTES,
        market::book::ROUTES,
        market::clearings::ROUTES,
        community::records::ROUTES,
        community::runs::ROUTES,
        audit::ROUTES,
        metering::ROUTES,
        demometer::ROUTES,
        settlement::ROUTES,
        community::layout::ROUTES,
        access::ROUTES,
        parties::rights::ROUTES,
        parties::limits::ROUTES,
        parties::pending::ROUTES,
        cluster::ROUTES,
        cluster::links::ROUTES,
        cluster::nodes::ROUTES,
        cluster::progress::ROUTES,
        envelope::ROUTES,
    ];
    SERVICES.iter().copied().flatten()
}

pub(crate) fn find(service: &str, action: &str) -> Option<&'static Route> {
    all().find(|route| route.service() == service && route.action() == action)
}

/// Whether an action's parameter (`assetId`, `balancerule.to`) is a string, so that a numeric value is
/// treated as a name.
pub fn takes_text(action: &str, parameter: &str) -> bool {
    let mut path = parameter.split('.');
    let name = path.next().unwrap_or_default();
    let route = all().find(|route| route.name == action);
    let Some(param) = route.and_then(|route| route.params.iter().find(|param| param.name == name)) else {
        return false;
    };

    let schema: serde_json::Value = serde_json::from_str(param.schema).unwrap_or_default();
    path.fold(&schema, |schema, field| &schema["properties"][field])["type"] == "string"
}

/// The action that was probably meant.
pub(crate) fn similar(service: &str, action: &str) -> Option<&'static str> {
    nearest(
        &format!("{service}.{action}"),
        all().map(|route| route.name),
        MAX_TYPOS,
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn names_are_unique_and_have_two_parts() {
        let names: Vec<_> = all().map(|route| route.name).collect();
        assert_eq!(names.iter().collect::<BTreeSet<_>>().len(), names.len());
        assert!(names.iter().all(|name| name.split('.').count() == 2));
    }

    #[test]
    fn every_declared_request_has_a_route() {
        let declared: BTreeSet<_> = protocol::request::ALL.iter().map(|spec| spec.name).collect();
        assert_eq!(declared, all().map(|route| route.name).collect());
    }

    #[test]
    fn schemas_are_json() {
        for param in all().flat_map(|route| route.params) {
            serde_json::from_str::<serde_json::Value>(param.schema).expect(param.name);
        }
    }

    #[test]
    fn a_mistyped_action_gets_a_suggestion() {
        for (service, action, meant) in [
            ("balancing", "addsettlement", Some("balancing.addSettlement")),
            ("assets", "get", Some("asset.get")),
            ("balancing", "seel", Some("balancing.seal")),
            ("nothing", "likeThisAtAll", None),
        ] {
            assert_eq!(similar(service, action), meant, "{service}.{action}");
        }
    }
}
