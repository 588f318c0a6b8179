//! Draws charts as SVG. The axis of bars is logarithmic, because the targets differ by orders of magnitude.

use anyhow::Result;
use std::fmt::Write as _;
use std::path::Path;

const LABEL_WIDTH: f64 = 190.0;
const AXIS_WIDTH: f64 = 480.0;
const ROW_HEIGHT: f64 = 17.0;
const PANELS_PER_ROW: usize = 3;
const LINE_COLOURS: [&str; 3] = ["#2563eb", "#d97706", "#059669"];

/// A title, and lines of evenly spaced samples.
pub(crate) type Panel<'a> = (&'a str, &'a [Vec<f64>]);

/// One bar. Consecutive bars of a group stand under one heading.
#[derive(Debug)]
pub(crate) struct Bar {
    pub(crate) group: &'static str,
    pub(crate) name: &'static str,
    pub(crate) value: f64,
}

/// Writes a chart into `folder`, if there is one, and returns the Markdown that shows it.
pub(crate) fn save(folder: Option<&Path>, name: &str, title: &str, bars: &[Bar]) -> Result<String> {
    let Some(folder) = folder.filter(|_| !bars.is_empty()) else { return Ok(String::new()) };
    let file = format!("performance-{name}.svg");
    std::fs::write(folder.join(&file), draw(title, bars)?)?;
    Ok(format!("![{title}]({file})\n\n"))
}

/// Draws a grid of line charts over time, each with a linear axis from zero.
pub(crate) fn draw_lines(panels: &[Panel<'_>], minutes: u32) -> Result<String> {
    let (right, bottom) = (280 * PANELS_PER_ROW, 160 * panels.len().div_ceil(PANELS_PER_ROW));
    let mut svg = format!(
        r#"<svg xmlns="http://www.w3.org/2000/svg" width="{right}" height="{bottom}" font-family="sans-serif" font-size="12">
<rect width="100%" height="100%" fill="white"/>
"#
    );
    for (index, (title, lines)) in panels.iter().enumerate() {
        let (x, y) = (45 + 280 * (index % PANELS_PER_ROW), 30 + 160 * (index / PANELS_PER_ROW));
        let top = (1.05 * lines.iter().flatten().copied().fold(0.1, f64::max)).ceil();
        writeln!(
            svg,
            r##"<g transform="translate({x} {y})"><text y="-9" font-weight="bold">{title}</text>
<path d="M0 0H220V100H0ZM110 0V100M0 50H220" fill="none" stroke="#e5e7eb"/><g text-anchor="end" fill="gray">
<text x="-5" y="8">{top}</text><text x="-5" y="104">0</text><text x="220" y="115">{minutes} min</text></g>"##
        )?;
        for (line, colour) in lines.iter().zip(LINE_COLOURS) {
            write!(svg, r#"<polyline fill="none" stroke="{colour}" points=""#)?;
            // Each pixel shows the highest of its samples.
            let pixels = line.chunks(line.len().div_ceil(220).max(1));
            let step = 220.0 / pixels.len() as f64;
            for (at, samples) in (1..).zip(pixels) {
                let share = samples.iter().copied().fold(0.0, f64::max) / top;
                write!(svg, "{:.0},{:.1} ", f64::from(at) * step, 100.0 * (1.0 - share))?;
            }
            svg += "\"/>\n";
        }
        svg += "</g>\n";
    }
    Ok(svg + "</svg>\n")
}

fn draw(title: &str, bars: &[Bar]) -> Result<String> {
    let powers = || bars.iter().filter(|bar| bar.value > 0.0).map(|bar| bar.value.log10());
    let (low, high) =
        (powers().fold(f64::MAX, f64::min).floor(), powers().fold(f64::MIN, f64::max).floor() + 1.0);
    let width = |value: f64| ((value.log10() - low) / (high - low) * AXIS_WIDTH).max(1.0);
    let (mut rows, mut y) = (String::new(), 2.0 * ROW_HEIGHT);
    for group in bars.chunk_by(|one, other| one.group == other.group) {
        y += 1.5 * ROW_HEIGHT;
        writeln!(rows, r#"<text x="10" y="{y}" font-weight="bold">{}</text>"#, group[0].group)?;
        for Bar { name, value, .. } in group {
            y += ROW_HEIGHT;
            let (width, colour) =
                (width(*value), if name.starts_with("quorate") { "#2563eb" } else { "#9ca3af" });
            let (top, end, decimals) =
                (y - 11.0, LABEL_WIDTH + width + 5.0, if *value < 100.0 { 2 } else { 0 });
            write!(rows, r#"<text x="20" y="{y}">{name}</text>"#)?;
            write!(
                rows,
                r#"<rect x="{LABEL_WIDTH}" y="{top}" width="{width:.0}" height="13" fill="{colour}"/>"#
            )?;
            writeln!(rows, r#"<text x="{end:.0}" y="{y}">{value:.decimals$}</text>"#)?;
        }
    }
    let (right, bottom) = (LABEL_WIDTH + AXIS_WIDTH + 60.0, y + ROW_HEIGHT);
    let mut svg = format!(
        r#"<svg xmlns="http://www.w3.org/2000/svg" width="{right}" height="{bottom}" font-family="sans-serif" font-size="12">
<rect width="100%" height="100%" fill="white"/><text x="10" y="20" font-size="14" font-weight="bold">{title}</text>
"#
    );
    for power in
        std::iter::successors(Some(low), |power| Some(power + 1.0)).take_while(|power| *power <= high)
    {
        let tick = 10_f64.powf(power);
        let x = LABEL_WIDTH + width(tick);
        write!(svg, r##"<path d="M{x:.0} 48V{bottom}" stroke="#e5e7eb"/>"##)?;
        writeln!(
            svg,
            r#"<text x="{x:.0}" y="43" text-anchor="middle" fill="gray">{}</text>"#,
            (tick * 1e6).round() / 1e6
        )?;
    }
    Ok(svg + &rows + "</svg>\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_power_of_ten_has_the_same_width_and_a_negative_value_has_a_stub() {
        let svg =
            draw("t", &[1.0, 10.0, 100.0, -0.5].map(|value| Bar { group: "g", name: "n", value })).unwrap();
        let widths = svg.split(r#"" width=""#).skip(2).map(|rest| rest.split('"').next().unwrap());
        assert_eq!(widths.collect::<Vec<_>>(), ["1", "160", "320", "1"]);
    }
}
