//! The folders of servers, and file systems that fill up or fail. This floor uses `base`.

pub mod disk;
pub mod ext4;
pub mod folder;
