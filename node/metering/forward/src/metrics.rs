//! Serves `/metrics` in Prometheus's text format.

use std::fmt::{Display, Write as _};
use std::sync::Arc;

use axum::Router;
use axum::routing::get;
use parking_lot::Mutex;
use tokio::net::TcpListener;

use crate::error::Error;
use crate::recorder::Recorder;
use crate::report::Reason;

pub(crate) async fn serve(address: &str, recorder: Arc<Mutex<Recorder>>) -> Result<(), Error> {
    let listener = TcpListener::bind(address)
        .await
        .map_err(Error::io(format!("can't serve `metrics` at {address}")))?;
    let page = move || {
        std::future::ready((
            [("content-type", "text/plain; version=0.0.4; charset=utf-8")],
            render(&recorder.lock()),
        ))
    };
    tokio::spawn(axum::serve(listener, Router::new().route("/metrics", get(page))).into_future());
    Ok(())
}

pub(crate) fn render(recorder: &Recorder) -> String {
    let report = recorder.report();
    let mut page = Page::default();
    page.family("messages_total", "Messages received.")
        .sample(&[], report.messages);
    page.family("readings_total", "Readings found in them.")
        .sample(&[], report.readings);
    page.family("booked_total", "Totals that the cluster has accepted.")
        .sample(&[], report.booked);
    page.family("resent_total", "Those of them that a recovery had lost.")
        .sample(&[], report.resent);
    page.family("disk_failing", "Whether readings can't be saved.")
        .sample(&[], u8::from(report.is_disk_failing));
    if let Some(is_connected) = report.is_connected {
        page.family("broker_connected", "Whether the broker is connected.")
            .sample(&[], u8::from(is_connected));
    }
    page.family("problems_total", "Bad messages, irregular readings and failures.");
    for (kind, count) in &report.problems {
        page.sample(&[("kind", kind)], count);
    }
    page.family("waiting_values", "Totals that could not be delivered.");
    for reason in Reason::ALL {
        let own = report.backlog.iter().filter(|(key, _)| key.0 == reason);
        page.sample(
            &[("reason", reason.name())],
            own.map(|(_, waiting)| waiting.count).sum::<usize>(),
        );
    }
    page.family(
        "waiting_since_seconds",
        "The start of the oldest epoch that waits, in Unix time.",
    );
    for ((reason, meter), waiting) in &report.backlog {
        page.sample(
            &[("reason", reason.name()), ("meter", meter)],
            waiting.since_ms / 1_000,
        );
    }
    page.family(
        "last_reading_seconds",
        "The Unix time of a register's newest reading, or 0.",
    );
    for position in recorder.registers() {
        let register = recorder.site().definition(position);
        let newest_ms = recorder.site().newest_ms(position);
        page.sample(
            &[("meter", &register.meter), ("label", &register.label)],
            newest_ms.unwrap_or(0) / 1_000,
        );
    }
    page.text
}

#[derive(Default)]
struct Page {
    text: String,
    family: String,
}

impl Page {
    fn family(&mut self, name: &str, help: &str) -> &mut Self {
        let kind = if name.ends_with("_total") {
            "counter"
        } else {
            "gauge"
        };
        self.family = format!("gridseal_forward_{name}");
        let _ = writeln!(self.text, "# HELP {0} {help}\n# TYPE {0} {kind}", self.family);
        self
    }

    fn sample(&mut self, labels: &[(&str, &str)], value: impl Display) {
        let escaped = |text: &str| {
            text.replace('\\', "\\\\")
                .replace('"', "\\\"")
                .replace('\n', "\\n")
        };
        let pairs: Vec<_> = labels
            .iter()
            .map(|(name, text)| format!("{name}=\"{}\"", escaped(text)))
            .collect();
        let labels = if pairs.is_empty() {
            String::new()
        } else {
            format!("{{{}}}", pairs.join(","))
        };
        let _ = writeln!(self.text, "{}{labels} {value}", self.family);
    }
}
