import { h } from "./dom.js";
import { badge, banner, card, count, duration, figures, hiddenNote, instant, label, note, number, p99, problems, states, table, tone } from "./parts.js";

export const load = async () => null;

export function render({ status }) {
  const present = Object.keys(states).filter((state) => status.topics[state]);
  return [
    banner(status.verdict, h("h1", status.headline), h("p", status.detail),
      h("p.row", present.map((state) => h("a.chip", { href: `#/topics?state=${state}` }, badge(state, `${label(state)}: ${count(status.topics[state], "topic")}`)))),
      status.lastMove && lastMove(status), hiddenNote(status)),
    status.automaticFailover && automaticFailover(status.automaticFailover),
    status.servicePorts && card("Service listener", table("Service listener", status.servicePorts, {
      Broker: (p) => p.broker,
      State: (p) => badge(p.failed ? "critical" : p.open ? "READY" : "info", `${p.listener} is ${p.open ? "open" : "closed"}`),
      Reason: (p) => p.reason + (p.topic ? ` (topic ${p.topic})` : ""),
    })),
    card("Sites and mirrors", status.links.length ? status.links.map((l) => link(status, l))
      : note("This site has no active mirror, and no other site has registered one here. Create one at the destination with clusterctl mirrors --create.")),
    problems("What to do", status.problems),
    status.stages.length > 0 && card("What acks wait for", stages(status.stages)),
  ];
}

function lastMove({ site, lastMove: move }) {
  const how = move.automatic ? "by an automatic failover" : `by an operator's ${move.verb}; clusterctl audit history names the user`;
  return note(`The writes moved from ${move.from} to ${site} at ${instant(move.timeMs)}, ${how}.`);
}

function automaticFailover(f) {
  return card("Automatic failover",
    h("p.row", f.ready ? badge("READY", "Automatic failover: ready") : badge("warning", "Automatic failover: not ready")),
    h("p", f.ready ? `${f.source} takes the writes. If either site is lost, the other continues after ${duration(f.timeoutMs)}.` : f.reason));
}

function site(status, id, role, contactAgeMs) {
  const here = id === status.site;
  const contact = contactAgeMs < 0 ? "Remote site" : `Last contact ${contactAgeMs < 1000 ? "just now" : `${duration(contactAgeMs)} ago`}`;
  return h(here ? "div.site.here" : "div.site",
    h("span.note", role, here && " · this site"), h("strong", id),
    h("span.note", here ? `${status.liveBrokers} of ${count(status.brokers, "broker")} live` : contact));
}

function link(status, l) {
  let latency = l.source === status.site ? "no recent SYNC acks" : `see ${l.source}`;
  if (l.ackLatency) latency = [duration(l.ackLatency.meanMs), h("span.note", ` p99 ${p99(l.ackLatency)}`)];
  return h("div.link",
    site(status, l.source, l.ended ? "Former source" : "Source", l.contactAgeMs),
    h(`div.wire.${tone(l.state)}`,
      h("p.row", h("span", "Mirror ", h("strong", l.mirror)), badge(l.state, l.summary)),
      h(l.ended ? "div.arrow.ended" : "div.arrow", { role: "img", "aria-label": `from ${l.source} to ${l.destination}` }),
      figures(l.ended ? { "RPO now": l.rpo } : { "RPO now": l.rpo, "Ack latency": latency })),
    site(status, l.destination, l.ended ? "Takes the writes" : "Destination", l.contactAgeMs));
}

function stages(list) {
  const slowest = Math.max(0.001, ...list.map((s) => s.latency?.meanMs ?? 0));
  const bar = (ms) => h("svg.meter", { "aria-hidden": "true" }, h("rect", { width: `${(100 * ms) / slowest}%`, height: "100%", rx: 3 }));
  const waiting = (s) => (s.waitingPartitions < 0 ? "–" : count(s.waitingPartitions, "partition"));
  return [
    table("Stages", list, {
      Stage: (s) => s.label,
      "Waiting now": (s) => (s.longestWaitMs >= 1000 ? badge("warning", `${waiting(s)}, at least ${duration(s.longestWaitMs)}`) : waiting(s)),
      "#Mean": (s) => (s.latency ? [bar(s.latency.meanMs), h("span.value", duration(s.latency.meanMs))] : "–"),
      "#p99": (s) => (s.latency ? p99(s.latency) : "–"),
      "#Batches": (s) => number(s.latency?.batches ?? 0),
    }),
    note("Latencies cover the last minute. The stages run in parallel, so the slowest one decides."),
  ];
}
