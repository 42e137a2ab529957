// Routing, polling and the marking of stale data.
import { get } from "./api.js";
import { h, patch } from "./dom.js";
import * as failover from "./failover.js";
import * as overview from "./overview.js";
import { badge, card, duration, instant, label, note, withQuery } from "./parts.js";
import * as topic from "./topic.js";
import * as topics from "./topics.js";

const pollMs = 2000;
const staleMs = 10000;
const $ = (selector) => document.querySelector(selector);

let shown = null; // the last complete response, with its route
let failure = null;
let newestRequest = 0;
let timer;

function route() {
  const [path, search] = location.hash.split("?");
  const [, section = "", name] = path.split("/");
  let page = overview;
  if (section === "topics") page = name ? topic : topics;
  if (section === "failover") page = failover;
  return { path, section, page, topic: name, query: new URLSearchParams(search) };
}

async function refresh() {
  clearTimeout(timer);
  const request = ++newestRequest;
  const at = route();
  const [status, data] = await Promise.allSettled([get("status").then((s) => ({ ...s, observedAt: Date.now() - s.ageMs })), at.page.load(at)]);
  if (request !== newestRequest) return;
  timer = setTimeout(refresh, pollMs);
  failure = status.reason ?? (data.reason?.status < 500 ? null : data.reason);
  if (!failure) {
    const navigated = shown && shown.path !== at.path;
    shown = { ...at, status: status.value, data: data.value, refusal: data.reason, redraw: draw };
    if (navigated) {
      $("main").replaceChildren();
      $("main").focus({ preventScroll: true });
      scrollTo(0, 0);
    }
    draw();
  }
  showFreshness();
}

function draw() {
  try {
    patch($("main"), h("div", shown.refusal ? card("Cannot show this page", note(shown.refusal.message)) : shown.page.render(shown)));
  } catch (error) {
    failure = error; // the previous verdict is still on screen and must not look current
  }
  const search = $("#search");
  if (search && search !== document.activeElement) search.value = shown.query.get("search") ?? "";
  patch($("#site"), h("div", shown.status.site));
  patch($("#announcement"), h("div", shown.status.headline));
  for (const link of document.querySelectorAll("nav a")) link.ariaCurrent = link.hash === `#/${shown.section}` ? "page" : null;
}

function showFreshness() {
  if (!shown && !failure) return;
  const status = shown?.status;
  const age = status && Date.now() - status.observedAt;
  const stale = Boolean(failure) || age > staleMs;
  const cause = failure?.status ? failure.message : `${status?.site ?? "clusterd"} is not responding`;
  document.body.classList.toggle("stale", stale);
  document.title = `${stale ? "Stale" : label(status.verdict)} · ${status?.site ?? "lockstep"}`;
  $("#stale").hidden = !stale;
  patch($("#stale"), h("div", stale && [h("strong", `Stale: ${cause}. `), status && `This page shows the state at ${instant(status.timeMs)}. `, "Retrying."]));
  patch($("#freshness"), h("div", stale ? badge("UNKNOWN", "Stale") : badge(status.verdict),
    status && h("span.note", age < 4000 && !stale ? "Updated just now" : `Updated ${duration(Math.ceil(age / 1000) * 1000)} ago`)));
}

async function copy(button) {
  getSelection().selectAllChildren(button.previousSibling);
  // The clipboard API exists only on HTTPS and localhost.
  const copied = (await navigator.clipboard?.writeText(button.dataset.copy).then(() => true, () => false)) || document.execCommand("copy");
  button.textContent = copied ? "Copied" : "Selected";
  setTimeout(() => (button.textContent = "Copy"), 1500);
}

addEventListener("hashchange", refresh);
document.addEventListener("visibilitychange", () => {
  showFreshness();
  if (!document.hidden) refresh();
});
document.addEventListener("click", ({ target }) => target.dataset.copy && copy(target));
document.addEventListener("input", ({ target }) => location.replace(withQuery(route().query, { search: target.value.trim(), offset: 0 })));
setInterval(showFreshness, 1000);
refresh();
