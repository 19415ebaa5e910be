// @ts-nocheck
// The page that lists events and updates as new ones arrive.

import { h } from "./dom.js";
import { ago, clock } from "./format.js";
import { live } from "./live.js";
import { may } from "./me.js";
import { events, folded, newest_first, pager } from "./parts.js";

let wanted = "";
let page = 1;
let least = "info";
const RANK = { info: 0, warning: 1, error: 2 };

// Show absolute times, because "3 h ago" cannot be compared with a log.
const dated = (moment) => h("time", { datetime: moment, title: ago(moment) }, clock(moment));

export function show(redraw) {
  const found = live.events.filter((e) => RANK[e.severity] >= RANK[least] && `${e.text} ${e.name} ${e.user} ${e["request-id"]}`.toLowerCase().includes(wanted.toLowerCase()));
  const { rows, buttons } = pager(folded(newest_first(found)), page, 50, (to) => { page = to; redraw(); });
  return [
    h("div", { class: "row" }, h("h1", {}, "Events"), may("admin", true) && h("a", { href: "#/audit" }, "Audit trail")),
    h("section", { class: "card unabridged" },
      h("div", { class: "row filters" },
        h("label", { class: "search" }, "Find", h("input", { type: "search", value: wanted, placeholder: "text, user or request id", oninput: (e) => { wanted = e.target.value; page = 1; redraw(); } })),
        h("label", {}, "Show", h("select", { onchange: (e) => { least = e.target.value; page = 1; redraw(); } },
          Object.entries({ info: "all", warning: "warnings and errors", error: "errors" }).map(([value, text]) => h("option", { value, selected: value === least }, text))))),
      events(rows, `None of the last ${live.events.length} events matches.`, dated), buttons),
  ];
}
