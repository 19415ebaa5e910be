// @ts-nocheck
// The card that shows how far self-heal has filled each new brick.

import { duration, size } from "./format.js";
import { bar, card, table, volume_link } from "./parts.js";

const number = (n) => n.toLocaleString("en");
const share = (refill, key, format) => `${format(refill[`${key}-done`])} of ${refill.estimated ? "about " : ""}${format(refill[key])}`;
function pace({ waiting, uncompared, obstacle, fraction, "files-compared": compared, "time-left-s": left }) {
  if (obstacle) return `waiting: ${obstacle}`;
  if (uncompared && (fraction >= 1 || compared > 0)) return `comparing, ${number(compared)} files so far`;
  if (waiting) return "waiting for self-heal";
  return left ? `about ${duration(left)} left` : "no estimate of the time";
}

export const refill_card = (refills) =>
  refills.length > 0 && card("Filling new bricks", table(["Volume", "Brick", "Progress", "Files", "Data"], refills.map((refill) => ({
    key: refill.host + refill.path,
    cells: [
      volume_link(refill.volume),
      `${refill.host}:${refill.path}`,
      bar(refill.fraction, 1, pace(refill), refill.waiting ? "warn" : "busy"),
      share(refill, "files", number),
      share(refill, "size", size),
    ],
  }))));
