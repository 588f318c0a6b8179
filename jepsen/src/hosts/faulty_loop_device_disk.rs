//! A host's disk: an ext4 image in memory, mounted through a loop device. It can fill up, be corrupted, or
//! lose power and with it all unsynced writes.

use super::Unsupported;
use super::isolate_run_in_namespaces::FOLDER;
use super::run_system_commands::{run, run_all, run_argv};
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

/// The size of the image. It is sparse, so only written data takes memory.
const SIZE: &str = "1G";
const UNMOUNT_TIMEOUT: Duration = Duration::from_secs(10);
/// Makes ext4 drop its unwritten data and fail all further operations (`EXT4_IOC_SHUTDOWN`, without a journal
/// flush). Python is the only standard Debian tool that can issue this ioctl.
const SHUTDOWN_SCRIPT: &str =
    "import fcntl,os,struct,sys;fcntl.ioctl(os.open(sys.argv[1],0),0x8004587d,struct.pack('I',2))";

/// A mounted disk image.
#[derive(Debug)]
pub(crate) struct Disk {
    image: String,
    mounted: String,
    state: Mutex<State>,
}

/// The active faults. They can overlap: a disk may be filled while it has no power.
#[derive(Clone, Copy, Debug)]
struct State {
    has_power: bool,
    is_full: bool,
}

impl Disk {
    /// Creates and mounts an empty disk.
    ///
    /// # Errors
    /// Fails if the kernel lacks loop devices or ext4.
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

    /// Returns the mount point.
    pub(crate) fn folder(&self) -> PathBuf {
        self.mounted.clone().into()
    }

    /// Cuts the power. Unsynced data is lost, and every operation fails until [`Self::power_up`].
    ///
    /// # Errors
    /// Fails if this machine cannot issue the ioctl.
    pub(crate) async fn cut_power(&self) -> Result<()> {
        self.change(|state| state.has_power = false)?;
        // The script contains spaces, so `run` would split it.
        let argv = ["python3", "-c", SHUTDOWN_SCRIPT, &self.mounted].map(str::to_owned);
        run_argv(&argv).await.context(Unsupported("way to cut the power"))?;
        Ok(())
    }

    /// Fills the disk. If it has no power, it is filled when the power returns.
    ///
    /// # Errors
    /// Fails if the ballast file cannot be created.
    pub(crate) fn fill(&self) -> Result<()> {
        self.change(|state| state.is_full = true)
    }

    /// Frees the space that [`Self::fill`] took.
    ///
    /// # Errors
    /// Fails if the ballast file cannot be removed.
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
                // This can fail if another writer takes some of the space first.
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

    /// Flips `bits` bits in the data directory, at positions that `seed` selects. Does nothing if the disk
    /// has no power.
    ///
    /// # Errors
    /// Fails on an I/O error, or if there are no files.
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

    /// Replaces the file system with an empty one.
    ///
    /// # Errors
    /// Fails if a process still uses the disk.
    pub(crate) async fn reformat(&self) -> Result<()> {
        self.unmount().await?;
        run(&format!("mkfs.ext4 -q -m 0 -F -E lazy_itable_init=1 {}", self.image)).await?;
        self.mount().await
    }

    /// Restores the power by remounting the disk.
    ///
    /// # Errors
    /// Fails if a process still uses the disk, or if the file system is damaged.
    pub(crate) async fn power_up(&self) -> Result<()> {
        self.unmount().await?;
        self.mount().await?;
        self.change(|state| state.has_power = true)
    }

    async fn unmount(&self) -> Result<()> {
        // A killed process releases its files a moment later.
        let umount = format!("umount {}", self.mounted);
        eventually(UNMOUNT_TIMEOUT, "an idle disk", || run(&umount)).await?;
        Ok(())
    }

    async fn mount(&self) -> Result<()> {
        run(&format!("mount -o loop {} {}", self.image, self.mounted)).await?;
        Ok(())
    }
}

/// Collects all non-empty files under `folder`, in a deterministic order.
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
