//! The two formats of a node's log. They differ from the library's only in the commands that a line mentions.

use std::error::Error;
use std::fmt;

use causes::MENTIONS_FIELD;
use serde_json::json;
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::field::{RecordFields, VisitOutput as _};
use tracing_subscriber::fmt::format::{DefaultVisitor, Format, Json, Writer};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

/// The fields of a line of text, without the commands, which its message already spells out.
pub struct TextFields;

impl<'writer> FormatFields<'writer> for TextFields {
    fn format_fields<R: RecordFields>(&self, writer: Writer<'writer>, fields: R) -> fmt::Result {
        let mut visitor = WithoutMentions(DefaultVisitor::new(writer, true));
        fields.record(&mut visitor);
        visitor.0.finish()
    }
}

struct WithoutMentions<'writer>(DefaultVisitor<'writer>);

impl Visit for WithoutMentions<'_> {
    fn record_str(&mut self, field: &Field, value: &str) {
        if field.name() != MENTIONS_FIELD {
            self.0.record_str(field, value);
        }
    }

    fn record_error(&mut self, field: &Field, value: &(dyn Error + 'static)) {
        self.0.record_error(field, value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.0.record_debug(field, value);
    }
}

/// A line of JSON, with the commands as a list, as in the API. `tracing` has no lists, so they arrive as a string.
pub struct JsonLine(pub Format<Json>);

impl<S, N> FormatEvent<S, N> for JsonLine
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut mentions = Mentions(None);
        event.record(&mut mentions);
        let Mentions(Some(list)) = mentions else {
            return self.0.format_event(context, writer, event);
        };

        let mut line = String::new();
        self.0.format_event(context, Writer::new(&mut line), event)?;

        let as_string = format!("\"{MENTIONS_FIELD}\":{}", json!(list));
        let as_list = format!("\"{MENTIONS_FIELD}\":{list}");
        writer.write_str(&line.replacen(&as_string, &as_list, 1))
    }
}

struct Mentions(Option<String>);

impl Visit for Mentions {
    fn record_str(&mut self, field: &Field, value: &str) {
        if field.name() == MENTIONS_FIELD {
            self.0 = Some(value.to_owned());
        }
    }

    fn record_debug(&mut self, _: &Field, _: &dyn fmt::Debug) {}
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};

    use causes::{Command, Message, message};
    use serde_json::Value;
    use tracing::subscriber::with_default;

    use super::*;

    /// What a subscriber writes to its file for a warning with this message.
    fn logged<S>(message: &Message, subscriber: impl FnOnce(File) -> S) -> String
    where
        S: Subscriber + Send + Sync + 'static,
    {
        let file = tempfile::NamedTempFile::new().expect("a file");
        with_default(subscriber(file.reopen().expect("it exists")), || {
            tracing::warn!(peer = "n2", mentions = message.logged_mentions(), "{message}");
        });
        fs::read_to_string(file.path()).expect("a log")
    }

    fn advice() -> Message {
        message!("run `{end}`"; end = Command::new("ppa end").operand("my \"sun\""))
    }

    #[test]
    fn a_line_of_text_is_the_same_with_and_without_commands() {
        let lines = |file| tracing_subscriber::fmt().without_time().with_writer(file);
        let ours = logged(&advice(), |file| lines(file).fmt_fields(TextFields).finish());
        let plain = logged(&Message::from(advice().text), |file| lines(file).finish());

        assert_eq!(ours, plain);
    }

    #[test]
    fn a_line_of_json_lists_its_commands_if_it_has_any() {
        let fields = |message: &Message| {
            let line = logged(message, |file| {
                let lines = tracing_subscriber::fmt().with_writer(file).json();
                lines.map_event_format(JsonLine).finish()
            });
            serde_json::from_str::<Value>(&line).expect("JSON")["fields"].take()
        };

        assert_eq!(
            fields(&advice()),
            json!({"message": advice().text, "peer": "n2", "mentions": [["ppa", "end", "my \"sun\""]]})
        );
        assert_eq!(fields(&"late".into()), json!({"message": "late", "peer": "n2"}));
    }
}
