//! Builds RocksDB from the sources in the published `librocksdb-sys`, without running that crate's build script.
//!
//! That script compiles 340 files one by one for each profile, which costs 50 CPU-minutes because each reads the same
//! headers again. This one compiles many files to a unit, once per machine. docs/install.md lists its variables.

mod archive;
mod recipe;
mod sources;

use anyhow::{Context, Result, anyhow, ensure};
use std::path::PathBuf;

fn main() -> Result<()> {
    let is_native_linux = cfg!(target_os = "linux") && std::env::var_os("TARGET") == std::env::var_os("HOST");
    ensure!(
        is_native_linux || setting("ROCKSDB_LIB_DIR").is_some(),
        "Quorate is built on and for Linux: use its container image"
    );
    let out = variable("OUT_DIR").context("Cargo sets OUT_DIR")?;
    let sources = setting("ROCKSDB_SOURCE_DIR").map_or_else(|| sources::fetch(&out), Ok)?;

    let header = sources.join("rocksdb/include/rocksdb/c.h");
    let generate = || {
        bindgen::builder()
            .header(header.to_string_lossy())
            .allowlist_item("rocksdb_.*")
            .derive_debug(false)
            .generate()
    };
    let no_libclang =
        |_| anyhow!("libclang is missing: install libclang-dev (Debian, Ubuntu) or clang-devel (Fedora)");
    std::panic::catch_unwind(generate).map_err(no_libclang)??.write_to_file(out.join("bindings.rs"))?;

    let folder = match setting("ROCKSDB_LIB_DIR") {
        Some(folder) => folder,
        None => {
            let lz4_include = variable("DEP_LZ4_INCLUDE").context("lz4-sys names its headers")?;
            archive::build_once(&recipe::Recipe::new(sources, lz4_include)?, &cache().unwrap_or(out))?
        }
    };
    println!("cargo::rerun-if-changed={}", folder.join(archive::ARCHIVE).display());
    println!("cargo::rustc-link-search=native={}", folder.display());
    println!("cargo::rustc-link-lib=static=rocksdb\ncargo::rustc-link-lib=stdc++");
    Ok(())
}

/// Returns the machine's cache, unless it cannot be created, as in a build sandbox.
fn cache() -> Option<PathBuf> {
    let base = || variable("XDG_CACHE_HOME").or_else(|| Some(variable("HOME")?.join(".cache")));
    setting("QUORATE_CACHE")
        .or_else(|| Some(base()?.join("quorate")))
        .filter(|it| std::fs::create_dir_all(it).is_ok())
}

fn setting(name: &str) -> Option<PathBuf> {
    println!("cargo::rerun-if-env-changed={name}");
    variable(name)
}

fn variable(name: &str) -> Option<PathBuf> {
    std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from)
}
