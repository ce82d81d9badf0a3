//! Live trading: after the demonstration, the street keeps trading, so that an injected fault has something
//! to disturb.
//!
//! It books the epochs that follow the demonstration's week, in June 2016, far from the current epoch that
//! users' examples book.

mod plan;
mod trader;

use std::time::Duration;

use causes::{Command, Failure, Kind, Message, message};
use local_cluster::LiveSwitch;
use server::fault_injection::{LiveCommand, LiveState};
use session::Session;
use terminal::{errln, outln};
use tokio::time::{Instant, sleep, sleep_until};

use self::plan::Plan;
use self::trader::Trader;

/// It stops after this many epochs: two weeks of the street, in 45 minutes.
pub const LIMIT: u16 = super::street::LIVE_EPOCHS;
/// The time from one epoch to the next.
const PACE: Duration = Duration::from_secs(2);
/// The pause after an attempt that failed.
const PAUSE: Duration = Duration::from_millis(250);

/// Live trading on one cluster.
#[derive(Debug)]
pub struct Live<'a> {
    client: &'a Session,
    switch: &'a LiveSwitch,
    plan: Plan,
}

impl<'a> Live<'a> {
    /// `demo_epochs` is the limit of the demonstration, if it had one.
    pub fn new(client: &'a Session, switch: &'a LiveSwitch, demo_epochs: Option<usize>, limit: u16) -> Self {
        let plan = Plan::new(demo_epochs, limit);
        switch.set_range(plan.live.start, limit.into());
        Self { client, switch, plan }
    }

    /// Refuses `--live` before the demonstration books anything. `is_forced` accepts a ledger with other
    /// data.
    pub async fn check_before_demo(&self, is_forced: bool) -> Result<(), Failure> {
        let checked = self
            .retry(async |trader| trader.check_before_demo(is_forced).await)
            .await;
        checked.map_err(|why| Failure::usage(self.refuse(&why)))
    }

    /// Finds the next epoch to trade, and offers the switch.
    ///
    /// # Errors
    /// `Usage` if this cluster can't have live trading.
    pub async fn prepare(&self) -> Result<u64, Failure> {
        let next = self.retry(async |trader| trader.position().await).await;
        let next = next.map_err(|why| Failure::usage(self.refuse(&why)))?;
        self.switch.set_traded(next - self.plan.live.start);
        if next < self.plan.live.end {
            self.switch.offer();
        } else {
            drop(self.finish());
        }
        Ok(next)
    }

    /// Trades from the epoch `next` on whenever the switch is on, up to the limit. `start` switches it on.
    ///
    /// # Errors
    /// `Refused` if it had to stop early.
    pub async fn run(&self, next: u64, start: bool) -> Result<(), Failure> {
        if start && let Err(finished) = self.switch.answer(LiveCommand::Start) {
            errln!("{finished}");
        }
        for epoch in next..self.plan.live.end {
            self.switch.until_on().await;
            let due = Instant::now() + PACE;
            self.trade(epoch)
                .await
                .map_err(|why| Failure::refused(self.refuse(&why)))?;
            self.switch.set_traded(epoch + 1 - self.plan.live.start);
            if epoch + 1 < self.plan.live.end {
                sleep_until(due).await
            } else {
                outln!("{}", self.finish())
            }
        }
        Ok(())
    }

    /// An attempt that has begun is finished even if the switch goes off, so that no epoch is left unsealed;
    /// none is repeated while it is off.
    async fn trade(&self, epoch: u64) -> Result<(), Failure> {
        loop {
            if let Some(done) = self.attempt(&async |trader| trader.trade(epoch).await).await? {
                return Ok(done);
            }
            self.switch.until_on().await;
        }
    }

    async fn retry<T>(&self, step: impl AsyncFn(Trader<'_>) -> Result<T, Failure>) -> Result<T, Failure> {
        loop {
            if let Some(done) = self.attempt(&step).await? {
                return Ok(done);
            }
        }
    }

    /// Tries a step through a node that has a majority. Returns `None`, after a pause, if it is to be tried
    /// again.
    async fn attempt<T>(
        &self,
        step: &impl AsyncFn(Trader<'_>) -> Result<T, Failure>,
    ) -> Result<Option<T>, Failure> {
        let client = self.client;
        let plan = &self.plan;
        let node = trader::node_with_majority(client).await?;
        self.switch.set_waiting(node.is_none());
        if let Some(node) = node {
            match step(Trader { client, node, plan }).await {
                Err(failure) if failure.kind == Kind::Unavailable => {}
                done => return done.map(Some),
            }
        }
        sleep(PAUSE).await;
        Ok(None)
    }

    fn refuse(&self, why: &Failure) -> Message {
        let refusal = message!(
            "Live trading is not available: {why}. {ADVICE}: {remedy}";
            why = why.message,
            remedy = remedy(),
        );
        self.switch.end(LiveState::Unavailable, &refusal);
        refusal
    }

    fn finish(&self) -> String {
        let epochs = self.plan.live.end - self.plan.live.start;
        let message = format!(
            "Live trading has stopped at its limit of {epochs} epochs, which keeps the data directory small. {ADVICE}: {}",
            remedy()
        );
        self.switch.end(LiveState::Finished, &message);
        message
    }
}

const ADVICE: &str = "To trade on a new cluster";

fn remedy() -> Command {
    Command::new("up --live --data NEW_DIRECTORY")
}
