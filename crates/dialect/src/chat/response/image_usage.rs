//! Reads the tokens of a second model that helps to make an image. OpenAI reports them outside `usage`.

use super::parse_usage::{ReportedUsage, Usage};
use super::usage_extensions::OtherModelUsage;
use crate::wire::json_scan::borrowed_value::Node;
use quorate_domain::Tokens;
use serde_json::value::RawValue;

/// The model of an `image_generation` tool that names none.
const TOOL_MODEL_DEFAULT: &str = "gpt-image-2.6-sunburst";

/// Adds the tokens of the Responses API's image tool. `tools` are those that the response repeats.
pub(super) fn with_image_tool(
    usage: &Usage,
    tool_usage: &RawValue,
    tools: Option<&RawValue>,
) -> Option<Usage> {
    let reported = Node::of_text(tool_usage.get()).get("image_gen")?;
    let image = ReportedUsage::read(reported.raw()).found().filter(|it| it.completion != Tokens::ZERO)?;
    let mut tools = tools.into_iter().flat_map(|tools| Node::of_text(tools.get()).items());
    let tool = tools.find(|tool| tool.text_at("type").as_deref() == Some("image_generation"));
    let model = tool.and_then(|tool| tool.text_at("model"));
    Some(with_other_model(usage, &with_image_output(&image), model.as_deref().unwrap_or(TOOL_MODEL_DEFAULT)))
}

/// Adds the tokens of the model that wrote an SVG image.
pub(super) fn with_svg_author(usage: &Usage, svg_usage: &RawValue) -> Option<Usage> {
    let author = ReportedUsage::read(svg_usage.get()).found()?;
    let model = Node::of_text(svg_usage.get()).text_at("model").unwrap_or_default();
    Some(with_other_model(&with_image_output(usage), &author, &model))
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
