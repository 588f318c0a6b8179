//! The conversions through which serde reads and writes a validated string.

/// Implements `TryFrom<String>` and `Into<String>` for a newtype of `Arc<str>` that has a `parse` function.
macro_rules! string_conversions {
    ($newtype:ty, $error:ty) => {
        impl TryFrom<String> for $newtype {
            type Error = $error;

            fn try_from(text: String) -> Result<Self, $error> {
                Self::parse(&text)
            }
        }

        impl From<$newtype> for String {
            fn from(value: $newtype) -> Self {
                value.0.as_ref().to_owned()
            }
        }
    };
}
pub(crate) use string_conversions;
