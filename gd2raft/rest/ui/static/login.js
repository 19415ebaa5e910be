// Who are you? The secret goes to this daemon once, and is kept nowhere: a cookie stays.

import { ask } from "./api.js";
import { h } from "./dom.js";

export function login(done) {
  const said = h("p", { class: "said", role: "alert" });
  const form = h("form", {
    class: "login card",
    onsubmit: async (event) => {
      event.preventDefault();
      const { user, secret } = Object.fromEntries(new FormData(event.target));
      try {
        done((await ask("POST", "/ui/session", { user, secret })).data);
      } catch (error) {
        said.className = "said wrong";
        said.textContent = error.status === 401 ? "The user or the secret is not right." : error.message;
      }
    },
  },
    h("img", { src: "/ui/icon.svg", alt: "", class: "mark" }),
    h("h1", {}, "Log in to the pool"),
    ...(window.isSecureContext ? [] : [h("p", { class: "quiet" }, "Others on the network can read a secret that is typed here. ",
      h("a", { href: location.href.replace(/^http:/, "https:") }, "Use HTTPS"))]),
    h("label", {}, "User", h("input", { name: "user", value: "gd2", required: true, autocomplete: "username" })),
    h("label", {}, "Secret", h("input", { name: "secret", type: "password", required: true, autocomplete: "current-password", autofocus: true })),
    h("p", { class: "quiet" }, "The secret of gd2, as root on any peer:", h("br"), h("code", {}, "cat /var/lib/gd2raft/auth")),
    said,
    h("button", { class: "primary" }, "Log in"));
  return h("main", { class: "center" }, form);
}
