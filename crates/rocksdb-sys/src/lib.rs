//! The bindings of RocksDB's C API. `build/main.rs` says why this crate exists.

#![allow(clippy::all, nonstandard_style, reason = "generated from a C header")]

extern crate lz4_sys;

include!(concat!(env!("OUT_DIR"), "/bindings.rs"));
