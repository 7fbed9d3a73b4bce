// Requests to the server, with the session. All addresses are relative, so that the console works below any path.

/**
 * @typedef {object} Key
 * @property {string} id
 * @property {string} name
 * @property {boolean} enabled
 * @property {"read-write" | "read-only" | "write-only"} rights
 * @property {"objects" | "buckets" | "admin"} level What it may change.
 * @property {string[]} buckets Empty for all.
 * @property {string[]} prefixes Empty for all.
 * @property {"own-buckets" | "only"} [metrics] `only` for an access key that can do nothing else.
 * @property {string} created
 */

/**
 * Somebody whose rights come from policies: the answer to the call `whoami`.
 * @typedef {object} Member
 * @property {"user" | "signed on" | "service account" | "temporary key"} kind
 * @property {string} principal The id of the user.
 * @property {string} name
 * @property {boolean} may_everything
 * @property {string[]} actions Those of administration.
 * @property {string[]} [places] The resources that the access key's own policy names.
 */

/**
 * The answer to `GET /session`.
 * @typedef {object} Session
 * @property {Key} key With a `user`, its rights, buckets and prefixes mean nothing.
 * @property {string | null} user
 * @property {Member} [member] The console adds it if there is a `user`.
 * @property {boolean} is_root
 * @property {string} software
 * @property {boolean} has_catalog
 * @property {boolean} can_encrypt
 * @property {string | null} s3_url
 * @property {boolean} s3_url_is_set
 * @property {string | null} region
 * @property {{ scheme: string, port: number } | null} website Where this server serves websites.
 */

/**
 * @typedef {object} Options
 * @property {Record<string, string>} [headers]
 * @property {string | Blob} [body]
 * @property {AbortSignal} [signal]
 * @property {XMLHttpRequestResponseType} [type] By default the answer is text or XML.
 * @property {(sentBytes: number) => void} [onProgress]
 * @property {number} [patienceMs] How long nothing may move before the request fails.
 */

/** Consoles below different paths of one origin keep different sessions. */
const STORED = `lode-session ${new URL(".", location.href).pathname}`;

/**
 * Has the event `ended` when the server no longer takes the session, with the reason as its `detail`; and `user` at a login or
 * logout, with the id of the key or an empty text.
 */
export const sessionEvents = new EventTarget();

/** Set by a logout. The page is then about to be loaded again. */
let hasLoggedOut = false;

/** Half of the session. The other half is a cookie that no script can read, and neither tells the secret. */
export function storedSession() {
  return localStorage.getItem(STORED);
}

/** Calls `changed` when another tab logs in or out. @param {() => void} changed */
export function watchOtherTabs(changed) {
  addEventListener("storage", (event) => event.key === STORED && changed());
}

/** A request has failed. The status is 0 if there was no answer. */
export class Failure extends Error {
  /** @param {number} status @param {string} code @param {string} message */
  constructor(status, code, message) {
    super(message);
    this.status = status;
    this.code = code;
  }

  /** Whether the same request may succeed in a moment. */
  get isPassing() {
    return [0, 408, 429, 500, 502, 503, 504].includes(this.status) || this.code === "RequestTimeout";
  }
}

/**
 * Sends a request. Unlike `fetch`, an XMLHttpRequest tells the progress of an upload.
 * @param {string} method
 * @param {string} address
 * @param {Options} [options]
 * @returns {Promise<XMLHttpRequest>} Whatever its status is, except 401. If it begins after a logout, it never settles.
 */
export function send(method, address, { headers = {}, body, signal, type = "", onProgress, patienceMs = 70_000 } = {}) {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    // The server would refuse it, and the page would show that failure until it is replaced.
    if (hasLoggedOut) return;
    const request = new XMLHttpRequest();
    const session = storedSession();
    let timer = 0;
    const wait = () => {
      clearTimeout(timer);
      timer = setTimeout(() => request.abort(), patienceMs);
    };
    const abort = () => request.abort();
    request.open(method, address);
    request.responseType = type;
    for (const [header, value] of Object.entries({ ...headers, ...(session && { "x-lode-session": session }) })) {
      request.setRequestHeader(header, value);
    }
    request.onprogress = wait;
    request.upload.onprogress = (event) => {
      wait();
      onProgress?.(event.loaded);
    };
    request.onloadend = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
      if (signal?.aborted) reject(signal.reason);
      else if (request.status === 0) reject(new Failure(0, "no_answer", "The server is not responding."));
      else if (request.status === 401) reject(refuse(request, session));
      else resolve(request);
    };
    signal?.addEventListener("abort", abort);
    wait();
    request.send(body);
  });
}

