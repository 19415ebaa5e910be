// @ts-nocheck
// The overview's charts: the space of the fullest peers, and the load on the profiled volumes.

import { get, part } from "./api.js";
import { load_charts } from "./chart.js";
import { h } from "./dom.js";
import { count, percent } from "./format.js";
import { space, volume_link } from "./parts.js";

const PEERS_SHOWN = 5;
const VOLUMES_MAX = 8; // Each volume's history queries the peers of its bricks.

const is_profiled = (volume) => volume.state === "Started" && volume.options["diagnostics.count-fop-hits"] === "on";

// Return the names of the profiled volumes that answered, and the sum of their samples.
export async function load_history(volumes) {
  const asked = volumes.filter(is_profiled).slice(0, VOLUMES_MAX);
  const answers = await Promise.all(asked.map((volume) => get(`/ui/history/${part(volume.name)}`).then((r) => r.data, () => null)));
  const by_time = Map.groupBy(answers.flatMap((answer) => answer?.samples ?? []), (sample) => sample.at);
  return {
    names: asked.filter((_, i) => answers[i]).map((volume) => volume.name),
    samples: [...by_time.values()].map(added).sort((a, b) => a.at - b.at),
  };
}

function added(samples) {
  const sum = (value_of) => samples.reduce((total, sample) => total + value_of(sample), 0);
  const calls = sum((sample) => sample["calls-s"]);
  return {
    at: samples[0].at,
    "read-bytes-s": sum((sample) => sample["read-bytes-s"]),
    "write-bytes-s": sum((sample) => sample["write-bytes-s"]),
    "latency-us": calls ? sum((sample) => sample["latency-us"] * sample["calls-s"]) / calls : 0,
  };
}

function space_chart(peers) {
  const used = ({ size }) => percent(size.used, size.used + size.free);
  const fullest = peers.toSorted((a, b) => used(b) - used(a)).slice(0, PEERS_SHOWN);
  const title = peers.length > PEERS_SHOWN ? `Space of the ${PEERS_SHOWN} fullest peers` : "Space of each peer";
  return h("figure", { class: "bars" }, h("figcaption", {}, h("strong", {}, title)),
    fullest.map((peer) => [h("span", {}, peer.name), space(peer.size)]));
}

function about_load({ names, samples }, started) {
  if (names.length === 0) return ["To chart throughput and latency here, start profiling on the page of a volume, such as ", volume_link(started[0].name), "."];
  if (samples.length < 2) return "The profiled volumes report their first throughput and latency within a minute.";
  return names.length < started.length && `Throughput and latency cover ${count(names.length, "profiled volume")} of ${started.length}: ${names.join(", ")}.`;
}

export function pool_charts(volumes, capacity, history) {
  const peers = (capacity?.peers ?? []).filter((peer) => peer.size?.capacity > 0);
  const started = volumes.filter((volume) => volume.state === "Started");
  const has_load = history.samples.length >= 2;
  if (peers.length === 0 && !has_load) return false;
  const remark = started.length > 0 && about_load(history, started);
  return h("section", { class: "card", "data-key": "Charts", "aria-label": "Charts" },
    h("div", { class: "charts" }, has_load && load_charts(history.samples), peers.length > 0 && space_chart(peers)),
    remark && h("p", { class: "quiet more" }, remark));
}
