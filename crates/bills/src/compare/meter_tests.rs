//! Tests of the names that the clouds' bills have for models.

use super::Spend;
use super::model_names::ModelNames;
use crate::{Bill, BillTokens};

/// Each line has a model and, after a colon and a space, one of its names on a bill. No name fits another
/// line's model.
const AZURE: &str = "\
gpt-5: GPT 5 outpt Glbl 1M Tokens
gpt-5: 5 pp cd inp Dz 1M Tokens | Azure OpenAI GPT5
gpt-5-mini: GPT 5 Mini cchd Inpt Glbl 1M Tokens
gpt-5-mini: 5 mini pp Inp Gl 1M Tokens
gpt-5-chat: GPT 5 Chat Inpt Glbl 1M Tokens - Preview
gpt-5-codex: gpt-5-codex-ccchd-inp-glbl Tokens
gpt-5.1-codex-mini: 5.1 codex mini opt Gl 1M Tokens | Azure OpenAI GPT5
codex-mini-latest: codex mini inp cchd glbl Tokens
gpt-5.4: 5.4 longco inp Gl 1M Tokens | Azure OpenAI GPT5
gpt-5.4-nano-2026-03-17: 5.4 nano Batch cd Inp Gl 1M Tokens
gpt-5.6-luna: Azure OpenAI GPT5 - 5.6 luna ShortCo Cd Wr Std DZ - SE Central
gpt-6.2-astra: 6.2-astra LoCo Opt Flex Gl 1M Tokens | Azure OpenAI GPT6
gpt-chat-latest: chat-latest 05052026 opt Gl 1M Tokens
gpt-4.1: 4.1 pp inp Dz 1M Tokens | Azure OpenAI PP FT GPT4s
gpt-4.1: gpt 4.1 cached Inp Data Zone Tokens
gpt-4.1-2025-04-14.ft-0a1b2c: 41 ft opt Dz Tokens | Azure OpenAI
gpt-4.1-2025-04-14.ft-0a1b2c: gpt-4.1-dev-ft cchd inpt glbl Tokens
gpt-4o-2024-05-13: gpt 4o 0513 Input regional Tokens
gpt-4o-2024-11-20: gpt-4o-1120-Batch-Outp-regnl Tokens
gpt-4o-mini: gpt 4o mini0718 BatchOutp DataZone Tokens
gpt-4o-audio-preview: gpt-4o-aud-1217 Inp glbl Tokens
gpt-4o-mini-audio-preview-2024-12-17: gpt4omini-aud1217-txt Outp glbl Tokens
gpt-4o-realtime-preview: gpt4o realtimePrvwAudInp DataZone Tokens
gpt-4o-mini-transcribe: gpt4o mn trscb txt out rg 1215 1M Tokens
gpt-realtime: gpt rt aud 0828 cchd Inp glbl Tokens
gpt-realtime-mini-2025-10-06: gpt rt txt mini Inp glbl Tokens
gpt-realtime-mini-2025-10-06: gpt rt aud mn cd in DZ 1006
gpt-audio-1.5: gpt aud 1.5 txt opt Gl 1M Tokens
gpt-image-1.5: gpt img 1.5 in cd txt DZ 1M Tokens
gpt-image-2: Image 2 img opt Gl 1M Tokens | Azure OpenAI Media
MAI-Image-2: Image 2 Output glbl Tokens | MAI Models
dall-e-3: Image-Dall-E-3 HD HighRes-glbl Images
o1: o1 1217 Outp Data Zone Tokens
o1-preview: o1 preview input glbl Tokens
o4-mini: o4-mini 0416 cached Inp DataZone Tokens
o3-deep-research: o3-deep research 0626-inp-cchd-glbl 1M Tokens
text-embedding-3-small: text-embedding-3-small-glbl Tokens
text-embedding-ada-002: embedding-ada-regional Tokens
gpt-oss-120b: gpt-oss-120B Inp glbl Tokens
grok-4.3: 4.3 Cached Inp Glbl L Tokens | Azure Grok Models
grok-4-1-fast-reasoning: Grok 4.1 Outp DZone Tokens | Azure Grok Models
FW-MiniMax-M3: FW MiniMax 3 Inp DZ Tokens
DeepSeek-V4-Pro: V4 Pro cached glbl Tokens | Azure Deepseek Models
DeepSeek-V3.2-Speciale: V3.2 SP Outp glbl Tokens
DeepSeek-V4.1-Flash: V4.1 Flash Inp DZ Tokens
FW-DeepSeek-V4.1-Flash: FW DS-V4.1-Flash Inp DZ Tokens | Azure Fireworks Models
Kimi-K2.6: K2.6 Thinking Outp glbl Tokens | Azure Kimi
mistral-large-3: Large 3 Inp glbl Tokens | Azure Mistral Models
Llama-4-Maverick-17B-128E-Instruct-FP8: Llama 4 Maverick 17B Inp glbl Tokens
Phi-4: Phi-4-Input Tokens
Phi-4-reasoning: Phi-4-reasoning-Output Tokens";

