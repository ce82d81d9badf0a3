//! The state of live trading that the trader shares with the nodes' requests.

use terminal::outln;
use tokio::sync::watch;

use server::fault_injection::{LiveCommand, LiveState, LiveStatus};

/// The switch and its status. Clones share them.
#[derive(Clone, Debug)]
pub struct LiveSwitch(watch::Sender<LiveStatus>);

impl Default for LiveSwitch {
    fn default() -> Self {
        Self(watch::Sender::new(LiveStatus {
            state: LiveState::Preparing,
            message: "Live trading can start once the nodes are ready and the demonstration has ended."
                .to_owned(),
            first: 0,
            traded: 0,
            limit: 0,
        }))
    }
}

fn is_on(status: &LiveStatus) -> bool {
    matches!(status.state, LiveState::Trading | LiveState::Waiting)
}

/// Enters one of the states `Off`, `Trading` and `Waiting`, and prints the change.
fn enter(status: &mut LiveStatus, state: LiveState) {
    status.message = match state {
        LiveState::Trading => format!(
            "Live trading is on: the street trades an epoch about every two seconds, and stops after {} epochs.",
            status.limit
        ),
        LiveState::Waiting => {
            "Live trading waits: no node has a majority. It continues when one has.".to_owned()
        }
        _ => "Live trading is off.".to_owned(),
    };
    if status.state != state && status.state != LiveState::Preparing {
        outln!("{}", status.message);
    }
    status.state = state;
}

impl LiveSwitch {
    /// Carries out a request, and returns the status or the reason for a refusal.
    pub fn answer(&self, command: LiveCommand) -> Result<LiveStatus, String> {
        self.0.send_modify(|status| match command {
            LiveCommand::Start if status.state == LiveState::Off => enter(status, LiveState::Trading),
            LiveCommand::Stop if is_on(status) => enter(status, LiveState::Off),
            _ => {}
        });
        let status = self.0.borrow().clone();
        if command == LiveCommand::Start && !is_on(&status) {
            Err(status.message)
        } else {
            Ok(status)
        }
    }

    /// Sets the first epoch, and the number of epochs after which trading stops.
    pub fn set_range(&self, first: u64, limit: u64) {
        self.0.send_modify(|status| {
            status.first = first;
            status.limit = limit;
        });
    }

    /// Sets the number of epochs that have been traded.
    pub fn set_traded(&self, traded: u64) {
        self.0.send_modify(|status| status.traded = traded);
    }

    /// From now on it can be switched on.
    pub fn offer(&self) {
        self.0.send_modify(|status| enter(status, LiveState::Off));
    }

    /// Has no effect while it is off.
    pub fn set_waiting(&self, is_waiting: bool) {
        let state = if is_waiting {
            LiveState::Waiting
        } else {
            LiveState::Trading
        };
        self.0.send_modify(|status| {
            if is_on(status) {
                enter(status, state);
            }
        });
    }

    /// From now on it can't be switched on.
    pub fn end(&self, state: LiveState, message: &str) {
        self.0.send_modify(|status| {
            status.state = state;
            status.message = message.to_owned();
        });
    }

    /// Waits until it is switched on.
    pub async fn until_on(&self) {
        // `self` is a sender, so the channel stays open.
        let _ = self.0.subscribe().wait_for(is_on).await;
    }
}
