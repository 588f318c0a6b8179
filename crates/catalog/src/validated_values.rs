//! Small validated values and encodings that several kinds of object share.

pub(crate) mod base62;
pub(crate) mod field_path;
pub(crate) mod fraction;
pub(crate) mod header_name;
pub(crate) mod short_text;
pub(crate) mod validated_string_serde;
