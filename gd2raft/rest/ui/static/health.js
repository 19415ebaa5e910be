// Health findings grouped by code, and the page that explains a code, lists its findings and mutes it.

import { ask, get } from "./api.js";
import { h } from "./dom.js";
import { clock, count, duration, sentence } from "./format.js";
import { all_findings, live } from "./live.js";
import { may } from "./me.js";
import { act, command, dialog, linked, loading, pager, prose, status, table } from "./parts.js";

const IN_A_GROUP = 3;
const ON_A_PAGE = 30;
const MUTES = { "2 hours": 7200, "a day": 86_400, "a week": 604_800 };
let codes = null;
let wanted = "";
let page = 1;

const colour = (severity) => ({ error: "bad", warning: "warn" })[severity] ?? "busy";
const word = ({ severity }) => (severity === "info" ? "notice" : severity);
const link = (code, ...text) => h("a", { href: `#/health/${code}` }, text);
const badge = ({ code, severity }) => link(code, status(colour(severity), code));

export function overall() {
  if (live.problem || !live.health) return "";
  if (live.health.healthy) return "ok";
  return all_findings().some((f) => f.severity === "error") ? "bad" : "warn";
}

// Return a finding's text without the peer's id. On a volume's page, also omit the volume's name.
function what_of({ what, about }) {
  const text = what.replace(` (${about["peer-id"]})`, "");
  return location.hash.startsWith("#/volumes/") ? text.replace(`volume ${about.volume}: `, "") : text;
}

// Consecutive findings with the same command show it once, after the last of them.
const instance = (found, at, list) =>
  h("div", { class: "instance" },
    h("p", {}, linked(sentence(what_of(found)), found.about.volume)),
    (found["since-exact"] || found.severity !== "info") && h("time", { class: "quiet", datetime: found.since, title: clock(found.since) },
      `for ${duration((Date.now() - new Date(found.since)) / 1000)}${found["since-exact"] ? "" : " or longer"}`),
    found.command && found.command !== list[at + 1]?.command && command(found.command));

export const findings = (list) =>
  h("ul", { class: "findings" }, [...Map.groupBy(list, (f) => f.code)].map(([code, group]) =>
    h("li", { class: "finding", "data-key": code },
      badge(group[0]), h("span", { class: "quiet" }, ` ${group.length > 1 ? count(group.length, word(group[0])) : word(group[0])}`),
      group.slice(0, IN_A_GROUP).map(instance),
      group.length > IN_A_GROUP && h("p", {}, link(code, `and ${group.length - IN_A_GROUP} more`)),
      h("p", { class: "advice" }, prose(group[0].do)))));

export const open = (code) => { wanted = code; page = 1; };

export async function load() {
  codes ??= (await get("/v1/health/codes")).data;
}

export function show(redraw) {
  if (!codes) return loading();
  const found = Map.groupBy(all_findings(), (f) => f.code);
  const code = codes.find((each) => each.code === wanted);
  if (code) return of_code(code, found.get(wanted) ?? [], redraw);
  const rows = codes.toSorted((a, b) => found.has(b.code) - found.has(a.code)).map((each) => ({
    key: each.code,
    cells: [found.has(each.code) ? badge(each) : link(each.code, status("", each.code)),
      h("span", { class: "whole" }, `${found.get(each.code)?.length ?? "none"}${mute_of(each) ? ", muted" : ""}`), prose(each.means.split(". ")[0])],
  }));
  return [h("h1", {}, "Health checks"), h("section", { class: "card" }, table(["Code", "Found", "Meaning"], rows))];
}

const mute_of = ({ code }) => live.health.mutes.find((mute) => mute.code === code);

function of_code(code, found, redraw) {
  const { rows, buttons } = pager(found, page, ON_A_PAGE, (to) => { page = to; redraw(); });
  const mute = mute_of(code);
  return [
    h("p", { class: "back" }, link("", "All health checks")),
    h("div", { class: "row head" }, h("h1", {}, code.code), status(colour(code.severity), word(code)),
      may("operator", true) && h("button", { type: "button", class: "actions", onclick: () => dialog(muting(code, mute)) }, mute ? "Unmute" : "Mute")),
    mute && h("p", { class: "note" }, `Muted until ${mute.until ? clock(mute.until) : "it is unmuted"}.`),
    h("section", { class: "card" }, h("h2", {}, "What it means"), h("p", {}, prose(code.means)), h("h2", {}, "What to do"), h("p", {}, prose(code.do))),
    h("section", { class: "card" }, h("h2", {}, found.length ? `Found now: ${found.length}` : "No current findings"), rows.map(instance), buttons),
  ];
}

function muting(code, mute) {
  const path = `/v1/health/mutes/${code.code}`;
  if (mute) return { title: `Unmute ${code.code}`, verb: "Unmute", run: () => ask("DELETE", path) };
  return {
    title: `Mute ${code.code}`, verb: "Mute",
    text: code["always-counts"] ? "These findings will be hidden, but the pool stays unhealthy while clients may be affected." : "These findings will not affect the pool's health or raise alerts.",
    fields: [h("label", {}, "For", h("select", { name: "time" }, Object.keys(MUTES).map((time) => h("option", {}, time))))],
    run: ({ time }) => act(path, { seconds: MUTES[time] }),
  };
}
