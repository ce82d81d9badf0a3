//! What a client sees: the HTTP API, the binary stream, certificates and the web page.

pub mod browser;
mod certificates;
#[cfg(target_os = "linux")]
mod foundings;
mod javascript;
mod limits;
mod owner;
mod production;
mod stream;
mod vectors;
