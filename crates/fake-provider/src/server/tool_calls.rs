//! `POST /mcp` serves MCP's `tools/call` and no other method. The bill has the tool in place of a model.

use super::{Call, parse, reject_if, wait};
use crate::billed_token_log::Outcome;
use crate::http_reply::{self, Reply};
use hyper::StatusCode;
use serde_json::{Value, json};

impl Call<'_> {
    /// Echoes the argument `text`, which can change the behaviour as a prompt does.
    pub(super) async fn call_tool(self, body: &[u8]) -> Result<Reply, Box<Reply>> {
        let request: Value = parse(body)?;
        reject_if((request["method"] != "tools/call").then_some("the only method is tools/call"))?;
        let tool = request["params"]["name"].as_str().unwrap_or_default();
        let text = request["params"]["arguments"]["text"].as_str().unwrap_or_default();
        let behaviour = self.admit(tool, &[text.to_owned()])?;
        let entry = self.shared.bill.open(self.headers, tool, 0);
        wait(&behaviour).await;
        entry.close(Outcome::Finished);
        let result = json!({"resultType": "complete", "content": [{"type": "text", "text": text}]});
        Ok(http_reply::json(
            StatusCode::OK,
            &json!({"jsonrpc": "2.0", "id": request["id"], "result": result}),
        ))
    }
}
