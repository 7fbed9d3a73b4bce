//! A layer between SQLite and its files (<https://sqlite.org/vfs.html>) that [seals](super::seal) the pages that are written,
//! and checks those that are read. A wrong seal fails the read with `SQLITE_IOERR_DATA`.
//!
//! The inner layer opens each file. That is SQLite's own, or the [mirror's](super::mirror). We put a [`Layer`] behind its data, and replace six of its methods.
//!
//! After another connection has written, SQLite reads the first page before any other. So each connection knows in time:
//!
//! | the first page that was last read | pages that are read | pages that are written                  |
//! |-----------------------------------|---------------------|-----------------------------------------|
//! | has no seal                       | pass                | pass, or are sealed with [`Seals::All`] |
//! | has a seal                        | are checked         | are sealed                              |
//! | either, during a checkpoint       | pass                | pass, so that damage gets no new seal   |
#![allow(unsafe_code, reason = "SQLite offers this only as an interface for C")]

use std::cell::{Cell, RefCell};
use std::ffi::{CStr, c_int, c_void};
use std::path::Path;
use std::ptr;
use std::sync::LazyLock;

use rusqlite::ffi::{self, sqlite3_file, sqlite3_io_methods, sqlite3_vfs};
use rusqlite::{Connection, OpenFlags};

use super::frames::{FramePage, HalfFrame, Head};
use super::mirror;
use super::seal::{self, Page, SEAL_BYTES};
use super::tail::Tail;

/// Our own operations for `sqlite3_file_control`. SQLite leaves the numbers above 100 to others.
const ASK_IF_SEALED: c_int = 0x4c4f_4445;
const SYNC: c_int = ASK_IF_SEALED + 1;

/// The lock in the shared memory that a connection holds while it writes to the journal: <https://sqlite.org/walformat.html>.
const WRITE_LOCK: c_int = 0;

/// Which pages a connection seals.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Seals {
    /// Those of a sealed catalog.
    IfSealed,
    /// All, in any database. This is only for `VACUUM`, which writes the first page last.
    All,
}

/// The layer below ours.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Inner {
    Files,
    Mirror,
}

/// The name under which SQLite knows this combination of layers.
const fn name(seals: Seals, inner: Inner) -> &'static CStr {
    match (seals, inner) {
        (Seals::IfSealed, Inner::Files) => c"lode",
        (Seals::All, Inner::Files) => c"lode-sealing",
        (Seals::IfSealed, Inner::Mirror) => c"lode-mirror",
        (Seals::All, Inner::Mirror) => c"lode-mirror-sealing",
    }
}

/// Opens a connection whose files go through this layer. Only one thread at a time uses it, so it has no mutex.
pub(super) fn connect(path: &Path, access: OpenFlags, seals: Seals) -> Result<Connection, rusqlite::Error> {
    static REGISTERED: LazyLock<()> = LazyLock::new(register_all);
    LazyLock::force(&REGISTERED);
    let vfs = name(seals, if mirror::at(path).is_some() { Inner::Mirror } else { Inner::Files });
    let connection = Connection::open_with_flags_and_vfs(path, access | OpenFlags::SQLITE_OPEN_NO_MUTEX, vfs)?;
    // On macOS, commits and checkpoints then use `F_FULLFSYNC`. It reads no page, and changes nothing on Linux.
    connection.pragma_update(None, "fullfsync", true)?;
    Ok(connection)
}

/// Whether the catalog is sealed.
pub(super) fn is_sealed(connection: &Connection) -> Result<bool, rusqlite::Error> {
    // This reads the first page.
    connection.query_row("PRAGMA schema_version", (), |_| Ok(()))?;
    Ok(control(connection, ASK_IF_SEALED, 0) != 0)
}

/// Has the next `VACUUM` leave room for a seal on each page.
pub(super) fn reserve_room(connection: &Connection) {
    control(connection, ffi::SQLITE_FCNTL_RESERVE_BYTES, SEAL_BYTES.into());
}

