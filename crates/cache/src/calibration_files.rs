//! Turns the calibrations of a node's semantic indexes into the contents of files, and back.
//!
//! A file holds [`FORMAT`], the partition, the time of saving, the calibration, and a hash of all these.

use crate::entry::Key;
use crate::route_to_key_owner::Cluster;
use crate::semantic::Calibration;
use quorate_domain::LogTime;

const FORMAT: &[u8] = b"quorate calibration 1\n";

impl Cluster {
    /// Returns the partition and the file of each index that has learned something since the last call.
    pub fn take_unsaved_calibrations(&self) -> impl Iterator<Item = (Key, Vec<u8>)> {
        let saved_at = self.clock.wall().millis().to_le_bytes();
        self.shard.take_unsaved().map(move |(partition, calibration)| {
            let mut file = [FORMAT, &partition.to_bytes(), &saved_at, &calibration].concat();
            file.extend(Key::of([&file[..]]).to_bytes());
            (partition, file)
        })
    }

    /// Restores a calibration unless it has expired, and returns its partition. Returns `None` if the file is
    /// damaged or has another format.
    #[must_use]
    pub fn restore_calibration(&self, file: &[u8]) -> Option<Key> {
        let (content, _) =
            file.split_last_chunk().filter(|(content, hash)| Key::of([*content]) == Key::from_bytes(hash))?;
        let (partition, rest) = content.strip_prefix(FORMAT)?.split_first_chunk()?;
        let (saved_at, calibration) = rest.split_first_chunk()?;
        let age = self.clock.wall().since(LogTime::from_millis(u64::from_le_bytes(*saved_at)));
        let partition = Key::from_bytes(partition);
        self.shard.restore(partition, Calibration::from_bytes(calibration)?, age);
        Some(partition)
    }

    /// Returns whether this node has the index of a partition, which it loses by expiry or eviction.
    #[must_use]
    pub fn has_index(&self, partition: Key) -> bool {
        self.shard.contains(partition)
    }
}
