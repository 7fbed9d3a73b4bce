/* Gives user 1000 access to data directories that belong to somebody else:    grant-access JOB DIRECTORY…
 *
 *     create   creates a missing directory for the user, and changes nothing that exists
 *     store    also makes it writable if it is empty, or if it holds a store that root has created
 *     read     also makes it writable if it holds MinIO's files, and makes these readable
 *     free     also lets the user delete MinIO's files
 *
 * This is the only set-user-ID program in the image with a shell. The image cannot start as root and then switch users instead:
 * Kubernetes would refuse it under `runAsNonRoot`, and with `cap_drop: [ALL]` root can neither switch users nor read a store of
 * user 1000. Such containers disarm this program, and run as if it were not there.
 *
 * The server cannot use it, because the script `lode` sets no_new_privs. Even so, it does not trust its caller. It works only in
 * mounted volumes, and never follows a symbolic link, enters another mount, or changes a file that has a second name. */

#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <linux/capability.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

enum { USER = 1000, MAX_REPORTED_FAILURES = 10, READ_AND_ENTER = R_OK | X_OK, FULL_ACCESS = R_OK | W_OK | X_OK };
enum { OPEN_FLAGS = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY };

enum job { CREATE, STORE, READ, FREE };
static const char *const JOBS[] = {"create", "store", "read", "free", NULL};

/* Container engines mount their own files and the secrets here. */
static const char *const NOT_VOLUMES[] = {"dev", "proc", "run", "sys", NULL};

/* The directories that mark a disk of Lode and of MinIO. */
static const char *const MARKERS[] = {"lode.sys", ".minio.sys", NULL};

/* What file systems, NAS devices and desktops put into an empty directory. The server tolerates these, and a few more. */
static const char *const SYSTEM_FILES[] = {
    "lost+found", ".snapshot", ".snapshots", ".zfs",      "@eaDir",   "#recycle", "#snapshot",  "aquota.*",
    ".Trash*",    ".DS_Store", "._*",        "Thumbs.db", ".gitkeep", ".keep",    ".gitignore", NULL,
};

/* The access that the user needs in a tree, as flags of access(2). */
struct needs {
    int directories, files;
    /* Whether the user may become the owner of root's files. */
    bool may_replace_root;
};

/* The entry that is being worked on, for messages. Its length also limits the depth of the recursion. */
static char path[PATH_MAX];
static long changes, failures;

static void fail(const char *reason) {
    if (failures++ < MAX_REPORTED_FAILURES) fprintf(stderr, "cannot give user %d access to %s: %s\n", USER, path, reason);
}

/* Returns the index of the first pattern that matches, or -1. */
static int find(const char *const patterns[], const char *name) {
    for (int index = 0; patterns[index]; index++) {
        if (fnmatch(patterns[index], name, 0) == 0) return index;
    }
    return -1;
}

/* Returns the ID of a file's mount, or -1. Device numbers would not do, because a bind mount has that of its source. */
static int mount_of(int file) {
    char name[64], line[256];
    int mount = -1;
    snprintf(name, sizeof name, "/proc/self/fdinfo/%d", file);
    FILE *info = fopen(name, "r");
    if (!info) return -1;
    while (mount == -1 && fgets(line, sizeof line, info)) sscanf(line, "mnt_id: %d", &mount);
    fclose(info);
    return mount;
}

static bool has_directory(int parent, const char *name) {
    struct stat status;
    return fstatat(parent, name, &status, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(status.st_mode);
}

/* Lists a directory from its beginning, and leaves the given descriptor open. */
static DIR *list(int directory) {
    int copy = openat(directory, ".", OPEN_FLAGS | O_DIRECTORY);
    return copy == -1 ? NULL : fdopendir(copy);
}

/* Returns the next name. At the end it returns NULL, and errno is 0 unless the listing has failed. */
static const char *next_name(DIR *entries, bool skips_system_files) {
    for (;;) {
        errno = 0;
        struct dirent *entry = readdir(entries);
        if (!entry) return NULL;
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0) continue;
        if (!skips_system_files || find(SYSTEM_FILES, entry->d_name) == -1) return entry->d_name;
    }
}

