// @ts-nocheck
// The frame around the pages: the session, navigation and the pool's overall health.

import * as access from "./access.js";
import * as alerts from "./alerts.js";
import { ask, get } from "./api.js";
import * as audit from "./audit.js";
import * as clients from "./clients.js";
import { h, morph } from "./dom.js";
import * as events from "./events.js";
import { clock, sentence } from "./format.js";
import * as health from "./health.js";
import * as jobs from "./jobs.js";
import { begin, follow, live } from "./live.js";
import { login } from "./login.js";
import * as manual from "./manual.js";
import { here, log_in_as, may } from "./me.js";
import * as overview from "./overview.js";
import { close_dialogs, loading, notice, prose } from "./parts.js";
import * as peer from "./peer.js";
import * as peers from "./peers.js";
import * as shares from "./shares.js";
import * as usage from "./usage.js";
import * as volume from "./volume.js";
import * as volumes from "./volumes.js";

// Each page has its label, its module, and the role for the whole pool that it needs, if any.
const PAGES = {
  "": ["Overview", overview],
  volumes: ["Volumes", volumes],
  peers: ["Peers", peers, "viewer"],
  clients: ["Clients", clients, "viewer"],
  shares: ["Shares", shares, "viewer"],
  jobs: ["Jobs", jobs],
  events: ["Events", events],
  health: ["Health", health],
  alerts: ["Alerts", alerts, "admin"],
  access: ["Access", access, "admin"],
  manual: ["Manual", manual],
  usage: ["Usage", usage],
  audit: ["Audit trail", audit, "admin"],
};
// These pages have their link on another page, and not in the navigation.
const PARENTS = { usage: "volumes", audit: "events" };
// The page of the manual that explains each page.
const HELP = {
  "": "docs/operate/dashboard.md",
  volumes: "docs/operate/volumes.md",
  peers: "docs/operate/pool.md",
  clients: "docs/operate/clients.md",
  shares: "docs/operate/shares.md",
  jobs: "docs/operate/grow-and-shrink.md",
  events: "docs/operate/events.md",
  health: "docs/operate/monitoring.md",
  alerts: "docs/operate/alerts.md",
  access: "docs/security.md#users-and-roles",
  usage: "docs/operate/teams.md#see-who-uses-the-space",
  audit: "docs/operate/teams.md#see-who-changed-what",
};

const app = document.getElementById("app");
let shown = null;

const may_open = (name) => !PAGES[name][2] || may(PAGES[name][2], true);

function route() {
  const [, first = "", ...rest] = location.hash.split("/"); // Volume names and codes need no unescaping.
  const second = first === "manual" ? rest.join("/") : rest[0] ?? "";
  const at = Object.hasOwn(PAGES, first) && may_open(first) ? first : "";
  const page = (second && { volumes: volume, peers: peer }[at]) || PAGES[at][1];
  page.open?.(second);
  return { at, page, title: second || PAGES[at][0] };
}

const alarm = (error, ...more) =>
  h("div", { class: "note bad", role: "alert", "data-key": "alarm" }, h("strong", {}, sentence(error.message)), error.hint && h("div", {}, prose(error.hint)), more);

function content({ at, page }) {
  const problem = live.problem ?? live.page_problem;
  return [
    problem && alarm(problem, live.problem && live.health && `The data below was last updated on ${clock(live.heard)}.`),
    !problem && live.stale && at !== "" && h("p", { class: "note", "data-key": "stale" },
      "This peer sees no quorum. Configuration changes are refused, and this page may be out of date. ", h("a", { href: "#/" }, "What to do")),
    live.health && (live.problem || !problem) ? page.show(draw) : !problem && loading(),
  ];
}

function draw() {
  const { at, title } = shown;
  const worst = live.problem ? "bad" : health.overall();
  document.title = `${worst === "bad" ? "● " : ""}${shown.page.title?.() ?? title} · gd2raft`;
  const me = here();
  const fresh = h("div", {},
    h("a", { class: "skip", href: "#main" , onclick: (e) => { e.preventDefault(); document.querySelector("main").focus(); } }, "Skip to content"),
    h("header", {},
      h("a", { class: "brand", href: "#/" }, h("img", { src: "/ui/icon.svg", alt: "" }), "gd2raft"),
      h("nav", { "aria-label": "Pages" }, Object.entries(PAGES).filter(([name]) => may_open(name) && !PARENTS[name]).map(([name, [label]]) =>
        h("a", { href: `#/${name}`, "aria-current": name === (PARENTS[at] ?? at) && "page" }, label, name === "" && worst && h("i", { class: `dot ${worst}`, "aria-hidden": true })))),
      me.needed && h("button", { type: "button", class: "plain", onclick: log_out }, `Log out ${me.user}`)),
    h("main", { id: "main", tabindex: "-1", class: live.problem && "old", "data-key": title }, content(shown)),
    h("footer", { class: "quiet" }, HELP[at] && [manual.manual_link(HELP[at], "Help for this page"), " · "], `gd2raft ${me.version}, answered by peer ${me.peer.slice(0, 8)}`));
  morph(app, fresh);
}

// Only a daemon can remove the cookie, so a failure leaves the user logged in.
async function log_out({ currentTarget: button }) {
  const report = (title, kind, texts, closed) =>
    notice({ title, verb: "Close", fields: h("div", { class: `outcome ${kind}` }, texts.map((text) => h("p", {}, prose(text)))), closed });
  button.disabled = true;
  try {
    const { warnings } = await ask("DELETE", "/ui/session");
    if (warnings) report("The session has not ended everywhere", "warned", [warnings], () => location.reload());
    else location.reload();
  } catch (error) {
    if (error.status === 401) location.reload();
    else report("You are still logged in", "wrong", [error.message, "Log out again when this peer answers, or delete this site's cookies in the browser"]);
  }
  button.disabled = false;
}

function start(session) {
  log_in_as(session);
  begin(draw);
  navigate();
}

function navigate() {
  close_dialogs();
  shown = route();
  follow(shown.page);
  draw();
  scrollTo(0, 0);
  document.querySelector("main").focus({ preventScroll: true }); // Make screen readers start at the new page.
}

addEventListener("hashchange", () => here() && navigate());

const wrong = (error) => app.replaceChildren(h("main", { class: "center" }, alarm(error)));

get("/ui/session").then(({ data }) => {
  if (data.user) start(data);
  else app.replaceChildren(login((session) => { app.replaceChildren(); start(session); }));
}, wrong);
