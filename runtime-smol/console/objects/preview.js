// Previews. Pictures, sound, video and PDF are loaded with a type that the console chooses, never with the stored one, and all
// else is shown as text at most. So nothing that is stored can run in the console's origin.

import { fill, h, plainName } from "../lib/dom.js";
import { size } from "../lib/format.js";
import { PDF, contentAddress, s3, targetOf } from "../lib/s3.js";
import { button, empty, messageOf, withCode } from "../lib/widgets.js";

/** The types with the endings of their files. The server has the same list. */
const MEDIA = Object.entries({
  "image/avif": "avif",
  "image/bmp": "bmp",
  "image/gif": "gif",
  "image/jpeg": "jpg jpeg",
  "image/png": "png",
  "image/svg+xml": "svg",
  "image/webp": "webp",
  "image/x-icon": "ico",
  "audio/aac": "aac",
  "audio/flac": "flac",
  "audio/mp4": "m4a",
  "audio/mpeg": "mp3",
  "audio/ogg": "ogg oga opus",
  "audio/wav": "wav",
  "audio/webm": "weba",
  "video/mp4": "mp4 m4v mov",
  "video/ogg": "ogv",
  "video/webm": "webm mkv",
});

const TEXT_ENDINGS = /\.(txt|md|csv|tsv|json|jsonl|xml|html?|ya?ml|toml|log|sql|css|js|py|rs|sh)$/i;

const TEXT_BYTES = 128 * 1024;

/** A larger picture is loaded only if the user asks. */
const PICTURE_BYTES = 32 * 1024 * 1024;

/** @param {string} key @param {string} [storedType] */
export function kindOf(key, storedType = "") {
  const ending = /\.(\w+)$/.exec(key)?.[1]?.toLowerCase() ?? "";
  const [type] =
    MEDIA.find(([known]) => known === storedType.split(";")[0]) ??
    MEDIA.find(([, endings]) => endings.split(" ").includes(ending)) ??
    [];
  const kind = type?.split("/")[0] ?? (TEXT_ENDINGS.test(key) ? "text" : "file");
  return { type, kind: /** @type {"image" | "audio" | "video" | "text" | "file"} */ (kind) };
}

/**
 * @param {import("../lib/s3.js").Place} place
 * @param {{ type: string, bytes: number, isEncoded: boolean }} stored
 * @param {AbortSignal} signal
 */
export function preview(place, stored, signal) {
  const shown = h("div", { class: "preview" });
  const { kind, type } = kindOf(place.key, stored.type);
  const none = (/** @type {import("../lib/dom.js").Content} */ why, /** @type {Node[]} */ ...more) =>
    fill(shown, empty(kind, "No preview", why, ...more));
  const onerror = () => none("This browser cannot show it. Download it instead.");
  const media = { src: contentAddress(place, type), onerror };
  const picture = () => fill(shown, h("img", { ...media, alt: `Preview of ${plainName(place.key)}` }));
  const pdf = () => {
    if (!navigator.pdfViewerEnabled) return none("This browser cannot show a PDF within a page. Download it instead.");
    // The answer has the sandbox as a header. With the attribute, browsers would not start their viewer.
    fill(
      shown,
      h("iframe", { src: `${contentAddress(place, PDF)}#view=FitH&navpanes=0`, title: `Preview of ${plainName(place.key)}` }),
    );
  };
  if (!stored.bytes) none("The object is empty.");
  else if (kind === "image" && stored.bytes > PICTURE_BYTES)
    none(`The image is ${size(stored.bytes)}.`, button("Load it", picture));
  else if (kind === "image") picture();
  else if (kind === "audio" || kind === "video") fill(shown, h(kind, { ...media, controls: true, preload: "metadata" }));
  else if (stored.isEncoded && stored.bytes > TEXT_BYTES) none("It is compressed. Download it instead.");
  else {
    beginning(place, stored.isEncoded, signal).then(
      (bytes) => {
        const start = String.fromCharCode(...bytes.subarray(0, 1024)).indexOf("%PDF-");
        if (start === 0 || (start > 0 && (stored.type === PDF || /\.pdf$/i.test(place.key)))) return pdf();
        const text = textOf(bytes, stored.type);
        if (text === null) return none("Only text, PDF, image, audio and video files have a preview. Download it instead.");
        const cut = stored.bytes > TEXT_BYTES && h("p", { class: "hint" }, `These are the first ${size(TEXT_BYTES)}.`);
        fill(shown, h("pre", { tabindex: 0, role: "group", "aria-label": "Content" }, text), cut);
      },
      (error) => none(withCode(messageOf(error) ?? "")),
    );
  }
  return shown;
}

/**
 * The beginning of an object.
 * @param {import("../lib/s3.js").Place} place
 * @param {boolean} isEncoded A browser cannot decompress a range.
 * @param {AbortSignal} signal
 */
async function beginning(place, isEncoded, signal) {
  /** @type {Record<string, string>} */
  const headers = isEncoded ? {} : { range: `bytes=0-${TEXT_BYTES - 1}` };
  const answer = await s3("GET", targetOf(place, { "response-cache-control": "no-store" }), {
    type: "arraybuffer",
    headers,
    signal,
  });
  return new Uint8Array(/** @type {ArrayBuffer} */ (answer.response)).subarray(0, TEXT_BYTES);
}

/** Null if it is no text. @param {Uint8Array} bytes @param {string} storedType */
function textOf(bytes, storedType) {
  const mark = bytes.subarray(0, 2).join();
  const declared = /;\s*charset="?([\w-]+)/i.exec(storedType)?.[1] ?? "utf-8";
  const charsets = [mark === "255,254" ? "utf-16le" : mark === "254,255" ? "utf-16be" : declared, "utf-8", "windows-1252"];
  const text =
    charsets.map((charset) => decode(bytes, charset, bytes.length === TEXT_BYTES)).find((read) => read !== null) ?? null;
  // Logs have escapes for colours. Other control characters mean that it is no text.
  return text === null || [...text.slice(0, 4096)].some((mark) => mark < " " && !"\t\n\v\f\r\x1b".includes(mark)) ? null : text;
}

/** @param {Uint8Array} bytes @param {string} encoding @param {boolean} isCut Whether they may end within a character. */
export function decode(bytes, encoding, isCut) {
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes, { stream: isCut });
  } catch {
    return null;
  }
}