/// Syncs the file of the catalog. Closing a descriptor of our own would release SQLite's locks.
pub(super) fn sync_file(connection: &Connection) -> Result<(), rusqlite::Error> {
    match control(connection, SYNC, ffi::SQLITE_MISUSE) {
        ffi::SQLITE_OK => Ok(()),
        code => Err(rusqlite::Error::SqliteFailure(ffi::Error::new(code), None)),
    }
}

fn control(connection: &Connection, operation: c_int, mut value: c_int) -> c_int {
    // SAFETY: The connection is open, and all of our operations take a pointer to an `int`, which they do not keep.
    unsafe { ffi::sqlite3_file_control(connection.handle(), c"main".as_ptr(), operation, (&raw mut value).cast()) };
    value
}

/// What SQLite gets as a `sqlite3_vfs`.
#[repr(C)]
struct Vfs {
    vfs: sqlite3_vfs,
    inner: *mut sqlite3_vfs,
    /// Where the [`Layer`] begins in the memory of a file.
    layer_at: usize,
    seals: Seals,
}

/// Our part of an open database or journal. `pMethods` of the file points here.
#[repr(C)]
struct Layer {
    methods: sqlite3_io_methods,
    inner: sqlite3_io_methods,
    /// For a journal, the layer of its database. The other fields count only there.
    database: Option<*const Layer>,
    seals: Seals,
    is_sealed: Cell<bool>,
    is_in_checkpoint: Cell<bool>,
    half_frame: RefCell<HalfFrame>,
}

impl Layer {
    /// Runs `work` if this is the journal, and the writer is committing.
    fn with_tail(&self, work: impl FnOnce(&mut Tail) -> c_int) -> Option<c_int> {
        self.database.and_then(|_| Tail::here(work))
    }
}

/// If this fails, connections fail with "no such vfs".
fn register_all() {
    // SAFETY: A null name asks for the default, which lives as long as the process.
    let files = unsafe { ffi::sqlite3_vfs_find(ptr::null()) };
    // SAFETY: It is null or valid. SQLite changes it only to register another, and `connect` does that on one thread.
    let Some(default) = (unsafe { files.as_ref() }).copied() else { return };
    let mirror = mirror::vfs(default);
    for seals in [Seals::IfSealed, Seals::All] {
        // SAFETY: Both are valid, and never freed.
        unsafe {
            register(name(seals, Inner::Files), seals, files);
            register(name(seals, Inner::Mirror), seals, mirror);
        }
    }
}

/// # Safety
/// `inner` is valid for as long as the process runs.
unsafe fn register(name: &'static CStr, seals: Seals, inner: *mut sqlite3_vfs) {
    // SAFETY: The caller says so.
    let vfs = unsafe { *inner };
    let layer_at = (vfs.szOsFile.unsigned_abs() as usize).next_multiple_of(align_of::<Layer>());
    let Ok(file_bytes) = c_int::try_from(layer_at + size_of::<Layer>()) else { return };
    let vfs = sqlite3_vfs { zName: name.as_ptr(), szOsFile: file_bytes, xOpen: Some(open), ..vfs };
    // SAFETY: The box is never freed. The methods that we have copied find their own `pAppData` in it.
    unsafe { ffi::sqlite3_vfs_register(Box::into_raw(Box::new(Vfs { vfs, inner, layer_at, seals })).cast(), 0) };
}

/// The layer of `file`, and that of its database.
///
/// # Safety
/// [`open`] has given `file` a layer, and the file stays open while the result is used.
unsafe fn layers<'a>(file: *mut sqlite3_file) -> (&'a Layer, &'a Layer) {
    // SAFETY: `methods` is the first field of the layer. SQLite closes a journal before its database, and only one thread at a
    // time uses the files of a connection.
    unsafe {
        let layer = &*(*file).pMethods.cast::<Layer>();
        (layer, layer.database.map_or(layer, |database| &*database))
    }
}

