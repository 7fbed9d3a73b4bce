//! Exit status of `lode`, for scripts.

use std::process::ExitCode;

/// How a command ended. The numbers are stable; [`EXIT_STATUS_HELP`] describes each.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exit {
    Done,
    Failed,
    Usage,
    NotFound,
    Unavailable,
    Corrupt,
    /// The reader of the standard output has closed it. The number is that of a program killed by SIGPIPE.
    ReaderGone,
}

impl Exit {
    pub(crate) const fn status(self) -> u8 {
        match self {
            Self::Done => 0,
            Self::Failed => 1,
            Self::Usage => 2,
            Self::NotFound => 3,
            Self::Unavailable => 4,
            Self::Corrupt => 5,
            Self::ReaderGone => 141,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.status())
    }
}

pub(crate) const EXIT_STATUS_HELP: &str = "\
Exit status:
  0    success; for a server, a clean shutdown after SIGTERM or SIGINT
  1    any failure not listed below
  2    invalid argument or setting
  3    not found: no such object, bucket, user, policy or access key
  4    unavailable, try again: no server reached, connection lost, or 503
  5    corrupt: the checksum is wrong, or the object changed while it was read
  70   a server has failed an assertion, which is a bug: start it again
  130  a server was stopped at once by a second SIGINT
  141  standard output was closed (broken pipe)
  143  a server was stopped at once by a second SIGTERM, or because nobody reads its log";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_status_is_documented() {
        for exit in
            [Exit::Done, Exit::Failed, Exit::Usage, Exit::NotFound, Exit::Unavailable, Exit::Corrupt, Exit::ReaderGone]
        {
            let line = format!("\n  {:<3}  ", exit.status());
            assert!(EXIT_STATUS_HELP.contains(&line), "{exit:?}");
        }
        assert!(EXIT_STATUS_HELP.contains(&format!("\n  {}   a server", lode_smol::base::liveness::EXIT_STATUS)));
    }
}
