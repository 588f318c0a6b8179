//! Reads the size of an image, and the pages of a document, from the data inside a request.

use crate::wire::google_field_names::is_google_name;
use crate::wire::json_scan::borrowed_value::Node;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use memchr::memmem;

/// The fields of a media part that do not supply its content. Snake case matches too.
const LABELS: &str = "cacheControl citations context detail filename format mediaType mimeType promptCacheBreakpoint title type";

/// The lengths of base64 in which an image's header is looked for. A camera puts its metadata first.
const HEAD_LENGTHS: [usize; 2] = [1 << 10, 1 << 18];

/// No format takes more bytes for a pixel, so a longer file hides something that its header does not say.
const PIXEL_BYTES_MAX: u64 = 9;
const TABLE_BYTES_MAX: u64 = 2_048;

/// The pages that are assumed for content of unknown length, and the bytes of each further page.
pub(super) const PAGES_ASSUMED: u64 = 10;
const PAGE_BYTES_ASSUMED: u64 = 20_000;

/// The content of an image, an audio clip or a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MediaContent<'a> {
    /// Base64, as it is written inside a JSON string.
    Inline(&'a str),
    /// A file that the provider stores. It never changes.
    Stored,
    /// A URL, or a part with more than one source.
    Linked,
}

/// An image's width and height in pixels.
pub(crate) type ImageSize = (u64, u64);

impl<'a> MediaContent<'a> {
    /// Finds the content of a part, in any client API.
    pub(super) fn of(part: Node<'a>) -> Self {
        let is_label = |name: &str| LABELS.split(' ').any(|label| is_google_name(name, label));
        let mut sources = part.fields().filter(|(name, value)| !value.is_null() && !is_label(name));
        let (Some((name, value)), None) = (sources.next(), sources.next()) else { return Self::Linked };
        let Some(text) = value.raw().strip_circumfix('"', '"') else {
            return Self::of(value);
        };
        match (&*name, text.strip_prefix("data:").and_then(|url| url.split_once(','))) {
            ("file_id", _) => Self::Stored,
            (_, Some((kind, data))) if kind.ends_with(";base64") => Self::Inline(data),
            ("data", None) => Self::Inline(text),
            (_, _) => Self::Linked,
        }
    }

    /// Returns the size of a still PNG, JPEG or WebP image whose header is whole and credible.
    pub(super) fn image_size(self) -> Option<ImageSize> {
        let Self::Inline(data) = self else { return None };
        let ((width, height), header_bytes) = HEAD_LENGTHS.iter().find_map(|length| {
            let head = decode(data.get(..*length).unwrap_or(data))?;
            png(&head).or_else(|| jpeg(&head)).or_else(|| webp(&head))
        })?;
        let pixel_bytes = (data.len() / 4 * 3).saturating_sub(header_bytes) as u64;
        let is_credible = [width, height].iter().all(|side| (1..=u16::MAX.into()).contains(side))
            && pixel_bytes <= width * height * PIXEL_BYTES_MAX + TABLE_BYTES_MAX;
        is_credible.then_some((width, height))
    }

    /// Estimates the pages. It is not a bound, because a PDF can compress the list of its pages.
    pub(super) fn pages(self) -> u64 {
        let Self::Inline(data) = self else { return PAGES_ASSUMED };
        if self.image_size().is_some() {
            return 1;
        }
        let file = decode(data).unwrap_or_default();
        let is_page = |at: &usize| {
            file[..*at].trim_ascii_end().ends_with(b"/Type")
                && !file.get(at + "/Page".len()).is_some_and(u8::is_ascii_alphabetic)
        };
        match memmem::find_iter(&file, "/Page").filter(is_page).count() {
            0 => PAGES_ASSUMED.max(data.len() as u64 / 4 * 3 / PAGE_BYTES_ASSUMED),
            pages => pages as u64,
        }
    }
}

/// Decodes the start of base64 that may be wrapped in lines, URL-safe, or written with escaped slashes.
fn decode(data: &str) -> Option<Vec<u8>> {
    let whole_groups = |text: &str| STANDARD.decode(&text.as_bytes()[..text.len() / 4 * 4]).ok();
    whole_groups(data).or_else(|| {
        let spellings =
            [(r"\/", "/"), (r"\n", ""), (r"\r", ""), (r"\u002B", "+"), ("-", "+"), ("_", "/")].iter();
        let plain = spellings.fold(data.to_owned(), |text, (other, usual)| text.replace(other, usual));
        whole_groups(plain.split('\\').next()?)
    })
}

fn big_endian(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

/// Like the other formats' readers, returns the size and the number of bytes before the pixels.
fn png(file: &[u8]) -> Option<(ImageSize, usize)> {
    let (header, checksum) = file.strip_prefix(b"\x89PNG\r\n\x1a\n\0\0\0\x0d")?.get(..21)?.split_at(17);
    if !header.starts_with(b"IHDR") || crc32fast::hash(header).to_be_bytes() != checksum {
        return None;
    }
    let mut at = 33;
    loop {
        match file.get(at..at + 8)?.split_at(4) {
            (_, b"IDAT") => return Some(((big_endian(&header[4..8]), big_endian(&header[8..12])), at)),
            (_, b"IHDR" | b"acTL") => return None,
            (length, _) => at += 12 + usize::try_from(big_endian(length)).ok()?,
        }
    }
}

fn jpeg(file: &[u8]) -> Option<(ImageSize, usize)> {
    file.strip_prefix(b"\xff\xd8")?;
    let (mut at, mut size) = (2, None);
    loop {
        let segment = file.get(at..at + 9).filter(|it| it[0] == 0xFF)?;
        match segment[1] {
            // The one frame header.
            0xC0..=0xC2 if size.is_none() => {
                size = Some((big_endian(&segment[7..9]), big_endian(&segment[5..7])));
            }
            // The start of the pixels.
            0xDA => return Some((size?, at)),
            // Tables and metadata, which may hold a thumbnail with a frame header of its own.
            0xC4 | 0xDB | 0xDD | 0xE0..=0xEF | 0xFE => {}
            _ => return None,
        }
        at += 2 + usize::try_from(big_endian(&segment[2..4])).ok()?;
    }
}

fn webp(file: &[u8]) -> Option<(ImageSize, usize)> {
    const IS_ANIMATED: u8 = 2;
    let header = file.get(..32).filter(|it| it.starts_with(b"RIFF") && &it[8..12] == b"WEBP")?;
    let bits = |first: usize, count: usize| {
        (0..count)
            .map(|bit| u64::from(header[20 + (first + bit) / 8] >> ((first + bit) % 8) & 1) << bit)
            .sum::<u64>()
    };
    let size = match &header[12..16] {
        b"VP8 " if header[23..26] == [0x9D, 0x01, 0x2A] => (bits(48, 14), bits(64, 14)),
        b"VP8L" if header[20] == 0x2F => (bits(8, 14) + 1, bits(22, 14) + 1),
        b"VP8X" if header[20] & IS_ANIMATED == 0 => (bits(32, 24) + 1, bits(56, 24) + 1),
        _ => return None,
    };
    Some((size, header.len()))
}

#[cfg(test)]
mod tests;
