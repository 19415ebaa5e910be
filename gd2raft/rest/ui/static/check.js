// @ts-nocheck
// The card of a volume's page that shows its latest check, and starts checks and repairs.

import { ask, part, post } from "./api.js";
import { h } from "./dom.js";
import { ago, clock, count, size } from "./format.js";
import { may } from "./me.js";
import { action, bar, card, loading, prose, status, table, wrapped } from "./parts.js";

const SHOWN = 10;
const STATES = { consistent: ["ok", "consistent"], inconsistent: ["bad", "damaged"], incomplete: ["warn", "incomplete"], running: ["", "running"], "never-checked": ["", "never checked"] };
const path = (volume, more) => `/v1/volumes/${part(volume.name)}/${more}`;

export const sources = (volume) => ({ check: path(volume, "check") });

export function show(volume, { check }) {
  if (!check) return card("Check", check === undefined ? loading() : h("p", { class: "empty" }, "The latest check could not be loaded."));
  const rows = check.problems.slice(0, SHOWN).map((p, key) => ({
    key,
    cells: [
      [h("strong", {}, wrapped(p.path)), h("div", { class: "quiet" }, prose(p.detail))],
      status(p.repairable ? "warn" : "bad", p.kind),
      [p.copies.length > 0 ? p.copies.map((copy) => candidate(volume, check, p, copy)) : p.bricks.map((brick) => h("div", {}, h("span", { class: "quiet" }, "Bad: "), wrapped(brick))), h("div", { class: "quiet" }, prose(p.plan))],
    ],
  }));
  return card(["Check", volume.state === "Started" && buttons(volume, check)],
    h("p", {}, status(...STATES[check.result]), " ", summary(check)),
    check.result === "running" && bar(check.fraction ?? 0, 1, "Progress"),
    check.incomplete.map((reason) => h("p", { class: "advice" }, prose(reason))),
    rows.length > 0 && table(["File", "Problem", "Copies"], rows, ""),
    check["problem-count"] > rows.length && h("p", { class: "quiet" }, prose(`\`gd2 volume check ${volume.name} status\` lists all ${count(check["problem-count"], "problem")}`)),
    check.result !== "never-checked" && h("p", { class: "quiet" }, `Last complete check: ${age(check.checked)}. Last complete deep check: ${age(check["deep-checked"])}.`),
    check.schedule && h("p", { class: "quiet" }, `The next scheduled check is due on ${clock(check.schedule["next-run"])}.`));
}

// One of the copies between which a person must choose. One fragment of a dispersed file is no choice.
function candidate(volume, check, problem, copy) {
  const facts = copy.exists ? [`${copy.size.toLocaleString("en")} bytes`, `modified ${clock(1000 * copy.modified)}`, copy.digest && `SHA-256 ${copy.digest.slice(0, 16)}`] : ["missing"];
  const may_choose = may("admin") && copy.exists && !volume["disperse-count"] && volume.state === "Started" && check.result !== "running";
  return h("div", { class: "candidate" }, wrapped(copy.brick), h("div", { class: "quiet" }, [...facts, copy.note].filter(Boolean).join(", ")),
    may_choose && action("Use this copy", () => repair(volume, { paths: [problem.path], source: copy.brick })));
}

const age = (moment) => (moment ? ago(moment) : "never");

function summary(check) {
  if (check.result === "never-checked") return "A check shows whether the copies on the bricks are equal.";
  const waiting = check.waiting ? ` It is waiting for ${check.waiting}.` : "";
  if (check.action === "repair") return `The repair has fixed ${count(check["repaired-count"], "problem")} and left ${check["problem-count"]}.${waiting}`;
  const scope = check.paths.length ? ` in ${check.paths.join(", ")}` : "";
  return `The ${check.deep ? "deep" : "quick"} check has examined ${count(check.files, "file")}${check.size ? ` (${size(check.size)})` : ""}${scope} and found ${count(check["problem-count"], "problem")}.${check.deep ? "" : " It does not read the contents of files."}${waiting}`;
}

function buttons(volume, check) {
  if (!may("operator")) return false;
  if (check.result === "running") return action("Stop", { id: "check-stop", title: `Stop the ${check.action} of ${volume.name}`, verb: "Stop", text: "The problems that were found so far stay listed.", request: () => post(path(volume, "check/stop")) });
  return [
    action("Quick check", { id: "check-quick", title: `Check ${volume.name}`, verb: "Check", text: "This compares the names and attributes of all files, and changes nothing.", request: () => post(path(volume, "check")) }),
    action("Deep check", { id: "check-deep", title: `Check the contents of ${volume.name}`, verb: "Check", text: "This reads all data at up to 64 MiB/s per brick, and changes nothing.", request: () => post(path(volume, "check"), { deep: true }) }),
    may("admin") && check["repairable-count"] > 0 && action("Repair", () => repair(volume)),
  ];
}

// Show every action of the plan. The daemon refuses the repair if the plan has changed meanwhile.
async function repair(volume, choice = {}) {
  const plan = (await ask("POST", path(volume, "repair/plan"), choice)).data;
  const item = (file, texts = []) => h("li", {}, h("strong", {}, wrapped(file)), texts.map((text) => h("div", { class: "quiet" }, prose(text))));
  const list = (head, items) => items.length > 0 && [h("p", {}, head), h("ul", { class: "plan" }, items)];
  const lost = (deletes) => [...new Set(plan.actions.filter((each) => each["gives-up"] && each["may-delete"] === deletes).map((each) => each.path))].map((file) => item(file));
  const files = [...Map.groupBy(plan.actions, (each) => each.path)];
  return {
    id: "repair", title: `Repair ${volume.name}`, verb: "Repair", danger: plan["given-up"].length > 0,
    text: `The repair performs ${count(plan.actions.length, "action")} and no others. What it replaces with a better copy is kept on its brick for ${plan["kept-days"]} days.`,
    fields: [
      // This list comes first, because the button stays visible while the end of a long plan does not.
      list("It gives up data that exists nowhere else, and keeps it until you purge it:", lost(false)),
      list("It may delete these shards of deleted files for good, because a brick is full:", lost(true)),
      list("These are the actions for each file:", files.map(([file, actions]) => item(file, actions.map((each) => each.text)))),
      list("These problems stay open:", plan.open.slice(0, SHOWN).map((each) => item(each.path, [each.plan]))),
      plan.open.length > SHOWN && h("p", { class: "quiet" }, prose(`\`gd2 volume check ${volume.name} status\` also lists the other ${count(plan.open.length - SHOWN, "problem")}`)),
    ],
    request: () => post(path(volume, "repair"), { ...choice, "check-id": plan.check }),
  };
}
