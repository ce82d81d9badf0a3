//! Readers for the formats that a specification defines.

pub(crate) mod channels;
pub(crate) mod consumption_record;
pub(crate) mod green_button;
pub(crate) mod mscons;
pub(crate) mod nem12;
pub(crate) mod sdat;
