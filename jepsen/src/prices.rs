//! What the fake provider's model and tool cost. Histories count money in billionths of a dollar.

/// The one tool of the MCP server.
pub(crate) const TOOL: &str = "echo";
pub(crate) const TOOL_CALL: u64 = 500_000;
pub(crate) const INPUT_TOKEN: u64 = 1_000;
pub(crate) const OUTPUT_TOKEN: u64 = 2_000;
const DOLLAR: u64 = 1_000_000_000;

/// Returns the cost of a chat request.
pub(crate) const fn of_tokens(input: u64, output: u64) -> u64 {
    input * INPUT_TOKEN + output * OUTPUT_TOKEN
}

/// Formats an amount for the admin API.
pub(crate) fn format_dollars(amount: u64) -> String {
    format!("{}.{:09}", amount / DOLLAR, amount % DOLLAR)
        .trim_end_matches('0')
        .trim_end_matches('.')
        .to_owned()
}

/// Reverses [`format_dollars`].
pub(crate) fn parse_dollars(text: &str) -> Option<u64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    format!("{whole}{fraction:0<9}").parse().ok().filter(|_| !whole.is_empty() && fraction.len() <= 9)
}
