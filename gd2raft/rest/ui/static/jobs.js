// @ts-nocheck
// The page that shows rebalance and remove-brick jobs with their progress.

import { all, part, post } from "./api.js";
import { h } from "./dom.js";
import { count, duration, size } from "./format.js";
import { may } from "./me.js";
import { action, bar, command, loading, status, table, volume_link, when } from "./parts.js";

const COLOURS = { failed: "bad", unknown: "warn", completed: "ok", committed: "ok", stopped: "" };
let jobs = null;

export const runs = ({ status: state }) => ["in progress", "waiting", "unknown"].includes(state);
export const running = () => (jobs ?? []).filter(runs);
export const every_ms = () => (running().length ? 3000 : Infinity);

export async function load() {
  jobs = (await all("/v1/jobs")).sort((a, b) => runs(b) - runs(a) || b.started - a.started);
}

export const show = () => (jobs ? [h("h1", {}, "Jobs"), h("section", { class: "card" }, job_table(jobs))] : loading());

// GlusterFS estimates the remaining time only after ten minutes. Until then the progress is unknown.
function progress(job) {
  const longest = (key) => Math.max(0, ...job.parts.map((p) => p[key]));
  const left = longest("time-left-s"), spent = longest("run-time-s");
  if (!runs(job)) return `took ${duration(spent)}`;
  if (left) return bar(spent, spent + left, `about ${duration(left)} left`, "busy");
  const done = job.parts.filter((p) => !runs(p)).length;
  const scanned = job.parts.reduce((sum, p) => sum + p.lookups, 0);
  return h("div", { class: "space" },
    h("div", { class: "bar indeterminate", role: "progressbar", "aria-label": "No estimate yet" }),
    h("span", { class: "quiet" }, `${count(scanned, "file")} scanned, ${done} of ${count(job.parts.length, "peer")} done`));
}

const stop_button = (job) =>
  action(`Stop ${job.kind}`, {
    id: "job-stop", title: `Stop the ${job.kind} of ${job.volume}`, verb: "Stop",
    text: "Files that have already moved stay where they are, and the volume keeps all its bricks. Clients are not interrupted.",
    request: () => post(`/v1/volumes/${part(job.volume)}/${job.kind}/stop`),
  });

const status_command = (job) => ["gd2 volume", job.kind, job.volume, ...job.bricks.map((b) => `'${b.replaceAll("'", "'\\''")}'`), "status"].join(" ");

const may_stop = (list) => may("operator") && list.some(runs);

export const job_table = (list) =>
  table(["Volume", "Job", "State", "Progress", "Moved", "Started", ...(may_stop(list) ? [""] : [])], list.map((job) => ({
    key: job.id,
    cells: [
      volume_link(job.volume),
      h("span", { class: "whole" }, `${job.kind} ${job.option}`),
      [status(COLOURS[job.status] ?? "busy", job.status), job.failures > 0 && status("warn", count(job.failures, "failure")),
        (job.failures > 0 || job.status === "failed") && command(status_command(job))],
      progress(job),
      h("span", { class: "whole" }, `${count(job.files, "file")}, ${size(job.size)}`),
      when(new Date(job.started * 1000).toISOString()),
      ...(may_stop(list) ? [h("div", { class: "actions" }, runs(job) && stop_button(job))] : []),
    ],
  })), "No jobs yet. Rebalance and remove-brick jobs appear here.");
