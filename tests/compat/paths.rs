//! Programs that use the libraries of an earlier build still compile. `paths.py` adds each release to the
//! list.
//!
//! Checked are paths, literals of structs and variants, the types of fields and constants, signatures,
//! implemented traits, and the methods that a trait requires. Not checked are the members of generic types,
//! the signatures of generic functions, most third-party types (`_` in the list), and the crates of the
//! local cluster, the generated logs and the planted bugs. Of the oldest release, only names were recorded.

#![allow(
    unused,
    deprecated,
    clippy::all,
    reason = "the test is that this generated code compiles"
)]

/// Stands for a value of any type.
fn any<T>() -> T {
    unreachable!("the checks are compiled, not run")
}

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

/// A literal with these fields builds the struct.
macro_rules! builds {
    ($($path:ident)::+ : $($name:tt: $type:ty),+) => {
        const _: fn() = || { $($path)::+ { $($name: any::<$type>()),+ }; };
    };
}

/// These fields of the struct can be read.
macro_rules! reads {
    ($owner:ty : $($name:tt: $type:ty),+) => {
        const _: fn() = || { $(let _: &$type = &any::<$owner>().$name;)+ };
    };
}

/// Literals with these fields build the enum's variants.
macro_rules! variants {
    ($($path:ident)::+ : $($variant:ident { $($name:tt: $type:ty),* })+) => {
        const _: fn() = || {
            use $($path)::+ as Checked;
            $(Checked::$variant { $($name: any::<$type>()),* };)+
        };
    };
}

/// The type implements these traits.
macro_rules! implements {
    ($type:ty : $($bound:path),+) => {
        const _: fn() = || {
            fn check<T: $($bound +)+>() {}
            check::<$type>();
        };
    };
}

/// The module or type has constants of these types.
macro_rules! constants {
    ($($path:ident)::+ : $($name:ident: $type:ty),+) => {
        const _: fn() = || {
            use $($path)::+ as Checked;
            $(let _: $type = Checked::$name;)+
        };
    };
}

/// The functions of the module or type take these arguments and return these types.
macro_rules! calls {
    ($($path:ident)::+ : $($name:ident($($argument:ty),*) -> $result:ty),+) => {
        const _: () = {
            use $($path)::+ as Checked;
            fn check() { $(let _: $result = Checked::$name($(any::<$argument>()),*);)+ }
        };
    };
}

/// The same for asynchronous functions.
macro_rules! awaits {
    ($($path:ident)::+ : $($name:ident($($argument:ty),*) -> $result:ty),+) => {
        const _: () = {
            use $($path)::+ as Checked;
            async fn check() { $(let _: $result = Checked::$name($(any::<$argument>()),*).await;)+ }
        };
    };
}

/// A program's own type implements the trait with just these methods.
macro_rules! implementable {
    ($implementation:item) => {
        const _: () = {
            struct Own<T>(T);
            $implementation
        };
    };
}

#[rustfmt::skip]
mod released;