/// Writes data at an offset with the inner layer.
///
/// # Safety
/// As for [`layers`].
unsafe fn inner_write(file: *mut sqlite3_file) -> impl Fn(&[u8], i64) -> c_int + Copy {
    // SAFETY: The file is open, and the length is that of `data`.
    move |data, offset| unsafe {
        let call = layers(file).0.inner.xWrite.zip(c_int::try_from(data.len()).ok());
        call.map_or(ffi::SQLITE_MISUSE, |(write, bytes)| write(file, data.as_ptr().cast(), bytes, offset))
    }
}

unsafe extern "C" fn open(
    vfs: *mut sqlite3_vfs,
    name: ffi::sqlite3_filename,
    file: *mut sqlite3_file,
    flags: c_int,
    granted: *mut c_int,
) -> c_int {
    // SAFETY: SQLite passes the pointer that `register` gave it, and `szOsFile` bytes at `file` that are aligned to 8 and do
    // not move. The inner layer uses only those before `layer_at`, and sets `pMethods` if it succeeds. A journal's name leads
    // to its database, which was opened here.
    unsafe {
        let Vfs { inner, layer_at, seals, .. } = *vfs.cast::<Vfs>();
        let code = (*inner).xOpen.map_or(ffi::SQLITE_MISUSE, |open| open(inner, name, file, flags, granted));
        if code != ffi::SQLITE_OK || flags & (ffi::SQLITE_OPEN_MAIN_DB | ffi::SQLITE_OPEN_WAL) == 0 {
            return code;
        }
        let is_journal = flags & ffi::SQLITE_OPEN_WAL != 0;
        let database = is_journal.then(|| (*ffi::sqlite3_database_file_object(name)).pMethods.cast());
        let inner = *(*file).pMethods;
        let methods = sqlite3_io_methods {
            // Version 3 can map pages into memory, where we would not see them.
            iVersion: inner.iVersion.min(2),
            xRead: Some(read),
            xWrite: Some(write),
            xSync: Some(sync),
            xFileControl: Some(file_control),
            xShmLock: inner.xShmLock.and(Some(lock_shared_memory)),
            xDeviceCharacteristics: Some(characteristics),
            ..inner
        };
        let (is_sealed, is_in_checkpoint, half_frame) = Default::default();
        let layer = file.byte_add(layer_at).cast::<Layer>();
        layer.write(Layer { methods, inner, database, seals, is_sealed, is_in_checkpoint, half_frame });
        (*file).pMethods = layer.cast();
        code
    }
}

unsafe extern "C" fn read(file: *mut sqlite3_file, buffer: *mut c_void, bytes: c_int, offset: i64) -> c_int {
    // SAFETY: Only files with a layer have this method.
    let ((layer, database), write) = unsafe { (layers(file), inner_write(file)) };
    // SAFETY: As above.
    match unsafe { finish_overwrite(file) } {
        ffi::SQLITE_OK => {}
        code => return code,
    }
    if let Some(failed) = layer.with_tail(|tail| tail.flush(write)).filter(|code| *code != ffi::SQLITE_OK) {
        return failed;
    }
    // SAFETY: These are SQLite's own arguments.
    let code = layer.inner.xRead.map_or(ffi::SQLITE_MISUSE, |read| unsafe { read(file, buffer, bytes, offset) });
    if ![ffi::SQLITE_OK, ffi::SQLITE_IOERR_SHORT_READ].contains(&code) || database.is_in_checkpoint.get() {
        return code;
    }
    // SAFETY: The read has filled the buffer, with zeros beyond the end of the file.
    let found = unsafe { std::slice::from_raw_parts(buffer.cast::<u8>(), bytes.unsigned_abs() as usize) };
    let Ok(page) = <&Page>::try_from(found) else { return code };
    let number = match layer.database {
        None => Some(seal::number_at(offset.unsigned_abs())),
        Some(_) => seal::is_first(page).then_some(1),
    };
    if number == Some(1) {
        database.is_sealed.set(seal::is_sealed(page));
    }
    if database.is_sealed.get() && !seal::is_whole(page, number) { ffi::SQLITE_IOERR_DATA } else { code }
}

