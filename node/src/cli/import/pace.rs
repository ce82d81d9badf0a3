//! Throttles an import, because sealed epochs stay in memory until the nodes archive them.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::super::Failure;
use server::client::{ApiRequest, Client};

/// Sealed values that may wait for an archive. Nodes bear more, but need the memory for it.
const MOST: u64 = 200_000;
/// Sealed values between two looks at the nodes.
const LOOK: u64 = 20_000;
const PAUSE: Duration = Duration::from_millis(50);
/// An archive that hasn't grown for so long has nothing to write yet.
const PATIENCE: Duration = Duration::from_secs(2);

/// What was sealed, and what of it waits.
#[derive(Debug, Default)]
pub(super) struct Pace {
    /// How many values each epoch had that no archive may have yet, oldest first.
    waiting: VecDeque<u64>,
    /// Their sum.
    values: u64,
    /// Epochs that the slowest archive had at the last look.
    archived: Option<u64>,
    since_look: u64,
    /// More than [`MOST`] where nodes keep more in memory.
    most: u64,
}

impl Pace {
    /// Counts an epoch that was sealed, and waits until there is room for more.
    pub(super) async fn sealed(&mut self, client: &Client, values: u64) -> Result<(), Failure> {
        self.waiting.push_back(values);
        self.values += values;
        self.since_look += values;
        if self.since_look < LOOK {
            return Ok(());
        }
        self.since_look = 0;
        let mut grown = Instant::now();
        loop {
            let archived = archived(client).await?;
            if self.look(archived) {
                grown = Instant::now();
            }
            if self.values <= self.most.max(MOST) {
                return Ok(());
            }
            if grown.elapsed() >= PATIENCE {
                self.most = self.values * 2;
                return Ok(());
            }
            sleep(PAUSE).await;
        }
    }

    /// Takes in how many epochs lie in files; whether these are more than before.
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
async fn archived(client: &Client) -> Result<Option<u64>, Failure> {
    let mut least = None;
    // A node that is down or cut off gets no entries to fill its memory with.
    for reply in client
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
    fn what_lies_in_files_waits_no_longer() {
        let mut pace = Pace {
            waiting: [5, 6, 7].into(),
            values: 18,
            ..Pace::default()
        };
        assert!(!pace.look(Some(40)), "others were there before");
        assert!(!pace.look(None) && !pace.look(Some(40)));
        assert!(pace.look(Some(42)));
        assert_eq!((pace.values, pace.waiting.len()), (7, 1));
        // Somebody else seals, too.
        assert!(pace.look(Some(50)));
        assert_eq!(pace.values, 0);
    }
}