/** @param {XMLHttpRequest} request @param {string | null} session The one that was sent. */
function refuse(request, session) {
  const failure = failureOf(request);
  if (session && session === storedSession()) {
    localStorage.removeItem(STORED);
    sessionEvents.dispatchEvent(new CustomEvent("ended", { detail: failure.message }));
  }
  return failure;
}

/** For answers without a text of ours: those to HEAD, and those of proxies. @type {Record<number, string>} */
const REASONS = {
  401: "Your session is no longer valid. Log in again.",
  403: "You do not have permission to do this.",
  404: "It does not exist.",
  413: "A proxy in front of Lode refuses a request of this size (nginx: client_max_body_size 0).",
  502: "The proxy in front of Lode cannot reach the server.",
  503: "The server cannot do this now. Try again in a moment.",
  504: "The proxy in front of Lode timed out waiting for the server.",
};

/** The error in an answer. @param {XMLHttpRequest} request @param {number} [status] */
export function failureOf(request, status = request.status) {
  const isJson = !request.responseType && request.getResponseHeader("content-type") === "application/json";
  /** @type {{ error?: { code: string, message: string }, Code?: string, Message?: string }} */
  const { error, Code, Message } = isJson && request.responseText ? JSON.parse(request.responseText) : {};
  return new Failure(
    status,
    error?.code ?? Code ?? "",
    error?.message ?? Message ?? REASONS[status] ?? `The server responded with status ${status}.`,
  );
}

/**
 * Sends a request of the plain interface, and returns the JSON of its answer.
 * @template [Answer=unknown]
 * @param {string} method
 * @param {string} address
 * @param {Options} [options]
 * @returns {Promise<Answer>}
 */
export async function call(method, address, options) {
  const request = await send(method, address, options);
  if (request.status >= 300) throw failureOf(request);
  return JSON.parse(request.responseText || "null");
}

/** Leaves out what is undefined. Lode takes no `+` for a space. @param {[string, string | number | undefined][]} parameters */
export function query(parameters) {
  const given = parameters.flatMap(([key, value]) => (value === undefined ? [] : [[key, encodeURIComponent(value)]]));
  return given.map(([key, value]) => (value ? `${key}=${value}` : key)).join("&");
}

/** @param {{ id: string, secret: string } | { provider: string, verifier: string, code: string, state: string }} proof */
export async function logIn(proof) {
  /** @type {{ session: string }} */
  const { session } = await call("POST", "session", { body: JSON.stringify(proof) });
  localStorage.setItem(STORED, session);
}

/**
 * Ends the session. It fails if the server could not revoke it, but the browser forgets it in any case. The caller must load the
 * page again afterwards, because no further request is sent.
 */
export async function logOut() {
  if (hasLoggedOut) return;
  // The request takes the session from the storage, so it comes first.
  const answer = call("DELETE", "session");
  localStorage.removeItem(STORED);
  hasLoggedOut = true;
  await answer;
}

/** Whether the session may do everything. @param {Session} session */
export function isOperator({ key, member }) {
  return member ? member.may_everything : key.level === "admin";
}

/** Whether it is known that the plain interface requires no key. @param {AbortSignal} signal */
export async function isPlainInterfaceOpen(signal) {
  /** @type {Promise<{ key: string }>} */
  const access = call("GET", "access", { signal, patienceMs: 3000 });
  return access.then(
    ({ key }) => key === "none",
    () => false,
  );
}

/** Ends early, without an error, if the signal comes. @param {number} ms @param {AbortSignal} [signal] */
export function pause(ms, signal) {
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", end);
      resolve(undefined);
    };
    const timer = setTimeout(end, ms);
    signal?.addEventListener("abort", end);
  });
}

/**
 * Calls `step` again and again until the signal comes, but not while the tab is hidden.
 * @param {number} ms The pause before each call.
 * @param {AbortSignal} signal
 * @param {() => Promise<void>} step
 */
export async function repeat(ms, signal, step) {
  while (!signal.aborted) {
    await pause(ms, signal);
    if (document.hidden || signal.aborted) continue;
    await step().catch((error) => {
      if (!signal.aborted && !(error instanceof Failure)) throw error;
    });
  }
}
