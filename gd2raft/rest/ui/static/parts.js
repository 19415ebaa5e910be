// @ts-nocheck
// Components that several pages share.

import { dry_run, get, part, send_change, UnacceptedHarms } from "./api.js";
import { h } from "./dom.js";
import { ago, clock, percent, sentence, size } from "./format.js";
import { form_hint } from "./hints.js";
import { look, page_subject } from "./live.js";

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

export const name_field = (label, name, attributes) =>
  field(label, name, { pattern: "[A-Za-z0-9_\\-]+", title: "Use only letters, digits, _ and -.", ...attributes });

export const choice = (label, name, options, chosen) =>
  h("label", {}, label, h("select", { name }, options.map(([value, text]) => h("option", { value, selected: value === chosen }, text))));

// A button that opens a dialog. `wish` describes the dialog, or is a function that loads that description.
export const action = (text, wish, kind = "", label = "") =>
  h("button", { type: "button", class: kind, "aria-label": label || null, onclick: () => (typeof wish === "function" ? load_dialog(text, wish) : dialog(wish)) }, text);

async function load_dialog(title, load) {
  const page = location.hash;
  try {
    const wish = await load();
    if (location.hash === page && !document.querySelector("dialog[open]")) dialog(wish);
  } catch (error) {
    if (location.hash === page) notice({ title, fields: h("div", { class: "outcome wrong" }, explained(error, false)), verb: "Close" });
  }
}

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

const paragraphs = (texts) => texts.map((text) => h("p", {}, prose(text)));

function explained(error, has_force) {
  const hint = error.hint && form_hint(error.hint, has_force);
  return [h("p", {}, sentence(error.message)), hint ? h("p", { class: "advice" }, prose(hint)) : ""];
}

// A dialog with closedby="none" stays open on Escape and when the page changes.
const is_held = (box) => box.getAttribute("closedby") === "none";

export const close_dialogs = () => document.querySelectorAll("dialog").forEach((box) => is_held(box) || box.close());

// Make the browser ask before a reload or a closed tab discards a secret, or the answer that carries one.
addEventListener("beforeunload", (event) => {
  if ([...document.querySelectorAll("dialog[open]")].some(is_held)) event.preventDefault();
});

function open_box(title, form, closed = () => {}) {
  const oncancel = (event) => { if (is_held(box)) event.preventDefault(); };
  const box = h("dialog", { "aria-label": title, oncancel, onclose: () => { box.remove(); closed(); } }, form);
  document.body.append(box);
  box.showModal();
  box.scrollTop = 0; // Focusing the first button has scrolled a long dialog.
  return box;
}

// Show something that cannot be shown again. It stays until the user presses its button.
export function notice({ title, text, fields, verb, closed }) {
  const form = h("form", { method: "dialog" },
    h("h2", {}, title), text && h("p", {}, text), fields, h("div", { class: "buttons" }, h("button", { class: "primary" }, verb)));
  open_box(title, form, closed).setAttribute("closedby", "none");
}

const NOTHING = { storage: [], warnings: [] };

// On a busy volume, each dry run names other open files, so comparing warnings would ask forever.
// Once the user has confirmed some, `send_change` finds the harms that are not among them.
const has_news = (preview, shown) =>
  preview.storage.join() !== shown.storage.join() || (preview.warnings.length > 0 && shown.warnings.length === 0);

// Throw if the facts that a dialog shows differ from those that `load` returns now. Asking again
// would not help, because the dialog's text and values would still be the old ones.
async function check_basis({ name, facts, load }) {
  if (JSON.stringify(await load()) === JSON.stringify(facts)) return;
  throw new Error(`${name} has changed since this dialog opened, so nothing was done. Cancel the dialog and open it again.`);
}

