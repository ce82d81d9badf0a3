//! What a client sees: the HTTP API, the binary stream, certificates and the web page.

pub mod browser;
mod certificates;
mod errors;
mod production;
mod stream;
mod tutorial;
mod vectors;