const AWS: &str = "\
us.anthropic.claude-opus-4-8: USE1-Claude4.8Opus-cache-read-input-token-count
anthropic.claude-opus-4-6-v1: USE1-MP:USE1_InputTokenCount_Global-Units | Claude Opus 4.6 (Amazon Bedrock Edition)
global.anthropic.claude-opus-5: USW2-anthropic.claude-opus-5-mantle-input-tokens-global-standard
anthropic.claude-opus-5-5: EUW1-MP:EUW1_output_tokens_standard-Units | Claude Opus 5.5 (Amazon Bedrock Edition)
us-gov.anthropic.claude-3-haiku-20240307-v1:0: UGW1-anthropic.claude-3-haiku-20240307-v1:0-input-tokens-batch
amazon.nova-pro-v1:0: APN1-NovaPro-input-tokens-batch | Amazon Bedrock
amazon.nova-2-pro-preview-20251202-v1:0: USE1-Nova2.0Pro-text-output-tokens-cross-region-global
amazon.nova-lite-v1:0: eu-novalite-output-tokens
amazon.nova-2-lite-v1:0: $0.0003 per 1K token for Nova2.0Lite-input-tokens in US East (N. Virginia)
amazon.titan-embed-text-v2:0: USE1-TitanEmbeddingV2-Text-input-tokens
cohere.embed-v4:0: USE1-MP:USE1_InputTokenCount-Units | Cohere Embed 4 Model (Amazon Bedrock Edition)
meta.llama3-3-70b-instruct-v1:0: USE1-Llama3-3-70B-input-tokens
meta.llama3-70b-instruct-v1:0: USE1-Llama3-70B-output-tokens
meta.llama4-maverick-17b-instruct-v1:0: USW2-Llama4-Maverick-17B-input-tokens-batch
deepseek.r1-v1:0: USE1-DeepSeek-R1-output-tokens
openai.gpt-oss-20b-1:0: gpt-oss-20b-input-tokens-flex
openai.gpt-oss-safeguard-20b: USE1-GPT-OSS-Safeguard-20B-input-tokens-priority
google.gemma-3-4b-it: USE1-Gemma-3-4B-IT-input-tokens-flex
zai.glm-5: USE1-zai.glm5-mantle-input-tokens-standard
moonshotai.kimi-k2: USE1-Kimi-K2-input-tokens
moonshot.kimi-k2-thinking: USE1-moonshotai.kimi-k2-thinking-mantle-input-tokens-standard";

const GOOGLE: &str = "\
gemini-2.5-flash: Gemini 2.5 Flash GA Thinking Text Output - Predictions | Vertex AI
gemini-2.5-flash: Gemini 2.5 Flash GA Audio Input - Predictions
gemini-2.5-flash: Generate content cached input token count gemini 2.5 flash input short text
gemini-2.5-flash-lite: Generate content input token count gemini 2.5 flash lite long input text
gemini-2.5-flash-image: Generate_content image output token count for Gemini 2.5 Flash Native Image Generation
gemini-2.5-pro: Generate content output token count Gemini 2.5 Pro short output text
gemini-3-flash-preview: Generate_content text output token count for gemini 3 flash batch
gemini-3.8-flash: Gemini 3.8 Flash Regional (EU) Text Input - Predictions
gemini-3.1-pro-preview: Gemini 3.0 / 3.1 Pro Text Input Caching
gemini-embedding-2: Embed content input token count gemini embedding 2 image batch
claude-haiku-4-5@20251001: Claude Haiku 4 5 — Output Tokens
claude-sonnet-5@default: Claude Sonnet 5 — Input Cache Write";

