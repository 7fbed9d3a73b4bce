//! Field types for stored JSON formats, where a plain derive would write or accept something else.

use core::fmt;
use core::marker::PhantomData;
use core::str::FromStr;

use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{self, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Defines a struct that is stored as a JSON array. The order of its fields is therefore part of the format.
macro_rules! array_struct {
    (
        $(#[$attribute:meta])*
        struct $name:ident $(<$($parameter:ident),+>)? { $($(#[$field_attribute:meta])* $field:ident: $type:ty,)+ }
    ) => {
        $(#[$attribute])*
        struct $name $(<$($parameter),+>)? { $($(#[$field_attribute])* $field: $type,)+ }

        impl $(<$($parameter),+>)? serde::Serialize for $name $(<$($parameter),+>)?
        where
            $($type: serde::Serialize,)+
        {
            fn serialize<W: serde::Serializer>(&self, serializer: W) -> Result<W::Ok, W::Error> {
                serde::Serialize::serialize(&($(&self.$field,)+), serializer)
            }
        }

        impl<'de $($(, $parameter)+)?> serde::Deserialize<'de> for $name $(<$($parameter),+>)?
        where
            ($($type,)+): serde::Deserialize<'de>,
        {
            fn deserialize<R: serde::Deserializer<'de>>(deserializer: R) -> Result<Self, R::Error> {
                let ($($field,)+) = <($($type,)+) as serde::Deserialize<'de>>::deserialize(deserializer)?;
                Ok(Self { $($field,)+ })
            }
        }
    };
}
pub(crate) use array_struct;

/// For `default, deserialize_with`: only a missing field is `None`. A null is read as a `T`, and is an error for most types.
pub(crate) fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(field: D) -> Result<Option<T>, D::Error> {
    T::deserialize(field).map(Some)
}

/// A value that is stored as a string, through `Display` and `FromStr`. Reading it does not copy the string.
pub(crate) struct Text<T>(pub(crate) T);

impl<T: fmt::Display> Serialize for Text<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

impl<'de, T: FromStr> Deserialize<'de> for Text<T> {
    fn deserialize<D: Deserializer<'de>>(field: D) -> Result<Self, D::Error> {
        struct TextVisitor<T>(PhantomData<T>);

        impl<T: FromStr> Visitor<'_> for TextVisitor<T> {
            type Value = T;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a string")
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
                text.parse().map_err(|_| E::custom("invalid text"))
            }
        }

        field.deserialize_str(TextVisitor(PhantomData)).map(Self)
    }
}

/// A struct that must be a JSON object. Without this, `serde_json` would also accept an array of its fields.
#[derive(Serialize)]
#[serde(transparent)]
pub(crate) struct Object<T>(pub(crate) T);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Object<T> {
    fn deserialize<D: Deserializer<'de>>(field: D) -> Result<Self, D::Error> {
        struct ObjectVisitor<T>(PhantomData<T>);

        impl<'de, T: Deserialize<'de>> Visitor<'de> for ObjectVisitor<T> {
            type Value = T;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<T, A::Error> {
                T::deserialize(MapAccessDeserializer::new(fields))
            }
        }

        field.deserialize_map(ObjectVisitor(PhantomData)).map(Self)
    }
}

/// An [`array_struct`] whose array may have further elements, which are ignored.
#[derive(Serialize)]
#[serde(transparent)]
pub(crate) struct Extensible<T>(pub(crate) T);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Extensible<T> {
    fn deserialize<D: Deserializer<'de>>(field: D) -> Result<Self, D::Error> {
        struct ArrayVisitor<T>(PhantomData<T>);

        impl<'de, T: Deserialize<'de>> Visitor<'de> for ArrayVisitor<T> {
            type Value = T;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an array")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<T, A::Error> {
                let known = T::deserialize(SeqAccessDeserializer::new(&mut elements))?;
                while elements.next_element::<IgnoredAny>()?.is_some() {}
                Ok(known)
            }
        }

        field.deserialize_seq(ArrayVisitor(PhantomData)).map(Self)
    }
}
