//! Settles and logs an attempt that its provider failed, and builds the error that the client may get.

use super::classify_failure;
use crate::billing::{AttemptReservation, WithoutUsage};
use crate::error::{RequestError, attempt_error, mark_as_providers};
use crate::pipeline::services::Services;
use crate::request::{Charged, FailedAttempt, response_from};
use crate::targets::Target;
use axum::response::IntoResponse;
use bytes::Bytes;
use http::{HeaderMap, StatusCode};
use quorate_catalog::RetryRule;
use quorate_dialect::chat::{ProviderError, ResponseSummary, read_response, with_overflow_code};
use quorate_routing::{AttemptFailure, Cause};
use quorate_upstream::{AttemptError, ErrorResponse, ResponseKind, UpstreamResponse};
use std::time::Duration;

/// The largest error body that is passed on.
pub(crate) const ERROR_BYTES_MAX: usize = 256 << 10;

/// The longest wait for the body that explains a rejected credential. Only the record needs it.
const REJECTION_BODY_TIMEOUT: Duration = Duration::from_millis(250);

/// The caller must learn that its own credential was rejected, so no other target hides that.
const CALLER_REJECTED: Cause = Cause::Ruled(RetryRule::Never);

/// Marks the response with which a provider rejected the signature of earlier reasoning.
#[derive(Clone, Copy)]
pub(super) struct InvalidSignature;

/// Marks the response with which a provider rejected the `response_format`.
#[derive(Clone, Copy)]
pub(super) struct RejectedFormat;

/// Handles an attempt that got no response. It is charged if the provider may have received it.
pub(crate) async fn no_response(
    services: &Services,
    target: &Target,
    reserved: AttemptReservation,
    error: &AttemptError,
) -> FailedAttempt {
    let charged = if error.may_have_been_charged() {
        services.settler.charge_assumed(reserved).await
    } else {
        services.settler.cancel(reserved);
        Charged::NOTHING
    };
    failed_with(target, error, charged)
}

/// Logs an attempt that got no response, and returns its failure.
pub(super) fn failed_with(target: &Target, error: &AttemptError, charged: Charged) -> FailedAttempt {
    let label = &target.label;
    tracing::warn!(request = label.request(), key = label.key(), route = label.route(), %error, "attempt failed");
    FailedAttempt::target(classify_failure::cause_of_attempt_error(error), attempt_error(error), charged)
}

/// Handles a response whose status is not a success. The provider's connection is closed before settling
/// (I11).
pub(crate) async fn error_response(
    services: &Services,
    target: &Target,
    reserved: AttemptReservation,
    response: UpstreamResponse,
) -> FailedAttempt {
    let status = response.status;
    match response.kind() {
        ResponseKind::CredentialsRefused if !target.has_caller_credential() => {
            let read =
                tokio::time::timeout(REJECTION_BODY_TIMEOUT, response.read_error(ERROR_BYTES_MAX)).await;
            match read {
                Ok(error) if error.reply == ResponseKind::Refused => {
                    provider_error(services, target, reserved, error).await
                }
                read => {
                    let fault = target.fault(status, &read.map(|error| error.body).unwrap_or_default());
                    credentials_rejected(services, target, reserved, status).with_fault(fault)
                }
            }
        }
        ResponseKind::Refused | ResponseKind::CredentialsRefused => {
            provider_error(services, target, reserved, response.read_error(ERROR_BYTES_MAX).await).await
        }
        ResponseKind::Answer | ResponseKind::Unexpected => {
            drop(response);
            invalid_response(
                target,
                Cause::Status(status.as_u16()),
                services.settler.charge_assumed(reserved).await,
            )
        }
    }
}

