//! The JSON schemas of parameters.

/// An id or a label.
pub const ID: &str = r#"{"type":"string","minLength":1,"maxLength":128}"#;
/// An Ed25519 public key, in hexadecimal or base64url.
pub const KEY: &str = r#"{"type":"string","pattern":"^([0-9a-fA-F]{64}|[A-Za-z0-9_-]{43})$"}"#;
/// A digest, in hexadecimal.
pub const DIGEST: &str = r#"{"type":"string","pattern":"^[0-9a-fA-F]{64}$"}"#;
/// A short text.
pub const TEXT: &str = r#"{"type":"string","maxLength":256}"#;
/// An epoch's number.
pub const EPOCH: &str = r#"{"type":"integer","minimum":0,"maximum":1099511627775}"#;
/// An epoch, given as a number or a date within it.
pub const DATED: &str = r#"{"type":["integer","string"],"minimum":0,"maximum":1099511627775,"examples":[1337,"2026-12-01T00:00+01:00"]}"#;
/// A time, in Unix milliseconds or as a date.
pub const TIME: &str = r#"{"type":["integer","string"],"minimum":946684800000}"#;
/// A settlement's amount.
pub const SETTLED: &str = r#"{"type":"number","minimum":-1099511627776,"maximum":1099511627776}"#;
/// A non-negative amount of energy.
pub const ENERGY: &str = r#"{"type":"number","minimum":0,"maximum":9007199254740991}"#;
/// A signed amount.
pub const SIGNED: &str = r#"{"type":"number","minimum":-9007199254740991,"maximum":9007199254740991}"#;
/// A non-negative integer.
pub const COUNT: &str = r#"{"type":"integer","minimum":0}"#;
/// A boolean.
pub const FLAG: &str = r#"{"type":"boolean"}"#;
/// Any value.
pub const ANY: &str = "{}";
/// Any string.
pub const STRING: &str = r#"{"type":"string"}"#;
/// A positive integer.
pub const LIMIT: &str = r#"{"type":"integer","minimum":1}"#;
/// The `balancerule` of `asset.upsert`.
pub const RULE: &str = r#"{"type":"object","properties":{"from":{"type":"string"},"to":{"type":"string"},"updated":{"description":"EAF's; ignored"}},"additionalProperties":false}"#;
/// The `q` of `asset.query`.
pub const QUERY: &str = r#"{"type":"object"}"#;
/// The `auditors` of `audit.setRule`.
pub const AUDITORS: &str = r#"{"type":"array","items":{"type":"string"}}"#;
/// A day, a time or an epoch at which a bill's period begins or ends.
pub const PERIOD_EDGE: &str =
    r#"{"type":["string","integer"],"examples":["2026-11-01","2026-11-01T06:00",1992764]}"#;
/// The `format` of `balancing.bill`.
pub const BILL_FORMAT: &str = r#"{"type":"string","enum":["json","proof","html","csv","text","invoice","invoice_with_proof","proof_with_causes"]}"#;
/// The names of the causes that a request accepts.
pub const CAUSES: &str = r#"{"type":"array","items":{"type":"string"}}"#;
/// The `epochs` of `balancing.sealEpochs`.
pub const EPOCHS: &str = r#"{"type":"array","minItems":1,"items":{"type":"integer","minimum":0}}"#;
/// The `meters` of `balancing.addRoster`.
pub const METERS: &str =
    r#"{"type":"array","minItems":1,"items":{"type":"string","minLength":1,"maxLength":128}}"#;
/// The `format` of `community.invoice`.
pub const INVOICE_FORMAT: &str = r#"{"type":"string","enum":["json","proof","html"]}"#;
/// The `direction` of `contract.add`.
pub const DIRECTION: &str = r#"{"type":"string","enum":["to","from"]}"#;
/// A contract's status.
pub const STATUS: &str = r#"{"type":"string","enum":["proposed","active","suspended","cancelled"]}"#;
/// The `priority` of `contract.add`.
pub const PRIORITY: &str = r#"{"oneOf":[{"type":"number","minimum":-9007199254740991,"maximum":9007199254740991},{"type":"string","enum":["last","pool"]}]}"#;
/// The `delivery` of `contract.add`.
pub const DELIVERY: &str = r#"{"type":"string","enum":["as_available","matched","firm","shared"]}"#;
/// The `share` of `contract.add`.
pub const SHARE: &str = r#"{"type":"number","exclusiveMinimum":0,"maximum":1}"#;
/// The `balanced` of `contract.add`.
pub const BALANCED: &str = r#"{"type":"number","const":0}"#;
/// The `status` of `contract.propose`.
pub const PROPOSED: &str = r#"{"type":"string","enum":["proposed"]}"#;
/// The `envelope` of `envelope.submit`.
pub const ENVELOPE: &str = r#"{"type":"string","contentEncoding":"base64url"}"#;
/// The `orders` of `market.setOrders`.
pub const ORDERS: &str = r#"{"type":"array","items":{"type":"object","required":["side","energy","price"],"additionalProperties":false,"properties":{
            "side":{"type":"string","enum":["bid","offer"]},"energy":{"type":"integer","minimum":1},"price":{"type":"integer"}}}}"#;
/// The `kind` of `market.open`.
pub const MARKET_KIND: &str = r#"{"type":"string","enum":["uniform","pay-as-bid"]}"#;
/// The `price_rule` of `market.open`.
pub const PRICE_RULE: &str = r#"{"type":"string","enum":["range","last-pair"]}"#;
/// A number from 0 to 1.
pub const FRACTION: &str = r#"{"type":"number","minimum":0,"maximum":1}"#;
/// The `gate` of `market.open`.
pub const GATE: &str = r#"{"type":"number","minimum":0}"#;
/// The `assets` of `market.admit` and `market.suspend`.
pub const ASSETS: &str = r#"{"type":"array","items":{"type":"string"},"minItems":1}"#;
/// The `mol` of `meritorder.set`.
pub const MERIT_ORDER: &str = r#"{"type":"array","items":{"oneOf":[{"type":"string"},{"type":"object","required":["contractId"],"properties":{"contractId":{"type":"string"}}}]}}"#;
/// The `direction` of `metering.setDirection`.
pub const METER_DIRECTION: &str = r#"{"type":"string","enum":["drawn","fed_in"]}"#;
/// The `flow` of `balancing.setSettlement`.
pub const FLOW: &str = r#"{"type":"string","enum":["drawn","fed_in","net"]}"#;
/// The `role` of `access.grant`.
pub const ROLE: &str = r#"{"type":"string","enum":["operator","metering","member","reader","auditor"]}"#;
/// The `admins` of `access.setAdmins`.
pub const ADMINS: &str = r#"{"type":"array","minItems":1,"items":{"type":"string"}}"#;
/// A time in Unix milliseconds.
pub const MILLISECONDS: &str = r#"{"type":"integer","minimum":0,"maximum":1125899906842624}"#;
