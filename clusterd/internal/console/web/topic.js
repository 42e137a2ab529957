import { get } from "./api.js";
import { coverage } from "./coverage.js";
import { h } from "./dom.js";
import { badge, card, figures, name, note, number, pagedTable, problems } from "./parts.js";
import { roles } from "./topics.js";

export const load = ({ topic }) => get(`topics/${topic}`);

export function render({ status, data: t, query, redraw }) {
  return [
    h("h1.row", name(t.name), badge(t.state)),
    h("section.card", figures({ Reason: t.summary, "RPO now": t.rpo, "At this site": roles[t.role], Mirrors: t.mirrors.join(", ") || "none" })),
    problems("What to do", t.problems),
    t.role !== "absent" && [
      card("Coverage", coverage(t, status.timeMs, query, redraw)),
      card("Partitions", pagedTable(query, "partitions", t.partitions, {
        Partition: (p) => p.partition,
        Leader: (p) => (p.leader < 0 ? badge("critical", "None") : `Broker ${p.leader}`),
        "In sync": inSync,
        "#Log start": (p) => number(p.logStart),
        "#High watermark": (p) => number(p.highWatermark),
        "#Log end": (p) => number(p.logEnd),
        Mirrors: (p) => (p.copies.length ? p.copies.map((c) => h("div", `${c.mirror}: ${c.state}, lag ${number(c.lag)}`, c.error && note(c.error))) : "–"),
      })),
      card("Consumer groups", t.groups.length === 0 ? note("No group that you may see has committed offsets here.") : pagedTable(query, "groups", t.groups, {
        Group: (g) => name(g.group),
        "Members at this site": (g) => (g.active ? "Yes" : "None"),
        "#Partitions": (g) => number(g.partitions),
        "#Lag": (g) => number(g.lag),
      })),
    ],
  ];
}

function inSync(p) {
  const text = `${p.isr.length} of ${p.replicas.length}`;
  return p.isr.length < p.replicas.length ? badge("warning", text) : text;
}
