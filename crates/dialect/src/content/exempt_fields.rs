//! The fields that guardrails do not screen. Every other string is text, so a new field is safe by default.
//!
//! `docs/guardrails.md` describes these lists to users.

/// Returns whether a field's strings are ids, types, signatures, media or links. Objects within it are screened.
#[rustfmt::skip]
pub(super) fn is_not_text(name: &str) -> bool {
    name.ends_with("_id") || name.ends_with("_ids") || matches!(
        name,
        // Names and types.
        "id" | "model" | "name" | "namespace" | "phase" | "role" | "server_label" | "server_name" | "taskType"
        | "tool_name" | "type" | "version"
        // States.
        | "finishReason" | "finish_reason" | "native_finish_reason" | "outcome" | "status" | "stop_reason"
        | "stop_sequence" | "event_type"
        // What only the provider can read.
        | "encrypted_content" | "encrypted_index" | "encrypted_stdout" | "signature" | "thoughtSignature"
        | "thought_signature" | "continuation_token"
        // Media and links.
        | "audio_url" | "data" | "detail" | "document_url" | "fileUri" | "file_data" | "file_uri" | "file_url"
        | "format" | "image_url" | "input_audio" | "language" | "media_type" | "mimeType" | "mime_type" | "uri" | "url"
        | "video_url" | "resolution"
    )
}

/// Returns whether nothing within a field of a message is text.
pub(super) fn is_annotation(name: &str) -> bool {
    matches!(name, "cache_control" | "logprobs" | "safetyRatings")
}

/// Returns whether a field outside the conversation holds strings that a provider must get exactly. Objects within
/// it are screened.
#[rustfmt::skip]
pub(super) fn is_setting(name: &str) -> bool {
    is_not_text(name) || matches!(
        name,
        // The structure of schemas and grammars.
        "$id" | "$ref" | "$schema" | "definition" | "grammar" | "guided_grammar" | "guided_regex" | "pattern"
        | "propertyName" | "propertyOrdering" | "property_ordering" | "regex" | "required" | "syntax"
        // Tools.
        | "allowedFunctionNames" | "allowed_callers" | "allowed_function_names" | "allowed_tools" | "endpoint"
        | "environment" | "exclude_tools" | "execution" | "function_call" | "require_approval" | "server_url"
        | "tool_choice" | "tool_names"
        // Search.
        | "allowed_domains" | "blocked_domains" | "country" | "excludeDomains" | "exclude_domains" | "include_domains"
        | "search_content_types" | "search_context_size" | "search_domain_filter" | "timezone"
        // Stored objects.
        | "cachedContent" | "cached_content" | "container" | "conversation" | "fileSearchStoreNames"
        | "file_search_store_names"
        // Choices among fixed values.
        | "background" | "effort" | "embedding_types" | "encoding_format" | "include" | "inference_geo"
        | "input_fidelity" | "input_type" | "keep" | "mediaResolution" | "media_resolution" | "modalities" | "mode"
        | "output_dtype" | "output_format" | "prompt_cache_retention" | "quality" | "reasoning_effort"
        | "reasoning_format" | "responseMimeType" | "responseModalities" | "response_format" | "response_mime_type"
        | "response_modalities" | "serviceTier" | "service_tier" | "size" | "speed" | "stream_format" | "style"
        | "task_type" | "thinkingLevel" | "thinking_level" | "transforms" | "truncate" | "truncation" | "ttl"
        | "verbosity" | "voice" | "voiceName" | "voice_name"
        // The same in the Realtime API.
        | "eagerness" | "output_modalities"
        // The same in the Interactions API.
        | "aspect_ratio" | "image_size" | "thinking_summaries"
        // Stop sequences and media.
        | "image" | "images" | "mask" | "stop" | "stopSequences" | "stop_sequences"
    )
}

/// Returns whether a field of a tool's definition holds the credentials with which the provider runs it.
#[rustfmt::skip]
pub(super) fn is_credential(name: &str) -> bool {
    matches!(
        name,
        "apiAuth" | "apiKey" | "api_auth" | "api_key" | "authConfig" | "auth_config" | "authentication"
        | "authorization" | "authorization_token" | "domain_secrets" | "headers"
    )
}

/// Returns whether a top-level field is exempt as a whole, in a request and in a response that repeats it.
#[rustfmt::skip]
pub(super) fn is_request_envelope(name: &str) -> bool {
    matches!(
        name,
        // Who is asking.
        "client_metadata" | "labels" | "metadata" | "prompt_cache_key" | "safety_identifier" | "user"
        // Routing and caching.
        | "cache" | "fallbacks" | "models" | "preset" | "provider" | "route"
        // Groups of choices among fixed values.
        | "moderation" | "reasoning" | "safetySettings" | "safety_settings" | "stream_options" | "thinking"
    )
}

/// Returns whether a top-level field of a response or a stream event is exempt as a whole.
#[rustfmt::skip]
pub(super) fn is_response_envelope(name: &str) -> bool {
    is_request_envelope(name) || is_annotation(name) || matches!(
        name,
        // The client's own text, repeated.
        "instructions" | "prompt" | "tools"
        // Errors, and the provider's own filters.
        | "content_filters" | "error" | "incomplete_details" | "param" | "promptFeedback" | "prompt_filter_results"
        // Ids, usage and padding.
        | "billing" | "container" | "createTime" | "meta" | "modelVersion" | "obfuscation" | "object" | "p"
        | "responseId" | "system_fingerprint" | "usage" | "usageMetadata" | "created" | "updated"
        // Media.
        | "partial_image_b64"
    )
}
