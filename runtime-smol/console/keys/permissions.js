// The kinds of permissions that an access key can have.

/** @typedef {keyof typeof PERMISSIONS} Permissions */

export const PERMISSIONS = {
  "read-write": "Read and write",
  "read-only": "Read only",
  "write-only": "Write only",
  backup: "For backups: cannot destroy data",
  metrics: "Metrics only",
  settings: "Read, write and change bucket settings",
  owner: "Same as its owner, including administration",
  policy: "Limited by a policy",
};
