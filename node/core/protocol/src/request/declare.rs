//! The macros that derive a request's struct, builder, JSON form and parameter table from one declaration.

/// Declares a request whose body is an object.
///
/// The doc comment is also the action's summary in the OpenAPI document. The brackets hold its
/// [`Access`](crate::spec::Access) and optionally its [`Body`](crate::spec::Body). A parameter is either
/// `("name", SCHEMA in Unit, "description")`, where the unit is optional, or the name of a constant made by
/// `shared!`. The request's constant `FIELDS` has the [readers](crate::input::field) of its parameters.
macro_rules! request {
    (
        $(#[doc = $about:literal])+
        $request:ident = $name:literal [$access:ident $(, $body:ident)?] -> $response:ty;
        $(required { $($required:ident: $required_type:ident $(<$required_item:ty>)? = $required_param:tt,)+ })?
        $(optional { $($optional:ident: $optional_type:ident $(<$optional_item:ty>)? = $optional_param:tt,)+ })?
        $(others { $others:ident })?
    ) => {
        $(#[doc = $about])+
        #[derive(Clone, Debug)]
        #[non_exhaustive]
        #[must_use]
        pub struct $request {
            $($(
                #[doc = param!(@doc $required_param)]
                pub $required: $required_type $(<$required_item>)?,
            )+)?
            $($(
                #[doc = param!(@doc $optional_param)]
                pub $optional: Option<$optional_type $(<$optional_item>)?>,
            )+)?
            $(
                /// The caller's own fields, which are sent beside the parameters.
                pub $others: serde_json::Map<String, serde_json::Value>,
            )?
        }

        #[allow(clippy::new_without_default, clippy::wrong_self_convention, reason = "all requests have the same form")]
        impl $request {
            /// Creates the request from its required parameters.
            pub fn new($($($required: argument!(type $required_type $(<$required_item>)?)),+)?) -> Self {
                Self {
                    $($($required: argument!($required as $required_type),)+)?
                    $($($optional: None,)+)?
                    $($others: serde_json::Map::new(),)?
                }
            }

            $($(
                #[doc = param!(@doc $optional_param)]
                pub fn $optional(mut self, value: argument!(type $optional_type $(<$optional_item>)?)) -> Self {
                    self.$optional = Some(argument!(value as $optional_type));
                    self
                }
            )+)?
        }

        // The block keeps the structs of different requests apart.
        #[allow(dead_code, reason = "not every action is read through its fields")]
        const _: () = {
            pub(crate) struct Fields {
                $($(pub(crate) $required: $crate::input::field::Required,)+)?
                $($(pub(crate) $optional: $crate::input::field::Optional,)+)?
            }

            impl $request {
                pub(crate) const FIELDS: Fields = Fields {
                    $($($required: $crate::input::field::Required { name: param!($required_param).name },)+)?
                    $($($optional: $crate::input::field::Optional { name: param!($optional_param).name },)+)?
                };
            }
        };

        impl serde::Serialize for $request {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                use serde::ser::SerializeMap as _;
                #[allow(unused_mut, reason = "some requests have no parameters")]
                let mut map = serializer.serialize_map(None)?;
                $($(map.serialize_entry(param!($required_param).name, &self.$required)?;)+)?
                $($(if let Some(value) = &self.$optional {
                    map.serialize_entry(param!($optional_param).name, value)?;
                })+)?
                $(for (name, value) in &self.$others {
                    map.serialize_entry(name, value)?;
                })?
                map.end()
            }
        }

        impl $crate::spec::Call for $request {
            type Response = $response;
            const SPEC: $crate::spec::Spec = $crate::spec::Spec {
                about: concat!($($about),+).trim_ascii_start(),
                params: &[$($(param!($required_param).required(),)+)? $($(param!($optional_param),)+)?],
                $(body: $crate::spec::Body::$body,)?
                ..$crate::spec::Spec::new($name, $crate::spec::Access::$access)
            };
        }
    };
}

/// Declares a write whose body is a list of another request's objects.
macro_rules! batch {
    (
        $(#[doc = $about:literal])+
        $request:ident($item:ident) = $name:literal [$body:ident] -> $response:ty;
    ) => {
        $(#[doc = $about])+
        #[derive(Clone, Debug, serde::Serialize)]
        pub struct $request(pub Vec<$item>);

        impl $crate::spec::Call for $request {
            type Response = $response;
            const SPEC: $crate::spec::Spec = $crate::spec::Spec {
                name: $name,
                about: concat!($($about),+).trim_ascii_start(),
                body: $crate::spec::Body::$body,
                ..<$item as $crate::spec::Call>::SPEC
            };
        }
    };
}

/// Declares constants for the parameters that are referred to more than once.
macro_rules! shared {
    ($($constant:ident = $param:tt;)+) => {$(
        #[doc = param!(@doc $param)]
        pub const $constant: $crate::spec::Param = param!($param);
    )+};
}

/// Expands a parameter's declaration to an optional `Param`, or with `@doc` to its documentation.
macro_rules! param {
    (($name:literal, $schema:ident $(in $unit:ident)?, $about:literal)) => {
        $crate::spec::Param::new($name, $crate::schema::$schema, $about)$(.unit($crate::spec::Unit::$unit))?
    };
    ($constant:ident) => {
        $constant
    };
    (@doc ($name:literal, $schema:ident $(in $unit:ident)?, $about:literal)) => {
        concat!("`", $name, "`: ", $about, ".")
    };
    (@doc $constant:ident) => {
        concat!("See [`", stringify!($constant), "`].")
    };
}

/// The type of a builder's argument, and its conversion to the field. A string field also accepts ids,
/// digests and words.
macro_rules! argument {
    (type String) => { impl ToString };
    (type $other:ty) => { $other };
    ($value:ident as String) => { $value.to_string() };
    ($value:ident as $other:ident) => { $value };
}

/// Lists the requests of every service, for lookups by name.
macro_rules! catalog {
    ($($service:ident: $($request:ident),+;)+) => {
        /// All actions under `/api/SERVICE/ACTION`.
        pub static ALL: &[Spec] = &[$($($service::$request::SPEC,)+)+];

        /// Decodes a successful response to the named action into its type, and encodes it again. `None` for
        /// an unknown action.
        ///
        /// It is meant for tests, and generic so that only they compile all the decoders.
        #[doc(hidden)]
        pub fn reencode<'de, D: serde::Deserializer<'de>>(name: &str, body: D) -> Option<Result<serde_json::Value, D::Error>> {
            use serde::Deserialize as _;
            Some(match name {
                $($($service::$request::NAME => {
                    <$service::$request as Call>::Response::deserialize(body).map(|response| serde_json::json!(response))
                })+)+
                _ => return None,
            })
        }
    };
}
