// The upload of one file. The browser reads each part from the disk while it sends it, so no file is held in memory.

import { Failure } from "../lib/http.js";
import { etagOf, group, leaf, persist, s3, target, text, xml } from "../lib/s3.js";
import { checksumOf, typeOf } from "./content.js";

const PART_BYTES = 16 * 1024 * 1024;
const MOST_PARTS = 10_000;

/** How many parts of a file travel at once. */
const PARTS_AT_A_TIME = 3;

/** Lets only so many requests run at once. A browser has six connections to a server, and the pages need some. */
class Lanes {
  #free = 4;
  /** @type {((value?: unknown) => void)[]} */
  #waiting = [];

  /** @template Result @param {() => Promise<Result>} work */
  async use(work) {
    if (this.#free) this.#free--;
    else await new Promise((resolve) => this.#waiting.push(resolve));
    try {
      return await work();
    } finally {
      const next = this.#waiting.shift();
      if (next) next();
      else this.#free++;
    }
  }
}

const lanes = new Lanes();

/** The server joins the checksums of the parts to that of the file, which people can compare with their own. */
const WHOLE_CHECKSUM = { "x-amz-checksum-algorithm": "CRC32", "x-amz-checksum-type": "FULL_OBJECT" };

/** @returns {never} */
function unreadable() {
  throw new Error("The file was changed or removed after you chose it.");
}

/** After a failure, `run` continues with the parts that are missing. */
export class Transfer {
  /** Whether it may overwrite an object. */
  replaces = false;
  /** Why it waits to try again; empty while it moves. */
  delay = "";
  #uploadId = "";
  /** The ETags of the parts that are stored. @type {string[]} */
  #etags = [];
  /** @type {string[]} */
  #checksums = [];
  /** The bytes of each part that are sent. @type {number[]} */
  #sent = [];

  /** @param {string} bucket @param {string} key @param {Blob} file */
  constructor(bucket, key, file) {
    this.bucket = bucket;
    this.key = key;
    this.file = file;
  }

  get sentBytes() {
    return this.#sent.reduce((sum, bytes) => sum + bytes, 0);
  }

  /** Fails with the status 412 if the object exists and must not be replaced. @param {AbortSignal} signal */
  async run(signal) {
    const { bucket, key, file } = this;
    /** @type {Record<string, string>} */
    const condition = this.replaces ? {} : { "if-none-match": "*" };
    const type = { "content-type": await typeOf(key, file).catch(unreadable) };
    if (file.size < PART_BYTES) return void (await this.#put(0, file, {}, { ...type, ...condition }, signal));
    if (!this.#uploadId) {
      // The server checks the condition only at the end. Nobody should wait for gigabytes to learn that.
      const exists = !this.replaces && (await s3("HEAD", target(bucket, key), { signal }).catch(() => null));
      if (exists) throw new Failure(412, "PreconditionFailed", "It already exists.");
      const headers = { ...type, ...WHOLE_CHECKSUM };
      this.#uploadId = text(
        await this.#persist(() => xml("POST", target(bucket, key, { uploads: "" }), { headers, signal }), signal),
        "UploadId",
      );
    }
    try {
      await this.#putParts(signal);
      const parts = this.#etags.map((etag, at) =>
        group("Part", leaf("PartNumber", at + 1), leaf("ETag", etag), leaf("ChecksumCRC32", this.#checksums[at])),
      );
      const options = { headers: condition, body: group("CompleteMultipartUpload", ...parts), signal };
      await this.#persist(() => xml("POST", target(bucket, key, { uploadId: this.#uploadId }), options), signal);
    } catch (error) {
      if (error instanceof Failure && error.code === "NoSuchUpload") [this.#uploadId, this.#etags, this.#sent] = ["", [], []];
      throw error;
    }
  }

  /** Removes the parts that are stored. What is left is listed under "Unfinished uploads". */
  async abandon() {
    if (this.#uploadId) await s3("DELETE", target(this.bucket, this.key, { uploadId: this.#uploadId })).catch(() => {});
  }

  /** @param {AbortSignal} cancelled */
  async #putParts(cancelled) {
    const partBytes = Math.max(PART_BYTES, Math.ceil(this.file.size / MOST_PARTS));
    const missing = Array.from({ length: Math.ceil(this.file.size / partBytes) }, (_, at) => at)
      .filter((at) => !this.#etags[at])
      .values();
    const failed = new AbortController();
    const signal = AbortSignal.any([cancelled, failed.signal]);
    const work = async () => {
      for (const at of missing) {
        const part = this.file.slice(at * partBytes, (at + 1) * partBytes);
        const stored = await this.#put(at, part, { uploadId: this.#uploadId, partNumber: at + 1 }, {}, signal);
        this.#etags[at] = etagOf(stored);
      }
    };
    await Promise.all(Array.from({ length: PARTS_AT_A_TIME }, () => work().catch((error) => failed.abort(error))));
    signal.throwIfAborted();
  }

  /**
   * @param {number} at
   * @param {Blob} body
   * @param {import("../lib/s3.js").Parameters} parameters
   * @param {Record<string, string>} headers
   * @param {AbortSignal} signal
   */
  #put(at, body, parameters, headers, signal) {
    const onProgress = (/** @type {number} */ bytes) => void ([this.#sent[at], this.delay] = [bytes, ""]);
    const attempt = async () => {
      signal.throwIfAborted();
      const checksum = (this.#checksums[at] = await checksumOf(body).catch(unreadable));
      const options = { body, headers: { ...headers, "x-amz-checksum-crc32": checksum }, signal, onProgress };
      try {
        return await s3("PUT", target(this.bucket, this.key, parameters), options);
      } catch (error) {
        this.#sent[at] = 0;
        // A browser reports a file that has changed like a broken connection.
        await body.slice(0, 1).arrayBuffer().catch(unreadable);
        throw error;
      }
    };
    return this.#persist(() => lanes.use(attempt), signal);
  }

  /** @template Answer @param {() => Promise<Answer>} attempt @param {AbortSignal} signal */
  #persist(attempt, signal) {
    return persist(attempt, signal, (failure) => (this.delay = failure.message));
  }
}
