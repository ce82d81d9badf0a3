//! Programs that use the libraries of an earlier build still compile. The lists are made by `paths.py`.
//!
//! Checked are the paths of modules, items and enum variants, and the fields, methods and constants of types. Signatures, traits' methods,
//! and generic types' members and generic methods are not.

#![allow(
    dead_code,
    deprecated,
    unused_imports,
    reason = "the test is that these names compile"
)]

/// These names are in the module or enum.
macro_rules! items {
    ($($path:ident)::+ : $($name:ident)+) => {
        const _: () = { use $(::$path)+::{$($name),+}; };
    };
}

/// The struct has these fields and no others, so that a literal still builds it.
macro_rules! literal {
    ($($path:ident)::+ : $($name:ident)+) => {
        const _: () = { let _ = |$(::$path)+ { $($name: _),+ }| (); };
    };
}

/// The struct has at least these fields.
macro_rules! fields {
    ($($path:ident)::+ : $($name:ident)+) => {
        const _: () = { let _ = |$(::$path)+ { $($name: _),+, .. }| (); };
    };
}

/// The type has these methods and constants.
macro_rules! methods {
    ($($path:ident)::+ : $($name:ident)+) => {
        const _: () = {
            use $(::$path)+ as Type;
            fn named() { $(let _ = Type::$name;)+ }
        };
    };
}

#[rustfmt::skip]
#[path = "fd003fb/paths.rs"]
mod fd003fb;
