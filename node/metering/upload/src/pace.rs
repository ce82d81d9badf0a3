//! Throttles an import, because sealed epochs stay in memory until the nodes archive them.

use std::collections::VecDeque;
use std::time::Duration;

use gridseal_client::ApiRequest;
use session::poll::Poll;
use session::{Error, Session};

/// The number of sealed but unarchived values above which the import pauses, to limit the nodes' memory.
const MAX_VALUES: u64 = 200_000;
/// The number of sealed values between two polls of the nodes.
const LOOK: u64 = 20_000;
const PAUSE: Duration = Duration::from_millis(50);
/// If the archives don't grow for this long, no epoch is due for archiving, and the import continues.
const STALL_TIMEOUT: Duration = Duration::from_secs(2);

/// Tracks the epochs that are sealed but not yet archived.
#[derive(Debug, Default)]
pub(crate) struct Pace {
    /// The number of values in each such epoch, oldest first.
    waiting: VecDeque<u64>,
    /// Their sum.
    values: u64,
    /// The number of archived epochs on the slowest node at the last poll.
    archived: Option<u64>,
    since_look: u64,
    /// A limit above [`MAX_VALUES`], for nodes that keep more in memory before they archive.
    max_values: u64,
}

impl Pace {
    /// Counts an epoch that was sealed, and waits until there is room for more.
    pub(crate) async fn sealed(&mut self, session: &Session, values: u64) -> Result<(), Error> {
        self.waiting.push_back(values);
        self.values += values;
        self.since_look += values;
        if self.since_look < LOOK {
            return Ok(());
        }
        self.since_look = 0;
        let mut poll = Poll::new(PAUSE, STALL_TIMEOUT);
        loop {
            let archived = archived(session).await?;
            if self.look(archived) {
                poll = Poll::new(PAUSE, STALL_TIMEOUT);
            }
            if self.values <= self.max_values.max(MAX_VALUES) {
                return Ok(());
            }
            if !poll.again().await {
                self.max_values = self.values * 2;
                return Ok(());
            }
        }
    }

    /// Records the number of archived epochs, and returns whether it has grown.
    fn look(&mut self, archived: Option<u64>) -> bool {
        let Some(archived) = archived else { return false };
        let before = self.archived.replace(archived).unwrap_or(archived);
        for _ in before..archived {
            self.values -= self.waiting.pop_front().unwrap_or(0);
        }
        archived > before
    }
}

/// Epochs in the archive of the node that has the fewest; `None` if no node says so.
async fn archived(session: &Session) -> Result<Option<u64>, Error> {
    let mut least = None;
    // Nodes that are down or cut off are skipped: they receive no entries, so their memory doesn't grow.
    for reply in session
        .request_all(&ApiRequest::get("/metrics"))
        .await?
        .iter()
        .flatten()
    {
        let text = reply.body.as_str().unwrap_or_default();
        if text.lines().any(|line| line == "gridseal_majority 0") {
            continue;
        }
        let number = text
            .lines()
            .find_map(|line| line.strip_prefix("gridseal_archived_epochs "));
        let number = number.and_then(|number| number.trim().parse::<u64>().ok());
        least = number
            .map(|number| least.map_or(number, |least: u64| least.min(number)))
            .or(least);
    }
    Ok(least)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn archived_epochs_leave_the_backlog() {
        let mut pace = Pace {
            waiting: [5, 6, 7].into(),
            values: 18,
            ..Pace::default()
        };
        assert!(!pace.look(Some(40)), "others were there before");
        assert!(!pace.look(None) && !pace.look(Some(40)));
        assert!(pace.look(Some(42)));
        assert_eq!((pace.values, pace.waiting.len()), (7, 1));
        // Other clients' epochs are archived too, so the count can grow by more than the backlog.
        assert!(pace.look(Some(50)));
        assert_eq!(pace.values, 0);
    }
}
