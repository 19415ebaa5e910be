// @ts-nocheck
// The table of zones on the peers page, with the maintenance of a whole zone.

import { get, part, post } from "./api.js";
import { h } from "./dom.js";
import { by_name, part_of, size } from "./format.js";
import { live } from "./live.js";
import { may } from "./me.js";
import { action, card, status, table, volume_link, wrapped } from "./parts.js";

const NAMED_MAX = 3;

export const load_zones = async () => (await get("/v1/zones")).data.sort((a, b) => by_name(a.name, b.name));

export function zone_card(zones) {
  if (!zones.length) return null;
  const may_act = may("operator", true);
  const heads = ["Zone", "State", "Peers online", "Voters", "Free", "Its loss stops", ...(may_act ? ["Maintenance"] : [])];
  return card("Zones", table(heads, zones.map((zone) => ({
    key: zone.name,
    cells: [
      h("strong", {}, wrapped(zone.name)), status(...state_of(zone)), part_of(zone.online, zone.peers), String(zone.voters),
      zone.size ? size(zone.free) : "–", losses(zone), ...(may_act ? [maintenance(zone)] : []),
    ],
  }))));
}

function state_of(zone) {
  if (zone["in-maintenance"] === zone.peers) return ["warn", "maintenance"];
  if (zone.online === 0) return ["bad", live.stale ? "not seen" : "offline"];
  if (zone["in-maintenance"]) return ["warn", `${zone["in-maintenance"]} in maintenance`];
  return zone.online < zone.peers ? ["warn", "partly online"] : ["ok", "online"];
}

function losses(zone) {
  const volumes = zone["needed-by"];
  const named = volumes.slice(0, NAMED_MAX).map((name) => volume_link(name));
  if (zone["needed-for-quorum"]) named.unshift("the quorum");
  if (!named.length) return "nothing";
  const more = volumes.length > NAMED_MAX && ` and ${volumes.length - NAMED_MAX} more`;
  return [named.map((each, at) => [at > 0 && ", ", each]), more];
}

function maintenance(zone) {
  const path = `/v1/zones/${part(zone.name)}/maintenance`;
  if (zone["in-maintenance"]) {
    return action("Exit", {
      id: "zone-maintenance-exit", title: `Bring zone ${zone.name} back`, verb: "Exit maintenance",
      text: "The bricks of all its peers start again, and self-heal copies what they have missed.", request: () => post(`${path}/exit`),
    }, "primary");
  }
  return action("Enter", {
    id: "zone-maintenance-enter", title: `Take zone ${zone.name} out of service`, verb: "Enter maintenance",
    text: "The bricks of all its peers stop, so that you can reboot or repair them. This is refused if a volume would go offline.", request: () => post(`${path}/enter`),
  });
}
