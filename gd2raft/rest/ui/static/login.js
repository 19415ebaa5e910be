// @ts-nocheck
// The login form. The secret is sent to this daemon once and is not stored. Only a cookie remains.

import { ask } from "./api.js";
import { h } from "./dom.js";
import { sentence } from "./format.js";

// Do not ask for the secret if others on the network could read it.
function toHttps() {
  return h("main", { class: "center" }, h("div", { class: "login card" },
    h("img", { src: "/ui/icon.svg", alt: "", class: "mark" }),
    h("h1", {}, "Log in to the pool"),
    h("p", {}, h("a", { href: location.href.replace(/^http:/, "https:") }, "Continue with HTTPS"), ". Without it, others on the network could read your secret."),
    h("p", { class: "quiet" }, "To make your browser trust the pool, import this CA certificate from any peer:", h("br"), h("code", {}, "/var/lib/gd2raft/tls/services/ca.pem"))));
}

export function login(done) {
  if (!window.isSecureContext) return toHttps();
  const outcome = h("p", { class: "outcome", role: "alert" });
  const form = h("form", {
    class: "login card",
    onsubmit: async (event) => {
      event.preventDefault();
      const { user, secret } = Object.fromEntries(new FormData(event.target));
      try {
        done((await ask("POST", "/ui/session", { user: user.trim(), secret })).data);
      } catch (error) {
        outcome.className = "outcome wrong";
        outcome.textContent = error.status === 401 ? "The user name or the secret is incorrect." : [error.message, error.hint].filter(Boolean).map(sentence).join(". ");
      }
    },
  },
    h("img", { src: "/ui/icon.svg", alt: "", class: "mark" }),
    h("h1", {}, "Log in to the pool"),
    h("label", {}, "User", h("input", { name: "user", value: "gd2", required: true, autocomplete: "username" })),
    h("label", {}, "Secret", h("input", { name: "secret", type: "password", required: true, autocomplete: "current-password", autofocus: true })),
    h("p", { class: "quiet" }, "To get the secret of user gd2, run this as root on any peer:", h("br"), h("code", {}, "cat /var/lib/gd2raft/auth")),
    outcome,
    h("button", { class: "primary" }, "Log in"));
  return h("main", { class: "center" }, form);
}
