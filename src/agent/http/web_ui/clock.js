// Times and ages. They are on the agent's clock, because the browser's may be wrong.
import {cluster, isCurrent} from "./cluster.js";

export const MINUTE_MS = 60000;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;

// Ages and the timeline stop when the agent stops answering.
export const lastAnswer = () => Date.parse(cluster.report?.time ?? "");
export const now = () => lastAnswer() + (isCurrent() ? Date.now() - cluster.answeredAt : 0);

// The start of the agent, and so of its history.
export const startTime = () => Date.parse(cluster.report?.since ?? "");

export const minuteText = new Intl.DateTimeFormat("en", {hourCycle: "h23", hour: "2-digit", minute: "2-digit"}).format;
const secondText = new Intl.DateTimeFormat("en", {hourCycle: "h23", timeStyle: "medium"}).format;
const zoneParts = new Intl.DateTimeFormat("en", {timeZoneName: "short"});
const dayText = new Intl.DateTimeFormat("en", {day: "numeric", month: "short"}).format;

/** @param {number} time */
const isOld = time => lastAnswer() + Date.now() - cluster.answeredAt - time > 20 * HOUR_MS;

/** Returns the browser's time zone, such as "UTC" or "GMT+2". It depends on the time of year.
 * @param {number} time */
export const zone = time => zoneParts.formatToParts(time).find(({type}) => type === "timeZoneName")?.value ?? "";

/** Returns the time of day, or the date if it was long ago. It is for lists whose heading has the zone.
 * @param {number} time */
export const shortMoment = time => isOld(time) ? dayText(time) : secondText(time);

/** Returns the time of day with its zone, and the date too if it was long ago.
 * @param {number} time */
export const moment = time =>
  isNaN(time) ? "" : `${isOld(time) ? `${dayText(time)}, ${minuteText(time)}` : secondText(time)} ${zone(time)}`;

/** Returns "the run of 03:00 UTC", with the date unless that is today.
 * @param {number} time */
export function runOf(time) {
  const isToday = dayText(time) === dayText(lastAnswer() + Date.now() - cluster.answeredAt);
  return `the run of ${isToday ? "" : `${dayText(time)}, `}${minuteText(time)} ${zone(time)}`;
}

/** @param {number} time */
export const atMoment = time => (isOld(time) ? "on " : "at ") + moment(time);

/** @param {number} time */
export function ago(time) {
  const age = Math.max(0, now() - time);
  if (isNaN(age)) return "";
  if (age >= DAY_MS) return `${Math.floor(age / DAY_MS)} d`;
  if (age >= HOUR_MS) return `${Math.floor(age / HOUR_MS)} h`;
  if (age >= MINUTE_MS) return `${Math.floor(age / MINUTE_MS)} min`;
  return age < 10000 ? "just now" : `${Math.floor(age / 10000) * 10} s`;
}
