import { get } from "./api.js";
import { h } from "./dom.js";
import { badge, hiddenNote, label, note, number, offsetOf, pageSize, pager, states, table, topicLink, withQuery } from "./parts.js";

export const roles = { writable: "Writable", copy: "Read-only copy", superseded: "Superseded", absent: "Absent" };

export function load({ query }) {
  const filter = { search: query.get("search") ?? "", state: query.get("state") ?? "", offset: offsetOf(query, "offset"), limit: pageSize };
  return get(`topics?${new URLSearchParams(filter)}`);
}

export function render({ status, data, query }) {
  const chosen = query.get("state") ?? "";
  const filter = (state, text) => h("a.button", { href: withQuery(query, { state, offset: 0 }), "aria-current": state === chosen && "true" }, text);
  const offered = Object.keys(states).filter((state) => status.topics[state] || state === chosen);
  return [
    h("h1", "Topics"),
    h("section.card",
      h("div.row",
        h("input", { id: "search", type: "search", placeholder: "Search topics", "aria-label": "Search topics", value: query.get("search"), autocomplete: "off" }),
        filter("", "All"), offered.map((state) => filter(state, `${label(state)} ${number(status.topics[state] ?? 0)}`))),
      data.matching === 0 ? note("No topic matches.") : table("Topics, worst first", data.topics, {
        Topic: (t) => topicLink(t.name),
        State: (t) => badge(t.state),
        Reason: (t) => t.summary,
        "RPO now": (t) => t.rpo,
        "At this site": (t) => roles[t.role],
        Mirrors: (t) => t.mirrors.join(", ") || "–",
        "#Partitions": (t) => number(t.partitionCount),
      }),
      pager(query, "offset", data.matching),
      hiddenNote(status)),
  ];
}
