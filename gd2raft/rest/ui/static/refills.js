// The card that shows how far self-heal has filled each new brick.

import { duration, size } from "./format.js";
import { bar, card, table, volume_link } from "./parts.js";

const number = (n) => n.toLocaleString("en");
const share = (refill, key, format) => `${format(refill[`${key}-done`])} of ${refill.estimated ? "about " : ""}${format(refill[key])}`;
const pace = ({ waiting, "time-left-s": left }) => (waiting ? "waiting for self-heal" : left ? `about ${duration(left)} left` : "no estimate of the time");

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
