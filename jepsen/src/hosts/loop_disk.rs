//! A disk of one machine: a file system in an image in memory, which can lose its power and everything that was not synced.

use super::Unsupported;
use super::namespaces::FOLDER;
use super::setup_commands::{run, run_all, run_argv};
use crate::http_client::eventually;
use anyhow::{Context, Result};
use parking_lot::Mutex;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rustix::fs::FallocateFlags;
use std::fs::{self, DirEntry, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Sparse: it takes as much memory as is written.
const SIZE: &str = "1G";
const UNMOUNT_TIMEOUT: Duration = Duration::from_secs(10);
/// Has the file system forget what it has not written yet, and refuse all else from then on (`EXT4_IOC_SHUTDOWN`, without a flush of its journal). Nothing
/// in Debian but Python can say that to ext4.
const SHUTDOWN_SCRIPT: &str =
    "import fcntl,os,struct,sys;fcntl.ioctl(os.open(sys.argv[1],0),0x8004587d,struct.pack('I',2))";

/// The disk.
#[derive(Debug)]
pub(crate) struct Disk {
    image: String,
    mounted: String,
    state: Mutex<State>,
}

/// Faults overlap: a disk may be filled while it has no power.
#[derive(Clone, Copy, Debug)]
struct State {
    has_power: bool,
    is_full: bool,
}

impl Disk {
    /// Makes an empty one, and mounts it.
    ///
    /// # Errors
    /// The kernel has no loop device or no ext4.
    pub(crate) async fn create(name: &str) -> Result<Self> {
        let disk = Self {
            image: format!("{FOLDER}/{name}.image"),
            mounted: format!("{FOLDER}/{name}"),
            state: Mutex::new(State { has_power: true, is_full: false }),
        };
        let Self { image, mounted, .. } = &disk;
        let commands = [
            format!("truncate -s {SIZE} {image}"),
            format!("mkfs.ext4 -q -m 0 -E lazy_itable_init=1 {image}"),
            format!("mkdir {mounted}"),
        ];
        run_all(commands).await?;
        disk.mount().await?;
        Ok(disk)
    }

    /// Where its files are.
    pub(crate) fn folder(&self) -> PathBuf {
        self.mounted.clone().into()
    }

    /// The power fails: what was not synced is gone, and every use of it fails until it is mounted again.
    ///
    /// # Errors
    /// The kernel cannot.
    pub(crate) async fn cut_power(&self) -> Result<()> {
        self.change(|state| state.has_power = false)?;
        // The one command with a word that has spaces in it.
        let argv = ["python3", "-c", SHUTDOWN_SCRIPT, &self.mounted].map(str::to_owned);
        run_argv(&argv).await.context(Unsupported("way to cut the power"))?;
        Ok(())
    }

    /// Leaves no room; if it has no power, as soon as it has.
    ///
    /// # Errors
    /// The disk takes no file at all.
    pub(crate) fn fill(&self) -> Result<()> {
        self.change(|state| state.is_full = true)
    }

    /// Gives back what `fill` has taken.
    ///
    /// # Errors
    /// The disk does not work.
    pub(crate) fn make_room(&self) -> Result<()> {
        self.change(|state| state.is_full = false)
    }

    fn change(&self, change: impl FnOnce(&mut State)) -> Result<()> {
        let mut state = self.state.lock();
        change(&mut state);
        let ballast = self.ballast();
        match *state {
            State { has_power: true, is_full: true } => {
                let left = rustix::fs::statvfs(self.folder())?;
                let ballast = File::create(ballast)?;
                // What another writer takes meanwhile is no longer there to be taken.
                let _ =
                    rustix::fs::fallocate(ballast, FallocateFlags::empty(), 0, left.f_bavail * left.f_frsize);
            }
            State { has_power: true, is_full: false } if ballast.exists() => fs::remove_file(ballast)?,
            State { .. } => {}
        }
        Ok(())
    }

    fn ballast(&self) -> PathBuf {
        self.folder().join("ballast")
    }

    /// Some bits of its files are others, wherever the seed says; none of a disk that has no power.
    ///
    /// # Errors
    /// The disk does not work, or has no files.
    pub(crate) fn corrupt(&self, seed: u64, bits: usize) -> Result<()> {
        if !self.state.lock().has_power {
            return Ok(());
        }
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut files = Vec::new();
        collect(&self.folder().join("data"), &mut files)?;
        for _ in 0..bits {
            let path = files.choose(&mut rng).context("nothing to damage")?;
            let file = File::options().read(true).write(true).open(path)?;
            let offset = rng.random_range(0..file.metadata()?.len());
            let mut byte = [0];
            file.read_exact_at(&mut byte, offset)?;
            file.write_all_at(&[byte[0] ^ 1 << rng.random_range(0..8)], offset)?;
        }
        Ok(())
    }

    /// It is another one, and empty. Nobody may use the old one when this is asked.
    ///
    /// # Errors
    /// Somebody does.
    pub(crate) async fn reformat(&self) -> Result<()> {
        self.unmount().await?;
        run(&format!("mkfs.ext4 -q -m 0 -F -E lazy_itable_init=1 {}", self.image)).await?;
        self.mount().await
    }

    /// Power is back. Nobody may use the disk when this is asked.
    ///
    /// # Errors
    /// Somebody uses it, or it is damaged.
    pub(crate) async fn power_up(&self) -> Result<()> {
        self.unmount().await?;
        self.mount().await?;
        self.change(|state| state.has_power = true)
    }

    async fn unmount(&self) -> Result<()> {
        // A process that was killed lets go of its files a moment later.
        let umount = format!("umount {}", self.mounted);
        eventually(UNMOUNT_TIMEOUT, "an idle disk", || run(&umount)).await?;
        Ok(())
    }

    async fn mount(&self) -> Result<()> {
        run(&format!("mount -o loop {} {}", self.image, self.mounted)).await?;
        Ok(())
    }
}

/// All files of a folder that have a byte, in an order that is always the same.
fn collect(folder: &Path, files: &mut Vec<PathBuf>) -> Result<()> {
    let mut entries: Vec<_> = fs::read_dir(folder)?.collect::<Result<_, _>>()?;
    entries.sort_by_key(DirEntry::file_name);
    for entry in entries {
        match entry.metadata()? {
            metadata if metadata.is_dir() => collect(&entry.path(), files)?,
            metadata if metadata.len() > 0 => files.push(entry.path()),
            _ => {}
        }
    }
    Ok(())
}
