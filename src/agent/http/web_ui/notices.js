// The notices at the bottom of the window, which stay in view however far the page is scrolled. They say
// why the page may not show what its reader assumes: it is out of date, it is filtered, or the member
// that its address names does not exist.
import {lastAnswer, moment} from "./clock.js";
import {cluster, everyone, isCurrent} from "./cluster.js";
import {$, data, make, update} from "./dom.js";
import {matches} from "./filter.js";
import {exact, number, plural} from "./text.js";
import {view} from "./view.js";

const QUOTED = 60;

/** The text may come from a link, and must not fill the screen.
 * @param {string} text */
const quote = text => make("bdi", "", `"${text.length > QUOTED ? text.slice(0, QUOTED) + "\u2026" : text}"`);

/** @type {(text: string, reset: string) => HTMLElement} */
const resetButton = (text, reset) => data(make("button", "link", text), {reset});

function staleNotice() {
  if (isCurrent()) return [];
  const cause = cluster.problem ? "The agent does not answer." : "Waiting for the agent.";
  return [make("p", cluster.problem ? "lost" : "", `${cause} This is the state at ${moment(lastAnswer())}, and may be out of date.`)];
}

function filterNotice() {
  const filter = [view.status, view.filter].filter(Boolean).join(" "), count = everyone().filter(matches).length;
  if (!filter) return [];
  return [make("p", "", "Filtered by ", quote(filter), `: ${number(count)} of ${plural(cluster.members.size, "member")}. `,
               resetButton("Show all", "filter"))];
}

function memberNotice() {
  if (!view.member || cluster.members.has(view.member)) return [];
  return [make("p", "", "This agent knows no member named ", quote(exact(view.member)), ". ", resetButton("Dismiss", "member"))];
}

export function drawNotices() {
  if (!cluster.report) return;
  update($("notices"), [...staleNotice(), ...filterNotice(), ...memberNotice()]);
}
