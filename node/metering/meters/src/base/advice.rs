//! What the user can state to answer a question or to override a decision, as flags or as a layout.

use crate::base::key::Key;

/// How the user states things.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Syntax {
    /// The flags of `gridseal import`: `--stamp end`.
    #[default]
    Flags,
    /// The keys of a layout: `stamp = "end"`.
    Layout,
}

/// Settings, and the words between them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Advice(Vec<Part>);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Part {
    Words(&'static str),
    Key(Key),
    Setting(Key, String),
    /// A further value of the setting before it.
    Value(Key, &'static str),
    Layout(String),
}

impl Advice {
    /// A remedy that is no setting, such as another file.
    pub(crate) fn words(words: &'static str) -> Self {
        Self(vec![Part::Words(words)])
    }

    /// A key whose value is up to the user.
    pub(crate) fn key(key: Key) -> Self {
        Self(vec![Part::Key(key)])
    }

    pub(crate) fn set(key: Key, value: impl ToString) -> Self {
        Self(vec![Part::Setting(key, value.to_string())])
    }

    pub(crate) fn either<T: ToString>(key: Key, one: T, other: T) -> Self {
        Self::set(key, one).then(" or ", Self::set(key, other))
    }

    pub(crate) fn example(key: Key, value: &str) -> Self {
        Self::key(key).then(", as in ", Self::set(key, value))
    }

    /// What only a layout can state: its lines, or a description of them.
    pub(crate) fn layout(content: impl Into<String>) -> Self {
        Self(vec![Part::Layout(content.into())])
    }

    /// The usual answers to a question about a key.
    pub(crate) fn choices(key: Key) -> Self {
        let value = |value| Self(vec![Part::Value(key, value)]);
        match key {
            Key::Flow => Self::either(key, "drawn", "fed-in"),
            Key::Unit => Self::set(key, "kWh")
                .then(", ", value("Wh"))
                .then(", ", value("W"))
                .then(" or ", value("kW")),
            Key::Peak => Self::example(key, "3.5"),
            Key::Counter | Key::Hold => Self::set(key, true).then(", or ", Self::set(key, false)),
            Key::Decimal => Self::either(key, "comma", "point"),
            Key::Zone => Self::example(key, "Europe/Vienna"),
            Key::Dates => Self::either(key, "day-first", "month-first"),
            Key::FirstDay => Self::example(key, "2026-05-12"),
            Key::Stamp => Self::either(key, "start", "end"),
            Key::CountAt => Self::either(key, "row-time", "interval-end"),
            Key::MaxKw => Self::key(key).remark(" with the meter's highest power"),
            Key::Restarts | Key::InclusiveEnd => Self::either(key, true, false),
            Key::Step | Key::Meter => Self::key(key),
            Key::HeadingOffset => Self::layout("`heading_offset`"),
        }
    }

    pub(crate) fn remark(mut self, words: &'static str) -> Self {
        self.0.push(Part::Words(words));
        self
    }

    pub(crate) fn then(self, words: &'static str, next: Self) -> Self {
        Self([self.remark(words).0, next.0].concat())
    }

    pub(crate) fn has_setting(&self) -> bool {
        self.0.iter().any(|part| !matches!(part, Part::Words(_)))
    }

    pub(crate) fn render(&self, syntax: Syntax) -> String {
        let render = match syntax {
            Syntax::Flags => Part::as_flag,
            Syntax::Layout => Part::in_layout,
        };
        self.0.iter().map(render).collect()
    }
}

impl Part {
    fn as_flag(&self) -> String {
        let flag = |key: &Key| format!("--{}", key.name().replace('_', "-"));
        match self {
            Self::Words(text) | Self::Value(_, text) => (*text).to_owned(),
            Self::Key(key) => flag(key),
            Self::Setting(Key::Counter, value) if value == "false" => "--counter=false".to_owned(),
            Self::Setting(Key::Counter, _) => "--counter".to_owned(),
            Self::Setting(key, value) if key.has_flag_with_value() => format!("{} {value}", flag(key)),
            // A switch can only be turned on.
            Self::Setting(key, value) if value == "true" => flag(key),
            Self::Setting(..) | Self::Layout(_) => format!("--layout FILE with {}", self.in_layout()),
        }
    }

    fn in_layout(&self) -> String {
        let literal = |key: &Key, value: &str| {
            if key.takes_text() {
                toml::Value::from(value).to_string()
            } else {
                value.to_owned()
            }
        };
        match self {
            Self::Words(words) => (*words).to_owned(),
            Self::Key(key) => key.name().to_owned(),
            Self::Setting(key, value) => format!("{} = {}", key.name(), literal(key, value)),
            Self::Value(key, value) => literal(key, value),
            Self::Layout(content) => content.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advice_is_rendered_as_flags_and_as_toml() {
        for (advice, flags, layout) in [
            (
                Advice::choices(Key::Stamp),
                "--stamp start or --stamp end",
                r#"stamp = "start" or stamp = "end""#,
            ),
            (
                Advice::choices(Key::Peak),
                "--peak-kw, as in --peak-kw 3.5",
                r#"peak_kw, as in peak_kw = "3.5""#,
            ),
            (
                Advice::choices(Key::Unit),
                "--unit kWh, Wh, W or kW",
                r#"unit = "kWh", "Wh", "W" or "kW""#,
            ),
            (
                Advice::choices(Key::Counter),
                "--counter, or --counter=false",
                "counter = true, or counter = false",
            ),
            (
                Advice::set(Key::Step, 15),
                "--step-minutes 15",
                "step_minutes = 15",
            ),
            (
                Advice::layout("inverted = ['--a b']"),
                "--layout FILE with inverted = ['--a b']",
                "inverted = ['--a b']",
            ),
        ] {
            assert_eq!(
                [Syntax::Flags, Syntax::Layout].map(|syntax| advice.render(syntax)),
                [flags, layout]
            );
        }
    }
}
