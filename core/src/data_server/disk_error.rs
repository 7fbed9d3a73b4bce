//! Decides which errors fail a disk.
//!
//! The runtime describes an error as a [`DiskError`], and passes the resulting [`DiskFailure`] to the data server. Only
//! [`DiskFailure::Write`] fails the disk, which then accepts no more objects until its data server is restarted. So an error gets
//! that category only if later writes can no longer be trusted. [`DiskFailure::Read`] stands for all errors that fail only one
//! request, even if that request is a write.
//!
//! After a failed sync, the blob store stops writing at once, without waiting for this decision. From then on it reports
//! [`DiskError::SyncFailed`].

use alloc::string::String;

use super::messages::DiskFailure;

/// An error of a blob store, reduced to what matters for the state of its disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskError {
    /// The disk or its quota is full.
    NoSpace,
    /// One blob is damaged.
    Corrupt,
    /// The file system is read-only.
    ReadOnly,
    /// The data directory was unmounted, moved or removed.
    Vanished,
    /// An earlier sync has failed, so the kernel may lose data without reporting another error.
    SyncFailed,
    /// No file on the disk can be read; see [`unreadable`](super::unreadable).
    Unreadable,
    /// Any other error of a system call.
    System {
        call: SystemCall,
        /// Whether the error may be gone at the next attempt, as a lack of memory may.
        is_temporary: bool,
    },
    /// An error that says nothing about the disk, such as an overload or a limit of this process.
    Unrelated,
}

/// The kinds of system calls, by the state in which a failure leaves the disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SystemCall {
    /// Opening or reading, which changes nothing.
    Read,
    /// Creating, renaming or removing a file, which happens completely or not at all.
    ChangeDirectory,
    /// Writing or syncing. A failure leaves the file in an unknown state.
    Write,
}

impl DiskError {
    /// What this error means if it occurred in an operation on blobs. `reason` is the message for the operator.
    #[must_use]
    pub fn in_operation(self, reason: String) -> DiskFailure {
        let fails_disk = match self {
            Self::NoSpace => return DiskFailure::Full,
            Self::Corrupt => return DiskFailure::Corrupt { reason },
            Self::ReadOnly | Self::Vanished | Self::SyncFailed => true,
            Self::System { call: SystemCall::Write, .. } => true,
            Self::System { call: SystemCall::ChangeDirectory, is_temporary } => !is_temporary,
            Self::System { call: SystemCall::Read, .. } | Self::Unreadable | Self::Unrelated => false,
        };
        if fails_disk { DiskFailure::Write { reason } } else { DiskFailure::Read { reason } }
    }

    /// What this error means if it occurred in the regular check of the data directory, which also measures the free space.
    /// That check is not about a single blob, so even a failed read fails the disk, unless the error is temporary.
    #[must_use]
    pub fn in_directory_check(self, reason: String) -> DiskFailure {
        let is_directory_unusable = matches!(self, Self::Unreadable | Self::System { is_temporary: false, .. });
        if is_directory_unusable { DiskFailure::Write { reason } } else { self.in_operation(reason) }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use proptest::prelude::*;
    use proptest::sample::select;

    use super::*;

    const CALLS: &[SystemCall] = &[SystemCall::Read, SystemCall::ChangeDirectory, SystemCall::Write];

    fn errors() -> impl Strategy<Value = DiskError> {
        use DiskError::{Corrupt, NoSpace, ReadOnly, SyncFailed, System, Unreadable, Unrelated, Vanished};
        prop_oneof![
            select(Vec::from([NoSpace, Corrupt, ReadOnly, Vanished, SyncFailed, Unreadable, Unrelated])),
            (select(CALLS), any::<bool>()).prop_map(|(call, is_temporary)| System { call, is_temporary }),
        ]
    }

    fn fails_disk(failure: &DiskFailure) -> bool {
        matches!(failure, DiskFailure::Write { .. })
    }

    /// What the error means in an operation, and in the check of the directory.
    fn both_meanings(error: DiskError) -> [DiskFailure; 2] {
        [error.in_operation(String::new()), error.in_directory_check(String::new())]
    }

    proptest! {
        #[test]
        fn a_write_with_an_unknown_result_always_fails_the_disk(is_temporary in any::<bool>()) {
            for error in [DiskError::System { call: SystemCall::Write, is_temporary }, DiskError::SyncFailed] {
                prop_assert!(both_meanings(error).iter().all(fails_disk));
            }
        }

        #[test]
        fn no_other_temporary_error_fails_the_disk(call in select(CALLS)) {
            let meanings = both_meanings(DiskError::System { call, is_temporary: true });
            prop_assert!(call == SystemCall::Write || !meanings.iter().any(fails_disk));
        }

        #[test]
        fn a_failed_read_of_a_blob_never_fails_the_disk(is_temporary in any::<bool>()) {
            for error in [DiskError::System { call: SystemCall::Read, is_temporary }, DiskError::Corrupt] {
                prop_assert!(!fails_disk(&error.in_operation(String::new())));
            }
        }

        #[test]
        fn the_check_of_the_directory_differs_only_by_failing_the_disk(error in errors()) {
            let [in_operation, in_check] = both_meanings(error);
            prop_assert!(in_check == in_operation || fails_disk(&in_check));
        }

        /// A full disk works again when there is space, and a corrupt blob is replaced. Neither must hide a failed disk.
        #[test]
        fn no_other_error_counts_as_a_full_disk_or_a_corrupt_blob(error in errors()) {
            for failure in both_meanings(error) {
                let is_corrupt = matches!(failure, DiskFailure::Corrupt { .. });
                prop_assert_eq!(is_corrupt, error == DiskError::Corrupt);
                prop_assert_eq!(failure == DiskFailure::Full, error == DiskError::NoSpace);
            }
        }
    }

    #[test]
    fn the_check_fails_a_disk_whose_directory_is_unusable() {
        let broken = DiskError::System { call: SystemCall::Read, is_temporary: false };
        for error in [DiskError::ReadOnly, DiskError::Vanished, DiskError::Unreadable, broken] {
            assert!(fails_disk(&error.in_directory_check(String::new())), "{error:?}");
        }
    }
}
