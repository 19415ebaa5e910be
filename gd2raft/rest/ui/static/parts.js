// Components that several pages share.

import { ask, part, reviewed } from "./api.js";
import { h } from "./dom.js";
import { ago, clock, percent, sentence, size } from "./format.js";
import { form_hint } from "./hints.js";
import { look } from "./live.js";

export const status = (kind, text) => h("span", { class: `status ${kind}` }, text);

// Allow a long name or path to wrap after an underscore or a slash.
export const wrapped = (text) => text.split(/(?<=\w[_/])/).map((piece, i) => [i > 0 && h("wbr"), piece]);

export const volume_link = (name) => h("a", { class: "name", href: `#/volumes/${part(name)}` }, wrapped(name));

// Turn the first mention of the volume into a link, except on the volume's own page.
export function linked(text, volume) {
  const words = text.split(/([ :,]+)/);
  const at = volume && !location.hash.startsWith("#/volumes/") ? words.indexOf(volume) : -1;
  return at < 0 ? wrapped(text) : [wrapped(words.slice(0, at).join("")), volume_link(volume), wrapped(words.slice(at + 1).join(""))];
}

export function bar(part, whole, label, kind = "") {
  const share = percent(part, whole);
  return h("div", { class: "space" },
    h("div", { class: `bar ${kind || (share >= 95 ? "bad" : share >= 85 ? "warn" : "")}`, role: "img", "aria-label": `${share} %: ${label}` },
      h("div", { width: `${share}%` })),
    h("span", { class: "quiet" }, label));
}

// Like df and BRICK_FULL, do not count the space reserved for root as available.
export const space = (s) =>
  s && s.capacity ? bar(s.used, s.used + s.free, `${size(s.used)} of ${size(s.capacity)}`) : "–";

export const when = (moment) => (moment ? h("time", { datetime: moment, title: clock(moment) }, ago(moment)) : "");

// A card with a title. `title` may also be [title, buttons].
export function card(title, ...content) {
  const [text, buttons] = Array.isArray(title) ? title : [title];
  return h("section", { class: "card", "data-key": text }, buttons ? h("div", { class: "row" }, h("h2", {}, text), h("div", { class: "actions" }, buttons)) : h("h2", {}, text), content);
}

export const figure = (label, value, more) =>
  h("div", { class: "tile" }, h("span", { class: "label" }, label), h("strong", {}, value), h("span", { class: "quiet" }, more));

export const field = (label, name, attributes) =>
  h("label", {}, label, h("input", { name, required: true, autocomplete: "off", spellcheck: "false", ...attributes }));

export const choice = (label, name, options, chosen) =>
  h("label", {}, label, h("select", { name }, options.map(([value, text]) => h("option", { value, selected: value === chosen }, text))));

// A button that opens a dialog.
export const action = (text, wish, kind = "") => h("button", { type: "button", class: kind, onclick: () => dialog(wish) }, text);

export const loading = () => h("p", { class: "empty" }, "Loading …");

export const prose = (text) => sentence(text).replace(/(?<![.:])$/, ".").split("`").map((piece, i) => (i % 2 ? h("code", {}, piece) : piece));

// A command with a button that copies it.
export const command = (text) => h("div", { class: "command" }, h("code", {}, wrapped(text)), copy(text));

function copy(text) {
  return h("button", {
    type: "button", class: "copy", title: `Copy: ${text}`, "aria-label": `Copy ${text}`,
    onclick: async (event) => {
      const button = event.currentTarget;
      try { await navigator.clipboard.writeText(text); } catch { select(text); }
      button.textContent = "Copied";
      setTimeout(() => { button.textContent = "Copy"; }, 1500);
    },
  }, "Copy");
}

// The fallback for copying. Browsers offer the clipboard API only to pages on HTTPS or localhost.
function select(text) {
  const field = h("textarea", {}, text);
  document.body.append(field);
  field.select();
  document.execCommand("copy");
  field.remove();
}

const without_cause = ({ text, data }) =>
  (data?.error ? [", error ", ": error ", ": "].reduce((rest, joint) => rest.replace(joint + data.error, ""), text) : text);

