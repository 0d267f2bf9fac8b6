// The list of recent changes.
import {DAY_MS, atMoment, moment, now, shortMoment, startTime, zone} from "./clock.js";
import {cluster} from "./cluster.js";
import {$, brief, make, setText, update} from "./dom.js";
import {byName, exact, number} from "./text.js";
import {expandButton, expanded} from "./view.js";

/** @typedef {Entry & {names: Set<string>, first: string}} Change */

const CHANGES = 60, NAMES = 10, MERGED_MS = 5000;

/** @type {Record<string, string>} */
const VERBS = {"member-join": "joined", "member-return": "returned", "member-leave": "left", "member-failed": "failed",
               "member-update": "changed tags", "member-reap": "was removed", "member-restart": "restarted",
               "finding-start": "Began: ", "finding-update": "Now: ", "finding-end": "Ended: "};

/** The agent words each entry for one member (tag_changes.c).
 * @type {Record<string, string>} */
const PLURALS = {"now has": "now have", "now serves": "now serve", "has missed": "have missed", "is no longer": "are no longer",
                 "was removed": "were removed", "changed its tags": "changed their tags", "changed its address": "changed their address"};
const SINGULAR = new RegExp(`(?<=^|, )(${Object.keys(PLURALS).join("|")})`, "g");

/** What follows a colon is the users' own text.
 * @param {string} text */
const forSeveral = text => text.replace(/^.*?(?=: |$)/s, verbs => verbs.replace(SINGULAR, verb => PLURALS[verb]));

// Returns the history, newest first. The join of a member that had failed is a return.
function entriesWithReturns() {
  const failed = new Set();
  return cluster.history.map(entry => {
    const returns = entry.event === "member-join" && failed.delete(entry.name);
    if (entry.event === "member-failed") failed.add(entry.name);
    return returns ? {...entry, event: "member-return", text: entry.text?.replace(/^joined/, "returned")} : entry;
  }).reverse();
}

// Merges equal changes of members into one line. Members, findings and other events have separate
// limits, so that none crowds the others out.
function recentChanges() {
  const left = {member: CHANGES, finding: CHANGES, other: CHANGES};
  /** @type {Change[]} */
  const list = [];
  for (const entry of entriesWithReturns()) {
    const {time, event, name, detail, text} = entry, last = list.at(-1);
    const group = event.startsWith("member-") ? "member" : event.startsWith("finding-") ? "finding" : "other";
    if (text === "" || (group === "finding" && name.startsWith("failed"))) continue;  // other entries say the same
    if (group === "member" && last?.event === event && (last.text ?? last.detail) === (text ?? detail)
        && Date.parse(last.time) - Date.parse(time) < MERGED_MS) {
      last.names.add(name);
      last.first = time;
    } else if (left[group]-- > 0) {
      list.push({...entry, names: new Set([name]), first: time});
    }
  }
  return list;
}

/** @param {Change} change */
function describeMembers({event, names, first, detail, text}) {
  const key = `${event} ${first} ${text}`, isOpen = expanded.has(key), more = names.size - NAMES;
  const listed = [...names].sort(byName).slice(0, isOpen ? Infinity : NAMES);
  const words = text ?? (VERBS[event] ?? event) + (detail ? ": " + detail : "");
  return [...listed.flatMap((name, i) => [i ? ", " : "", make("b", "name", exact(name))]),
          ...more > 0 ? [" ", expandButton(key, isOpen ? "(show fewer)" : `and ${number(more)} more`)] : [],
          brief("", " " + (names.size > 1 ? forSeveral(words) : words))];
}

/** @param {Change} change */
function describe(change) {
  const {event, name, detail, text} = change;
  if (event.startsWith("finding-")) return [make("span", "", VERBS[event] + (text ?? detail))];
  if (event.startsWith("member-")) return describeMembers(change);
  return [make("span", "", event === "user" ? "event " : event + " "), make("b", "name", exact(name)), detail ? brief("", " " + detail) : ""];
}

/** @param {string} time */
const timeElement = time =>
  Object.assign(make("time", "", shortMoment(Date.parse(time))), {dateTime: time, title: moment(Date.parse(time))});

export function drawChanges() {
  const items = recentChanges().map(change => make("li", "",
    timeElement(change.time), make("div", "", ...describe(change))));
  const period = now() - startTime() < DAY_MS ? `since this agent started ${atMoment(startTime())}` : `in the last day, in ${zone(now())}`;
  setText($("changes-note"), items.length ? period : "");
  update($("changes"), items.length ? items : [make("li", "quiet", "None " + period)]);
}
