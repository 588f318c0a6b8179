//! Reads the tokens of a second model that helps to make an image. OpenAI reports them outside `usage`.

use super::parse_usage::{ReportedUsage, Usage};
use super::unknown_counters::UnknownCounters;
use super::usage_extensions::OtherModelUsage;
use crate::wire::json_scan::borrowed_value::Node;
use quorate_domain::Tokens;
use quorate_raw_json::RawValue;
use serde::Serialize;

/// The model of an `image_generation` tool that names none.
const TOOL_MODEL_DEFAULT: &str = "gpt-image-2.6-sunburst";

/// A call of the image tool that made an SVG image, without the image.
#[derive(Serialize)]
pub(crate) struct SvgCall<'a> {
    svg_usage: &'a RawValue,
}

/// Adds the tokens of the Responses API's image tool. `tools` are those that the response repeats.
pub(super) fn with_image_tool(
    usage: &Usage,
    tool_usage: Option<&RawValue>,
    tools: Option<&RawValue>,
    unknown: &mut UnknownCounters,
) -> Option<Usage> {
    let reported = Node::of_text(tool_usage?.get()).get("image_gen")?;
    let image = ReportedUsage::read_noting("tool_usage.image_gen", reported.raw(), unknown).found();
    let image = image.filter(|it| it.completion != Tokens::ZERO)?;
    let mut tools = tools.into_iter().flat_map(|tools| Node::of_text(tools.get()).items());
    let tool = tools.find(|tool| tool.text_at("type").as_deref() == Some("image_generation"));
    let model = tool.and_then(|tool| tool.text_at("model"));
    Some(with_other_model(usage, &with_image_output(&image), model.as_deref().unwrap_or(TOOL_MODEL_DEFAULT)))
}

/// Adds the tokens of the model that wrote an SVG image.
pub(super) fn with_svg_author(
    usage: &Usage,
    svg_usage: &RawValue,
    unknown: &mut UnknownCounters,
) -> Option<Usage> {
    let author = ReportedUsage::read_noting("svg_usage", svg_usage.get(), unknown).found()?;
    let model = Node::of_text(svg_usage.get()).text_at("model").unwrap_or_default();
    Some(with_other_model(&with_image_output(usage), &author, &model))
}

/// Adds the tokens that wrote the SVG images of the image tool. A usage has room for only one other model, so they
/// count as those of the request's own.
pub(super) fn with_svg_calls(
    usage: &Usage,
    output: Option<&RawValue>,
    unknown: &mut UnknownCounters,
) -> Usage {
    let read =
        |call: SvgCall<'_>| ReportedUsage::read_noting("svg_usage", call.svg_usage.get(), unknown).found();
    svg_calls(output).into_iter().filter_map(read).fold(*usage, |usage, author| Usage {
        prompt: usage.prompt.saturating_add(author.prompt),
        completion: usage.completion.saturating_add(author.completion),
        ..usage
    })
}

/// Returns the items of a response's `output` that have a usage of their own.
pub(crate) fn svg_calls(output: Option<&RawValue>) -> Vec<SvgCall<'_>> {
    let items = output.into_iter().flat_map(|output| Node::of_text(output.get()).items());
    items.filter_map(|item| Some(SvgCall { svg_usage: item.get("svg_usage")?.decode().ok()? })).collect()
}

/// Counts an image model's output as images, unless the provider tells them from text.
fn with_image_output(usage: &Usage) -> Usage {
    let is_split = usage.image_completion != Tokens::ZERO;
    Usage { image_completion: if is_split { usage.image_completion } else { usage.completion }, ..*usage }
}

fn with_other_model(usage: &Usage, other: &Usage, model: &str) -> Usage {
    Usage {
        prompt: usage.prompt.saturating_add(other.prompt),
        image_prompt: usage.image_prompt.saturating_add(other.image_prompt),
        completion: usage.completion.saturating_add(other.completion),
        image_completion: usage.image_completion.saturating_add(other.image_completion),
        other_model: Some(OtherModelUsage {
            model: model.to_owned().into(),
            input_tokens: other.prompt.saturating_sub(other.image_prompt),
            output_tokens: other.completion.saturating_sub(other.image_completion),
            ..OtherModelUsage::default()
        }),
        ..*usage
    }
}