/// Handles a provider's error, which the client gets unchanged if no other target does better.
///
/// Reported usage is charged. Without usage the attempt is free, unless the status means that a proxy timed
/// out.
async fn provider_error(
    services: &Services,
    target: &Target,
    reserved: AttemptReservation,
    refusal: ErrorResponse,
) -> FailedAttempt {
    let ErrorResponse { reply, status, mut headers, retry_after, body } = refusal;
    let fault = target.fault(status, &body);
    let is_rejected = reply == ResponseKind::CredentialsRefused;
    if is_rejected && !target.has_caller_credential() {
        return credentials_rejected(services, target, reserved, status).with_fault(fault);
    }
    mark_as_providers(&mut headers, retry_after);
    let may_be_overflow = matches!(status.as_u16(), 400 | 413 | 422) && target.provider.dialect().is_openai();
    let body = if may_be_overflow { with_overflow_code(body) } else { body };
    let ResponseSummary { usage, error, .. } = read_response(&body);
    let in_body = error.as_ref().and_then(classify_failure::cause_in_body).filter(|cause| {
        matches!((status.as_u16(), cause), (400 | 413 | 422, _) | (404, Cause::OtherAccount))
    });
    let by_rule = || target.config.spec.retry.of(status.as_u16()).map(Cause::Ruled);
    let cause = is_rejected
        .then_some(CALLER_REJECTED)
        .or(in_body)
        .or_else(by_rule)
        .unwrap_or(Cause::Status(status.as_u16()));
    if matches!(cause, Cause::Ruled(_)) && status.is_server_error() {
        // The cause no longer has the status, by which other failures count.
        services.targets.health.outages.record_failure(target.provider.name(), services.node.now());
    }
    let charged = if classify_failure::is_proxy_timeout(status) && usage.found().is_none() {
        services.settler.charge_assumed(reserved).await
    } else {
        services.settler.settle(reserved, usage, target, WithoutUsage::Nothing).await
    };
    let names_format = matches!(status.as_u16(), 400 | 422)
        && str::from_utf8(&body)
            .is_ok_and(|text| text.contains("response_format") || text.contains("verbose_json"));
    let mut response = response_from(status, headers, target.redact(body).into());
    if names_format {
        response.extensions_mut().insert(RejectedFormat);
    }
    if status == StatusCode::BAD_REQUEST && error.is_some_and(|error| error.is_invalid_signature()) {
        response.extensions_mut().insert(InvalidSignature);
    }
    target.failed(AttemptFailure { retry_after, ..cause.into() }, response, charged).with_fault(fault)
}

/// Handles an error inside a response with a success status, as if it had come with its own status.
pub(crate) fn embedded_error(
    services: &Services,
    target: &Target,
    error: &ProviderError,
    (mut headers, body): (HeaderMap, Bytes),
    charged: Charged,
) -> FailedAttempt {
    let (cause, status) =
        (classify_failure::cause_of_embedded(error), classify_failure::status_of_embedded(error));
    let cause =
        if cause.is_auth_rejection() && target.has_caller_credential() { CALLER_REJECTED } else { cause };
    let fault = target.embedded_fault(error);
    if cause.is_auth_rejection() {
        report_rejected_credentials(services, target, status);
        return FailedAttempt::target(cause, RequestError::CredentialsExhausted, charged).with_fault(fault);
    }
    mark_as_providers(&mut headers, None);
    target
        .failed(cause.into(), response_from(status, headers, target.redact(body).into()), charged)
        .with_fault(fault)
}

/// Handles a model that aborted before the client had any content.
pub(super) fn aborted(target: &Target, charged: Charged) -> FailedAttempt {
    let provider = target.provider.name().to_string();
    let error = RequestError::ProviderUnreachable { provider, may_have_been_charged: true };
    target.failed(Cause::BrokenOff.into(), error.into_response(), charged)
}

/// Handles a response that does not follow the provider's API.
pub(super) fn invalid_response(target: &Target, cause: Cause, charged: Charged) -> FailedAttempt {
    let error = RequestError::ProviderBadAnswer(target.provider.name().to_string());
    target.failed(cause.into(), error.into_response(), charged)
}

fn credentials_rejected(
    services: &Services,
    target: &Target,
    reserved: AttemptReservation,
    status: StatusCode,
) -> FailedAttempt {
    services.settler.cancel(reserved);
    report_rejected_credentials(services, target, status);
    let cause = if status == StatusCode::FORBIDDEN { Cause::NotPermitted } else { Cause::CredentialsRefused };
    FailedAttempt::target(cause, RequestError::CredentialsExhausted, Charged::NOTHING)
}

fn report_rejected_credentials(services: &Services, target: &Target, status: StatusCode) {
    let Target { provider, label, .. } = target;
    services.targets.providers.reload_credentials(provider.name());
    tracing::error!(
        request = label.request(),
        key = label.key(),
        route = label.route(),
        provider = %provider.name(),
        credential = provider.credential_label(target.credential.index),
        status = status.as_u16(),
        "the provider refuses our credentials"
    );
}
