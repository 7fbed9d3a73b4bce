// What an upload tells about the bytes of its file: their checksum, and their type.

import { decode, kindOf } from "./preview.js";

/** How much of a text is read to learn its charset. */
const SAMPLE_BYTES = 4 * 1024 * 1024;

const TEXT_TYPES = /^text\/|^application\/(x-)?(javascript|json|sh|shellscript|sql|toml|xml|yaml)$/;

/** At `256 * n + byte`: what that byte adds to a CRC-32 if `n` more follow it. So one round takes four bytes. */
const TABLE = Int32Array.from({ length: 4 * 256 }, (_, at) => {
  let sum = at & 255;
  for (let bits = 8 + 8 * (at >> 8); bits > 0; bits--) sum = (sum >>> 1) ^ (sum & 1 ? 0xedb88320 : 0);
  return sum;
});

/** @param {number} sum @param {DataView} bytes */
function extend(sum, bytes) {
  const length = bytes.byteLength;
  let at = 0;
  for (; at + 4 <= length; at += 4) {
    sum ^= bytes.getInt32(at, true);
    sum =
      (TABLE[768 + (sum & 255)] ?? 0) ^
      (TABLE[512 + ((sum >>> 8) & 255)] ?? 0) ^
      (TABLE[256 + ((sum >>> 16) & 255)] ?? 0) ^
      (TABLE[sum >>> 24] ?? 0);
  }
  for (; at < length; at++) sum = (TABLE[(sum ^ bytes.getUint8(at)) & 255] ?? 0) ^ (sum >>> 8);
  return sum;
}

/** The CRC-32 in Base64. The browser's own digests need HTTPS, and all bytes in memory at once. @param {Blob} blob */
export async function checksumOf(blob) {
  const reader = blob.stream().getReader();
  let sum = -1;
  for (let read = await reader.read(); !read.done; read = await reader.read()) {
    sum = extend(sum, new DataView(read.value.buffer, read.value.byteOffset, read.value.length));
  }
  return btoa(String.fromCharCode(...[24, 16, 8, 0].map((shift) => (~sum >>> shift) & 255)));
}

/** The Content-Type. A text gets its charset if the bytes tell it: those of older charsets do not. @param {string} key @param {Blob} file */
export async function typeOf(key, file) {
  const type = file.type || (kindOf(key).kind === "text" ? "text/plain" : "application/octet-stream");
  if (!TEXT_TYPES.test(type)) return type;
  const bytes = new Uint8Array(await file.slice(0, SAMPLE_BYTES).arrayBuffer());
  if (["255,254", "254,255"].includes(bytes.subarray(0, 2).join())) return `${type}; charset=utf-16`;
  return bytes.includes(0) || decode(bytes, "utf-8", file.size > SAMPLE_BYTES) === null ? type : `${type}; charset=utf-8`;
}
