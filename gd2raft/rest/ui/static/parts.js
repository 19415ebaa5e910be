// Components that several pages share.

import { ask, part } from "./api.js";
import { h } from "./dom.js";
import { ago, clock, percent, sentence, size } from "./format.js";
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

// Emphasize what happened over its details. The cause of a failure may quote a log, so it is shown only on request.
function event_text({ text, data }) {
  const line = data?.error ? [", error ", ": error ", ": "].reduce((rest, joint) => rest.replace(joint + data.error, ""), text) : text;
  const [head, ...rest] = line.split(": ");
  const details = rest.join(": ");
  return [wrapped(head), details && h("span", { class: "quiet" }, ": ", wrapped(details))];
}

export function events(list, empty = "No recent events.", dated = when) {
  if (!list.length) return h("p", { class: "empty" }, empty);
  const kinds = { error: "bad", warning: "warn", info: "" };
  return h("ol", { class: "events", reversed: true }, list.map((e) =>
    h("li", { class: kinds[e.severity], "data-key": e.id },
      dated(e.timestamp),
      h("span", { class: "text" }, e.severity !== "info" && h("span", { class: "unseen" }, `${e.severity}: `), event_text(e),
        e.data?.error && h("details", {}, h("summary", {}, "Cause"), wrapped(sentence(e.data.error)))),
      h("span", { class: "quiet", title: e.user && `request ${e["request-id"]}` }, e.user && `by ${e.user}`))));
}

// Events arrive in the order in which they were stored, so those from a time without quorum arrive late.
export const newest_first = (list) => [...list].reverse().sort((a, b) => Date.parse(b.timestamp) - Date.parse(a.timestamp));
export const events_of = (list, volume) => newest_first(list.filter((e) => e.volume === volume)).slice(0, 10);

// Hints mention the force flags of gd2 and REST. Refer to the form's single checkbox instead.
function hint_for(form, hint) {
  const plain = hint.replace(/ \(over REST[^)]*\)|,? or --[a-z-]+|: (gd2 )?volume create NAME.*|\.$/g, "");
  return form.elements.force ? plain.replace(/\b(say|add|use) force\b|(?<=: )force\b/g, "tick “Force”") : plain;
}

// Open a dialog that runs an action and shows any error. `confirm` is a name that the user must type.
export function dialog({ title, text, fields = [], confirm, verb, danger = false, run }) {
  const outcome = h("div", { class: "outcome", role: "alert" });
  const button = h("button", { class: danger ? "danger" : "primary", disabled: Boolean(confirm) }, verb);
  const typed = confirm && h("label", {}, `Type ${confirm} to confirm`,
    h("input", { name: "confirm", autocomplete: "off", spellcheck: "false", oninput: (e) => { button.disabled = e.target.value !== confirm; } }));
  const box = h("dialog", { onclose: () => box.remove(), "aria-label": title },
    h("form", {
      method: "dialog",
      oninput: () => { if (outcome.matches(".wrong")) outcome.replaceChildren(); },
      onsubmit: async (event) => {
        event.preventDefault();
        button.disabled = true;
        outcome.className = "outcome";
        outcome.textContent = "Working …";
        try {
          await run(Object.fromEntries(new FormData(event.target)));
          box.close();
          look();
        } catch (error) {
          outcome.className = "outcome wrong";
          outcome.replaceChildren(h("p", {}, sentence(error.message)));
          if (error.hint) outcome.append(h("p", { class: "advice" }, prose(hint_for(event.target, error.hint))));
          button.disabled = false;
          if (!box.contains(document.activeElement)) button.focus(); // disabling it took the focus away
          box.scrollTop = box.scrollHeight;
        }
      },
    },
      h("h2", {}, title), text && h("p", {}, text), fields, typed, outcome,
      h("div", { class: "buttons" }, h("button", { type: "button", onclick: () => box.close() }, "Cancel"), button)));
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
