//! Finds the requests whose response [`super::FaultKind::Lose`] drops: those that committed something new.

use std::cell::Cell;

tokio::task_local! {
    static COMMITTED: Cell<bool>;
}

/// Runs a request's handler, and returns also whether it called [`note_commit`].
pub(crate) async fn watch<T>(handler: impl Future<Output = T>) -> (T, bool) {
    let watched = async { (handler.await, COMMITTED.with(Cell::get)) };
    COMMITTED.scope(Cell::new(false), watched).await
}

/// Records that the current request committed something new. Does nothing outside [`watch`].
pub(crate) fn note_commit() {
    let _ = COMMITTED.try_with(|committed| committed.set(true));
}
