// The coverage timeline of one topic. The audit reads journals, so it loads apart from the rest of the page and less often.
import { get } from "./api.js";
import { h } from "./dom.js";
import { badge, duration, instant, label, name, note, pagedTable, tone, withQuery } from "./parts.js";

const periods = new Map([["1h", 36e5], ["24h", 864e5], ["7d", 7 * 864e5], ["90d", 90 * 864e5]]);
const reloadMs = 30000;
let latest = {};

export function coverage(topic, nowMs, query, redraw) {
  const period = periods.has(query.get("period")) ? query.get("period") : "24h";
  const key = `${topic.name} ${period} ${topic.state}`;
  if (latest.key !== key) latest = { key, due: 0 };
  if (Date.now() >= latest.due) reload(latest, topic.name, nowMs - periods.get(period)).then(redraw);

  const choice = (p) => h("a.button", { href: withQuery(query, { period: p, intervals: 0 }), "aria-current": p === period && "true" }, p);
  const { report, error } = latest;
  const intervals = (report?.topics ?? []).flatMap((t) => t.intervals ?? []).sort((a, b) => a.fromMs - b.fromMs);
  return [
    h("div.row", [...periods.keys()].map(choice)),
    error && note(`Coverage is unknown: ${error.message}`),
    !report && !error && note("Reading the journals…"),
    report && (intervals.length ? timeline(intervals, query) : note("The journals of this site say nothing about this period.")),
    report?.problems?.map((text) => note(text)),
  ];
}

async function reload(entry, topic, since) {
  entry.due = Infinity;
  try {
    Object.assign(entry, { report: await get(`audit/coverage?${new URLSearchParams({ topic, since })}`, 120000), error: null });
  } catch (error) {
    Object.assign(entry, { report: null, error });
  }
  entry.due = Date.now() + reloadMs;
}

function timeline(intervals, query) {
  const from = intervals[0].fromMs;
  const to = intervals.at(-1).toMs;
  const percent = (ms) => (100 * ms) / Math.max(1, to - from);
  // Gaps are taller, are drawn last and have a minimum width, so that a second stays visible in a quarter.
  const heights = { good: 10, warn: 20, bad: 32 };
  const height = (i) => heights[tone(i.state)];
  const bar = (i) => h(`rect.${tone(i.state)}`,
    { x: `${Math.min(99.6, percent(i.fromMs - from))}%`, width: `${Math.max(0.4, percent(i.toMs - i.fromMs))}%`, y: 16 - height(i) / 2, height: height(i) },
    h("title", `${label(i.state)}: ${i.reason}`));
  return [
    h("svg.timeline", { role: "img", "aria-label": "Timeline of the intervals in the table below" }, intervals.toSorted((a, b) => height(a) - height(b)).map(bar)),
    h("p.axis.note", h("span", instant(from)), h("span", instant(to))),
    pagedTable(query, "intervals", intervals.toReversed(), {
      From: (i) => h("time", instant(i.fromMs)),
      "#Duration": (i) => duration(i.toMs - i.fromMs),
      State: (i) => badge(i.state),
      Reason: (i) => i.reason,
      By: (i) => (i.principal ? name(i.principal) : "–"),
    }),
  ];
}
