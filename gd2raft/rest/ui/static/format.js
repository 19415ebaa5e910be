// @ts-nocheck
// Formatting of numbers, sizes and times.

const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

export function size(bytes) {
  let unit = 0;
  while (bytes >= 1024 && unit < UNITS.length - 1) { bytes /= 1024; unit += 1; }
  return `${bytes >= 100 || unit === 0 ? Math.round(bytes) : bytes.toFixed(1)} ${UNITS[unit]}`;
}

export const count = (n, one, many = `${one}s`) => `${n.toLocaleString("en")} ${n === 1 ? one : many}`;
export const part_of = (part, whole) => `${part.toLocaleString("en")} of ${whole.toLocaleString("en")}`;
export const percent = (part, whole) => (whole ? Math.round((100 * part) / whole) : 0);

export function ago(moment) {
  const seconds = Math.max(0, (Date.now() - new Date(moment)) / 1000);
  if (seconds < 5) return "just now";
  if (seconds < 60) return `${Math.floor(seconds)} s ago`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ago`;
  if (seconds < 86400) return `${Math.floor(seconds / 3600)} h ago`;
  return `${Math.floor(seconds / 86400)} d ago`;
}

export const duration = (s) =>
  s < 90 ? `${Math.max(1, Math.round(s))} s` : s < 5400 ? `${Math.round(s / 60)} min` : s < 172_800 ? `${(s / 3600).toFixed(1)} h` : `${Math.round(s / 86_400)} days`;

// Capitalize a message from the daemon, unless it begins with the name of a command or program.
export const sentence = (text) => text.replace(/^(?!gluster|quotad|bitd)[a-z](?=[a-z]* )/, (first) => first.toUpperCase());
export const by_name = new Intl.Collator("en", { numeric: true }).compare;

export const clock = (moment) =>
  new Date(moment).toLocaleString([], { dateStyle: "medium", timeStyle: "medium" });

const SIZE = /^\s*(\d+(?:\.\d+)?)\s*([kmgtp]?)(i?b)?\s*$/i;

// Convert "10 GiB" to bytes, or throw an error for the user. As in gd2, G, GB and GiB all mean 2^30.
export function bytesOf(text) {
  const match = SIZE.exec(text);
  const bytes = match && Math.round(Number(match[1]) * 1024 ** " kmgtp".indexOf(match[2].toLowerCase() || " "));
  if (!bytes) throw new Error(`${text} is not a valid size. Enter a size such as 100 GiB.`);
  return bytes;
}
