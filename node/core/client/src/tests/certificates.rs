//! What a trusted certificate vouches for.

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};
use rustls::client::danger::ServerCertVerifier as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};

use crate::certificate::Scope;
use crate::verifier::Verifier;

const IN_2030: UnixTime = UnixTime::since_unix_epoch(std::time::Duration::from_secs(1_900_000_000));

fn params(hosts: &[&str], is_ca: IsCa) -> CertificateParams {
    let mut params =
        CertificateParams::new(Vec::from_iter(hosts.iter().map(|host| (*host).to_owned()))).expect("hosts");
    params.distinguished_name.push(DnType::CommonName, hosts[0]);
    params.is_ca = is_ca;
    params
}

fn self_signed(params: &CertificateParams, key: &KeyPair) -> CertificateDer<'static> {
    params.self_signed(key).expect("a certificate").into()
}

fn accepts(trusted: &CertificateDer<'static>, presented: &CertificateDer<'_>, host: &str) -> bool {
    let name = ServerName::try_from(host).expect("a host");
    let verifier = Verifier::new(vec![trusted.clone()]);
    verifier
        .verify_server_cert(presented, &[], &name, &[], IN_2030)
        .is_ok()
}

#[test]
fn only_the_certificate_of_a_ca_vouches_for_others() {
    let ca = IsCa::Ca(BasicConstraints::Unconstrained);
    for (is_ca, usage, is_issuer) in [
        (ca, None, true),
        (IsCa::Ca(BasicConstraints::Constrained(0)), None, true),
        (IsCa::ExplicitNoCa, None, false),
        (IsCa::ExplicitNoCa, Some(KeyUsagePurpose::KeyCertSign), false),
        (IsCa::NoCa, None, false),
        (IsCa::NoCa, Some(KeyUsagePurpose::DigitalSignature), false),
        (IsCa::NoCa, Some(KeyUsagePurpose::KeyCertSign), true),
    ] {
        let (mut mill, key) = (params(&["mill"], is_ca), KeyPair::generate().expect("a key"));
        mill.key_usages.extend(usage);
        let trusted = self_signed(&mill, &key);
        let issued = params(&["dairy"], IsCa::ExplicitNoCa)
            .signed_by(
                &KeyPair::generate().expect("a key"),
                &Issuer::from_params(&mill, &key),
            )
            .expect("a certificate");
        assert_eq!(
            accepts(&trusted, issued.der(), "dairy"),
            is_issuer,
            "{is_ca:?} {usage:?}"
        );
    }
}

#[test]
fn a_ca_vouches_through_an_intermediate_one() {
    let [root, middle] =
        ["root", "middle"].map(|name| params(&[name], IsCa::Ca(BasicConstraints::Unconstrained)));
    let [root_key, middle_key, key] = [(); 3].map(|()| KeyPair::generate().expect("a key"));
    let link = middle
        .signed_by(&middle_key, &Issuer::from_params(&root, &root_key))
        .expect("a certificate");
    let leaf =
        params(&["dairy"], IsCa::ExplicitNoCa).signed_by(&key, &Issuer::from_params(&middle, &middle_key));
    let (leaf, name) = (
        leaf.expect("a certificate"),
        ServerName::try_from("dairy").expect("a host"),
    );
    let verifier = Verifier::new(vec![self_signed(&root, &root_key)]);
    let verify = |links: &[CertificateDer<'_>]| {
        verifier
            .verify_server_cert(leaf.der(), links, &name, &[], IN_2030)
            .is_ok()
    };
    assert!(verify(&[link.into()]) && !verify(&[]));
}

#[test]
fn a_self_signed_certificate_counts_only_as_it_is_for_its_host_and_its_time() {
    let (mut mill, key) = (
        params(&["mill"], IsCa::ExplicitNoCa),
        KeyPair::generate().expect("a key"),
    );
    let trusted = self_signed(&mill, &key);
    assert!(accepts(&trusted, &trusted, "mill") && !accepts(&trusted, &trusted, "dairy"));
    // The same key and subject, with one more host.
    let wider = self_signed(&params(&["mill", "dairy"], IsCa::ExplicitNoCa), &key);
    assert!(!accepts(&trusted, &wider, "dairy") && !accepts(&trusted, &wider, "mill"));
    mill.not_after = rcgen::date_time_ymd(2020, 1, 1);
    let expired = self_signed(&mill, &key);
    assert!(!accepts(&expired, &expired, "mill"));
}

#[test]
fn hosts_are_listed_and_no_damage_makes_the_reader_panic() {
    let hosts = ["mill.example", "10.0.0.1", "::1", "*.example"];
    let key = KeyPair::generate().expect("a key");
    let good = self_signed(&params(&hosts, IsCa::ExplicitNoCa), &key).to_vec();
    let scope = Scope::of(&good).expect("well-formed");
    assert_eq!(scope.hosts, hosts.map(|host| ServerName::try_from(host).ok()));
    assert_eq!(scope.hosts[3], None);
    for place in 0..good.len() {
        assert_eq!(Scope::of(&good[..place]), None);
        for byte in [0x00, 0x01, 0x30, 0x7f, 0x80, 0x84, 0x88, 0xff] {
            let mut damaged = good.clone();
            damaged[place] = byte;
            let _ = Scope::of(&damaged);
        }
    }
}
