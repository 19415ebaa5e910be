// The dialog that replaces a brick, either on another device or in a directory.

import { all, part, post } from "./api.js";
import { forced } from "./create.js";
import { by_name, size } from "./format.js";
import { choice, field } from "./parts.js";

/**
 * @typedef {{id: string, "peer-id": string, host: string, path: string}} Brick
 * @typedef {{name: string, capacity?: number, subvols: {bricks: Brick[]}[]}} Volume
 * @typedef {{"peer-id": string, host: string, device: string, state: string, size: {free: number}, bricks: {id: string}[]}} Device
 */

/** @param {Device} device */
const name_of = (device) => `${device.host}:${device.device}`;

/** @param {Device} device @param {Brick} brick */
const holds = (device, brick) => device.bricks.some((each) => each.id === brick.id);

/**
 * Offer the devices on peers without another copy. The dry run checks their space, tags and zones.
 * @param {Volume} volume @param {Brick} old @param {Device[]} devices
 */
function device_field(volume, old, devices) {
  const set = volume.subvols.find((each) => each.bricks.some((brick) => brick.id === old.id))?.bricks ?? [];
  const taken_peers = new Set(set.filter((brick) => brick.id !== old.id).map((brick) => brick["peer-id"]));
  const offered = devices
    .filter((device) => device.state === "online" && !holds(device, old) && !taken_peers.has(device["peer-id"]))
    .toSorted((a, b) => by_name(name_of(a), name_of(b)))
    .map((device) => [`${device["peer-id"]}:${device.device}`, `${name_of(device)} (${size(device.size.free)} free)`]);
  return choice("Device for the new brick", "device", [["", "Let the pool choose"], ...offered], "");
}

/** @param {Brick} old */
const directory_fields = (old) =>
  [field("New brick", "brick", { pattern: ".+:/.+", title: "Enter the brick as PEER:/PATH.", placeholder: `${old.host}:/bricks/new` }), forced()];

/** Return the request fields for a device or a directory. @param {string} place PEER:/PATH, or "" to let the pool choose. */
function target(place) {
  if (!place) return {};
  const at = place.indexOf(":/");
  return { "dst-peerid": place.slice(0, at).trim(), "dst-brickpath": place.slice(at + 1).trim(), flags: { "create-brick-dir": true } };
}

/** @param {Volume} volume @param {Brick} old */
export async function replace_brick(volume, old) {
  /** @type {Device[]} */
  const devices = volume.capacity ? await all("/v1/devices") : [];
  return {
    id: "brick-replace", title: `Replace ${old.host}:${old.path}`, verb: "Replace", danger: true, confirm: volume.name,
    text: "The brick leaves the volume, and self-heal fills the new one from the other copies. Until then the volume has one copy less.",
    fields: devices.some((device) => holds(device, old)) ? device_field(volume, old, devices) : directory_fields(old),
    request: (/** @type {{brick?: string, device?: string, force?: string}} */ { brick, device, force }) =>
      post(`/v1/volumes/${part(volume.name)}/replacebrick`,
        { "src-peerid": old["peer-id"], "src-brickpath": old.path, force: Boolean(force), ...target(brick ?? device ?? "") }),
  };
}
