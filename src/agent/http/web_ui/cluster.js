// What the agent has reported, and what follows from it for each member. polling.js fills it in.

export const cluster = {
  /** @type {StatusReport | undefined} */
  report: undefined,
  /** @type {Map<string, Member>} */
  members: new Map(),
  /** @type {Map<string, Place>} */
  places: new Map(),
  /** @type {Map<string, Reason[]>} by member */
  reasons: new Map(),
  /** @type {Entry[]} oldest first */
  history: [],
  /** @type {Record<string, Record<string, string>> | undefined} */
  stats: undefined,
  answeredAt: 0,  // when the report last arrived, on the browser's clock
  problem: "",  // why it has not arrived since
};

const STALE_MS = 7000;

export const isCurrent = () => !cluster.problem && !document.hidden && Date.now() - cluster.answeredAt < STALE_MS;

// In a list of more than UNGROUPED findings or services, at least SIMILAR entries make a group.
export const UNGROUPED = 10;
export const SIMILAR = 4;

// The states of a member, worst first. Alive members can also be "unreachable", "unhealthy" or in "maintenance".
export const STATES = ["failed", "unreachable", "unhealthy", "maintenance", "leaving", "alive", "left", "none"];

/** The agent decides what is healthy. These only pick the mark and the words.
 * @type {Record<string, [string, string]>} */
const SERVICE_STATES = {passing: ["alive", "passing"], standby: ["standby", "on standby"], failing: ["unhealthy", "failing"],
                        maint: ["maintenance", "in maintenance"]};

/** Returns the mark and the words for the value of a job's tag, by the rule of job_activity_of (job_tags.h).
 * @param {string} value */
function jobState(value) {
  const words = value.split(":");
  if (words.includes("failing")) return ["unhealthy", "failing"];
  if (words.includes("stopping")) return ["leaving", "stopping"];
  if (words[0] === "running") return words.includes("waiting") || words.includes("pending") ? ["standby", "waiting"] : ["alive", "running"];
  if (words.includes("drained")) return ["maintenance", "in maintenance"];
  return ["standby", words.includes("waiting") ? "waiting" : words[0] === "stopped" ? "stopped" : "on standby"];
}

/** @param {[string, string]} tag */
const isJob = ([key, value]) => /^job:./.test(key) && /^((running|standby|drained|failing):\d+(:|$)|stopped(:waiting)?$)/.test(value);

/** @type {(listed: ListedMember) => Member} */
export function readMember(listed) {
  const {status, unreachable, services: declared = {}} = listed, tags = Object.entries(listed.tags);
  /** @type {(name: string, state: string[]) => Duty} */
  const duty = (name, [state, text]) => status === "alive" ? {name, state, text} : {name, state: status, text: "unavailable"};
  const services = Object.entries(declared).map(([name, {port, state}]) =>
    ({port, ...duty(name, unreachable && state === "passing" ? ["unreachable", "unreachable"] : SERVICE_STATES[state])}));
  const machine = unreachable ? "unreachable" : listed.healthy !== false ? "alive" : "serf:maint" in listed.tags ? "maintenance" : "unhealthy";
  const worst = STATES.find(state => state === machine || services.some(service => service.state === state));
  return {
    ...listed,
    state: status === "alive" && worst ? worst : status,
    services,
    jobs: tags.filter(isJob).map(([key, value]) => duty(`job ${listed.tags[`serf:${key}`] ?? key.slice("job:".length)}`, jobState(value))),
    plainTags: tags.filter(tag => !isJob(tag) && !/^serf:(stamp|watch|job):/.test(tag[0])
      && !(tag[0].startsWith("svc:") && Object.hasOwn(declared, tag[0].slice("svc:".length)))),
  };
}

export const everyone = () => [...cluster.members.values()];
export const present = () => everyone().filter(member => member.status !== "left");

/** @type {(member: Member, state: string) => boolean} */
export const isIn = (member, state) => member.status === state || member.state === state;

/** @type {(state: string, list: Member[]) => number} */
export const countOf = (state, list) => list.filter(member => isIn(member, state)).length;

/** Old data must not read as current, wherever it is shown.
 * @param {Member} member */
export const stateText = ({status, state}) => (isCurrent() ? "" : "last known: ") + (state === status ? status : `${status}, ${state}`);

/** Returns when the member's state began, or NaN if that is not known. Its own `since` is about its status.
 * @param {Member} member */
export function stateSince({name, status, state, since}) {
  if (state === status) return status === "leaving" ? NaN : Date.parse(since ?? "");
  const causes = (cluster.reasons.get(name) ?? []).filter(reason => reason.state === (state === "unhealthy" ? "failing" : state));
  return causes.length ? Math.min(...causes.map(reason => Date.parse(reason.since))) : NaN;
}

/** @type {<Item, Key>(list: Item[], keyOf: (item: Item) => Key) => Map<Key, Item[]>} */
export function groupBy(list, keyOf) {
  const groups = new Map();
  for (const item of list) {
    const key = keyOf(item);
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key).push(item);
  }
  return groups;
}
