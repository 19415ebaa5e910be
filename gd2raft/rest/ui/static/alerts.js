// @ts-nocheck
// The page on which an administrator chooses who is notified of problems.

import { del, get, part, post } from "./api.js";
import { h } from "./dom.js";
import { count } from "./format.js";
import { action, card, choice, field, loading, notice, status, table, wrapped } from "./parts.js";

const LEVELS = { error: "errors", warning: "warnings and errors", info: "all findings" };
const HEARTBEAT = "/v1/alerts/heartbeat";
let now = null;

export async function load() {
  now = (await get("/v1/alerts")).data;
}

export function show() {
  if (!now) return loading();
  const rows = now.receivers.map((r) => ({ key: r.name, cells: [h("strong", {}, wrapped(r.name)), r.service, LEVELS[r.severity], state(r), buttons(r)] }));
  const { enabled, error } = now.heartbeat;
  return [
    h("h1", {}, "Alerts"),
    card(["Receivers", action("Add a receiver", add())], table(["Name", "Service", "Receives", "State", ""], rows, "Nobody is notified when the pool has a problem.")),
    card(["Heartbeat", [action("Set the URL", set_heartbeat()), enabled && action("Turn off", stop_heartbeat(), "danger")]],
      enabled
        ? h("p", {}, error ? status("warn", "failing") : status("ok", "on"), " ", error || "The URL is requested every five minutes while the pool is healthy.")
        : h("p", { class: "empty" }, "A pool that is entirely down cannot send alerts. A heartbeat lets an outside service notice that.")),
  ];
}

function state(receiver) {
  const waiting = `${count(receiver.waiting, "message")} waiting`;
  return receiver["failing-since"] ? status("warn", `failing, ${waiting}`) : waiting;
}

const add = () => ({
  id: "alert-add", title: "Add a receiver", verb: "Add", text: "Give an Apprise URL for mail, ntfy, Slack, Matrix or another service. It is never shown again.",
  fields: [field("URL", "url", { placeholder: "mailto://HOST?from=ADDRESS&to=ADDRESS" }), field("Name (optional)", "name", { required: false }), choice("Receives", "severity", Object.entries(LEVELS), "warning")],
  request: (typed) => post("/v1/alerts/receivers", { ...typed, url: typed.url.trim() }),
});

const sent = () => notice({ title: "The test message was sent", text: "Check that it has arrived.", verb: "Done" });

const buttons = ({ name }) => h("div", { class: "actions" },
  action("Test", { id: "alert-test", title: `Send a test message to ${name}`, verb: "Send", request: () => post("/v1/alerts/test", { name }), done: sent }),
  action("Remove", { id: "alert-remove", title: `Remove ${name}`, verb: "Remove", danger: true, text: "It receives no more alerts.", request: () => del(`/v1/alerts/receivers/${part(name)}`) }, "danger"));

const set_heartbeat = () => ({
  id: "heartbeat-set", title: "Set the heartbeat URL", verb: "Save", fields: [field("URL", "url", { type: "url" })], request: (typed) => post(HEARTBEAT, typed),
});

const stop_heartbeat = () => ({
  id: "heartbeat-remove", title: "Turn the heartbeat off", verb: "Turn off", danger: true, text: "The outside service will report the pool as down.", request: () => del(HEARTBEAT),
});
