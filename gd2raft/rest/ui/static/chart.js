// @ts-nocheck
// A line chart over time, with the latest value of each series in its legend.

import { h } from "./dom.js";
import { size } from "./format.js";

const WIDTH = 600, HEIGHT = 140;
const GAP_S = 45; // A longer gap between two samples breaks the line.

// Round up to 1, 2, 5 or 10 times a power of `base`.
function round_up(value, base) {
  const power = base ** Math.floor(Math.log(value) / Math.log(base));
  return power * [1, 2, 5, 10].find((times) => power * times >= value);
}

// The chart spans at least `span_s` seconds, and its scale reaches at least the value `reach`.
export function chart(title, series, text, base, { span_s = 60, reach = 0 } = {}) {
  const points = series.flatMap(([, values]) => values);
  const end = Math.max(...points.map(([at]) => at));
  const begin = Math.min(...points.map(([at]) => at), end - span_s);
  const most = Math.max(...points.map(([, v]) => v), 1);
  const top = round_up(Math.max(most, reach, 100), base);
  const x = (at) => ((at - begin) / (end - begin)) * WIDTH;
  const y = (v) => HEIGHT * (1 - v / top);
  const at = (seconds) => new Date(seconds * 1000).toLocaleTimeString([], { timeStyle: span_s < 60 ? "medium" : "short" });
  return h("figure", { class: "chart" },
    h("figcaption", {}, h("strong", {}, title), series.map(([label, values], i) =>
      h("span", { class: `key line${i}` }, `${label} ${text(values.at(-1)[1])}`))),
    h("div", { class: "axis", "aria-hidden": "true" }, [text(top), text(top / 2), "0"].map((label) => h("span", {}, label))),
    h("svg", { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", role: "img", "aria-label": `${title}: at most ${text(most)}` },
      [0.5, 1].map((part) => h("line", { x1: 0, x2: WIDTH, y1: y(top * part), y2: y(top * part), class: "grid" })),
      series.map(([, values], i) => h("path", { class: `line${i}`, d: values.map(([t, v], n) => `${n && t - values[n - 1][0] <= GAP_S ? "L" : "M"}${x(t).toFixed(1)},${y(v).toFixed(1)}`).join(" ") }))),
    h("div", { class: "row label" }, h("span", {}, at(begin)), h("span", {}, at(end))));
}

function latency(microseconds) {
  if (!microseconds) return "–";
  return microseconds < 1000 ? `${Math.round(microseconds)} µs` : `${(microseconds / 1000).toFixed(1)} ms`;
}

// The charts of throughput and latency for the samples of /ui/history.
export function load_charts(samples) {
  const of = (key) => samples.map((sample) => [sample.at, sample[key]]);
  return [
    chart("Throughput", [["read", of("read-bytes-s")], ["written", of("write-bytes-s")]], (v) => `${size(v)}/s`, 2),
    chart("Latency of a call", [["average", of("latency-us")]], latency, 10),
  ];
}
