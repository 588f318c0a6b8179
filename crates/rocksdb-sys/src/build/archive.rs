//! Builds `librocksdb.a` and keeps it in a cache, for every clone and profile on this machine.

use crate::recipe::Recipe;
use anyhow::{Context, Result, ensure};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::SystemTime;

pub(crate) const ARCHIVE: &str = "librocksdb.a";

/// Builds the archive unless the cache has it, and returns its folder.
pub(crate) fn build_once(recipe: &Recipe, cache: &Path) -> Result<PathBuf> {
    let folder = cache.join(recipe.folder_name());
    if !folder.join(ARCHIVE).exists() {
        build_into(recipe, &folder)?;
        // Cargo watches the archive, and would build everything again if it were newer than this run's start.
        fs::File::open(folder.join(ARCHIVE))?.set_modified(SystemTime::UNIX_EPOCH)?;
    }
    Ok(folder)
}

/// Builds in a folder beside and moves it: a build that dies leaves nothing that looks finished.
fn build_into(recipe: &Recipe, folder: &Path) -> Result<()> {
    let scratch = folder.with_extension(format!("building-{}", std::process::id()));
    fs::create_dir_all(&scratch).with_context(|| format!("cannot make {}", scratch.display()))?;
    let units = recipe.write_units(&scratch)?;
    let objects = compile_all(recipe, &units)?;
    archive(&objects, &scratch.join(ARCHIVE))?;
    for leftover in units.iter().chain(&objects).filter(|path| path.starts_with(&scratch)) {
        fs::remove_file(leftover)?;
    }
    // Another clone may have been faster; its archive is as good as ours.
    if fs::rename(&scratch, folder).is_err() {
        fs::remove_dir_all(&scratch)?;
    }
    ensure!(folder.join(ARCHIVE).exists(), "no {ARCHIVE} in {} after the build", folder.display());
    Ok(())
}

/// Compiles every unit, as many at a time as Cargo has jobs, and returns the objects.
fn compile_all(recipe: &Recipe, units: &[PathBuf]) -> Result<Vec<PathBuf>> {
    let workers =
        std::env::var_os("NUM_JOBS").and_then(|it| it.to_str()?.parse().ok()).unwrap_or(1).min(units.len());
    eprintln!(
        "rocksdb: {} units with {}, {workers} at a time; once per machine",
        units.len(),
        recipe.compiler()
    );
    let (next, done, failure) = (AtomicUsize::new(0), AtomicUsize::new(0), Mutex::new(None));
    std::thread::scope(|scope| {
        for _ in 0..workers {
            scope.spawn(|| {
                while let Some(unit) = units.get(next.fetch_add(1, Ordering::Relaxed)) {
                    if let Err(error) = recipe.compile(unit) {
                        next.store(units.len(), Ordering::Relaxed);
                        *failure.lock().expect("no worker panics with the lock") = Some(error);
                    } else {
                        let done = done.fetch_add(1, Ordering::Relaxed) + 1;
                        eprintln!("rocksdb: [{done}/{}] {}", units.len(), file_name(unit));
                    }
                }
            });
        }
    });
    match failure.into_inner().expect("no worker panics with the lock") {
        Some(error) => Err(error),
        None => Ok(units.iter().map(|unit| Recipe::object_of(unit)).collect()),
    }
}

fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

fn archive(objects: &[PathBuf], archive: &Path) -> Result<()> {
    let status =
        Command::new("ar").arg("crs").arg(archive).args(objects).status().context("cannot run ar")?;
    ensure!(status.success(), "ar failed on {}", archive.display());
    Ok(())
}
