//! What is compiled, by which compiler, with which flags; and the folder name that changes with any of them.

use anyhow::{Context, Result, ensure};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Larger units cost fewer CPU-seconds but more memory, and leave cores idle at the end.
const FILES_PER_UNIT: usize = 36;

/// The starts of the paths of features that a node never reaches. Using one fails at link time.
const UNUSED: &str = "db/db_impl/db_impl_follower db/experimental db/repair env/fs_on_demand \
    table/external_table table/sst_file_dumper table/sst_file_reader test_util/transaction_ tools/ \
    utilities/agg_merge/ utilities/backup/ utilities/blob_db/ utilities/cache_dump_ utilities/cassandra/ \
    utilities/checkpoint/ utilities/copy_engine/ utilities/env_mirror utilities/fault_injection_ \
    utilities/option_change_migration/ utilities/persistent_cache/ utilities/secondary_index/ \
    utilities/simulator_cache/ utilities/sorted_run_builder/ utilities/transactions/lock/ \
    utilities/transactions/optimistic_ utilities/transactions/pessimistic_ \
    utilities/transactions/transaction_ utilities/transactions/write_";

/// As the crate's own build script, for Linux with the `lz4` feature, and without warnings.
/// `-Os` compiles in two thirds of the time of `-O3`, and RocksDB runs about 2 % of a busy node's instructions.
const FLAGS: &str = "-std=c++20 -Os -fPIC -ffunction-sections -fdata-sections -w -include cstdint \
    -DLZ4=1 -DNDEBUG=1 -DHAVE_ALIGNED_NEW -DHAVE_UINT128_EXTENSION -DOS_LINUX \
    -DROCKSDB_PLATFORM_POSIX -DROCKSDB_LIB_IO_POSIX -DROCKSDB_SCHED_GETCPU_PRESENT \
    -DROCKSDB_AUXV_GETAUXVAL_PRESENT -DROCKSDB_FALLOCATE_PRESENT -DROCKSDB_RANGESYNC_PRESENT";

/// Hardware checksums: every x86-64 since 2010, every 64-bit ARM server.
const CPU_FLAGS: &str = if cfg!(target_arch = "x86_64") {
    "-m64 -msse2 -msse4.1 -msse4.2 -mpclmul"
} else if cfg!(target_arch = "aarch64") {
    "-march=armv8-a+crc+crypto"
} else {
    ""
};

/// Everything that decides what is in the archive.
#[derive(Debug)]
pub(super) struct Recipe {
    crate_folder: PathBuf,
    lz4_include: PathBuf,
    compiler: &'static str,
    compiler_version: String,
}

impl Recipe {
    /// Finds a compiler.
    pub(super) fn new(crate_folder: PathBuf, lz4_include: PathBuf) -> Result<Self> {
        let (compiler, compiler_version) = find_compiler()?;
        Ok(Self { crate_folder, lz4_include, compiler, compiler_version })
    }

    /// The compiler's command.
    pub(super) const fn compiler(&self) -> &'static str {
        self.compiler
    }

    /// `rocksdb-<crate version>-<hash of the compiler>-<hash of the flags>`.
    pub(super) fn folder_name(&self) -> String {
        let flags = format!("{FLAGS} {CPU_FLAGS} {FILES_PER_UNIT} {UNUSED}");
        format!(
            "rocksdb-{}-{:08x}-{:08x}",
            env!("CARGO_PKG_VERSION"),
            fnv1a(&self.compiler_version),
            fnv1a(&flags)
        )
    }

    /// Writes the units and returns them, the crate's own `build_version.cc` last.
    pub(super) fn write_units(&self, into: &Path) -> Result<Vec<PathBuf>> {
        let listed = fs::read_to_string(self.crate_folder.join("rocksdb_lib_sources.txt"))?;
        let mut units = Vec::new();
        for (number, text) in unit_texts(&listed).into_iter().enumerate() {
            let unit = into.join(format!("unit{number:02}.cc"));
            fs::write(&unit, text)?;
            units.push(unit);
        }
        let version = into.join("build_version.cc");
        fs::copy(self.crate_folder.join("build_version.cc"), &version)?;
        units.push(version);
        Ok(units)
    }

    /// Compiles one unit to its object.
    pub(super) fn compile(&self, unit: &Path) -> Result<()> {
        let rocksdb = self.crate_folder.join("rocksdb");
        let output = Command::new(self.compiler)
            .args(FLAGS.split_whitespace().chain(CPU_FLAGS.split_whitespace()))
            .arg("-I")
            .arg(rocksdb.join("include"))
            .arg("-I")
            .arg(&rocksdb)
            .arg("-I")
            .arg(&self.crate_folder)
            .arg("-I")
            .arg(&self.lz4_include)
            .arg("-c")
            .arg(unit)
            .arg("-o")
            .arg(Self::object_of(unit))
            .output()
            .with_context(|| format!("cannot run {}", self.compiler))?;
        let said = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "{} failed on {}:\n{said}", self.compiler, unit.display());
        Ok(())
    }

    /// Where the object of a unit goes.
    pub(super) fn object_of(unit: &Path) -> PathBuf {
        unit.with_extension("o")
    }
}

/// The text of each unit: its `#include` lines. RocksDB's own version file needs its own build system.
fn unit_texts(listed: &str) -> Vec<String> {
    let files: Vec<&str> = listed
        .lines()
        .map(str::trim)
        .filter(|file| !file.is_empty() && *file != "util/build_version.cc")
        .filter(|file| !UNUSED.split_whitespace().any(|start| file.starts_with(start)))
        .collect();
    files
        .chunks(FILES_PER_UNIT)
        .map(|unit| unit.iter().map(|file| format!("#include \"{file}\"\n")).collect())
        .collect()
}

/// clang++ first: it compiles these sources in half the time.
fn find_compiler() -> Result<(&'static str, String)> {
    ["clang++", "g++"]
        .into_iter()
        .find_map(|compiler| {
            let output = Command::new(compiler).arg("--version").output().ok()?;
            output.status.success().then(|| (compiler, String::from_utf8_lossy(&output.stdout).into_owned()))
        })
        .context("a C++ compiler is missing: install clang, or g++ (Debian, Ubuntu) or gcc-c++ (Fedora)")
}

/// A hash for names that stays the same from one Rust release to the next.
fn fnv1a(text: &str) -> u32 {
    text.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}
