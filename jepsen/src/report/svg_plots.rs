//! Draws the report's plots as inline SVG. They share one time axis, so that a slow response lines up with
//! the fault above it.

use super::extract_plot_data::{Completion, Point, Timeline};
use std::collections::BTreeMap;
use std::fmt::Write;

const WIDTH: f64 = 1_000.0;
/// The width of the labels on the left.
const LEFT: f64 = 90.0;
const LANE: f64 = 18.0;
/// The most points of one colour in a path. More are thinned out evenly, which looks the same and keeps the
/// page small.
const POINTS_MAX: usize = 6_000;
/// The height of a plot without its axis.
const HEIGHT: f64 = 160.0;
const SLOWEST: f64 = 4.0;

/// The time axis, in seconds.
struct Axis {
    end: f64,
}

impl Axis {
    fn x(&self, time: f64) -> f64 {
        LEFT + (WIDTH - LEFT - 10.0) * time / self.end.max(0.001)
    }

    /// Draws about ten labelled grid lines.
    fn ticks(&self, height: f64) -> String {
        let steps = [1.0, 2.0, 5.0, 10.0, 20.0, 30.0, 60.0, 120.0, 300.0, 600.0, 1_800.0, 3_600.0];
        let step = steps.into_iter().find(|step| self.end / step <= 12.0).unwrap_or(7_200.0);
        let mut text = String::new();
        let mut time = 0.0;
        while time <= self.end {
            let x = self.x(time);
            put(&mut text, format_args!("<line class=tick x1={x:.1} x2={x:.1} y1=0 y2={height:.0} />"));
            put(
                &mut text,
                format_args!("<text x={x:.1} y={:.0} text-anchor=middle>{time} s</text>", height + 14.0),
            );
            time += step;
        }
        text
    }

    /// Shades the intervals in which a fault was active.
    fn shades(&self, timeline: &Timeline, height: f64) -> String {
        let mut text = String::new();
        for band in &timeline.faults {
            let (x, width) = (self.x(band.from), self.x(band.to) - self.x(band.from));
            put(&mut text, format_args!("<rect class=shade x={x:.1} width={width:.1} height={height:.0} />"));
        }
        text
    }
}

/// Draws a lane for each nemesis and each node, with its faults and the outcomes of its operations.
pub(super) fn timeline(timeline: &Timeline) -> String {
    let axis = Axis { end: timeline.end };
    let mut nemeses: Vec<&str> = timeline.faults.iter().map(|band| band.fault.nemesis.as_str()).collect();
    nemeses.sort_unstable();
    nemeses.dedup();
    let nodes = timeline.nodes();
    let lanes = nemeses.iter().chain(&nodes);
    let height = LANE * (nemeses.len() + nodes.len()) as f64;
    let mut text = axis.ticks(height);
    for (lane, name) in lanes.enumerate() {
        let y = LANE * lane as f64;
        put(
            &mut text,
            format_args!(
                "<text x={:.0} y={:.0} text-anchor=end>{}</text>",
                LEFT - 8.0,
                y + 13.0,
                escaped(name)
            ),
        );
        let is_nemesis = lane < nemeses.len();
        for band in &timeline.faults {
            if !(is_nemesis && band.fault.nemesis == **name || !is_nemesis && band.targets(name)) {
                continue;
            }
            let (x, width) = (axis.x(band.from), (axis.x(band.to) - axis.x(band.from)).max(1.0));
            let class = if is_nemesis { "fault" } else { "struck" };
            put(
                &mut text,
                format_args!(
                    "<rect class={class} x={x:.1} y={:.0} width={width:.1} height={:.0}><title>{}</title></rect>",
                    y + 2.0,
                    LANE - 4.0,
                    escaped(&band.label())
                ),
            );
        }
        let of_node = timeline.operations.iter().filter(|point| !is_nemesis && point.node == **name);
        text.push_str(&points(of_node, |point| (axis.x(point.began), y + LANE / 2.0)));
    }
    svg(height, &text)
}