/* Whether there is nothing but directories in it. Anything else may be somebody's files, which were mounted by mistake. */
static bool is_empty_tree(int directory, int levels_left) {
    DIR *entries = levels_left > 0 ? list(directory) : NULL;
    if (!entries) return false;
    bool is_empty = true;
    for (const char *name; is_empty && (name = next_name(entries, true));) {
        int child = openat(directory, name, OPEN_FLAGS | O_DIRECTORY);
        is_empty = child != -1 && is_empty_tree(child, levels_left - 1);
        if (child != -1) close(child);
    }
    is_empty = is_empty && errno == 0;
    closedir(entries);
    return is_empty;
}

/* access(2) answers for the real user, and also knows about groups and ACLs. */
static bool has_access(int file, int needed) {
    char name[64];
    snprintf(name, sizeof name, "/proc/self/fd/%d", file);
    return access(name, needed) == 0;
}

/* Whether the container's root is also the host's. In a rootless engine it is an ordinary user, the one who runs the engine. */
static bool has_root_of_host(void) {
    FILE *map = fopen("/proc/self/uid_map", "r");
    /* Only a kernel without user namespaces lacks the file. */
    if (!map) return errno == ENOENT;
    bool is_found = false;
    unsigned long inside, outside;
    while (!is_found && fscanf(map, "%lu %lu %*u", &inside, &outside) == 2) is_found = inside == 0 && outside == 0;
    fclose(map);
    return is_found;
}

/* Gives the user this access to an open file or directory, in a way that lets its owner keep its own. An owner who may not be
 * replaced stays, and the user gets access through the group. */
static void grant(int file, int access, bool may_replace_root) {
    if (has_access(file, access)) return;
    struct stat status;
    if (fstat(file, &status) != 0) return fail(strerror(errno));
    if (!S_ISDIR(status.st_mode) && (!S_ISREG(status.st_mode) || status.st_nlink > 1)) {
        return fail("it has another hard link, which may be outside the data directory");
    }
    mode_t mode = status.st_mode & (S_ISDIR(status.st_mode) ? 07777 : 0777);
    bool is_done;
    if (status.st_uid == USER || (status.st_uid == 0 && may_replace_root)) {
        is_done = fchmod(file, mode | access << 6) == 0 && fchown(file, USER, -1) == 0;
    } else {
        is_done = fchown(file, -1, getgid()) == 0 && fchmod(file, mode | access << 3) == 0;
    }
    if (!is_done) return fail(strerror(errno));
    changes++;
}

static void grant_in_directory(int directory, int mount, struct needs needs, bool is_top);

/* Grants what is missing for an entry and everything below it. A directory comes last, so that an interrupted run is repeated. */
static void grant_in_tree(int parent, const char *name, int mount, struct needs needs) {
    struct stat status;
    size_t length = strlen(path);
    if (length + 1 + strlen(name) >= sizeof path) return fail(strerror(ENAMETOOLONG));
    if (fstatat(parent, name, &status, AT_SYMLINK_NOFOLLOW) != 0) return fail(strerror(errno));
    bool is_directory = S_ISDIR(status.st_mode);
    if (!is_directory && (!S_ISREG(status.st_mode) || faccessat(parent, name, needs.files, 0) == 0)) return;

    sprintf(path + length, "/%s", name);
    int entry = openat(parent, name, OPEN_FLAGS | (is_directory ? O_DIRECTORY : 0));
    if (entry == -1) {
        fail(strerror(errno));
    } else if (mount_of(entry) != mount) {
        /* It is another volume. If it is a data directory, it has its own turn. */
    } else if (is_directory) {
        grant_in_directory(entry, mount, needs, false);
    } else {
        grant(entry, needs.files, needs.may_replace_root);
    }
    if (entry != -1) close(entry);
    path[length] = '\0';
}

static void grant_in_directory(int directory, int mount, struct needs needs, bool is_top) {
    DIR *entries = list(directory);
    if (!entries) return fail(strerror(errno));
    for (const char *name; (name = next_name(entries, is_top));) {
        if (!is_top || strcmp(name, "lode.sys") != 0) grant_in_tree(directory, name, mount, needs);
    }
    if (errno != 0) fail(strerror(errno));
    closedir(entries);
    grant(directory, needs.directories, needs.may_replace_root);
}

static bool is_in_volume(int directory) {
    int root = open("/", OPEN_FLAGS);
    int root_mount = mount_of(root);
    int mount = mount_of(directory);
    close(root);
    return root_mount != -1 && mount != -1 && mount != root_mount;
}

