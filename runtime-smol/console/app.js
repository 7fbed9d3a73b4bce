// The frame of the console: the login, the sidebar, and the page that the address names.

import { admin, may } from "./lib/admin.js";
import { fill, h, name } from "./lib/dom.js";
import { Failure, call, logOut, sessionEvents, storedSession, watchOtherTabs } from "./lib/http.js";
import { button, empty, heading, messageOf, toasts, withCode } from "./lib/widgets.js";
import { drawMenu, mayOpen, menu } from "./menu.js";

/** @typedef {import("./lib/http.js").Session} Session */

/**
 * What a page gets.
 * @typedef {object} Page
 * @property {Session} session
 * @property {string} bucket Empty if the address names none.
 * @property {URLSearchParams} parameters
 * @property {AbortSignal} signal It comes when the user leaves the page.
 * @property {(title: string, ...content: import("./lib/dom.js").Content[]) => void} show
 * @property {() => void} refresh Loads the page again.
 */

/** Each page is loaded when it is first needed. @type {Map<string, () => Promise<{ open: (page: Page) => Promise<void> }>>} */
const PAGES = new Map(
  Object.entries({
    "/": () => import("./pages/overview.js"),
    "/activity": () => import("./pages/activity.js"),
    "/buckets": () => import("./pages/buckets.js"),
    "/buckets/*": () => import("./pages/folder.js"),
    "/buckets/*/object": () => import("./pages/object.js"),
    "/buckets/*/history": () => import("./pages/history.js"),
    "/buckets/*/space": () => import("./pages/space.js"),
    "/buckets/*/settings": () => import("./pages/settings.js"),
    "/buckets/*/access": () => import("./pages/access.js"),
    "/buckets/*/events": () => import("./pages/notifications.js"),
    "/buckets/*/lifecycle": () => import("./pages/lifecycle.js"),
    "/buckets/*/cors": () => import("./pages/cors.js"),
    "/buckets/*/uploads": () => import("./pages/unfinished.js"),
    "/keys": () => import("./pages/keys.js"),
    "/users": () => import("./pages/users.js"),
    "/groups": () => import("./pages/groups.js"),
    "/policies": () => import("./pages/policies.js"),
    "/check": () => import("./pages/check.js"),
    "/events": () => import("./pages/events.js"),
    "/replication": () => import("./pages/replication.js"),
    "/servers": () => import("./pages/servers.js"),
  }),
);

const NOT_REVOKED =
  "You are logged out in this browser, but the server could not revoke the session. " +
  "If somebody may have copied it, change your secret key.";

const frame = h("div", { class: "frame" });
const main = h("main");

/** @type {Session | null} */
let session = null;
let leaving = new AbortController();

/** @returns {Promise<Session>} */
async function readSession() {
  /** @type {Session} */
  const told = await call("GET", "session");
  return { ...told, member: told.user ? await admin("GET", "whoami") : undefined };
}

/** Asks for the rights again, and returns whether they have changed. If that fails, the page's own requests say why. */
async function followRights() {
  const before = session;
  const now = before && !before.is_root && (await readSession().catch(() => null));
  if (!now || session !== before || JSON.stringify(now) === JSON.stringify(before)) return false;
  session = now;
  drawMenu(session);
  return true;
}

/** @param {boolean} hasMoved False if the same page is loaded again, which keeps the scroll position. */
async function route(hasMoved) {
  if (!session) return;
  const [, path = "", search = ""] = /^#?([^?]*)\??(.*)$/.exec(location.hash) ?? [];
  const [section = "", bucket = "", ...rest] = path.split("/").filter(Boolean);
  if (!section && !may(session, "ServerInfo")) return location.replace("#/buckets");
  leaving.abort();
  const { signal } = (leaving = new AbortController());
  drawMenu(session);
  /** @type {Page["show"]} */
  const show = (title, ...content) => {
    if (signal.aborted) return;
    document.title = `${title} · Lode`;
    main.ariaBusy = null;
    fill(main, ...content);
    if (hasMoved) scrollTo(0, Number(history.state));
    if (hasMoved || document.activeElement === document.body) main.querySelector("h1")?.focus({ preventScroll: true });
  };
  const load = PAGES.get(`/${[section, bucket && "*", ...rest].filter(Boolean).join("/")}`);
  if (!load || !mayOpen(session, `/${section}`)) {
    const advice = load
      ? "You do not have permission to use this part of the console."
      : "The console has no page with this address.";
    const title = load ? "Access denied" : "No such page";
    return show(title, heading(title), empty(load ? "lock" : "search", "There is nothing to show", advice));
  }
  main.ariaBusy = "true";
  try {
    // The buttons of a page stay until its successor is shown, and may ask for another one meanwhile.
    const { hash } = location;
    const refresh = () => void ((location.hash === hash || !signal.aborted) && route(false));
    await (await load()).open({ session, bucket, parameters: new URLSearchParams(search), signal, show, refresh });
  } catch (error) {
    show(
      "Problem",
      heading(bucket ? name(bucket) : "Problem"),
      problem(error, () => route(false)),
    );
  }
}

