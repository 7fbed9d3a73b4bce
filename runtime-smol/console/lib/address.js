// The addresses of the pages. They are behind the `#`, so the server and proxies need not know them.

import { query } from "./http.js";

/** @param {string} bucket @param {string} [tab] @param {Record<string, string | number | undefined>} [parameters] */
export function bucketPage(bucket, tab = "", parameters = {}) {
  const given = query(Object.entries(parameters).filter(([, value]) => value !== ""));
  return `#/buckets/${encodeURIComponent(bucket)}${tab && `/${tab}`}${given && `?${given}`}`;
}

/** The prefix of a folder's objects. Its final slash keeps `raw-final/` out of the folder `raw`. @param {string} folder */
export function folderPrefix(folder) {
  return folder && folder.replace(/\/?$/, "/");
}

/** @param {string} bucket @param {string} prefix */
export function folderPage(bucket, prefix) {
  return bucketPage(bucket, "", { prefix });
}

/** @param {import("./s3.js").Place} place */
export function objectPage({ bucket, key, version }) {
  return bucketPage(bucket, "object", { key, version });
}
