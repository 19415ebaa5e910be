// @ts-nocheck
// Builds DOM elements. Text always becomes a text node and never markup, because users supply names and notes.

const SVG = "http://www.w3.org/2000/svg";
const SVG_TAGS = new Set(["svg", "path", "line", "circle", "g", "polyline", "text", "rect", "title"]);
const HANDLERS = ["onclick", "oninput", "onchange", "onsubmit", "onkeydown", "onclose", "oncancel"];

export function h(tag, attributes, ...children) {
  const element = SVG_TAGS.has(tag) ? document.createElementNS(SVG, tag) : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (value === false || value === null || value === undefined) continue;
    if (name.startsWith("on")) element[name] = value;
    else if (name === "width" && !SVG_TAGS.has(tag)) element.style.width = value; // The content security policy forbids style attributes.
    else element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...children.flat(Infinity).filter((c) => c !== null && c !== undefined && c !== false));
  return element;
}

// Update the children of `old` to match those of `fresh`, reusing existing elements. This preserves
// the user's scroll position, selection and input while the figures change.
export function morph(old, fresh) {
  const before = Map.groupBy(old.childNodes, key);
  const wanted = [...fresh.childNodes].map((next) => {
    const now = before.get(key(next))?.shift();
    if (now) adopt(now, next);
    return now ?? next;
  });
  [...before.values()].flat().forEach((node) => node.remove());
  wanted.forEach((node, i) => old.childNodes[i] === node || old.insertBefore(node, old.childNodes[i] ?? null));
}

function adopt(now, next) {
  if (now.nodeType === Node.TEXT_NODE) {
    if (now.data !== next.data) now.data = next.data;
    return;
  }
  for (const name of now.getAttributeNames()) if (!next.hasAttribute(name) && name !== "open") now.removeAttribute(name);
  for (const { name, value } of next.attributes) if (name !== "style" && now.getAttribute(name) !== value) now.setAttribute(name, value);
  if (now.style && next.style) now.style.width = next.style.width;
  for (const handler of HANDLERS) now[handler] = next[handler] ?? null;
  morph(now, next);
}

const key = (node) => `${node.nodeName} ${node.dataset?.key ?? ""}`;