/// Returns the row of an item among these models, and the warnings.
fn find(models: &[&str], item: &str) -> (Option<String>, Vec<String>) {
    let upstream_models = models.iter().zip(0..).map(|(id, at)| (format!("m{at}"), (*id).to_owned()));
    let spend = Spend { upstream_models: upstream_models.collect(), ..Spend::default() };
    let bill = Bill::of_file(Vec::new());
    let names = ModelNames::new(&bill, &spend, &[item].into());
    (names.of_item(item).map(str::to_owned), names.warnings().collect())
}

#[test]
fn a_meter_finds_its_model_and_without_that_model_none() {
    for cloud in [AZURE, AWS, GOOGLE] {
        let pairs: Vec<_> = cloud.lines().map(|line| line.split_once(": ").unwrap()).collect();
        let mut models: Vec<_> = pairs.iter().map(|(model, _)| *model).collect();
        models.dedup();
        for (model, item) in pairs {
            assert_eq!(find(&models, item), (Some(model.to_owned()), vec![]), "{item}");
            let others: Vec<_> = models.iter().copied().filter(|other| *other != model).collect();
            assert_eq!(find(&others, item).0, None, "{item}");
        }
    }
}

#[test]
fn a_meter_does_not_find_a_model_that_resembles_its_own() {
    for (model, item) in [
        ("gpt-4.1", "4.1 Inp Glbl Tokens | Azure Grok Models"),
        ("gpt-4o-mini", "o4-mini 0416 Inp glbl Tokens"),
        ("gpt-4o", "gpt-4o-0806-cached-FT-inp-glbl Tokens"),
        ("gpt-4o-2024-11-20", "gpt-4o-2024-08-06, input"),
        ("gpt-5", "5 turbo inp Gl 1M Tokens"),
        ("gpt-5", "openai/gpt-5-image"),
        ("gpt-audio", "gpt-realtime, audio input"),
        ("gpt-35-turbo-instruct", "gpt-35-turbo-Inp-glbl Tokens"),
        ("amazon.nova-pro-v1:0", "USE1-NovaPro-input-tokens-custom-model"),
        ("gemini-3-pro-preview", "Gemini 3.0 Pro Image Output - Predictions"),
    ] {
        assert_eq!(find(&[model], item).0, None, "{item}");
    }
}

#[test]
fn the_models_that_a_name_does_not_tell_apart_share_a_row_and_a_warning() {
    for (models, item) in [
        (["gpt-4.3", "grok-4.3"], "4.3 Inp Glbl Tokens"),
        (["gpt-5.5-2026-04-23", "gpt-5.5-2026-04-24"], "5.5 ShortCo inp Gl 1M Tokens"),
        (["gemini-2.5-flash", "gemini-2.5-flash-image"], "Gemini 2.5 Flash Image Input - Predictions"),
        (["gemini-3-pro-preview", "gemini-3.1-pro"], "Gemini 3.0 / 3.1 Pro Text Output - Predictions"),
    ] {
        let (row, warnings) = find(&models, item);
        assert_eq!(row, Some(models.join(" + ")));
        assert!(warnings.len() == 1 && warnings[0].contains(item), "{warnings:?}");
    }
}

#[test]
fn azures_abbreviations_name_the_class_of_tokens() {
    let classes =
        ["5.4 Opt Gl", "5.4 cd inp Gl", "5.6 sol Cd Wr Std Gl"].map(|it| BillTokens::of_item(it, 7));
    assert_eq!(classes, [BillTokens::new(0, 0, 7), BillTokens::new(7, 7, 0), BillTokens::new(7, 0, 0)]);
}
