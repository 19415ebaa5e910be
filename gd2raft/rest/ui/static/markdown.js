// @ts-nocheck
// Renders the part of Markdown that the manual uses. It builds elements, so no text ever becomes markup.

import { h } from "./dom.js";

const INLINE = /`(?<code>[^`]+)`|(?<picture>!?)\[(?<label>(?:`[^`]*`|[^\]`])*)\]\((?<target>[^)\s]+)\)|\*\*(?<strong>.+?)\*\*|\*(?<emphasis>\w[^*`]*)\*|\\(?<escaped>[^\w\s])/g;
const FENCE = /^\s*```/;
const HEADING = /^(#{1,6}) (.+)/;
const ITEM = /^\s*(?:[*-]|(\d+)\.) /;
const ROW = /^\|/;

// `targets` has the functions `link` and `image`, which build the element for a link's target.
function inline(text, targets) {
  const pieces = [];
  let done = 0;
  for (const match of text.matchAll(INLINE)) {
    const { code, picture, label, target, strong, emphasis, escaped } = match.groups;
    pieces.push(text.slice(done, match.index));
    done = match.index + match[0].length;
    if (code) pieces.push(h("code", {}, code));
    else if (picture) pieces.push(targets.image(target, label));
    else if (target) pieces.push(targets.link(target, inline(label, targets)));
    else if (strong) pieces.push(h("strong", {}, inline(strong, targets)));
    else if (emphasis) pieces.push(h("em", {}, emphasis));
    else pieces.push(escaped);
  }
  return [...pieces, text.slice(done)];
}

// Remove and return the leading lines that meet the condition.
function take_while(lines, condition) {
  const end = lines.findIndex((line) => !condition(line));
  return lines.splice(0, end < 0 ? lines.length : end);
}

const continues_paragraph = (line) => line.trim() !== "" && ![FENCE, HEADING, ITEM, ROW].some((start) => start.test(line));

function paragraph_text(lines) {
  const first = lines.shift();
  return [first, ...take_while(lines, continues_paragraph)].map((line) => line.trim()).join(" ");
}

function code_block(lines) {
  const indent = lines.shift().indexOf("`");
  const content = take_while(lines, (line) => !FENCE.test(line));
  lines.shift();
  return h("pre", {}, h("code", {}, content.map((line) => line.slice(indent)).join("\n")));
}

// The id is GitHub's anchor for the heading, with a prefix that separates it from the dashboard's own ids.
function heading(lines, targets) {
  const [, level, text] = HEADING.exec(lines.shift());
  const anchor = text.toLowerCase().replace(/[^\w\- ]/g, "").replaceAll(" ", "-");
  return h(`h${level.length}`, { id: `manual-${anchor}` }, inline(text, targets));
}

function list(lines, targets) {
  const start = ITEM.exec(lines[0])[1];
  const items = [];
  while (ITEM.test(lines[0] ?? "")) {
    const nested = lines[0].startsWith(" ");
    items.push(h("li", { class: nested && "nested" }, inline(paragraph_text(lines).replace(ITEM, ""), targets)));
  }
  return h(start ? "ol" : "ul", { start }, items);
}

function table(lines, targets) {
  const cells_of = (line) => line.trim().split(/(?<!\\)\|/).slice(1, -1).map((cell) => cell.trim().replaceAll("\\|", "|"));
  const [heads, , ...rows] = take_while(lines, (line) => ROW.test(line)).map(cells_of);
  return h("table", {},
    h("thead", {}, h("tr", {}, heads.map((head) => h("th", { scope: "col" }, inline(head, targets))))),
    h("tbody", {}, rows.map((cells) =>
      h("tr", {}, cells.map((cell, i) => h("td", { "data-head": heads[i] }, h("div", {}, inline(cell, targets))))))));
}

export function render(text, targets) {
  const lines = text.replace(/^<!--[^]*?-->$/gm, "").split("\n");
  const blocks = [];
  while (lines.length > 0) {
    if (lines[0].trim() === "") lines.shift();
    else if (FENCE.test(lines[0])) blocks.push(code_block(lines));
    else if (HEADING.test(lines[0])) blocks.push(heading(lines, targets));
    else if (ITEM.test(lines[0])) blocks.push(list(lines, targets));
    else if (ROW.test(lines[0])) blocks.push(table(lines, targets));
    else blocks.push(h("p", {}, inline(paragraph_text(lines), targets)));
  }
  return blocks;
}