unsafe extern "C" fn write(file: *mut sqlite3_file, buffer: *const c_void, bytes: c_int, offset: i64) -> c_int {
    // SAFETY: Only files with a layer have this method, and SQLite passes a buffer of that length.
    unsafe {
        let given = std::slice::from_raw_parts(buffer.cast::<u8>(), bytes.unsigned_abs() as usize);
        if layers(file).0.database.is_some() {
            return write_to_journal(file, given, offset);
        }
        match <&Page>::try_from(given) {
            Ok(page) => write_page(file, page, seal::number_at(offset.unsigned_abs()), offset),
            Err(_) => write_unchanged(file, given, offset),
        }
    }
}

/// [`frames`](super::frames) explains why pages wait.
///
/// # Safety
/// As for [`layers`].
unsafe fn write_to_journal(file: *mut sqlite3_file, data: &[u8], offset: i64) -> c_int {
    // SAFETY: The caller says so, and the functions that we call ask for no more.
    unsafe {
        let half_frame = &layers(file).1.half_frame;
        let head = Head::from_write(data, offset);
        if let Some(Head { number, page_offset }) = head {
            let waiting = half_frame.borrow_mut().page.take_if(|waiting| waiting.offset == page_offset);
            if let Some(waiting) = waiting {
                // The head goes first, so that the writes of a commit follow each other and can be joined.
                return match write_unchanged(file, data, offset) {
                    ffi::SQLITE_OK => write_page(file, &waiting.page, number, page_offset),
                    code => code,
                };
            }
        }
        match finish_overwrite(file) {
            ffi::SQLITE_OK => {}
            code => return code,
        }
        let earlier_head = std::mem::replace(&mut half_frame.borrow_mut().head, head);
        let Ok(page) = <&Page>::try_from(data) else { return write_unchanged(file, data, offset) };
        if let Some(head) = earlier_head.filter(|head| head.page_offset == offset) {
            return write_page(file, page, head.number, offset);
        }
        half_frame.borrow_mut().page = Some(FramePage { page: *page, offset });
        ffi::SQLITE_OK
    }
}

/// If `file` is a journal with a waiting page, writes that into its frame, whose head is already there. After a failure, the page
/// goes on waiting, so the transaction cannot commit without it.
///
/// # Safety
/// As for [`layers`].
unsafe fn finish_overwrite(file: *mut sqlite3_file) -> c_int {
    // SAFETY: The caller says so.
    let (layer, database) = unsafe { layers(file) };
    let waiting = database.half_frame.borrow_mut().page.take_if(|_| layer.database.is_some());
    let Some(waiting) = waiting else { return ffi::SQLITE_OK };
    let mut number = [0; 4];
    // SAFETY: The file is open, and the buffer has four bytes.
    let code = unsafe {
        match read(file, number.as_mut_ptr().cast(), 4, waiting.head_offset()) {
            ffi::SQLITE_OK => write_page(file, &waiting.page, u32::from_be_bytes(number), waiting.offset),
            // SQLite would take a short read for that of its own buffer.
            ffi::SQLITE_IOERR_SHORT_READ => ffi::SQLITE_IOERR_READ,
            code => code,
        }
    };
    if code != ffi::SQLITE_OK {
        database.half_frame.borrow_mut().page = Some(waiting);
    }
    code
}

/// Writes the page with this number, and seals it if the table at the top of this file says so.
///
/// # Safety
/// As for [`layers`].
unsafe fn write_page(file: *mut sqlite3_file, page: &Page, number: u32, offset: i64) -> c_int {
    // SAFETY: The caller says so.
    unsafe {
        let (_, database) = layers(file);
        let seals = !database.is_in_checkpoint.get() && (database.is_sealed.get() || database.seals == Seals::All);
        if !seals {
            return write_unchanged(file, page, offset);
        }
        seal::sealed(page, number).map_or(ffi::SQLITE_IOERR_DATA, |sealed| write_unchanged(file, &sealed, offset))
    }
}

