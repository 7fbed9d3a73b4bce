//! Maps names to files.

use std::borrow::Cow;
use std::path::{Path, PathBuf};

use lode_core::base::name::ObjectName;
use lode_core::object::{BlobId, Description};

/// The two trees of folders for blobs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(in super::super) enum Tree {
    /// Blobs without a description.
    Objects,
    /// Blobs with a description, whose names are blob ids.
    Blobs,
}

/// One of the 256 folders of a tree.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(in super::super) struct FolderId {
    pub(in super::super) tree: Tree,
    pub(in super::super) number: u8,
}

/// Where the file of a blob is.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(in super::super) struct BlobPath {
    pub(in super::super) folder: FolderId,
    file: String,
}

impl Tree {
    pub(in super::super) const ALL: [Self; 2] = [Self::Objects, Self::Blobs];

    /// Name of the tree's folder, in the folder of the data server.
    pub(in super::super) const fn name(self) -> &'static str {
        match self {
            Self::Objects => "objects",
            Self::Blobs => "blobs",
        }
    }
}

impl FolderId {
    /// How many folders there are in both trees.
    pub(in super::super) const COUNT: usize = 512;

    /// All folders of a tree, in order.
    pub(in super::super) fn of_tree(tree: Tree) -> impl Iterator<Item = Self> {
        (0..=u8::MAX).map(move |number| Self { tree, number })
    }

    /// The 16 folders that are created together, including this one: those in the same tree whose names have the same
    /// first digit.
    pub(in super::super) fn neighbours(self) -> impl Iterator<Item = Self> {
        let first = self.number & 0xf0;
        (first..=first | 0x0f).map(move |number| Self { number, ..self })
    }

    /// The folder of a blob.
    pub(in super::super) fn of_blob(blob: BlobId) -> Self {
        let [number, ..] = *blake3::hash(&blob.to_bytes()).as_bytes();
        Self { tree: Tree::Blobs, number }
    }

    /// The folder with this number, counted over both trees.
    pub(in super::super) fn of_index(index: usize) -> Option<Self> {
        let number = u8::try_from(index % 256).ok()?;
        Tree::ALL.get(index / 256).map(|tree| Self { tree: *tree, number })
    }

    /// Number of the folder, counted over both trees. It is below [`COUNT`](Self::COUNT).
    pub(in super::super) fn index(self) -> usize {
        let tree = match self.tree {
            Tree::Objects => 0,
            Tree::Blobs => 256,
        };
        tree + usize::from(self.number)
    }

    /// Name of the folder, in the folder of its tree.
    pub(in super::super) fn name(self) -> String {
        format!("{:02x}", self.number)
    }
}

impl BlobPath {
    /// The file of an object without a description.
    pub(in super::super) fn of_object(name: &ObjectName) -> Self {
        let hash = blake3::hash(name.as_bytes());
        let [number, ..] = *hash.as_bytes();
        Self { folder: FolderId { tree: Tree::Objects, number }, file: hash.to_hex().to_string() }
    }

    /// The file of a blob with a description.
    pub(in super::super) fn of_blob(blob: BlobId) -> Self {
        Self { folder: FolderId::of_blob(blob), file: blob.to_string() }
    }

    /// Where to write a blob with this name.
    pub(in super::super) fn to_write(name: &ObjectName, description: Option<&Description>) -> Self {
        match (BlobId::of_name(name), description) {
            (Some(blob), Some(_)) => Self::of_blob(blob),
            (Some(_), None) | (None, _) => Self::of_object(name),
        }
    }

    /// The file with this name in this folder.
    pub(in super::super) fn in_folder(folder: FolderId, file: &str) -> Self {
        Self { folder, file: file.to_owned() }
    }

    /// The name of the file, which is unique across both trees.
    pub(in super::super) fn file(&self) -> &str {
        &self.file
    }

    /// The blob whose file this is, if it is among the blobs.
    pub(in super::super) fn blob(&self) -> Option<BlobId> {
        self.file.parse().ok().filter(|_| self.folder.tree == Tree::Blobs)
    }

    /// Name of the file that we try first when we read this object. It takes longer to compute the folder as well.
    pub(in super::super) fn first_file_of(name: &ObjectName) -> Cow<'_, str> {
        match BlobId::of_name(name) {
            Some(_) => Cow::Borrowed(name.as_str()),
            None => Cow::Owned(Self::of_object(name).file),
        }
    }

    /// Whether the file at this path may belong to this name.
    pub(in super::super) fn is_of(&self, name: &ObjectName) -> bool {
        Self::all_of(name).any(|path| path == *self)
    }

    /// The paths where the file for this name may be, in the order in which to try them.
    pub(in super::super) fn all_of(name: &ObjectName) -> impl Iterator<Item = Self> {
        let as_object = std::iter::once_with(|| Self::of_object(name));
        BlobId::of_name(name).map(Self::of_blob).into_iter().chain(as_object)
    }

    /// The whole path. `root` is the folder of the data server.
    pub(in super::super) fn below(&self, root: &Path) -> PathBuf {
        root.join(self.folder.tree.name()).join(self.relative())
    }

    /// The path relative to the folder of its tree.
    pub(in super::super) fn relative(&self) -> String {
        format!("{}/{}", self.folder.name(), self.file)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_any_length_have_a_path_of_their_own() {
        let long = ObjectName::from_segment(&[b'x'; 1024]).unwrap();
        let path = BlobPath::of_object(&long);
        assert_eq!(path.relative().len(), 67);
        assert!(path.relative().starts_with(&format!("{0:02x}/{0:02x}", path.folder.number)));
        assert_ne!(path, BlobPath::of_object(&ObjectName::from_segment(b"x").unwrap()));
    }

    #[test]
    fn the_id_of_a_blob_is_looked_for_among_the_blobs_first() {
        let blob = BlobId::from_bytes([7; 16]);
        let paths: Vec<_> = BlobPath::all_of(&blob.name()).collect();
        assert_eq!(paths, [BlobPath::of_blob(blob), BlobPath::of_object(&blob.name())]);
        assert_eq!(BlobPath::first_file_of(&blob.name()), paths[0].file);
        assert!(paths[0].relative().ends_with("/0707070707070707-0707070707070707"));
        let object = ObjectName::from_segment(b"x").unwrap();
        assert!(BlobPath::all_of(&object).eq([BlobPath::of_object(&object)]));
        assert_eq!(BlobPath::first_file_of(&object), BlobPath::of_object(&object).file);
    }

    #[test]
    fn blobs_of_one_upload_after_the_other_fill_the_folders_evenly() {
        let mut filled = [0_u32; 256];
        for number in 0..25_600_u128 {
            let folder = FolderId::of_blob(BlobId::from_bytes((7 << 64 | number).to_be_bytes()));
            filled[usize::from(folder.number)] += 1;
        }
        assert!(filled.iter().all(|count| (50..=150).contains(count)), "{filled:?}");
    }
}
