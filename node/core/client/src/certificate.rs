//! Reads what an X.509 certificate (RFC 5280) may vouch for. rustls takes any trusted certificate for an
//! issuer, and doesn't reveal this.

use std::net::IpAddr;

use rustls::pki_types::ServerName;
use yasna::models::TaggedDerValue;
use yasna::{ASN1Result, BERReader, Tag, parse_ber};

const KEY_USAGE: &[u64] = &[2, 5, 29, 15];
const ALTERNATIVE_NAMES: &[u64] = &[2, 5, 29, 17];
const BASIC_CONSTRAINTS: &[u64] = &[2, 5, 29, 19];
/// The bit `keyCertSign` in the first byte of the key usage.
const SIGNS_CERTIFICATES: u8 = 0x04;

/// What a certificate may vouch for.
#[derive(Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Scope {
    /// Whether it may sign other certificates.
    pub is_issuer: bool,
    /// Its alternative names; `None` for one that is neither a single DNS name nor an IP address.
    pub hosts: Vec<Option<ServerName<'static>>>,
}

impl Scope {
    /// Reads a certificate in DER; `None` if it is malformed.
    #[must_use]
    pub fn of(certificate: &[u8]) -> Option<Scope> {
        let signed_fields = |reader: BERReader<'_, '_>| {
            reader.read_sequence(|parts| {
                let fields = items(parts.next())?;
                let _algorithm = parts.next().read_der()?;
                let _signature = parts.next().read_der()?;
                Ok(fields)
            })
        };
        Scope::of_fields(&parse_ber(certificate, signed_fields).ok()?).ok()
    }

    fn of_fields(fields: &[TaggedDerValue]) -> ASN1Result<Scope> {
        let field = |number| fields.iter().find(|field| field.tag() == Tag::context(number));
        let extensions = match field(3) {
            Some(list) => parse_ber(list.value(), |list| list.collect_sequence_of(extension))?,
            None => Vec::new(),
        };
        let value = |wanted: &[u64]| {
            let found = extensions.iter().find(|(id, _)| id == wanted);
            found.map(|(_, value)| value)
        };
        // Like OpenSSL, accept an old root without basic constraints if its key usage allows it, or if it is
        // of version 1.
        let is_issuer = match (value(BASIC_CONSTRAINTS), value(KEY_USAGE)) {
            (Some(constraints), _) => parse_ber(constraints, items)?
                .first()
                .is_some_and(|ca| ca.tag() == yasna::tags::TAG_BOOLEAN && ca.value() != [0]),
            (None, Some(usage)) => {
                let (bits, _) = parse_ber(usage, |usage| usage.read_bitvec_bytes())?;
                bits.first().is_some_and(|bits| bits & SIGNS_CERTIFICATES != 0)
            }
            (None, None) => field(0).is_none(),
        };
        let names = value(ALTERNATIVE_NAMES).map_or(Ok(Vec::new()), |names| parse_ber(names, items))?;
        Ok(Scope {
            is_issuer,
            hosts: names.iter().map(host).collect(),
        })
    }
}

fn items(sequence: BERReader<'_, '_>) -> ASN1Result<Vec<TaggedDerValue>> {
    sequence.collect_sequence_of(|item| item.read_tagged_der())
}

/// An extension's id and value.
fn extension(reader: BERReader<'_, '_>) -> ASN1Result<(Vec<u64>, Vec<u8>)> {
    reader.read_sequence(|parts| {
        let id = parts.next().read_oid()?;
        let _is_critical = parts.read_optional(|flag| flag.read_bool())?;
        Ok((id.components().clone(), parts.next().read_bytes()?))
    })
}

fn host(name: &TaggedDerValue) -> Option<ServerName<'static>> {
    let bytes = name.value();
    if name.tag() == Tag::context(2) {
        return Some(ServerName::try_from(bytes).ok()?.to_owned());
    }
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    let address = v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
    address
        .ok()
        .filter(|_| name.tag() == Tag::context(7))
        .map(ServerName::from)
}
