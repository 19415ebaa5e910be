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

// Each entry has the command's syntax, the button's label, its effect, and the request for the name in the command.
const SAFE = [
  [/^gd2 volume start ([\w.-]+) force$/, "Start", "This starts the volume's offline bricks and services. Those that are running are not affected.",
    (name) => post(volume(name, "/start"), { "force-start-bricks": true })],
  [/^gd2 volume heal ([\w.-]+)$/, "Heal now", "Self-heal starts now instead of at its next scheduled run.", (name) => post(volume(name, "/heal"))],
  [/^gd2 volume heal ([\w.-]+) enable$/, "Enable self-heal", "Self-heal then brings the outdated copies up to date.", enable_heal],
  [/^gd2 volume check ([\w.-]+)(?: --wait)?$/, "Check now", "The copies are compared in the background. No file is changed.", (name) => post(volume(name, "/check"))],
  [/^gd2 peer maintenance ([\w.-]+) exit(?: --wait)?$/, "Exit maintenance", "The peer's bricks start again, and self-heal copies what they have missed.",
    (name) => post(`/v1/peers/${part(name)}/maintenance/exit`)],
  [/^gd2 peer maintenance zone ([\w.-]+) exit(?: --wait)?$/, "Exit maintenance", "The zone's bricks start again, and self-heal copies what they have missed.",
    (name) => post(`/v1/zones/${part(name)}/maintenance/exit`)],
];

export function remedy(text) {
  const [syntax, verb, effect, request] = SAFE.find(([each]) => each.test(text)) ?? [];
  const name = syntax?.exec(text)[1];
  return h("div", { class: "remedy" }, command(text),
    name && may("operator", text.startsWith("gd2 peer")) && action(verb, { title: `${verb}: ${name}`, text: effect, verb, request: () => request(name) }, "primary"));
}