// Open the dialog through which every change runs. It sends a change only after a dry run that has
// succeeded, and accepts only the harms that the user has confirmed.
//
// `id` names the form, so that a test can prove that it sends every form (tests/e2e/kit/forms.py).
// `request(values)` returns the change for the form's values, or a list of changes to make in order.
// `done(data, values)` receives the last answer. `confirm` is a name that the user must type.
// A form that only leads to another dialog has `next(values)`, which returns that dialog's description.
// `basis` describes the facts from which the text or the initial values were built (see `check_basis`).
function dialog({ id, title, text, fields = [], confirm, verb, danger = false, request, done, next, basis }) {
  if (!id) throw new Error(`the dialog "${title}" has no id`);
  const inputs = h("fieldset", {}, fields);
  const has_inputs = inputs.querySelector("[name]") !== null;
  const outcome = h("div", { class: "outcome", role: "alert" });
  const cancel = h("button", { type: "button", onclick: () => box.close() }, "Cancel");
  // The second click of a double click must not answer a question that the first one has raised.
  const button = h("button", { onclick: (event) => { if (event.detail > 1) event.preventDefault(); } });
  const typed = confirm && h("input", { name: "confirm", autocomplete: "off", spellcheck: "false" });

  const subject = page_subject();
  const load_version = async () => subject && (await get(subject.path)).etag;
  let version = load_version().catch(() => null); // The version of the page's object that the user confirms.
  let shown = NOTHING; // The dry run that the user confirms. It is null if the button only checks.
  let pending = null; // The changes that are still to be made for the submitted values.
  let attempt = 0; // Editing the form withdraws the attempt that is being checked.
  const later = new Set(); // The warnings that only the changes themselves have returned.

  function update_button() {
    const only_checks = shown === null && !box.hasAttribute("aria-busy");
    button.textContent = only_checks ? "Check again" : shown?.warnings.length ? `${verb} anyway` : verb;
    button.className = danger && !only_checks ? "danger" : "primary";
    button.disabled = box.hasAttribute("aria-busy") || Boolean(typed && !only_checks && typed.value !== confirm);
  }

  // A change that was sent cannot be called back, so the dialog stays until the outcome is known.
  function show(kind, ...content) {
    const is_sent = kind === "working";
    outcome.className = `outcome ${kind}`;
    outcome.replaceChildren(...content);
    box.setAttribute("closedby", is_sent ? "none" : "closerequest");
    if (is_sent || kind === "checking") box.setAttribute("aria-busy", "true");
    else box.removeAttribute("aria-busy");
    cancel.disabled = inputs.disabled = is_sent;
    update_button();
    if (kind === "warned" || kind === "wrong") box.scrollTop = box.scrollHeight;
  }

  function show_preview(preview, remarks = []) {
    const texts = [...remarks, ...preview.storage.map((effect) => `This ${effect}`), ...preview.warnings];
    shown = preview;
    show(texts.length > 0 ? "warned" : "", ...paragraphs(texts));
  }

  function ask_user(preview, remarks) {
    show_preview(preview, remarks);
    cancel.focus(); // A second Enter must not confirm what the user has not read.
  }

  function show_error(error) {
    shown = has_inputs ? NOTHING : null;
    show("wrong", ...explained(error, Boolean(form.elements.force)));
    if (!box.contains(document.activeElement)) button.focus(); // Disabling it took the focus away.
  }

  // Make the pending changes. Returns early if the user must be asked or has withdrawn.
  async function make_changes(values, is_withdrawn) {
    const changes = pending ?? [await request(values)].flat();
    if (is_withdrawn()) return;
    pending = changes;
    let answer = null;
    while (changes.length > 0) {
      const preview = await dry_run(changes[0]);
      if (basis) await check_basis(basis);
      const [confirmed, current] = [await version, await load_version()];
      if (is_withdrawn()) return;
      version = current;
      if (current !== confirmed) return ask_user(preview, [`${subject.name} has changed since this dialog opened. Confirm again if this is still what you want`]);
      if (shown === null && attempt === 1) return show_preview(preview); // The dialog has just opened.
      if (shown === null || has_news(preview, shown)) return ask_user(preview);
      show("working", "Working …");
      answer = await send_change(changes[0], shown);
      answer.warnings.forEach((warning) => later.add(warning));
      changes.shift();
      shown = NOTHING;
    }
    pending = null;
    done?.(answer?.data, values);
    box.close();
    look();
  }

  async function open_next(values, is_withdrawn) {
    const wish = await next(values);
    if (is_withdrawn()) return;
    box.close();
    dialog(wish);
  }

  async function submit() {
    const mine = ++attempt;
    const is_withdrawn = () => mine !== attempt || !box.open;
    const values = Object.fromEntries(new FormData(form));
    show("checking", "Checking …");
    try {
      await (next ? open_next : make_changes)(values, is_withdrawn);
    } catch (error) {
      if (is_withdrawn()) return;
      if (error instanceof UnacceptedHarms) ask_user({ ...shown, warnings: [...shown.warnings, ...error.harms], accept: [...(shown.accept ?? []), ...error.accept] });
      else show_error(error);
    }
  }

  // A dry run, its warnings and an error apply only to the values that were submitted.
  function oninput(event) {
    if (event.target === typed) return update_button();
    attempt++;
    pending = null;
    show_preview(NOTHING);
  }

  function report_later_warnings() {
    if (later.size > 0) notice({ title: "Done, with warnings", fields: h("div", { class: "outcome warned" }, paragraphs([...later])), verb: "Close" });
  }

  const form = h("form", { method: "dialog", "data-form": id, oninput, onsubmit: (event) => { event.preventDefault(); submit(); } },
    h("h2", {}, title), text && h("p", {}, text), inputs, outcome,
    typed && h("label", {}, `Type ${confirm} to confirm`, typed),
    h("div", { class: "buttons" }, cancel, button));
  const box = open_box(title, form, report_later_warnings);
  if (has_inputs) return show_preview(NOTHING);
  shown = null; // Without inputs the change is known already, so the dialog opens with its dry run.
  submit();
}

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
