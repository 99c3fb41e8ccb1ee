use std::fmt;

pub type Result<T> = std::result::Result<T, Error>;

/// A failure. Its kind is one of the protocol's, or `closed` or `lock_lost`.
#[derive(Clone, Debug)]
pub struct Error {
    pub kind: String,
    pub message: String,
}

impl Error {
    pub(crate) fn new(kind: &str, message: impl ToString) -> Self {
        Self { kind: kind.into(), message: message.to_string() }
    }

    /// Reports whether a write that has failed with this error may have been applied.
    pub fn maybe_applied(&self) -> bool {
        self.is(&["timeout", "internal"])
    }

    pub(crate) fn temporary(&self) -> bool {
        self.is(&["timeout", "no_leader", "unavailable", "overloaded", "corrupt"])
    }

    pub(crate) fn is(&self, kinds: &[&str]) -> bool {
        kinds.contains(&self.kind.as_str())
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "{}: {}", self.kind, self.message)
    }
}

impl std::error::Error for Error {}
