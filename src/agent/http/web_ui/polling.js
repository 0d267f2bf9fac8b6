// Polls /v1/findings, and fetches the rest when the revisions in that response say that it has
// changed. URLs are relative, so the UI works under any path of a reverse proxy.
import {cluster, groupBy, readMember} from "./cluster.js";

const POLL_MS = 2000, SLOW_MS = 20000, TIMEOUT_MS = 10000;

/** `fetch` refuses an address with a password, which a plain relative one would inherit.
 * @param {string} path */
async function fetchJson(path) {
  const answer = await fetch(new URL(path, location.origin + location.pathname), {signal: AbortSignal.timeout(TIMEOUT_MS)});
  if (!answer.ok) throw Object.assign(new Error(path), {status: answer.status});
  return answer.json();
}

// What the members and the history were last fetched for.
let membersRevision = "", historyRevision = "";

/** Revisions start over when the agent restarts.
 * @type {(report: StatusReport, key: "revision" | "members_revision") => string} */
const revisionOf = (report, key) => `${report.since} ${report[key]}`;

/** The cards count the members that the table lists, so both must be from the same moment. If the
 * members keep changing, the next poll makes up the difference.
 * @param {StatusReport} report */
async function readMembers(report) {
  for (let attempt = 1; ; attempt++) {
    const revision = revisionOf(report, "members_revision");
    /** @type {ListedMember[]} */
    const listed = (await fetchJson("v1/members")).members;
    report = await fetchJson("v1/findings");
    if (revisionOf(report, "members_revision") === revision || attempt === 2)
      return {report, revision, members: new Map(listed.map(member => [member.name, readMember(member)]))};
  }
}

/** The agent has to ask the members for their reasons, so it is only bothered while one is out.
 * @param {Map<string, Member>} members */
async function readReasons(members) {
  const isAnyOut = [...members.values()].some(({status, state}) => state !== status);
  /** @type {{reasons: Reason[]}} */
  const {reasons} = isAnyOut ? await fetchJson("v1/reasons") : {reasons: []};
  return groupBy(reasons, reason => reason.member);
}

/** @param {Error & {status?: number}} error */
function describe({name, status}) {
  if (status) return `The server returned HTTP status ${status}.`;
  if (name === "TimeoutError") return "The request timed out.";
  return name === "SyntaxError" ? "The response is not JSON." : "The connection failed.";
}

// Only this task decides whether the page is current. It replaces everything at once.
async function readStatus() {
  try {
    const first = await fetchJson("v1/findings"), latest = revisionOf(first, "revision");
    const unchanged = {report: first, revision: membersRevision, members: cluster.members};
    const [{report, revision, members}, {history}] = await Promise.all([
      revisionOf(first, "members_revision") === membersRevision ? unchanged : readMembers(first),
      latest === historyRevision ? cluster : fetchJson("v1/history")]);
    const reasons = await readReasons(members).catch(() => new Map());  // the status is of use without them
    Object.assign(cluster, {report, members, history, reasons, answeredAt: Date.now(), problem: ""});
    [membersRevision, historyRevision] = [revision, latest];
  } catch (error) {
    membersRevision = historyRevision = "";
    cluster.problem = describe(/** @type {Error} */ (error));
  }
}

// Counters and coordinates change constantly and matter less, so they are polled less often.
async function readSlowly() {
  const [stats, {coordinates}] = await Promise.all([fetchJson("v1/stats"), fetchJson("v1/coordinates")]);
  cluster.stats = stats;
  cluster.places = new Map(coordinates.map((/** @type {Place} */ place) => [place.name, place]));
}

/** Runs a task again and again, except while the tab is hidden.
 * @type {(task: () => Promise<void>, delay: number, done: () => void) => void} */
function repeat(task, delay, done) {
  let timer = 0, isRunning = false;
  async function run() {
    clearTimeout(timer);
    if (document.hidden || isRunning) return;
    isRunning = true;
    timer = setTimeout(run, await task().then(() => delay, () => POLL_MS));
    isRunning = false;
    done();
  }
  document.addEventListener("visibilitychange", run);
  run();
}

/** @param {() => void} changed */
export function startPolling(changed) {
  repeat(readStatus, POLL_MS, changed);
  repeat(readSlowly, SLOW_MS, changed);
}
