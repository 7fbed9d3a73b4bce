//! The system calls in which Linux and macOS differ. Both files offer the same functions.
//!
//! On macOS, fsync(2) leaves the data in the cache of the drive. So sync with these functions or with those of
//! [`std::fs::File`], which all use `F_FULLFSYNC` there.

#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "macos")]
mod macos;

#[cfg(target_os = "linux")]
pub(crate) use self::linux::*;
#[cfg(target_os = "macos")]
pub(crate) use self::macos::*;
