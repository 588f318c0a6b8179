//! The errors of a data directory. Each cause has its own variant, because each needs a different action from
//! the operator.

use crate::codec::CodecError;
use std::io;
use std::path::{Path, PathBuf};

/// The reason why stored data cannot be read or written.
#[derive(Clone, Debug, thiserror::Error)]
pub enum StoreError {
    /// Another process has the directory open.
    #[error("{} is in use by another process", dir.display())]
    Locked {
        /// The directory.
        dir: PathBuf,
    },
    /// The disk is full.
    #[error("the disk under {} is full", dir.display())]
    DiskFull {
        /// The directory.
        dir: PathBuf,
    },
    /// The directory holds data that Quorate did not write.
    #[error("{} was not written by quorate: {found}", dir.display())]
    Foreign {
        /// The directory.
        dir: PathBuf,
        /// A description of that data.
        found: String,
    },
    /// A newer release wrote the data.
    #[error("{} has format {found}, newer than {supported}, the newest that this binary reads", dir.display())]
    Newer {
        /// The directory.
        dir: PathBuf,
        /// The format found.
        found: u64,
        /// The newest format this program reads.
        supported: u64,
    },
    /// The data is damaged. The node must be removed from the cluster and join again with an empty directory.
    #[error("{} is damaged: {cause}", dir.display())]
    Corrupt {
        /// The directory.
        dir: PathBuf,
        /// A description of the damage.
        cause: String,
    },
    /// The operating system reported an error.
    #[error("{}: {cause}", dir.display())]
    Io {
        /// The directory or file.
        dir: PathBuf,
        /// The error's text.
        cause: String,
    },
    /// An earlier write failed, so nothing more may be written.
    #[error("storage stopped after a failed write: {cause}")]
    Stopped {
        /// The first failure.
        cause: String,
    },
}

impl StoreError {
    /// Classifies an error of RocksDB.
    pub(crate) fn from_rocksdb(dir: &Path, error: &rocksdb::Error) -> Self {
        let dir = dir.to_owned();
        let cause = error.to_string();
        if cause.contains("No space left") {
            return Self::DiskFull { dir };
        }
        if cause.contains("LOCK") || cause.contains("lock hold") {
            return Self::Locked { dir };
        }
        // A missing file means damage: the directory exists, and another of its files refers to this one.
        if cause.contains("No such file or directory") || error.kind() == rocksdb::ErrorKind::Corruption {
            return Self::Corrupt { dir, cause };
        }
        if error.kind() == rocksdb::ErrorKind::InvalidArgument {
            return Self::Foreign { dir, found: cause };
        }
        Self::Io { dir, cause }
    }

    /// Classifies an error of the operating system.
    pub(crate) fn from_io(path: &Path, error: &io::Error) -> Self {
        let dir = path.to_owned();
        if error.kind() == io::ErrorKind::StorageFull {
            return Self::DiskFull { dir };
        }
        Self::Io { dir, cause: error.to_string() }
    }

    /// Classifies a decoding error in a file that only Quorate writes. Foreign bytes in it count as damage.
    pub(crate) fn from_own(path: &Path, error: &CodecError) -> Self {
        if let CodecError::Foreign(_) = error {
            return Self::Corrupt { dir: path.to_owned(), cause: error.to_string() };
        }
        Self::from_codec(path, error)
    }

    /// Classifies a decoding error.
    pub(crate) fn from_codec(path: &Path, error: &CodecError) -> Self {
        let dir = path.to_owned();
        match error {
            CodecError::Foreign(_) => Self::Foreign { dir, found: error.to_string() },
            CodecError::Newer { found, supported } => {
                Self::Newer { dir, found: u64::from(*found), supported: u64::from(*supported) }
            }
            CodecError::WrongKind { .. }
            | CodecError::Length { .. }
            | CodecError::TooLarge(_)
            | CodecError::Damaged
            | CodecError::Unreadable { .. } => Self::Corrupt { dir, cause: error.to_string() },
        }
    }
}

impl From<StoreError> for io::Error {
    fn from(error: StoreError) -> Self {
        let kind = match &error {
            StoreError::DiskFull { .. } => io::ErrorKind::StorageFull,
            StoreError::Locked { .. } => io::ErrorKind::ResourceBusy,
            StoreError::Foreign { .. } | StoreError::Newer { .. } | StoreError::Corrupt { .. } => {
                io::ErrorKind::InvalidData
            }
            StoreError::Io { .. } | StoreError::Stopped { .. } => io::ErrorKind::Other,
        };
        Self::new(kind, error)
    }
}