// Emphasize what happened over its details. The cause of a failure may quote a log, so it is shown only on request.
function event_text(event) {
  const line = without_cause(event);
  const at = line.search(/: | \(|$/);
  return [wrapped(sentence(line.slice(0, at))), at < line.length && h("span", { class: "quiet" }, wrapped(line.slice(at)))];
}

// Put the events that read the same on one line, in the place of the first. Each gets the list `repeats`.
export function folded(list) {
  const groups = Map.groupBy(list, (e) => `${e.severity} ${e.user} ${without_cause(e)}`);
  return [...groups.values()].map((repeats) => ({ ...repeats[0], repeats }));
}

const TIMES_SHOWN = 20;

function repetitions({ repeats }) {
  if (repeats.length < 2) return false;
  const times = repeats.slice(0, TIMES_SHOWN).map((e) => clock(e.timestamp) + (e.data?.error ? `: ${e.data.error}` : ""));
  if (repeats.length > TIMES_SHOWN) times.push(`and ${repeats.length - TIMES_SHOWN} earlier`);
  return h("details", {}, h("summary", {}, `${repeats.length} times since ${clock(repeats.at(-1).timestamp)}`), times.map((time) => h("div", {}, time)));
}

// `list` holds events that have been folded.
export function events(list, empty = "No recent events.", dated = when) {
  if (!list.length) return h("p", { class: "empty" }, empty);
  const kinds = { error: "bad", warning: "warn", info: "" };
  return h("ol", { class: "events", reversed: true }, list.map((e) =>
    h("li", { class: kinds[e.severity], "data-key": e.id },
      dated(e.timestamp),
      h("span", { class: "text" }, e.severity !== "info" && h("span", { class: "unseen" }, `${e.severity}: `),
        h("span", { class: "sentence" }, event_text(e)),
        e.data?.error && h("details", {}, h("summary", {}, "Cause"), wrapped(sentence(e.data.error))), repetitions(e)),
      h("span", { class: "quiet", title: e.user && `request ${e["request-id"]}` }, e.user && `by ${e.user}`))));
}

// Events arrive in the order in which they were stored, so those from a time without quorum arrive late.
export const newest_first = (list) => [...list].reverse().sort((a, b) => Date.parse(b.timestamp) - Date.parse(a.timestamp));
export const events_of = (list, volume) => folded(newest_first(list.filter((e) => e.volume === volume))).slice(0, 10);

class Withdrawn extends Error {}

const warning_list = (warnings) => warnings.map((text) => h("p", {}, prose(text)));

const show_warnings = (warnings) =>
  dialog({ title: "Done, with warnings", fields: h("div", { class: "outcome warned" }, warning_list(warnings)), verb: "Close" });

// Open a dialog that runs an action and shows its warnings and errors. `confirm` is a name that the
// user must type. A dialog without `run` only informs.
export function dialog({ title, text, fields = [], confirm, verb, danger = false, run }) {
  const outcome = h("div", { class: "outcome", role: "alert" });
  const button = h("button", { class: danger ? "danger" : "primary", disabled: Boolean(confirm) }, verb);
  const typed = confirm && h("label", {}, `Type ${confirm} to confirm`,
    h("input", { name: "confirm", autocomplete: "off", spellcheck: "false", oninput: (e) => { button.disabled = e.target.value !== confirm; } }));
  let question = null; // Settles the user's answer while warnings are shown.
  let edited = false; // Whether the form has changed since it was submitted.

  function show(kind, ...content) {
    outcome.className = `outcome ${kind}`;
    outcome.replaceChildren(...content);
    button.textContent = kind === "warned" ? `${verb} anyway` : verb;
    button.disabled = kind === "working" || Boolean(confirm && form.elements.confirm.value !== confirm);
    if (kind === "working" || kind === "") return;
    if (!box.contains(document.activeElement)) button.focus(); // Disabling it took the focus away.
    box.scrollTop = box.scrollHeight;
  }

  async function ask_user(warnings) {
    if (!box.open || edited) throw new Withdrawn();
    show("warned", ...warning_list(warnings));
    button.previousSibling.focus(); // Cancel has the focus, so that a second Enter confirms nothing.
    try {
      await new Promise((resolve, reject) => { question = { resolve, reject }; });
    } finally {
      question = null;
    }
    show("working", "Working …");
  }

  async function submit() {
    const later = [];
    const values = Object.fromEntries(new FormData(form));
    edited = false;
    show("working", "Working …");
    try {
      await reviewed({ confirm: ask_user, warn: (warnings) => later.push(...warnings) }, () => run?.(values));
      box.close();
      look();
    } catch (error) {
      const hint = error.hint && form_hint(error.hint, Boolean(form.elements.force));
      if (error instanceof Withdrawn) show("");
      else show("wrong", h("p", {}, sentence(error.message)), hint ? h("p", { class: "advice" }, prose(hint)) : "");
    }
    if (later.length > 0) show_warnings([...new Set(later)]);
  }

  // The warnings and the error that are shown apply only to the values that were submitted.
  function oninput() {
    edited = true;
    question?.reject(new Withdrawn());
    if (outcome.matches(".wrong")) show("");
  }

  function onsubmit(event) {
    event.preventDefault();
    if (question) question.resolve();
    else submit();
  }

  function onclose() {
    question?.reject(new Withdrawn());
    box.remove();
  }

  const form = h("form", { method: "dialog", oninput, onsubmit },
    h("h2", {}, title), text && h("p", {}, text), fields, typed, outcome,
    h("div", { class: "buttons" }, run && h("button", { type: "button", onclick: () => box.close() }, "Cancel"), button));
  const box = h("dialog", { onclose, "aria-label": title }, form);
  document.body.append(box);
  box.showModal();
  return box;
}

export const act = (path, body = {}) => ask("POST", path, body);

export function pager(found, page, shown, go) {
  const pages = Math.max(1, Math.ceil(found.length / shown));
  const here = Math.min(page, pages);
  return {
    rows: found.slice((here - 1) * shown, here * shown),
    buttons: pages > 1 && h("nav", { class: "pager", "aria-label": "Pages of the list" },
      h("button", { type: "button", disabled: here === 1, onclick: () => go(here - 1) }, "Back"),
      h("span", {}, `Page ${here} of ${pages}`),
      h("button", { type: "button", disabled: here === pages, onclick: () => go(here + 1) }, "Next")),
  };
}

// A table that becomes a list of cards on a phone, which is why each cell carries its heading.
// The `kind` "brief" suits long lists. It puts name and state on one line and the rest below.
export function table(heads, rows, empty, kind = "") {
  if (!rows.length) return h("p", { class: "empty" }, empty);
  return h("table", { class: kind },
    h("thead", {}, h("tr", {}, heads.map((head) => h("th", { scope: "col" }, head)))),
    h("tbody", {}, rows.map(({ key, cells }) =>
      h("tr", { "data-key": key }, cells.map((cell, i) => h("td", { "data-head": heads[i], class: cell === "–" ? "none" : "" }, h("div", {}, cell)))))));
}