/// # Safety
/// As for [`layers`].
unsafe fn write_unchanged(file: *mut sqlite3_file, data: &[u8], offset: i64) -> c_int {
    // SAFETY: The caller says so.
    let ((layer, _), write) = unsafe { (layers(file), inner_write(file)) };
    layer.with_tail(|tail| tail.add(data, offset, write)).unwrap_or_else(|| write(data, offset))
}

unsafe extern "C" fn lock_shared_memory(file: *mut sqlite3_file, first: c_int, count: c_int, flags: c_int) -> c_int {
    // SAFETY: Only files with a layer have this method.
    let (layer, database) = unsafe { layers(file) };
    if first == WRITE_LOCK && flags & ffi::SQLITE_SHM_UNLOCK != 0 {
        // A page that still waits belongs to a transaction that was rolled back. Another connection may now use its place.
        database.half_frame.take();
    }
    // SAFETY: These are SQLite's own arguments.
    layer.inner.xShmLock.map_or(ffi::SQLITE_MISUSE, |lock| unsafe { lock(file, first, count, flags) })
}

unsafe extern "C" fn sync(file: *mut sqlite3_file, flags: c_int) -> c_int {
    // SAFETY: Only files with a layer have this method.
    match unsafe { finish_overwrite(file) } {
        ffi::SQLITE_OK => {}
        code => return code,
    }
    // SAFETY: As above.
    let ((layer, _), write) = unsafe { (layers(file), inner_write(file)) };
    // SAFETY: These are SQLite's own arguments.
    let pass_on = || layer.inner.xSync.map_or(ffi::SQLITE_MISUSE, |sync| unsafe { sync(file, flags) });
    let synced = layer.with_tail(|tail| match tail.flush(write) {
        ffi::SQLITE_OK => tail.sync(pass_on),
        code => code,
    });
    synced.unwrap_or_else(pass_on)
}

unsafe extern "C" fn file_control(file: *mut sqlite3_file, operation: c_int, argument: *mut c_void) -> c_int {
    // SAFETY: Only files with a layer have this method.
    let (layer, database) = unsafe { layers(file) };
    match operation {
        ffi::SQLITE_FCNTL_CKPT_START => database.is_in_checkpoint.set(true),
        ffi::SQLITE_FCNTL_CKPT_DONE => database.is_in_checkpoint.set(false),
        // SAFETY: Only `control` asks this, with a pointer to an `int`.
        ASK_IF_SEALED => unsafe { argument.cast::<c_int>().write(database.is_sealed.get().into()) },
        // SAFETY: As above, and the file is open.
        SYNC => unsafe { argument.cast::<c_int>().write(sync(file, ffi::SQLITE_SYNC_NORMAL)) },
        _ => {}
    }
    // SAFETY: These are SQLite's own arguments. The inner layer ignores operations that it does not know.
    layer.inner.xFileControl.map_or(ffi::SQLITE_NOTFOUND, |control| unsafe { control(file, operation, argument) })
}

/// Keeps SQLite to whole pages. With `SUBPAGE_READ` it would read parts of long values directly. Without
/// `POWERSAFE_OVERWRITE`, which is its default anyway, it would write a frame in two halves around a sync.
unsafe extern "C" fn characteristics(file: *mut sqlite3_file) -> c_int {
    // SAFETY: Only files with a layer have this method.
    let inner = unsafe { layers(file).0.inner.xDeviceCharacteristics.map_or(0, |ask| ask(file)) };
    (inner & !ffi::SQLITE_IOCAP_SUBPAGE_READ) | ffi::SQLITE_IOCAP_POWERSAFE_OVERWRITE
}
