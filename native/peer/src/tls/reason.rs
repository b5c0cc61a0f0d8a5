//! Error messages for TLS failures. They name whose certificate is at fault, and the remedy.

use rustls::{AlertDescription, CertificateError, Error};

const MINUTE: u64 = 60;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;

/// The message for a TLS error.
pub fn of(error: &Error) -> String {
    match error {
        Error::InvalidCertificate(error) => format!("the peer's certificate was rejected: {}", of_certificate(error)),
        Error::NoCertificatesPresented => "the peer presented no certificate".to_owned(),
        Error::AlertReceived(alert) => of_alert(*alert),
        Error::PeerIncompatible(error) => format!("the peer's TLS parameters are incompatible; TLS 1.3 is required ({error:?})"),
        other => format!("TLS failed: {other}"),
    }
}

fn of_certificate(error: &CertificateError) -> String {
    match error {
        CertificateError::ExpiredContext { time, not_after } => {
            let since = time.as_secs().saturating_sub(not_after.as_secs());
            format!("it expired {} ago according to this node's clock; renew it", span(since))
        }
        CertificateError::NotValidYetContext { time, not_before } => {
            let until = not_before.as_secs().saturating_sub(time.as_secs());
            format!(
                "it becomes valid in {} according to this node's clock; check for clock skew",
                span(until)
            )
        }
        CertificateError::UnknownIssuer | CertificateError::BadSignature => "it is not signed by a CA in this node's ca_file".to_owned(),
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            "its extended key usage must allow both clientAuth and serverAuth, or not restrict the usage".to_owned()
        }
        other => other.to_string(),
    }
}

/// The peer's alert carries only a one-byte code.
fn of_alert(alert: AlertDescription) -> String {
    let why = match alert {
        AlertDescription::CertificateExpired => "has expired or is not yet valid according to the peer's clock",
        AlertDescription::UnknownCA | AlertDescription::DecryptError => "is not signed by a CA in the peer's ca_file",
        AlertDescription::BadCertificate => "does not match the name or address that the peer expects, or is malformed",
        AlertDescription::UnsupportedCertificate => "does not allow this use: extended key usage must allow clientAuth and serverAuth",
        AlertDescription::CertificateRequired => "was not presented",
        AlertDescription::NoApplicationProtocol => return "the peer uses TLS but is not an OpenLake node".to_owned(),
        AlertDescription::ProtocolVersion => return "the peer does not support TLS 1.3".to_owned(),
        other => return format!("the peer sent a TLS alert: {other:?}"),
    };
    format!("the peer rejected this node's certificate: it {why}")
}

/// A span of time in its largest unit.
fn span(seconds: u64) -> String {
    let (count, unit) = match seconds {
        DAY.. => (seconds / DAY, "days"),
        HOUR.. => (seconds / HOUR, "hours"),
        MINUTE.. => (seconds / MINUTE, "minutes"),
        _ => (seconds, "seconds"),
    };
    format!("{count} {unit}")
}