/// Plots the latency of each operation on a logarithmic scale.
pub(super) fn latency(timeline: &Timeline) -> String {
    let axis = Axis { end: timeline.end };
    // The scale runs from 1 ms to 10 s.
    let y = |took: f64| HEIGHT * (1.0 - (took.max(0.001).log10() + 3.0) / SLOWEST).clamp(0.0, 1.0);
    let mut text = axis.shades(timeline, HEIGHT) + &axis.ticks(HEIGHT);
    for (took, name) in [(0.001, "1 ms"), (0.01, "10 ms"), (0.1, "100 ms"), (1.0, "1 s"), (10.0, "10 s")] {
        text.push_str(&level(y(took), name));
    }
    text.push_str(&points(timeline.operations.iter(), |point| (axis.x(point.began), y(point.took))));
    svg(HEIGHT, &text)
}

/// Plots the share of each second's operations that were answered.
pub(super) fn availability(timeline: &Timeline) -> String {
    let axis = Axis { end: timeline.end };
    let mut seconds: BTreeMap<u64, (f64, f64)> = BTreeMap::new();
    for point in &timeline.operations {
        let (answered, all) = seconds.entry(point.began as u64).or_default();
        *answered += f64::from(u8::from(point.completion.is_answer()));
        *all += 1.0;
    }
    let mut text = axis.shades(timeline, HEIGHT) + &axis.ticks(HEIGHT);
    for percent in [0, 50, 100] {
        text.push_str(&level(HEIGHT * (1.0 - f64::from(percent) / 100.0), &format!("{percent} %")));
    }
    for (second, (answered, all)) in seconds {
        let (from, to) = (axis.x(second as f64), axis.x((second + 1) as f64).min(WIDTH - 10.0));
        let (high, missed) = (HEIGHT * answered / all, HEIGHT * (1.0 - answered / all));
        let width = (to - from - 0.5).max(0.5);
        put(
            &mut text,
            format_args!(
                "<rect class=answered x={from:.1} y={missed:.1} width={width:.1} height={high:.1}><title>{second} s: {answered} of {all}</title></rect>"
            ),
        );
        put(
            &mut text,
            format_args!("<rect class=missed x={from:.1} y=0 width={width:.1} height={missed:.1} />"),
        );
    }
    svg(HEIGHT, &text)
}

/// Draws dots, with one path per outcome. A zero-length line with round caps is the shortest way to write a
/// dot.
fn points<'s>(shown: impl Iterator<Item = &'s Point>, position: impl Fn(&Point) -> (f64, f64)) -> String {
    let shown: Vec<&Point> = shown.collect();
    let mut text = String::new();
    for completion in Completion::ALL {
        let matching: Vec<&Point> =
            shown.iter().copied().filter(|point| point.completion == completion).collect();
        let every = matching.len().div_ceil(POINTS_MAX).max(1);
        let mut path = String::new();
        for point in matching.into_iter().step_by(every) {
            let (x, y) = position(point);
            put(&mut path, format_args!("M{x:.1} {y:.1}h0"));
        }
        if !path.is_empty() {
            put(&mut text, format_args!("<path class=\"dots {}\" d=\"{path}\" />", completion.name()));
        }
    }
    text
}

fn level(y: f64, name: &str) -> String {
    let (end, right) = (LEFT - 8.0, WIDTH - 10.0);
    format!(
        "<line class=tick x1={LEFT} x2={right} y1={y:.1} y2={y:.1} /><text x={end} y={:.1} text-anchor=end>{name}</text>",
        y + 4.0
    )
}

fn svg(height: f64, content: &str) -> String {
    // Leave half a line above for the labels, and one line below for the time axis.
    format!("<svg viewBox=\"0 -8 {WIDTH} {:.0}\" role=img>{content}</svg>", height + 28.0)
}

/// Escapes text for HTML.
pub(super) fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

fn put(text: &mut String, arguments: std::fmt::Arguments<'_>) {
    let _infallible = text.write_fmt(arguments);
}
