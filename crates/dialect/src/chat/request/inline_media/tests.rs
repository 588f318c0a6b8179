//! Tests of image headers and page counts.

use super::*;
use proptest::prelude::*;
use serde_json::{Value, json};

fn png_of(width: u32, height: u32, before_pixels: &[u8]) -> Vec<u8> {
    let header = [&b"IHDR"[..], &width.to_be_bytes(), &height.to_be_bytes(), &[8, 0, 0, 0, 0]].concat();
    let checksum = crc32fast::hash(&header).to_be_bytes();
    [&b"\x89PNG\r\n\x1a\n\0\0\0\x0d"[..], &header, &checksum, before_pixels, b"\0\0\0\0IDAT"].concat()
}

fn frame(width: u16, height: u16) -> Vec<u8> {
    [&b"\xff\xc0\0\x08\x08"[..], &height.to_be_bytes(), &width.to_be_bytes(), b"\0"].concat()
}

fn jpeg_of(segments: &[Vec<u8>]) -> Vec<u8> {
    [&b"\xff\xd8"[..], &segments.concat(), b"\xff\xda\0\x07\0\0\0\0\0"].concat()
}

fn size_in(part: &str) -> Option<ImageSize> {
    MediaContent::of(Node::of_text(part)).image_size()
}

fn part_of(file: &[u8]) -> Value {
    json!({"type": "input_image", "image_url": format!("data:image/png;base64,{}", STANDARD.encode(file))})
}

#[test]
fn a_photo_has_its_own_size_and_not_its_thumbnails_in_every_api() {
    let metadata = [&b"\xff\xe1\x80\x0c"[..], &frame(160, 120), &vec![0xFF; 0x8000]].concat();
    let data = STANDARD.encode(jpeg_of(&[metadata, frame(4_032, 3_024)]));
    let lines: Vec<_> = data.as_bytes().chunks(76).map(String::from_utf8_lossy).collect();
    for part in [
        json!({"type": "image_url", "image_url": {"url": format!("data:image/jpeg;base64,{data}"), "detail": "high"}}),
        json!({"type": "image", "source": {"type": "base64", "media_type": "image/jpeg", "data": lines.join("\r\n")}}),
        json!({"mime_type": "image/jpeg", "data": data.replace('/', "_").replace('+', "-")}),
    ] {
        assert_eq!(size_in(&part.to_string()), Some((4_032, 3_024)));
        assert_eq!(size_in(&part.to_string().replace('/', r"\/")), Some((4_032, 3_024)));
    }
}

#[test]
fn each_kind_of_still_webp_has_a_size() {
    for (chunk, size) in [
        (&b"VP8 ....\0\0\0\x9d\x01\x2a\x20\x03\x58\x02"[..], Some((800, 600))),
        (b"VP8L....\x2f\x1f\xc3\x95\0", Some((800, 600))),
        (b"VP8X....\0\0\0\0\x1f\x03\0\x57\x02\0", Some((800, 600))),
        (b"VP8X....\x02\0\0\0\x1f\x03\0\x57\x02\0", None),
    ] {
        assert_eq!(size_in(&part_of(&[b"RIFF....WEBP", chunk, &[0; 16]].concat()).to_string()), size);
    }
}

#[test]
fn a_false_or_ambiguous_header_gives_no_size() {
    let mut two_sources = part_of(&png_of(8, 8, b""));
    two_sources["file_id"] = "file-large".into();
    let files = [
        [png_of(1, 1, b""), vec![7; 50_000]].concat(),
        png_of(8, 8, b"\0\0\0\0acTL...."),
        png_of(u32::MAX, u32::MAX, b""),
        jpeg_of(&[frame(8, 8), frame(4_000, 3_000)]),
        jpeg_of(&[frame(4_000, 0)]),
        b"GIF89a\x08\0\x08\0".repeat(9),
    ];
    for part in files.iter().map(|file| part_of(file)).chain([two_sources]) {
        assert_eq!(size_in(&part.to_string()), None);
    }
}

#[test]
fn pages_are_counted_where_a_pdf_shows_them_and_assumed_elsewhere() {
    let pages = |file: &[u8]| MediaContent::Inline(&STANDARD.encode(file)).pages();
    assert_eq!(pages(b"%PDF <</Type/Pages>> <</Type/Page/A 1>> <</Type /Page >> /Type /PageLabel"), 2);
    assert_eq!([pages(b"%PDF"), pages(&vec![0; 600_000]), MediaContent::Linked.pages()], [10, 30, 10]);
}

proptest! {
    #[test]
    fn a_damaged_or_truncated_png_never_has_another_size(
        width in 1..9_000_u32, height in 1..9_000_u32, at in 0..41_usize, flipped in 1..=255_u8,
    ) {
        let size = |file: &[u8]| size_in(&part_of(file).to_string());
        let mut file = png_of(width, height, b"");
        let real = size(&file);
        prop_assert_eq!(real, Some((width.into(), height.into())));
        prop_assert_eq!(size(&file[..at]), None);
        file[at] ^= flipped;
        prop_assert!([None, real].contains(&size(&file)));
    }
}
