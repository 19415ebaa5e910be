// @ts-nocheck
// The page that displays the manual which is installed on this peer, so that it needs no internet access.

import { get, part } from "./api.js";
import { h } from "./dom.js";
import { render } from "./markdown.js";
import { loading } from "./parts.js";

const INDEX = "docs/README.md";
let wanted = { file: "", anchor: "" };
let loaded = { file: "", text: "" };

const address_of = (file) => `/ui/manual?page=${part(file)}`;

// `place` is a file with an optional anchor, such as docs/operate/pool.md#probe.
export const manual_link = (place, ...text) => h("a", { href: `#/manual/${place}` }, text);

export function open(place) {
  const [file, anchor = ""] = place.split("#");
  wanted = { file: file || INDEX, anchor };
}

const is_loaded = () => loaded.file === wanted.file;
export const title = () => (is_loaded() && /^# (.+)/m.exec(loaded.text)?.[1]) || "Manual";

export async function load(redraw) {
  const mine = wanted;
  if (!is_loaded()) loaded = { file: mine.file, text: (await get(address_of(mine.file))).text };
  redraw();
  if (mine.anchor) document.getElementById(`manual-${mine.anchor}`)?.scrollIntoView();
  mine.anchor = ""; // Each event loads the page again, which must not scroll it.
}

// Return the file and the anchor that a relative link in the current page points to.
function resolve(target) {
  const url = new URL(target, `${location.origin}/${loaded.file}`);
  return { file: url.pathname.slice(1), hash: url.hash };
}

// The daemon serves only pages and pictures, so a link to a source file becomes plain text.
function link(target, text) {
  if (/^https?:/.test(target)) return h("a", { href: target, rel: "noreferrer" }, text);
  const { file, hash } = resolve(target);
  return file.endsWith(".md") ? manual_link(file + hash, text) : text;
}

const image = (target, alt) => h("img", { src: address_of(resolve(target).file), alt });

export function show() {
  if (!is_loaded()) return loading();
  return [
    loaded.file !== INDEX && h("p", { class: "back" }, manual_link(INDEX, "All pages")),
    h("article", { class: "card manual", "data-key": loaded.file }, render(loaded.text, { link, image })),
  ];
}
