//! The description of an action: its name, its access to the ledger, the form of its body and its parameters.

use serde::Serialize;
use serde::de::DeserializeOwned;

/// A typed request. It serializes to the JSON body of `POST /api/SERVICE/ACTION`.
pub trait Call: Serialize {
    /// The body of a successful response.
    type Response: DeserializeOwned;
    /// The action's description.
    const SPEC: Spec;
    /// The action's name, as `service.action`.
    const NAME: &'static str = Self::SPEC.name;
}

/// The description of an action.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Spec {
    /// Its name, as `service.action`.
    pub name: &'static str,
    /// What it does.
    pub about: &'static str,
    /// Whether it writes or reads.
    pub access: Access,
    /// The form of its body.
    pub body: Body,
    /// Its parameters, or those of each item if the body is a list.
    pub params: &'static [Param],
}

impl Spec {
    pub(crate) const fn new(name: &'static str, access: Access) -> Spec {
        Spec {
            name,
            about: "",
            access,
            body: Body::Fields,
            params: &[],
        }
    }

    /// Whether the action has a parameter of this name.
    pub fn declares(&self, name: &str) -> bool {
        self.params.iter().any(|param| param.name == name)
    }
}

/// The kind of access that an action needs to the ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Writes through the replicated log.
    Write,
    /// Reads the ledger, linearizably unless the client passes `consistency=local`.
    Read,
    /// Reads sealed data. Refused on a node with an alarm.
    ReadSealed,
    /// Needs no ledger, or must work in any state of the node.
    Local,
}

/// The form of a request's body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Body {
    /// A JSON object (or a form) with the parameters.
    Fields,
    /// Like [`Body::Fields`], but undeclared names are kept.
    OpenFields,
    /// A JSON array, or NDJSON, of objects with the parameters; or a packed batch.
    Batch,
    /// A JSON array, or NDJSON, of objects with the parameters.
    Items,
    /// Like [`Body::Items`], but undeclared names are kept.
    OpenItems,
    /// Bytes, or a JSON object with the parameters.
    Bytes,
}

impl Body {
    /// Whether the body is a list of objects.
    pub fn is_list(self) -> bool {
        matches!(self, Body::Batch | Body::Items | Body::OpenItems)
    }

    /// Whether names that aren't declared are kept.
    pub fn is_open(self) -> bool {
        matches!(self, Body::OpenFields | Body::OpenItems)
    }
}

/// A parameter of an action.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Param {
    /// Its name in JSON and in queries.
    pub name: &'static str,
    /// Its JSON schema.
    pub schema: &'static str,
    /// The unit of its number, or of the numbers in its list. Counts and indices have none.
    pub unit: Option<Unit>,
    /// Whether every request must have it.
    pub required: bool,
    /// Its description.
    pub about: &'static str,
}

impl Param {
    pub(crate) const fn new(name: &'static str, schema: &'static str, about: &'static str) -> Param {
        Param {
            name,
            schema,
            unit: None,
            required: false,
            about,
        }
    }

    pub(crate) const fn unit(self, unit: Unit) -> Param {
        Param {
            unit: Some(unit),
            ..self
        }
    }

    pub(crate) const fn required(self) -> Param {
        Param {
            required: true,
            ..self
        }
    }
}

/// What a parameter's number measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unit {
    /// Watt-hours.
    Energy,
    /// Kilowatt-hours per year.
    AnnualEnergy,
    /// Millionths of the currency per kWh.
    Price,
    /// Grams of CO2 equivalent.
    Co2,
    /// An epoch's number: Unix milliseconds divided by the cluster's epoch length.
    Epoch,
    /// A duration in epochs.
    Epochs,
    /// Unix milliseconds.
    Time,
    /// A fraction of 1.
    Fraction,
    /// Bytes.
    Bytes,
    /// Bytes per second.
    BytesPerSecond,
    /// Requests per second.
    RequestsPerSecond,
}
