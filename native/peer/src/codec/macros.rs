//! Implements `Wire` for types whose fields are encoded one after another. The order in the invocation is the wire format.

/// `field as "name"` is a flag, with its name in decoding errors. A field after a semicolon is not encoded, and decodes to its default.
#[macro_export]
macro_rules! wire_struct {
    ($name:ident $fields:tt) => {
        wire_struct!($name $fields, min_bytes = 1);
    };
    ($name:ident { $($field:ident $(as $flag:literal)?),* $(; $other:ident)? }, min_bytes = $min_bytes:expr) => {
        impl $crate::Wire for $name {
            const MIN_BYTES: usize = $min_bytes;
            fn encode(&self, writer: &mut $crate::Writer<'_>) {
                $($crate::Wire::encode(&self.$field, writer);)*
            }
            fn decode(cursor: &mut $crate::Cursor<'_>) -> Result<Self, $crate::DecodeError> {
                Ok($name { $($field: wire_struct!(@decode cursor $($flag)?)?,)* $($other: Default::default())? })
            }
        }
    };
    (@decode $cursor:ident) => {
        $crate::Wire::decode($cursor)
    };
    (@decode $cursor:ident $flag:literal) => {
        $cursor.flag($flag)
    };
}

/// A tag of one byte, followed by the variant's fields. `field` names the tag in decoding errors.
#[macro_export]
macro_rules! wire_enum {
    ($name:ident $variants:tt) => {
        wire_enum!($name $variants, field = stringify!($name));
    };
    ($name:ident { $($tag:literal => $variant:ident { $($field:ident),* }),* $(,)? }, field = $label:expr) => {
        impl $crate::Wire for $name {
            const MIN_BYTES: usize = 1;
            fn encode(&self, writer: &mut $crate::Writer<'_>) {
                match self {
                    $($name::$variant { $($field),* } => {
                        writer.u8($tag);
                        $($crate::Wire::encode($field, writer);)*
                    })*
                }
            }
            fn decode(cursor: &mut $crate::Cursor<'_>) -> Result<Self, $crate::DecodeError> {
                match cursor.u8()? {
                    $($tag => Ok($name::$variant { $($field: $crate::Wire::decode(cursor)?),* }),)*
                    value => Err($crate::DecodeError::Unknown { field: $label, value: value.into() }),
                }
            }
        }
    };
}
