//! The connector of the clients that are made without one. GridSeal's own programs never change it.

use std::path::Path;
use std::sync::LazyLock;

use parking_lot::Mutex;

use super::Connector;

static DEFAULT: LazyLock<Mutex<Connector>> = LazyLock::new(Mutex::default);

pub(crate) fn process_default() -> Connector {
    DEFAULT.lock().clone()
}

/// Applies [`Connector::with_ca_file`] to the clients that [`Client::new`](crate::Client::new) and
/// [`StreamClient::connect`](crate::stream::StreamClient::connect) make from now on.
///
/// # Errors
/// The file can't be read, or holds no valid certificate.
pub fn trust_ca_file(path: &Path) -> Result<(), String> {
    let mut default = DEFAULT.lock();
    *default = default.with_ca_file(path)?;
    Ok(())
}

/// Applies [`Connector::with_plain_text`] to the clients that [`Client::new`](crate::Client::new) makes from
/// now on.
pub fn accept_plain_text() {
    let mut default = DEFAULT.lock();
    *default = default.with_plain_text();
}
