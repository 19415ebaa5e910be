// @ts-nocheck
// Shows an advised command, with a button that runs it if the command cannot lose data.

import { get, part, post } from "./api.js";
import { h } from "./dom.js";
import { may } from "./me.js";
import { action, command } from "./parts.js";

const volume = (name, more = "") => `/v1/volumes/${part(name)}${more}`;

async function enable_heal(name) {
  const dispersed = (await get(volume(name))).data["disperse-count"] > 0;
  return post(volume(name, "/options"), { options: { [`cluster.${dispersed ? "disperse-" : ""}self-heal-daemon`]: "enable" } });
}

// `change` returns the request for the name that `syntax` finds in the command.
const SAFE = [
  { id: "remedy-start", syntax: /^gd2 volume start ([\w.-]+) force$/, verb: "Start",
    text: "This starts the volume's offline bricks and services. Those that are running are not affected.",
    change: (name) => post(volume(name, "/start"), { "force-start-bricks": true }) },
  { id: "remedy-heal", syntax: /^gd2 volume heal ([\w.-]+)$/, verb: "Heal now",
    text: "Self-heal starts now instead of at its next scheduled run.",
    change: (name) => post(volume(name, "/heal")) },
  { id: "remedy-enable-heal", syntax: /^gd2 volume heal ([\w.-]+) enable$/, verb: "Enable self-heal",
    text: "Self-heal then brings the outdated copies up to date.",
    change: enable_heal },
  { id: "remedy-check", syntax: /^gd2 volume check ([\w.-]+)(?: --wait)?$/, verb: "Check now",
    text: "The copies are compared in the background. No file is changed.",
    change: (name) => post(volume(name, "/check")) },
  { id: "remedy-peer-exit", syntax: /^gd2 peer maintenance ([\w.-]+) exit(?: --wait)?$/, verb: "Exit maintenance",
    text: "The peer's bricks start again, and self-heal copies what they have missed.",
    change: (name) => post(`/v1/peers/${part(name)}/maintenance/exit`) },
  { id: "remedy-zone-exit", syntax: /^gd2 peer maintenance zone ([\w.-]+) exit(?: --wait)?$/, verb: "Exit maintenance",
    text: "The zone's bricks start again, and self-heal copies what they have missed.",
    change: (name) => post(`/v1/zones/${part(name)}/maintenance/exit`) },
];

export function remedy(text) {
  const safe = SAFE.find((each) => each.syntax.test(text));
  const name = safe?.syntax.exec(text)[1];
  return h("div", { class: "remedy" }, command(text),
    name && may("operator", text.startsWith("gd2 peer")) && action(safe.verb, { ...safe, title: `${safe.verb}: ${name}`, request: () => safe.change(name) }, "primary"));
}