/* Opens a subdirectory, and creates it for the user if it is missing. Returns -1 after a failure. */
static int open_or_create(int parent, const char *name) {
    int directory = openat(parent, name, OPEN_FLAGS | O_DIRECTORY);
    if (directory != -1) return directory;
    const char *reason = NULL;
    if (errno == ENOTDIR || errno == ELOOP) {
        reason = "its path leads through a symbolic link or a file";
    } else if (errno != ENOENT) {
        reason = strerror(errno);
    } else if (!is_in_volume(parent)) {
        reason = "it is not in a mounted volume";
    } else if (find(MARKERS, name) != -1) {
        /* With a marker, the caller could pass off any volume as a data directory. */
        reason = "its name is reserved";
    } else if (mkdirat(parent, name, 0777) != 0 || (directory = openat(parent, name, OPEN_FLAGS | O_DIRECTORY)) == -1 ||
               fchown(directory, USER, getgid()) != 0 || fsync(parent) != 0) {
        reason = strerror(errno);
    }
    if (!reason) return directory;
    fail(reason);
    if (directory != -1) close(directory);
    return -1;
}

/* Opens the directory in `path`, one name at a time. Returns -1 after a failure. */
static int open_path(void) {
    char names[sizeof path];
    int directory = open("/", OPEN_FLAGS);
    bool is_first = true;
    for (char *name = strtok(strcpy(names, path), "/"); name && directory != -1; name = strtok(NULL, "/")) {
        if (strcmp(name, ".") == 0) continue;
        int parent = directory;
        if (strcmp(name, "..") == 0 || (is_first && find(NOT_VOLUMES, name) != -1)) {
            fail("its path has `..`, or begins with a system directory");
            directory = -1;
        } else {
            directory = open_or_create(parent, name);
        }
        close(parent);
        is_first = false;
    }
    return directory;
}

static void prepare(int directory, enum job job) {
    if (!is_in_volume(directory)) return fail("it is not in a mounted volume");
    int mount = mount_of(directory);
    struct stat store;
    bool has_store = fstatat(directory, "lode.sys", &store, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(store.st_mode);
    bool adopts = job >= READ && has_directory(directory, ".minio.sys");
    /* The server refuses all other directories, and says why. A store of another user may be in use. */
    if (has_store ? store.st_uid != 0 && store.st_uid != USER : !adopts && !is_empty_tree(directory, 100)) return;

    /* The host's root needs no ownership, but the user of a rootless engine would be locked out without it. */
    bool may_replace_root = has_root_of_host();
    struct needs in_minio = {.directories = job == FREE ? FULL_ACCESS : READ_AND_ENTER, .files = R_OK, .may_replace_root = may_replace_root};
    /* The server changes the modes of its own files, which only their owner may do. */
    struct needs in_store = {.directories = FULL_ACCESS, .files = R_OK | W_OK, .may_replace_root = true};

    grant(directory, FULL_ACCESS, may_replace_root);
    if (adopts) grant_in_directory(directory, mount, in_minio, true);
    if (has_store && store.st_uid == 0) grant_in_tree(directory, "lode.sys", mount, in_store);
}

int main(int count, char **arguments) {
    int job = count > 2 ? find(JOBS, arguments[1]) : -1;
    if (job == -1 || getuid() != USER) {
        fprintf(stderr, "usage, as user %d: grant-access create|store|read|free DIRECTORY...\n", USER);
        return 2;
    }
    bool is_disarmed = geteuid() != 0 || prctl(PR_CAPBSET_READ, CAP_CHOWN) != 1;
    for (int index = 2; index < count; index++) {
        bool fits = snprintf(path, sizeof path, "%s", arguments[index]) < (int)sizeof path;
        int directory;
        changes = 0;
        if (!fits || path[0] != '/') {
            fail("its path is relative, or too long");
        } else if (is_disarmed) {
            if (access(path, FULL_ACCESS) != 0) fail("this container may not gain privileges, or lacks the capability CHOWN");
        } else if ((directory = open_path()) != -1) {
            if (job != CREATE) prepare(directory, job);
            close(directory);
        }
        if (changes > 0) fprintf(stderr, "gave user %d access to %s; changes of owner or group: %ld\n", USER, path, changes);
    }
    return failures > 0;
}
