// The timeline of the last hour: a bar for the failures in each minute, and a pin for each event.
import {HOUR_MS, MINUTE_MS, minuteText, now, startTime, zone} from "./clock.js";
import {cluster} from "./cluster.js";
import {$, paint, setText} from "./dom.js";
import {plural, readable} from "./text.js";

/** @typedef {ReturnType<typeof paint> & {x: (time: number) => number, base: number, end: number}} Strip */

const OUTAGES = ["service-failing", "service-down", "job-failing", "cron-failed"];
const TOP = 14, TICK_MS = 10 * MINUTE_MS;

// Returns the entries of the history in which a member, a service or a job fails. A finding counts
// when it begins, and again when it turns urgent, as when a degraded service loses its last instance.
function failureEntries() {
  const wasUrgent = new Map();
  return cluster.history.filter(({event, name, urgent, began}) => {
    if (!event.startsWith("finding-") || !OUTAGES.includes(name)) return event === "member-failed";
    const finding = `${name} ${began}`, escalates = event === "finding-update" && urgent && !wasUrgent.get(finding);
    wasUrgent.set(finding, urgent);
    return event === "finding-start" || escalates;
  });
}

/** Hatches the time before the agent's start.
 * @param {Strip} strip */
function drawAxis({pen, width, height, color, x, base, end}) {
  pen.fillStyle = color("line");
  pen.fillRect(0, base, width, 1);
  for (let at = x(startTime()) - 1; at > 0; at -= 6) pen.fillRect(at, TOP, 1, base - TOP);
  $("unrecorded").hidden = x(startTime()) <= 0;
  pen.fillStyle = color("quiet");
  for (let time = end - end % TICK_MS; time > end - HOUR_MS; time -= TICK_MS) {
    const text = minuteText(time), at = x(time), half = pen.measureText(text).width / 2;
    pen.fillRect(at, base, 1, 4);
    if (at > half && at < width - half) pen.fillText(text, at - half, height - 2);
  }
}

/** @type {(strip: Strip, failures: Entry[]) => void} */
function drawFailures({pen, width, color, x, base, end}, failures) {
  const counts = new Array(60).fill(0);
  for (const {time} of failures) counts[Math.floor(Math.max(0, end - Date.parse(time)) / MINUTE_MS)]++;
  pen.fillStyle = color("failed");
  counts.forEach((count, minute) => {
    if (count === 0) return;
    const size = Math.min(base - TOP, 6 + 7 * Math.log2(count));
    const left = x(end - (minute + 1) * MINUTE_MS) + 1, bar = width / 60 - 2, textWidth = pen.measureText(count).width;
    pen.fillRect(left, base - size, bar, size);
    if (textWidth <= bar || count === Math.max(...counts))
      pen.fillText(count, Math.min(left + (bar - textWidth) / 2, width - textWidth), base - size - 3);
  });
}

/** @type {(strip: Strip, events: Entry[]) => void} */
function drawEvents({pen, width, color, x, base}, events) {
  let free = 0;
  pen.fillStyle = color("accent");
  for (const {time, name} of events) {
    const at = Math.min(width, x(Date.parse(time)));
    pen.fillRect(at - 1, TOP, 2, base - TOP);
    pen.fillRect(at - 3, TOP, 6, 6);
    if (at < free) continue;
    const text = readable(name.slice(0, 24)), size = pen.measureText(text).width, left = Math.min(at - 1, width - size);
    if (left < free) continue;
    pen.fillText(text, left, 9);
    free = left + size + 12;
  }
}

export function drawTimeline() {
  const canvas = paint("strip"), end = now();
  /** @type {Strip} */
  const strip = {...canvas, end, base: canvas.height - 18, x: time => canvas.width * (1 - (end - time) / HOUR_MS)};
  /** @param {Entry} entry */
  const isRecent = ({time}) => end - Date.parse(time) < HOUR_MS;
  const failures = failureEntries().filter(isRecent);
  const events = cluster.history.filter(entry => (entry.event === "user" || entry.event === "rollout") && isRecent(entry));
  setText($("timeline-zone"), zone(end));
  drawAxis(strip);
  drawFailures(strip, failures);
  drawEvents(strip, events);
  $("strip").setAttribute("aria-label", `In the last hour: ${plural(failures.length, "failure")}, ${plural(events.length, "event")}`);
}
