//! A development cluster signs whatever it is sent, so it serves only its owner and the holders of its keys.

use std::net::IpAddr;

use axum::http::header::HOST;
use axum::http::{Extensions, HeaderMap};
use causes::{Remedy, Report};
use config::Exposure;

use super::csrf::{host_name, is_own_name};
use crate::runtime::caller::Caller;
use crate::runtime::http_server::ClientAddr;

/// Why the request isn't the owner's. `None` if it is, or if the node serves everybody.
pub(crate) fn stranger(headers: &HeaderMap, extensions: &Extensions, own_names: &[String]) -> Option<Report> {
    let finding = match extensions.get::<Caller>()? {
        Caller::OtherUser => "another user of its machine has sent this request",
        Caller::OtherHost => "this request comes from another machine",
        Caller::Owner if is_forwarded_from_afar(headers) => {
            "a proxy has forwarded this request from another machine"
        }
        Caller::Owner if names_foreign_host(headers, own_names) => {
            "this request names a host that is neither localhost nor in the cluster file"
        }
        Caller::Owner => return None,
    };

    let address = extensions
        .get::<ClientAddr>()
        .map_or("", |from| &from.0)
        .to_owned();
    let message = format!("this development cluster serves only its owner, and {finding}");
    let report = Report::of(&Exposure::OpenDevelopment { address }, message)
        .remedy(Remedy::new(
            "Call it at localhost as the user who started it, or with a key that has a role in it (--key FILE) or that key's token",
        ))
        .remedy(Remedy::new(
            "If everybody may read and change its data, write `accept = [\"open-development\"]` at the top of the cluster file",
        ));
    Some(report)
}

/// A proxy on this host may run as the owner, but its clients are still strangers.
fn is_forwarded_from_afar(headers: &HeaderMap) -> bool {
    let is_local = |client: &str| {
        let address = client.trim().parse::<IpAddr>();
        address.is_ok_and(|address| address.to_canonical().is_loopback())
    };
    let mut lists = headers.get_all("x-forwarded-for").iter();
    lists.any(|clients| !clients.to_str().unwrap_or_default().split(',').all(is_local))
}

/// A foreign page can point its own name at this host (DNS rebinding), and then reads the responses. A
/// request without a host is no browser's.
fn names_foreign_host(headers: &HeaderMap, own_names: &[String]) -> bool {
    headers.get(HOST).is_some_and(|host| {
        let name = host_name(host.to_str().unwrap_or_default());
        !is_own_name(name, own_names)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_owner_names_an_own_host_and_is_behind_no_proxy() {
        let own_names = ["node1".to_owned()];
        for (caller, name, value, is_served) in [
            (Some(Caller::Owner), "host", "localhost:3000", true),
            // An SSH tunnel may have any port.
            (Some(Caller::Owner), "host", "LocalHost:8080", true),
            (Some(Caller::Owner), "host", "[::1]:3000", true),
            (Some(Caller::Owner), "host", "node1:3000", true),
            (Some(Caller::Owner), "accept", "*/*", true),
            (Some(Caller::Owner), "x-forwarded-for", "127.0.0.1, ::1", true),
            (Some(Caller::Owner), "host", "news.example:3000", false),
            (Some(Caller::Owner), "host", "localhost.news.example", false),
            (
                Some(Caller::Owner),
                "x-forwarded-for",
                "127.0.0.1, 192.0.2.7",
                false,
            ),
            (Some(Caller::OtherUser), "host", "localhost:3000", false),
            (Some(Caller::OtherHost), "host", "localhost:3000", false),
            (None, "host", "news.example:3000", true),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(name, value.parse().expect("a value"));
            let mut extensions = Extensions::new();
            if let Some(caller) = caller {
                extensions.insert(caller);
            }

            let cause = stranger(&headers, &extensions, &own_names).map(|report| report.name);
            let expected = (!is_served).then_some(Exposure::OPEN_DEVELOPMENT);
            assert_eq!(cause.as_deref(), expected, "{caller:?} {name}: {value}");
        }
    }
}
