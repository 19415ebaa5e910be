// Lines over time, with their values now. Drawn to be read at a glance; the figures stand beside it.

import { h } from "./dom.js";

const WIDTH = 600, HEIGHT = 140, LEFT = 4, TOP = 8;
const GAP_S = 45; // no line is drawn across a time of which nothing is known

export function chart(title, series, text) {
  const points = series.flatMap(([, values]) => values);
  const end = Math.max(...points.map(([at]) => at));
  const begin = Math.min(...points.map(([at]) => at), end - 60);
  const most = Math.max(...points.map(([, v]) => v), 1);
  const x = (at) => LEFT + ((at - begin) / (end - begin)) * (WIDTH - 2 * LEFT);
  const y = (v) => HEIGHT - (v / most) * (HEIGHT - TOP);
  const at = (seconds) => new Date(seconds * 1000).toLocaleTimeString([], { timeStyle: "short" });
  return h("figure", { class: "chart" },
    h("figcaption", {}, h("strong", {}, title), series.map(([label, values], i) =>
      h("span", { class: `key line${i}` }, `${label} ${text(values.at(-1)[1])}`))),
    h("svg", { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", role: "img", "aria-label": `${title}: at most ${text(most)}` },
      [0.5, 1].map((part) => h("line", { x1: 0, x2: WIDTH, y1: y(most * part), y2: y(most * part), class: "grid" })),
      series.map(([, values], i) => h("path", { class: `line${i}`, d: values.map(([t, v], n) => `${n && t - values[n - 1][0] <= GAP_S ? "L" : "M"}${x(t).toFixed(1)},${y(v).toFixed(1)}`).join(" ") }))),
    h("div", { class: "row quiet" }, h("span", {}, at(begin)), h("span", {}, `highest ${text(most)}`), h("span", {}, at(end))));
}
