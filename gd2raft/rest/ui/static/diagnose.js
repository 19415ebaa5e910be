// @ts-nocheck
// The card of a volume's page that says why the volume is slow. It measures only on request.

import { get, part } from "./api.js";
import { chart } from "./chart.js";
import { h } from "./dom.js";
import { size } from "./format.js";
import { may } from "./me.js";
import { bar, card, prose, status, table, when, wrapped } from "./parts.js";

const SECONDS = 8;
const SHOWN = 12;
const STATES = { normal: "ok", slow: "bad", unknown: "" };
const KINDS = { "smb-user": " SMB user", service: " service" };

export const sources = () => ({});

export function show(volume, now, redraw) {
  if (volume.state !== "Started" || !may("operator")) return false;
  const { running, error, found, at } = now.diagnosis ?? {};
  const run = async () => {
    now.diagnosis = { running: true };
    redraw();
    now.diagnosis = await get(`/v1/volumes/${part(volume.name)}/diagnose?seconds=${SECONDS}`).then(({ data }) => ({ found: data, at: new Date() }), (error) => ({ error }));
    redraw();
  };
  return card(["Why is it slow?", h("button", { type: "button", disabled: Boolean(running), onclick: run }, "Diagnose")],
    h("p", { role: "status", class: error ? "note bad" : found ? "" : "quiet" },
      found ? [found.summary, " ", h("span", { class: "quiet" }, when(at.toISOString()))] : error ? prose(error.message)
        : running ? `Watching the volume for ${SECONDS} seconds …` : "Run a diagnosis while the volume is slow. It compares the bricks, the links and the clients, and changes nothing."),
    found && [
      h("ol", { class: "findings" }, found.causes.map(cause)),
      [...found.notes, ...found.unknown].map((text) => h("p", { class: "note more" }, prose(text))),
      some("Bricks: the time per call", found.bricks.toSorted((a, b) => (b.state === "slow") - (a.state === "slow")), (bricks) => charts(bricks, at / 1000)),
      some("Links", found.links, (links) => table(["Between", "State", "Round trip", "Loss", "Capacity"], links.map(link), "", "brief")),
      some("Clients", found.clients, (clients) => table(["Client", "Load", "Writes", "Reads", "Requests"], clients.map(client), "")),
    ]);
}

const some = (title, list, draw) => list.length > 0 && [
  h("h3", { class: "more" }, title, list.length > SHOWN && h("span", { class: "quiet" }, ` (${SHOWN} of ${list.length})`)), draw(list.slice(0, SHOWN))];
const known = (value, text) => (value === null ? "unknown" : text(value));
const time = (us) => (us < 1000 ? `${Math.round(us)} µs` : `${(us / 1000).toFixed(us < 100_000 ? 1 : 0)} ms`);
const whole = (number) => Math.round(number).toLocaleString("en");

const cause = (each) => h("li", { class: "finding" },
  status(each.kind.startsWith("slow") ? "bad" : "warn", each.kind.replace("-", " ")), h("p", {}, wrapped(each.what)), h("p", { class: "advice" }, prose(each.do)));

// All charts have the same scale, so that a slow brick stands out.
function charts(bricks, end) {
  const reach = 1000 * Math.max(...bricks.flatMap((brick) => brick["latencies-ms"]), 0);
  return h("div", { class: "charts" }, bricks.map((brick) => {
    const points = brick["latencies-ms"].flatMap((ms, n, all) => (ms === null ? [] : [[end - all.length + n + 1, 1000 * ms]]));
    return h("div", {},
      points.length > 1 ? chart(brick.name, [["latest", points]], time, 10, { span_s: SECONDS - 1, reach }) : h("strong", {}, wrapped(brick.name)),
      h("p", { class: "quiet" }, status(STATES[brick.state], brick.state), ` Calls: ${known(brick["calls-s"], (n) => `${whole(n)}/s`)}. Disk wait: ${known(brick["disk-wait"], (share) => `${whole(100 * share)} %`)}.`));
  }));
}

const link = (each) => ({
  key: each.ends.join(),
  cells: [each.ends.join(" and "), status(STATES[each.state], each.state), known(each["delay-ms"], (ms) => time(1000 * ms)),
    known(each.loss, (loss) => `${(100 * loss).toFixed(1)} %`), known(each["mbit-s"], (rate) => (each.limited ? `${rate.toLocaleString("en")} Mbit/s` : `over ${whole(rate)} Mbit/s`))],
});

const client = (each) => ({
  key: each.kind + each.name,
  cells: [[h("strong", {}, each.name), h("span", { class: "quiet" }, KINDS[each.kind])], bar(each.share, 1, `${whole(100 * each.share)} %`, "ok"),
    `${size(each["write-bytes-s"])}/s`, `${size(each["read-bytes-s"])}/s`, `${whole(each["requests-s"])}/s`],
});