/** @param {unknown} error @param {() => unknown} again */
function problem(error, again) {
  const status = error instanceof Failure ? error.status : 0;
  const title =
    status === 403
      ? "You do not have permission to see this"
      : status === 404
        ? "This does not exist"
        : "This page cannot be shown";
  // A browser does not load a script again that has once failed.
  const retry = button("Try again", error instanceof Failure ? again : () => location.reload());
  return empty(status === 403 ? "lock" : "warning", title, withCode(messageOf(error) ?? ""), retry);
}

/**
 * Asks who is logged in, and shows the console or the login.
 * @param {string} [reason] Why the last session has ended.
 * @returns {Promise<void>}
 */
async function start(reason) {
  leaving.abort();
  closeDialogs();
  session = null;
  if (!storedSession()) {
    document.title = "Log in · Lode";
    return (await import("./pages/login.js")).showLogin(frame, reason, () => start());
  }
  try {
    session = await readSession();
  } catch (error) {
    if (storedSession())
      fill(
        frame,
        h(
          "main",
          {},
          heading("Lode"),
          problem(error, () => start()),
        ),
      );
    return;
  }
  sessionEvents.dispatchEvent(new CustomEvent("user", { detail: session.key.id }));
  fill(main);
  fill(frame, sidebar(session), main);
  await route(true);
}

/** @param {Session} session */
function sidebar({ key, member, is_root, software }) {
  const detail = member?.kind === "user" ? "User" : member?.kind === "signed on" ? "Single sign-on" : key.id;
  const leave = async () => {
    if (dispatchEvent(new Event("beforeunload", { cancelable: true })) || confirm("Uploads are still running. Log out?")) {
      sessionEvents.dispatchEvent(new CustomEvent("user", { detail: "" }));
      await logOut().catch(() => alert(NOT_REVOKED));
      // The next user of this tab finds nothing of this one in its memory.
      location.reload();
    }
  };
  return h(
    "header",
    { class: "sidebar" },
    button("Skip to the content", () => main.querySelector("h1")?.focus(), { kind: "skip" }),
    h("a", { class: "brand", href: "#/", title: software }, h("img", { src: "console/files/icon.svg", alt: "" }), "Lode"),
    menu,
    h(
      "div",
      { class: "account" },
      h("div", { class: "who" }, h("strong", {}, is_root ? "Root key" : name(key.name || "Access key")), h("span", {}, detail)),
      button("Switch between light and dark", switchTheme, { icon: "theme", kind: "bare" }),
      button("Log out", leave, { icon: "exit", kind: "bare" }),
    ),
  );
}

/** Choosing the theme of the system follows the system again. */
function switchTheme() {
  const ofSystem = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const chosen = (localStorage.getItem("lode-theme") ?? ofSystem) === "dark" ? "light" : "dark";
  if (chosen === ofSystem) localStorage.removeItem("lode-theme");
  else localStorage.setItem("lode-theme", chosen);
  applyTheme();
}

function applyTheme() {
  document.documentElement.style.colorScheme = localStorage.getItem("lode-theme") ?? "";
}

function closeDialogs() {
  document.querySelectorAll("dialog").forEach((shown) => shown.close());
}

applyTheme();
document.body.append(frame, toasts);
addEventListener("hashchange", () => {
  closeDialogs();
  route(true);
  followRights().then((haveChanged) => void (haveChanged && route(false)));
});
// The page itself stays, because it may have a form that is half filled in.
addEventListener("focus", followRights);
// A page is built after Back has tried to scroll, so the console remembers where the user has left it.
addEventListener("click", () => history.replaceState(scrollY, ""), { capture: true });
// A file that is dropped beside its target would replace the console, and end its uploads.
for (const type of /** @type {const} */ (["dragover", "drop"])) {
  addEventListener(type, (event) => event.dataTransfer?.types.includes("Files") && event.preventDefault());
}
sessionEvents.addEventListener("ended", (event) => start(/** @type {CustomEvent<string>} */ (event).detail));
watchOtherTabs(() => start());
if (location.pathname.endsWith("/oauth_callback")) {
  import("./lib/sign-on.js")
    .then(({ endSignOn }) => endSignOn())
    .then(
      () => start(),
      (error) => start(messageOf(error) ?? undefined),
    );
} else {
  start();
}
