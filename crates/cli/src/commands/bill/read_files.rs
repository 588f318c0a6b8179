//! Reads a bill's files on this machine, so that a node gets only their sums.

use crate::error::CliError;
use crate::read_input_file::{malformed, unreadable};
use clap::Args;
use quorate_bills::internal::{export_time, unpack};
use quorate_bills::{AmountUnit, BillLine, DateOrder, DecimalMark, FileOptions, FileReader};
use quorate_domain::LogTime;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// The largest file, after decompression.
const BYTES_MAX: u64 = 512 << 20;

#[derive(Args)]
#[command(next_help_heading = "Files")]
pub(super) struct BillFiles {
    /// Read the bill from CSV or FOCUS files, which may be gzipped, and not from a cost API.
    ///
    /// Several files are added up. Each may have up to 512 MiB of text.
    #[arg(long, num_args = 1..)]
    file: Vec<PathBuf>,
    /// The unit of the amounts, if their column names none.
    #[arg(long, requires = "file", value_name = "UNIT", value_parser = ["dollars", "cents"])]
    amounts_in: Option<String>,
    /// The decimal mark, if a number such as 1,234 is ambiguous.
    #[arg(long, requires = "file", value_name = "MARK", value_parser = ["point", "comma"])]
    decimal_mark: Option<String>,
    /// The order of day, month and year, if a date such as 01/02/2026 is ambiguous.
    #[arg(long, requires = "file", value_name = "ORDER", value_parser = ["dmy", "mdy"])]
    date_order: Option<String>,
}

impl BillFiles {
    pub(super) fn are_given(&self) -> bool {
        !self.file.is_empty()
    }

    /// Returns the lines of all files.
    pub(super) fn read(&self) -> Result<Vec<BillLine>, CliError> {
        let (mut reader, mut seen) = (FileReader::new(self.options()), Vec::new());
        for path in &self.file {
            let real_path = path.canonicalize().unwrap_or_else(|_| path.clone());
            if seen.contains(&real_path) {
                return Err(CliError::Usage(format!("--file names {} twice", path.display())));
            }
            seen.push(real_path);
            let text = read_text(path).map_err(|cause| unreadable(path, cause))?;
            reader.add(&text).map_err(|error| malformed(path, &error.to_string()))?;
        }
        Ok(reader.finish())
    }

    /// Returns when the files were last written. They lack what the vendor billed after that.
    pub(super) fn exported_at(&self, lines: &[BillLine]) -> Option<String> {
        let modified = self.file.iter().filter_map(|path| path.metadata().ok()?.modified().ok()).max()?;
        let at = jiff::Timestamp::try_from(modified).ok()?;
        let modified = LogTime::from_millis(u64::try_from(at.as_millisecond()).ok()?);
        export_time(modified, lines).map(|_| at.to_string())
    }

    fn options(&self) -> FileOptions {
        let is = |given: &Option<String>, word: &str| given.as_deref().map(|given| given == word);
        FileOptions {
            amounts_in: is(&self.amounts_in, "cents")
                .map(|it| if it { AmountUnit::Cents } else { AmountUnit::Dollars }),
            decimal_mark: is(&self.decimal_mark, "comma")
                .map(|it| if it { DecimalMark::Comma } else { DecimalMark::Point }),
            date_order: is(&self.date_order, "dmy")
                .map(|it| if it { DateOrder::DayFirst } else { DateOrder::MonthFirst }),
        }
    }
}

fn read_text(path: &Path) -> io::Result<String> {
    let too_large = || {
        io::Error::new(ErrorKind::InvalidData, format!("it has more than {} MiB: split it", BYTES_MAX >> 20))
    };
    let mut file = File::open(path)?;
    if file.metadata()?.len() > BYTES_MAX {
        return Err(too_large());
    }
    match unpack(&mut file, BYTES_MAX) {
        Err(error) if error.kind() == ErrorKind::FileTooLarge => Err(too_large()),
        bytes => quorate_input::text::decode(bytes?),
    }
}
