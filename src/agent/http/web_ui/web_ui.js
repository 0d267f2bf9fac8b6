"use strict";
// The script of the web UI. It polls /v1/findings, and fetches the members and the history again
// whenever the revision in that response changes. URLs are relative, so the UI works under any path
// of a reverse proxy. Data from the cluster is untrusted, and is only ever inserted as text, never
// as markup.

const ROWS = 100, CHANGES = 60, SERVICES = 48, GROUPS = 48, GROUP_MARKS = 240;
// In a list of more than UNGROUPED findings or services, at least SIMILAR entries make a group.
const UNGROUPED = 10, SIMILAR = 4;
const POLL_MS = 2000, SLOW_MS = 20000, STALE_MS = 7000, TIMEOUT_MS = 10000, STRIP_MS = 3600000;
// The states of a member, worst first. Alive members can also be "unreachable", "unhealthy" or in "maintenance".
const ORDER = {failed: 0, unreachable: 1, unhealthy: 2, maintenance: 3, leaving: 4, alive: 5, left: 6, none: 7};
const VERBS = {"member-join": "joined", "member-return": "returned", "member-leave": "left", "member-failed": "failed",
               "member-update": "changed tags", "member-reap": "was removed", "member-restart": "restarted",
               "finding-start": "Began: ", "finding-update": "Now: ", "finding-end": "Ended: "};

const members = new Map();  // name -> entry of v1/members
const places = new Map();   // name -> entry of v1/coordinates
let history = [], began;    // entries of v1/history, oldest first, and its start time
let self = "", stats = null, findings = [], services = [], jobs = [], revision = "";
let certificates = [];  // of this machine's proxies, if they are near their end
let lastResponse = 0, problem = "";  // when the findings last arrived, and why they did not since
let status = "", terms = [], shown = ROWS, sort = "status", backwards = false, chosen = "";
let shownServices = SERVICES;
const expanded = new Set();  // the keys of the groups of findings that are shown in full

const $ = id => document.getElementById(id);

// Escapes control and invisible characters, so that one name cannot pass for another.
const clean = text => String(text).replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu,
  char => "\\u" + char.codePointAt(0).toString(16).padStart(4, "0"));

function make(tag, className, ...content) {
  const element = document.createElement(tag);
  if (className) element.className = className;
  element.append(...content.map(part => typeof part === "string" ? clean(part) : part));
  return element;
}

const setText = (element, text) => {
  if (element.textContent !== text) element.textContent = text;
};

// Sets data attributes. A button with `filter`, `status`, `member` or `group` is handled by onClick.
function data(element, values) {
  Object.assign(element.dataset, values);
  return element;
}

// Each state has its own shape, so that nothing depends on color.
const mark = (state, ...content) => data(make("span", "mark", ...content), {state});

// Replaces the children only if they differ, which preserves selected text, and keeps the focus.
function update(box, children) {
  const next = make("div", "", ...children), old = box.childNodes, focused = document.activeElement;
  if (old.length === next.childNodes.length && [...old].every((node, i) => node.isEqualNode(next.childNodes[i]))) return;
  const target = box !== focused && box.contains(focused) && JSON.stringify(focused.dataset);
  box.replaceChildren(...next.childNodes);
  if (target) [...box.querySelectorAll("button")].find(button => JSON.stringify(button.dataset) === target)?.focus({preventScroll: true});
}

const pairs = list => list.map(([name, ...value]) => make("div", "", make("dt", "", name), make("dd", "", ...value)));

const isCurrent = () => !problem && !document.hidden && Date.now() - lastResponse < STALE_MS;
// The time that the data describes. Ages and the timeline stop when the agent stops answering.
const dataTime = () => isCurrent() ? Date.now() : lastResponse;

const number = value => value.toLocaleString("en");
const plural = (count, word) => `${number(count)} ${word}${count === 1 ? "" : "s"}`;

// Abbreviates commit hashes, as git does. Tooltips and a member's details have them in full.
const abbreviate = text => text.replace(/\b([0-9a-f]{10})([0-9a-f]{30}|[0-9a-f]{54})\b/g, "$1\u2026");
const titled = (element, title) => Object.assign(element, {title: clean(title)});
const brief = (className, text) => titled(make("span", className, abbreviate(text)), text);

// --- members ---

// The agent decides what is healthy. This only picks the mark for the member and each service.
const MARKS = {passing: "alive", standby: "standby", failing: "unhealthy", maint: "maintenance"};

// Returns the job that a tag stands for (job_tags.h) in a list, which is empty for any other tag.
function readJob(key, value, {status}) {
  const [role, , ...flags] = value.split(":"), has = word => role === word || flags.includes(word);
  if (!/^job:./.test(key) || !/^((running|standby|drained|failing):\d+(:|$)|stopped$)/.test(value)) return [];
  const [state, text] = status !== "alive" ? [status, "unavailable"]
    : has("failing") ? ["unhealthy", "failing"]
    : has("waiting") ? ["standby", "waiting"]
    : role === "running" ? ["alive", "running"]
    : role === "drained" ? ["maintenance", "in maintenance"]
    : ["standby", role === "stopped" ? "stopped" : "on standby"];
  return [{key, name: "job " + key.slice("job:".length), state, text}];
}

function readHealth(member) {
  const isAlive = member.status === "alive";
  const machine = member.unreachable ? "unreachable"
    : member.healthy !== false ? "alive" : "serf:maint" in member.tags ? "maintenance" : "unhealthy";
  member.services = Object.entries(member.services || {}).map(([name, {port, state}]) =>
    ({key: "svc:" + name, name, port, state: !isAlive ? member.status : member.unreachable && state === "passing" ? machine : MARKS[state]}));
  member.jobs = Object.entries(member.tags).flatMap(([key, value]) => readJob(key, value, member));
  const states = [machine, ...member.services.map(service => service.state)].filter(state => state in ORDER);
  member.state = isAlive ? states.sort((a, b) => ORDER[a] - ORDER[b])[0] : member.status;
  return member;
}

const plainTags = member => Object.entries(member.tags).filter(([key]) => ![...member.services, ...member.jobs].some(item => item.key === key));
const isIn = (member, wanted) => member.status === wanted || member.state === wanted;
const present = () => [...members.values()].filter(member => member.status !== "left");
const countOf = (wanted, list = [...members.values()]) => list.filter(member => isIn(member, wanted)).length;

function groupBy(list, keyOf) {
  const groups = new Map();
  for (const item of list) {
    const key = keyOf(item);
    (groups.get(key) || groups.set(key, []).get(key)).push(item);
  }
  return groups;
}

function direct(a, b) {
  let sum = 0;
  for (let i = 0; i < a.length; i++) sum += (a[i] - b[i]) * (a[i] - b[i]);
  return Math.sqrt(sum);
}

const span = (x, y) => Math.sqrt(x * x + y * y);

// Returns the estimated round-trip time in seconds, computed as `serf rtt` does.
function distance(a, b) {
  if (!a || !b) return NaN;
  const plain = direct(a.vector, b.vector) + a.height + b.height;
  const adjusted = plain + a.adjustment + b.adjustment;
  return adjusted > 0 ? adjusted : plain;
}

const roundTrip = member => member.name === self || member.status !== "alive" ? NaN
  : distance(places.get(self), places.get(member.name));

function milliseconds(seconds) {
  const ms = seconds * 1000;
  return isNaN(ms) ? "" : (ms < 10 ? ms.toFixed(2) : ms < 100 ? ms.toFixed(1) : ms.toFixed(0)) + " ms";
}

function ago(time) {
  const seconds = Math.max(0, (dataTime() - Date.parse(time)) / 1000);
  if (isNaN(seconds)) return "";
  for (const [size, unit] of [[86400, "d"], [3600, "h"], [60, "min"]])
    if (seconds >= size) return `${Math.floor(seconds / size)} ${unit}`;
  return seconds < 10 ? "just now" : `${Math.floor(seconds / 10) * 10} s`;
}

const tagsOf = member => Object.entries(member.tags).map(pair => pair.join("="));

// Returns the test for one word of the filter. KEY=VALUE matches a whole tag, so that rack=iad-1
// does not select iad-10; it ignores case unless a member has exactly this tag. KEY=PREFIX* matches
// the start of a value. A quoted word is a JSON string and has no wildcard.
function parseTerm(word) {
  const isPrefix = /^[^"].*\*$/.test(word);
  try {
    if (word[0] === '"') word = JSON.parse(word);
  } catch {
    word = word.slice(1);  // the closing quote has not been typed yet
  }
  const lower = word.toLowerCase(), hasExactly = member => tagsOf(member).includes(word);
  if (!word.includes("="))
    return member => [member.name, member.addr, member.status, member.state, ...tagsOf(member)].join("\n").toLowerCase().includes(lower);
  if (!isPrefix && [...members.values()].some(hasExactly)) return hasExactly;
  return member => member.name.toLowerCase().includes(lower)
    || tagsOf(member).some(tag => isPrefix ? tag.toLowerCase().startsWith(lower.slice(0, -1)) : tag.toLowerCase() === lower);
}

const termFor = (key, value) => /[\s"*\p{C}]/u.test(key + value) ? JSON.stringify(`${key}=${value}`) : `${key}=${value}`;

function filterButton(filter, className, ...content) {
  const button = data(make("button", className, ...content), {filter});
  button.setAttribute("aria-pressed", $("filter").value === filter);
  return button;
}

const matches = member => (!status || isIn(member, status)) && terms.every(term => term(member));

const names = new Intl.Collator("en", {numeric: true});

// The sort key of each column. Members without a value sort last.
const SORTS = {
  status: member => ORDER[member.state],
  rtt: member => -roundTrip(member),
  since: member => -Date.parse(member.since),
  failures: member => -member.failures,
};

function sorted() {
  const keyOf = SORTS[sort], list = [...members.values()].filter(matches);
  const keys = new Map(keyOf && list.map(member => [member, keyOf(member)]));
  const compare = (a, b) => {
    const x = keys.get(a), y = keys.get(b);
    if (!keyOf || x === y) return 0;
    return isNaN(x) ? isNaN(y) ? 0 : 1 : isNaN(y) ? -1 : (x - y) * (backwards ? -1 : 1);
  };
  const byTime = (a, b) => a.status === "failed" && b.status === "failed"
    ? Date.parse(b.since) - Date.parse(a.since) : 0;
  return list.sort((a, b) => compare(a, b) || (sort === "status" && byTime(a, b))
    || names.compare(a.name, b.name) * (sort === "name" && backwards ? -1 : 1));
}

// --- the member table ---

const COLUMNS = [["status", "Status"], ["name", "Name"], ["", "Address"], ["rtt", "Round trip"],
                 ["since", "Since"], ["failures", "Failures"], ["", "Services and tags"]];
const rows = new Map();
const detailsRow = $("details");

function makeColumns() {
  $("columns").append(...COLUMNS.map(([key, title]) => {
    const cell = make("th", key === "rtt" || key === "failures" ? "number" : "");
    cell.scope = "col";
    if (!key) {
      cell.textContent = title;
      return cell;
    }
    const button = make("button", "", title);
    button.onclick = () => {
      backwards = sort === key && !backwards;
      sort = key;
      draw();
    };
    cell.dataset.key = key;
    cell.append(button);
    return cell;
  }));
}

function makeRow(name) {
  const row = make("tr", "", ...["state short", "name", "short", "number", "short", "number failures", "tags"]
    .map(kind => make("td", kind)));
  row.onclick = () => getSelection().isCollapsed && choose(name);
  const button = make("button", "", name);
  button.onclick = event => {
    event.stopPropagation();
    choose(name);
  };
  row.cells[1].append(button);
  return row;
}

const STATE_TEXTS = {unreachable: "unreachable", unhealthy: "failing", standby: "on standby", maintenance: "in maintenance"};
const stateText = ({status, state}) => state === status ? status : `${status}, ${state}`;
const serviceText = ({state}) => state === "alive" ? "passing" : STATE_TEXTS[state] || "unavailable";
// Only `health` is known to be a problem. Another check may select a role, and fail by design.
const tagClass = (tag, value) => value !== "failing" ? "tag" : /^health$/i.test(tag) ? "tag failing bad" : "tag failing";

function serviceChips({services}) {
  const chip = ({state}, name) => make("span", "service", mark(state, name + (STATE_TEXTS[state] ? " " + STATE_TEXTS[state] : "")));
  const each = list => list.map(service => chip(service, service.name));
  if (services.length <= UNGROUPED) return each(services);
  return [...groupBy(services, ({state}) => state).values()]
    .flatMap(list => list.length < SIMILAR ? each(list) : [chip(list[0], plural(list.length, "service"))]);
}

// The cards of the services show the versions too, so a row leaves out its own if they are many.
function rowTags(member) {
  const all = plainTags(member), rest = all.filter(([tag]) => !/^serf:(version|stamp):/.test(tag));
  return all.length - rest.length > SIMILAR ? rest : all;
}

function fillRow(row, member) {
  const [state, name, address, rtt, since, failures, tags] = row.cells;
  const flaps = member.failures > 0;
  row.className = (member.status === "failed" ? "hot" : "") + (member.name === chosen ? " open" : "");
  update(state, [mark(member.state, stateText(member))]);
  name.firstChild.setAttribute("aria-expanded", member.name === chosen);
  setText(address, clean(member.addr));
  setText(rtt, milliseconds(roundTrip(member)));
  setText(since, ago(member.since));
  since.title = member.since || "";
  setText(failures, flaps ? number(member.failures) : "");
  failures.title = flaps ? `${plural(member.failures, "failure")} seen by this agent` : "";
  update(tags, [
    ...serviceChips(member),
    ...member.jobs.map(({name, state, text}) => make("span", "service", mark(state, `${name} ${text}`))),
    ...rowTags(member).map(([tag, value]) => make("span", tagClass(tag, value), make("i", "", tag + " "), value))]);
}

function drawList() {
  const list = sorted(), body = $("rows"), focused = document.activeElement;
  const visible = list.filter((member, place) => place < shown || member.name === chosen);
  const kept = new Set(visible.map(member => member.name));
  for (const [name, row] of rows)
    if (!kept.has(name)) {
      row.remove();
      rows.delete(name);
    }
  if (!kept.has(chosen)) detailsRow.remove();
  let next = body.firstChild;
  const place = row => row === next ? next = row.nextSibling : body.insertBefore(row, next);
  for (const member of visible) {
    if (!rows.has(member.name)) rows.set(member.name, makeRow(member.name));
    fillRow(rows.get(member.name), member);
    place(rows.get(member.name));
    if (member.name !== chosen) continue;
    place(detailsRow);
    drawDetails(member);
  }
  if (focused !== document.activeElement && body.contains(focused)) focused.focus({preventScroll: true});  // its row moved
  for (const cell of $("columns").children)
    if (cell.dataset.key === sort && sort !== "status")
      cell.setAttribute("aria-sort", backwards ? "descending" : "ascending");
    else
      cell.removeAttribute("aria-sort");
  $("none").hidden = list.length > 0 || members.size === 0;
  $("clear").hidden = !status && terms.length === 0;
  $("more").hidden = list.length <= shown;
  setText($("matching"), list.length === members.size ? "" : `${number(list.length)} of ${number(members.size)}`);
  setText($("more"), `Show ${number(Math.min(ROWS * 5, list.length - shown))} more of ${number(list.length)}`);
}

// --- the headline ---

// Returns the finding for the headline. The headline is about the cluster, so warnings about this
// agent's own load or solitude stay below it.
const leadFinding = () => !isCurrent() ? undefined
  : findings.find(finding => finding.urgent)
    || findings.find(({kind}) => !/^(alone|slow|paused|maintenance)$/.test(kind))
    || findings.find(({kind}) => kind === "maintenance");

function memberSummary() {
  const alive = countOf("alive") + countOf("leaving"), failed = countOf("failed"), unreachable = countOf("unreachable");
  if (failed) return `${number(alive)} of ${number(alive + failed)} members ${alive === 1 ? "is" : "are"} alive`;
  if (unreachable) return `${number(unreachable)} of ${number(alive)} members ${unreachable === 1 ? "is" : "are"} unreachable`;
  return alive === 1 ? "This agent is alone" : `All ${number(alive)} members are alive`;
}

// Returns the level, its label, the headline and the text below it.
function verdict() {
  const age = lastResponse ? ` Everything below is from ${moment(lastResponse)} and may be out of date.` : "";
  if (problem)
    return ["lost", "Status unknown", self ? `The agent on ${self} does not answer` : "The agent does not answer",
            [`${problem}${age} Check the agent, or open the web UI of another member.`]];
  if (!isCurrent()) return ["wait", document.hidden ? "Paused" : "Updating", "Waiting for the agent", [age]];
  const urgent = findings.filter(finding => finding.urgent).length, warnings = findings.length - urgent, lead = leadFinding();
  const label = [urgent && plural(urgent, "urgent problem"), warnings && plural(warnings, "warning")].filter(Boolean).join(", ");
  const degraded = countOf("unreachable") > 0;
  return [urgent ? "bad" : warnings || degraded ? "warn" : "ok", label || (degraded ? "Degraded" : "Healthy"),
          lead ? lead.what + when(lead) : memberSummary(), lead ? explain(lead) : []];
}

function drawVerdict() {
  const [level, label, headline, text] = verdict(), current = isCurrent();
  document.body.dataset.level = level;
  document.body.classList.toggle("stale", !current);
  setText($("severity"), label);
  setText($("summary"), clean(headline));
  $("summary").classList.toggle("long", headline.length > 70);
  update($("remedy"), text);
  $("connection").dataset.state = current ? "live" : level;
  setText($("connection"), current ? "Live" : !problem ? "Connecting" : lastResponse ? `No answer since ${moment(lastResponse)}` : "No answer");
  document.title = `${level === "ok" ? "" : label + " \u2013 "}${self && clean(self) + " \u2013 "}Serf`;
}

const clock = (time, seconds) => new Date(time).toLocaleTimeString("en",
  {hourCycle: "h23", hour: "2-digit", minute: "2-digit", second: seconds ? "2-digit" : undefined});
const day = time => new Date(time).toLocaleDateString("en", {day: "numeric", month: "short"});
const isOld = time => Date.now() - new Date(time) > 72000000;

const moment = time => isOld(time) ? day(time) : clock(time, true);
// The build fills in the kinds that have these properties in finding_kinds.c.
const INCIDENTS = "{{FINDING_IS_INCIDENT}}".split(" "), RECURRING = "{{FINDING_IS_RECURRING}}".split(" ");
const when = ({kind, since}) => !since ? ""
  : RECURRING.includes(kind) ? ", last at " + moment(since)
  : INCIDENTS.includes(kind) ? (isOld(since) ? " on " : " at ") + moment(since) : ` (since ${moment(since)})`;

// The counts are also the legend of the overview.
function drawCounts() {
  update($("counts"), ["alive", ...Object.keys(ORDER).filter(key => key !== "alive")].flatMap(key => {
    const count = countOf(key);
    if (count === 0 && key !== status) return [];
    const text = key === "maintenance" ? "in maintenance" : key;
    const button = data(make("button", "", mark(key, make("b", "", number(count)), " " + text)), {status: key});
    button.setAttribute("aria-pressed", key === status);
    return [button];
  }));
}

// --- findings ---

const coded = text => text.split("`").map((part, i) => i % 2 ? make("code", "", part) : part);

// The same as members_label in finding_kinds.c.
const MEMBERS_LABELS = {"service-failing": "failing", "service-down": "affected", "job-failing": "affected",
  "address-family": "affected", "tags-rejected": "rejected by"};

// Returns the members that a finding is about, and its fix.
function explain({kind, members: all, count, remedy}) {
  const label = kind in MEMBERS_LABELS ? `${MEMBERS_LABELS[kind]}: ` : "";
  const listed = [...all].sort(names.compare).slice(0, 8), more = count > listed.length ? ` and ${number(count - listed.length)} more` : "";
  return [...listed.length > 1 ? [make("p", "name", label + listed.join(", ") + more)] : [], make("p", "", ...coded(remedy))];
}

// Groups the findings that say the same about many services, by the rule of `serf status`.
const groupKey = ({service, kind, urgent, members, count, remedy}) => service && JSON.stringify([kind, urgent, members, count, remedy]);

function groupFindings(list) {
  const groups = groupBy(list, groupKey);
  return list.flatMap(finding => {
    const group = groups.get(groupKey(finding));
    return list.length <= UNGROUPED || !finding.service || group.length < SIMILAR ? [[finding]] : group[0] === finding ? [group] : [];
  });
}

// Returns a line for the first finding with each reason, and a button that shows the others.
function groupLines(group, line) {
  const key = groupKey(group[0]), open = expanded.has(key);
  const examples = [...groupBy(group, ({reason}) => reason).values()].slice(0, SIMILAR).map(([first]) => first);
  const rest = group.length - examples.length;
  return [...(open ? group : examples).map(finding => make("p", "", line(finding))),
          rest ? data(make("button", "link", `${open ? "Hide" : "Show"} ${plural(rest, "similar finding")}`), {group: key}) : ""];
}

function drawAdvice() {
  const lead = leadFinding(), line = finding => make("b", "", finding.what + when(finding));
  update($("advice"), groupFindings(findings.filter(finding => finding !== lead)).map(group => {
    const [{urgent}] = group;
    return data(make("li", "", mark(urgent ? "failed" : "unhealthy", urgent ? "Urgent" : "Warning"),
      make("div", "", ...groupLines(group, line), ...explain(group[0]))), {level: urgent ? "bad" : "warn"});
  }));
}

function drawFacts() {
  $("agent").hidden = !stats;
  if (!stats) return;
  const {serf, runtime} = stats, score = Number(serf.health_score);
  const facts = {
    "Local health": score === 0 ? "probes are answered" : `probes go unanswered (score ${score})`,
    Gossip: serf.encrypted === "true" ? "encrypted" : "not encrypted",
    "Queued messages": number(Number(serf.intent_queue) + Number(serf.event_queue) + Number(serf.query_queue)),
    Files: findings.some(finding => finding.kind === "file-unsaved") ? "could not be saved" : "saved",
    Version: runtime.version,
  };
  if (certificates.length) facts.Certificates = certificates.map(({file, expires}) => `${file} expires at ${expires}`).join("; ");
  update($("facts"), pairs(Object.entries(facts)));
}

// --- services and jobs ---

const CARDS = {down: "failed", degraded: "unhealthy", maintenance: "maintenance", healthy: "alive"};

const versionLines = ({version_detail: detail, mixed_versions: mixed, outdated_detail: outdated,
  fallback_detail: fallback, catch_up_warning: warning, deploys = []}) => [
  ...detail ? [brief(mixed ? "version mixed" : "version quiet", (mixed ? "Mixed versions: " : "") + detail)] : [],
  ...outdated ? [make("span", "version mixed outdated", `Outdated: ${outdated}`)] : [],
  ...fallback ? [make("span", "version mixed", `Serving an old release: ${fallback}`)] : [],
  ...warning ? [make("span", "version mixed", `Warning: ${warning}`)] : [],
  ...deploys.map(({version, member}) => brief("version deploying", `Deploying ${version}, started on ${member}`))];

function drawServices() {
  $("services").hidden = services.length === 0;
  setText($("services-note"), services.length > shownServices ? `${SERVICES} of ${number(services.length)}, the least healthy first` : "");
  $("all-services").hidden = services.length <= shownServices;
  update($("service-list"), services.slice(0, shownServices).map(({name, state, instances, healthy, detail, ...release}) =>
    data(filterButton(`svc:${name}=*`, "card", mark(CARDS[state], make("b", "name", name)),
      make("span", "", instances ? `${number(healthy)} of ${number(instances)} healthy` : detail),
      make("span", "quiet", instances ? detail : ""), ...versionLines(release)), {card: CARDS[state]})));
}

const JOB_CARDS = {"no-runner": "failed", failing: "failed", degraded: "unhealthy", running: "alive"};

function drawJobs() {
  $("jobs").hidden = jobs.length === 0;
  setText($("jobs-note"), jobs.length > SERVICES ? `${SERVICES} of ${number(jobs.length)}, the least healthy first` : "");
  update($("job-list"), jobs.slice(0, SERVICES).map(({name, state, summary, detail}) =>
    data(filterButton(`job:${name}=*`, "card", mark(JOB_CARDS[state], make("b", "name", name)),
      make("span", "", summary), make("span", "quiet", detail)), {card: JOB_CARDS[state]})));
}

// --- history ---

// Merges equal changes within five seconds into one line. Members, findings and other events have
// separate limits, so that none crowds the others out.
function recentChanges() {
  const left = {member: CHANGES, finding: CHANGES, other: CHANGES}, failed = new Set(), list = [];
  const told = history.map(entry => {
    const returns = entry.event === "member-join" && failed.delete(entry.name);
    if (entry.event === "member-failed") failed.add(entry.name);
    return returns ? {...entry, event: "member-return", text: entry.text?.replace(/^joined/, "returned")} : entry;
  });
  for (const {time, event, name, detail, text} of told.reverse()) {
    if (text === "") continue;  // another entry says the same
    const last = list[list.length - 1], group = event.includes("-") ? event.split("-")[0] : "other";
    if (group === "finding" && name.startsWith("failed")) continue;  // the members' own entries say the same
    if (last && group === "member" && last.event === event && (last.text ?? last.detail) === (text ?? detail)
        && Date.parse(last.time) - Date.parse(time) < 5000) {
      last.names.add(name);
    } else if (left[group]-- > 0)
      list.push({time, event, detail, text, names: new Set([name])});
  }
  return list.map(change => ({...change, names: [...change.names]}));
}

function describe({event, names, detail, text}) {
  if (event.startsWith("finding-")) return [make("span", "", VERBS[event] + (text ?? detail))];
  if (event === "rollout") return [make("span", "", "rollout "), make("b", "name", names[0]), brief("", " " + detail)];
  if (event === "user" || event === "query")
    return [make("span", "", event === "user" ? "event " : "query "), make("b", "name", names[0])];
  const more = names.length > 3 ? names.length - 2 : 0;
  const list = names.slice(0, more ? 2 : 3).flatMap((name, i) => [i ? ", " : "", make("b", "name", name)]);
  const verb = event === "member-reap" && names.length > 1 ? "were removed" : VERBS[event] || event;
  return [...list, brief("", `${more ? ` and ${number(more)} more` : ""} ${text ?? verb + (detail ? ": " + detail : "")}`)];
}

function drawChanges() {
  const changes = recentChanges();
  update($("changes"), changes.length === 0 ? [make("li", "quiet", "None in the last day")] : changes.map(change => {
    const time = make("time", "", moment(change.time));
    time.dateTime = change.time;
    return make("li", "", time, make("div", "", ...describe(change)));
  }));
}

const OUTAGES = new Set(["service-failing", "service-down", "job-failing"]);

// Returns the entries of the history in which a member, a service or a job fails. A finding counts
// when it begins, and again when it turns urgent, as when a degraded service loses its last instance.
function failureEntries() {
  const wasUrgent = new Map();
  return new Set(history.filter(entry => {
    const {event, name, urgent} = entry, finding = `${name} ${entry.began}`;
    if (!event.startsWith("finding-") || !OUTAGES.has(name)) return event === "member-failed";
    const escalates = event === "finding-update" && urgent && !wasUrgent.get(finding);
    wasUrgent.set(finding, urgent);
    return event === "finding-start" || escalates;
  }));
}

// Draws the timeline of the last hour: a bar for the failures in each minute, and a mark for each
// event.
function drawStrip() {
  const canvas = $("strip"), {pen, width, height, color} = paint(canvas), now = dataTime();
  const x = time => width * (1 - (now - time) / STRIP_MS), base = height - 18, start = Math.max(0, x(began));
  const failures = new Array(60).fill(0), events = [], failing = failureEntries();
  for (const entry of history) {
    const {time, event, name} = entry;
    const age = Math.max(0, now - Date.parse(time));  // the agent's clock may be ahead
    if (age >= STRIP_MS) continue;
    if (failing.has(entry)) failures[Math.floor(age / 60000)]++;
    if (event === "user" || event === "rollout") events.push([x(now - age), name]);
  }
  pen.fillStyle = color("line");
  pen.fillRect(0, base, width, 1);
  for (let at = start - 1; at > 0; at -= 6) pen.fillRect(at, 14, 1, base - 14);
  $("unrecorded").hidden = start === 0;
  pen.font = "12px system-ui, sans-serif";
  pen.fillStyle = color("failed");
  failures.forEach((count, minute) => {
    const size = Math.min(base - 14, 6 + 7 * Math.log2(count || 1));
    const left = x(now - (minute + 1) * 60000) + 1, bar = width / 60 - 2, textWidth = pen.measureText(count).width;
    if (count) pen.fillRect(left, base - size, bar, size);
    if (count && (textWidth <= bar || count === Math.max(...failures)))
      pen.fillText(count, Math.min(left + (bar - textWidth) / 2, width - textWidth), base - size - 3);
  });
  pen.fillStyle = color("quiet");
  for (let time = now - now % 600000; time > now - STRIP_MS; time -= 600000) {
    const text = clock(time), at = x(time), half = pen.measureText(text).width / 2;
    pen.fillRect(at, base, 1, 4);
    if (at > half && at < width - half) pen.fillText(text, at - half, height - 2);
  }
  let free = 0;
  for (const [at, name] of events) {
    pen.fillStyle = color("accent");
    pen.fillRect(at - 1, 14, 2, base - 14);
    pen.fillRect(at - 3, 14, 6, 6);
    const text = clean(name.slice(0, 24)), size = pen.measureText(text).width, left = Math.min(at - 1, width - size);
    if (left < free) continue;
    pen.fillText(text, left, 9);
    free = left + size + 12;
  }
  const failed = failures.reduce((sum, count) => sum + count, 0);
  canvas.setAttribute("aria-label", `In the last hour: ${plural(failed, "failure")}, ${plural(events.length, "event")}`);
}

function paint(canvas) {
  const {width, height} = canvas.getBoundingClientRect(), density = devicePixelRatio || 1, pen = canvas.getContext("2d");
  const style = getComputedStyle(document.documentElement);
  canvas.width = width * density;
  canvas.height = height * density;
  pen.scale(density, density);
  return {pen, width, height, color: name => style.getPropertyValue("--" + name)};
}

// --- member details ---

// Facts, services and tags are separate lists, so that a tag cannot pose as a fact.
function drawDetails(member) {
  const past = history.filter(({event, name}) => name === chosen && event === "member-failed").slice(-3).reverse();
  setText($("details-title"), clean(chosen));
  update($("details-facts"), pairs([
    ["Status", stateText(member)], ["Since", member.since && moment(member.since)], ["Address", member.addr],
    ["Round trip", milliseconds(roundTrip(member))], ["Last failures", past.map(({time}) => moment(time)).join(", ")],
  ].filter(([, value]) => value)));
  update($("details-services"), pairs([
    ...member.services.map(service =>
      [service.name, mark(service.state, serviceText(service) + (service.port ? `, port ${service.port}` : ""))]),
    ...member.jobs.map(({name, state, text}) => [name, mark(state, text)])]));
  update($("details-tags"), pairs(plainTags(member).map(([tag, value]) => [tag, filterButton(termFor(tag, value), "link", value || "(empty)")])));
  // People paste this command, so offer it only if the name needs no shell quoting. An isolated
  // agent sees healthy members as failed.
  const removable = member.status === "failed" && /^\w[\w.-]*$/.test(chosen) && isCurrent() && !findings.some(({kind}) => kind === "cut-off");
  update($("details-advice"), [
    ...groupFindings(findings.filter(finding => finding.members.includes(chosen))).flatMap(group =>
      groupLines(group, finding => mark(finding.urgent ? "failed" : "unhealthy", finding.what))),
    ...removable ? [make("p", "", "To remove it permanently: ", make("code", "", `serf force-leave -prune ${chosen}`))] : []]);
}

function choose(name) {
  chosen = name === chosen ? "" : name;
  draw();
  if (detailsRow.isConnected) detailsRow.scrollIntoView({block: "nearest"});
}

// Opens the details of a member that was clicked outside the table.
function reveal(name) {
  if (!members.has(name)) return;
  if (!matches(members.get(name))) clearFilter();
  chosen = name;
  draw();
  rows.get(name).scrollIntoView({block: "center"});
  rows.get(name).querySelector("button").focus({preventScroll: true});
}

// --- tags ---

// Returns [tag, Map of value -> members] for each tag that divides the members. Failed members
// count, so that a dead rack stays visible.
function dividingTags() {
  const tags = groupBy(present().flatMap(member => plainTags(member).map(([tag, value]) => ({tag, value, member}))), ({tag}) => tag);
  return [...tags].map(([tag, list]) => [tag, new Map([...groupBy(list, ({value}) => value)]
    .sort(([a], [b]) => names.compare(a, b)).map(([value, group]) => [value, group.map(({member}) => member)]))])
    .filter(([tag, values]) => values.size > 1 && !/^(serf|job):/.test(tag)).sort(([a], [b]) => names.compare(a, b));
}

// For each tag with few distinct values, shows how many members have each value. This makes the
// progress of a rollout visible.
function drawTags(tags) {
  update($("tags"), pairs(tags.filter(([, values]) => values.size <= 6).slice(0, 8).map(([tag, values]) =>
    [tag, ...[...values].map(([value, list]) => {
      const failed = countOf("failed", list);
      return filterButton(termFor(tag, value), "", make("b", "", value || "(empty)"), ` \u00d7${number(list.length)}`,
        ...failed ? [make("em", "", ` (${number(failed)} failed)`)] : []);
    })])));
}

// --- the overview: members grouped by a tag, or on a map ---

const PREFERRED_TAGS = [/(^|[-_./])rack$/i, /(^|[-_./])(zone|az)$/i, /(^|[-_./])(dc|datacenter|region|site)$/i, /^role$/i, /^/];
const MAP_VIEW = "map", ALL_VIEW = "all";  // every other view is "=" and a tag
let chosenView = "", hasTopology = false;

const median = values => values.sort((a, b) => a - b)[values.length >> 1];

// Decides whether distances carry information: a typical member must have near neighbors, and
// others that are several times as far and at least 2 ms away. A few slow machines do not count as a
// site. The thresholds are lower once the map is shown, so that the view does not flip back and forth.
function findTopology() {
  const all = [...places.values()], step = Math.ceil(all.length / 100), sample = all.filter((_, i) => i % step === 0);
  if (sample.length < 4) return false;
  const near = [], far = [], slack = hasTopology ? .7 : 1;
  for (const a of sample) {
    const others = sample.filter(b => b !== a), outliers = Math.max(1, Math.floor(others.length / 10));
    near.push(Math.min(...others.map(b => distance(a, b))));
    far.push(others.map(b => direct(a.vector, b.vector)).sort((x, y) => y - x)[outliers]);
  }
  return median(far) >= slack * Math.max(.002, 5 * median(near));
}

// Prefers tags that name a failure domain. A tag that is unique to each member groups nothing.
function defaultView(tags) {
  const total = present().length, rank = tag => PREFERRED_TAGS.findIndex(pattern => pattern.test(tag));
  const useful = tags.filter(([tag, values]) => {
    const tagged = [...values.values()].flat().length;
    return 2 * tagged >= total && !values.has("failing") && (values.size < tagged || rank(tag) < PREFERRED_TAGS.length - 1);
  }).map(([tag]) => tag).sort((a, b) => rank(a) - rank(b));
  return hasTopology ? MAP_VIEW : useful.length ? "=" + useful[0] : ALL_VIEW;
}

// Describes what is wrong with some members, such as "8 down, 3 unhealthy".
const troubles = list => Object.entries({failed: "down", unreachable: "unreachable", unhealthy: "unhealthy", maintenance: "in maintenance", leaving: "leaving"})
  .filter(([state]) => countOf(state, list)).map(([state, text]) => `${number(countOf(state, list))} ${text}`).join(", ");

function makeGroup(title, filter, list) {
  const label = [make("b", "name", title), make("span", "", `${number(countOf("alive", list))} of ${number(list.length)} alive`),
                 make("span", "quiet", troubles(list))];
  const marks = list.sort((a, b) => ORDER[a.state] - ORDER[b.state] || names.compare(a.name, b.name)).slice(0, GROUP_MARKS).map(member => {
    const element = data(mark(member.state), {member: member.name});
    element.title = `${clean(member.name)}: ${stateText(member)}`;
    element.classList.toggle("faded", !matches(member));
    return element;
  });
  const box = make("div", "marks", ...marks, list.length > GROUP_MARKS ? `+${number(list.length - GROUP_MARKS)}` : "");
  box.setAttribute("aria-hidden", true);  // the label and the table say the same
  const card = list[0].state === "failed" && 2 * countOf("failed", list) < list.length ? "unhealthy" : list[0].state;
  return data(make("div", "card", filter ? filterButton(filter, "", ...label) : make("p", "", ...label), box), {card});
}

function drawOverview(tags) {
  tags = tags.filter(([, values]) => values.size <= GROUPS);
  const views = new Map([...tags.map(([tag]) => ["=" + tag, "by " + tag]), ...places.size > 1 ? [[MAP_VIEW, "by network distance"]] : [], [ALL_VIEW, "ungrouped"]]);
  const view = views.has(chosenView) ? chosenView : defaultView(tags), isMap = view === MAP_VIEW;
  update($("view"), [...views].map(([value, text]) => new Option(clean(text), value)));
  if ($("view").value !== view) $("view").value = view;
  $("view").hidden = views.size === 1;
  $("plane").hidden = $("map-note").hidden = !isMap;
  $("groups").hidden = isMap;
  if (isMap) return drawMap();
  const [tag, values = []] = tags.find(([tag]) => "=" + tag === view) || [];
  const rest = present().filter(member => tag === undefined || !Object.hasOwn(member.tags, tag));
  $("groups").classList.toggle("dense", members.size > 150);
  update($("groups"), [...[...values].map(([value, list]) => makeGroup(value || "(empty)", termFor(tag, value), list)),
    ...rest.length ? [makeGroup(tag === undefined ? "All members" : `No ${tag}`, "", rest)] : []]);
}

// --- the map ---

// The map projects the network coordinates onto a plane. Regions are about a hundred times as far
// apart as racks, so latencies are compressed with a power law to keep both visible. To avoid
// comparing all pairs, each member is moved to fit its distances to a few pivot members. Each
// layout starts from the previous one, which keeps the map stable.
const PIVOTS = 60, DOTS = 2000;  // above DOTS members, the O(n^2) steps are skipped
const spots = new Map();  // name -> [x, y]
let islands = [], pixels = [], fitted = "";

const apart = (a, b) => (1000 * direct(a.vector, b.vector)) ** .35;

// Farthest-point sampling: each pivot is the member farthest from the earlier ones, so every rack
// gets one.
function choosePivots(points) {
  const pivots = [0], near = points.map(point => apart(point, points[0]));
  while (pivots.length < Math.min(PIVOTS, points.length)) {
    const farthest = near.indexOf(Math.max(...near));
    pivots.push(farthest);
    for (let i = 0; i < near.length; i++)
      near[i] = i === farthest ? -1 : Math.min(near[i], apart(points[i], points[farthest]));
  }
  return pivots;
}

let arranged = 0, needsLayout = true;  // the number of layouts, and whether the last is outdated

function arrange() {
  arranged++;
  needsLayout = false;
  const points = [...places.values()].filter(place => members.has(place.name));
  const fresh = points.every(point => !spots.has(point.name));
  const at = points.map((point, i) => spots.get(point.name)
    || [apart(point, points[0]) * Math.cos(i * 2.4), apart(point, points[0]) * Math.sin(i * 2.4)]);
  const pivots = points.length ? choosePivots(points) : [];
  const wanted = pivots.map(pivot => points.map(point => apart(point, points[pivot])));
  const rounds = fresh ? 40 : 12;
  for (let round = 0; round < rounds; round++) {
    const step = (fresh ? 1 : .3) * (1 - round / rounds);
    for (let p = 0; p < pivots.length; p++) {
      const pivot = at[pivots[p]], pull = .2 * pivots.length / points.length;  // damped, since every member pulls on it
      for (let i = 0; i < at.length; i++) {
        if (i === pivots[p]) continue;
        const spot = at[i], x = spot[0] - pivot[0], y = spot[1] - pivot[1], length = span(x, y) || 1e-6;
        const move = step * .5 * (wanted[p][i] - length) / length;
        spot[0] += x * move; spot[1] += y * move;
        pivot[0] -= x * move * pull; pivot[1] -= y * move * pull;
      }
    }
  }
  if (fresh) layWide(at);
  spots.clear();
  points.forEach((point, i) => spots.set(point.name, at[i]));
}

// Rotates the layout so that its principal axis is horizontal.
function layWide(at) {
  const mean = axis => at.reduce((sum, spot) => sum + spot[axis], 0) / at.length, mx = mean(0), my = mean(1);
  let xx = 0, xy = 0, yy = 0;
  for (const [x, y] of at) {
    xx += (x - mx) ** 2; xy += (x - mx) * (y - my); yy += (y - my) ** 2;
  }
  const angle = -.5 * Math.atan2(2 * xy, xx - yy), cos = Math.cos(angle), sin = Math.sin(angle);
  for (const spot of at) [spot[0], spot[1]] = [spot[0] * cos - spot[1] * sin, spot[0] * sin + spot[1] * cos];
}

// Groups the dots that are close together on the screen into islands, with union-find.
function findIslands(reach) {
  const root = pixels.map((_, i) => i);
  const find = i => root[i] === i ? i : root[i] = find(root[i]);
  for (let i = 0; i < pixels.length; i++)
    for (let j = 0; j < i; j++)
      if (Math.abs(pixels[i].x - pixels[j].x) < reach && span(pixels[i].x - pixels[j].x, pixels[i].y - pixels[j].y) < reach)
        root[find(i)] = find(j);
  const groups = new Map();
  pixels.forEach((pixel, i) => groups.set(find(i), [...groups.get(find(i)) || [], pixel]));
  return [...groups.values()];
}

// Names an island after the tag value that most of its members have and few others do.
function nameIsland(island) {
  const here = new Map(), everywhere = new Map();
  const count = (map, list) => list.forEach(({member}) => plainTags(member)
    .forEach(([, value]) => /^\d*$/.test(value) || map.set(value, (map.get(value) || 0) + 1)));  // skips ports
  count(here, island);
  count(everywhere, pixels);
  const others = pixels.length - island.length;
  let best = "", most = .5;
  for (const [value, inside] of here) {
    const score = inside / island.length - (others ? (everywhere.get(value) - inside) / others : 1);
    if (score > most) [best, most] = [value, score];
  }
  return best;
}

// Pushes overlapping dots apart.
function separate(spacing) {
  for (let pass = 0; pass < 15; pass++)
    for (let i = 1; i < pixels.length; i++)
      for (let j = 0; j < i; j++) {
        const a = pixels[i], b = pixels[j], x = a.x - b.x, y = a.y - b.y;
        if (Math.abs(x) >= spacing || Math.abs(y) >= spacing) continue;
        const length = span(x, y), push = (spacing - length) / 2;
        if (push <= 0) continue;
        const dx = length ? x / length : Math.cos(i), dy = length ? y / length : Math.sin(i);
        a.x += dx * push; a.y += dy * push;
        b.x -= dx * push; b.y -= dy * push;
      }
}

function fit(width, height, spacing) {
  const xs = [...spots.values()].map(spot => spot[0]), ys = [...spots.values()].map(spot => spot[1]);
  const left = Math.min(...xs), top = Math.min(...ys), w = Math.max(...xs) - left, h = Math.max(...ys) - top;
  const scale = Math.min((width - 110) / (w || 1), (height - 110) / (h || 1), 240);
  pixels = [];
  for (const [name, [x, y]] of spots)
    if (members.has(name))
      pixels.push({name, x: width / 2 + (x - left - w / 2) * scale, y: height / 2 + 8 + (y - top - h / 2) * scale});
  if (pixels.length <= DOTS) separate(spacing);
}

// Draws the same shapes as the style sheet's marks.
function drawMark(pen, state, x, y, size) {
  const lines = (...points) => points.forEach(([dx, dy], i) => pen[i ? "lineTo" : "moveTo"](x + dx * size, y + dy * size));
  pen.beginPath();
  if (state === "failed") for (const side of [-1, 1]) lines([side, -1], [-side, 1]);
  else if (state === "maintenance") for (const side of [-.5, .5]) lines([side, -1], [side, 1]);
  else if (state === "unhealthy" || state === "unreachable") lines([0, -1.3], [1.3, 1], [-1.3, 1]);
  else pen.arc(x, y, size, 0, state === "leaving" ? Math.PI : 7);
  pen.lineWidth = size / (state === "left" ? 3 : 1.8);
  if (["failed", "maintenance", "left"].includes(state)) pen.stroke();
  else pen.fill();
}

function drawMap() {
  if (needsLayout) arrange();
  const canvas = $("canvas"), {pen, width, height, color} = paint(canvas);
  const many = spots.size > 30, radius = many ? spots.size > 300 ? 2 : 4 : 5, halo = many ? 15 : 20;
  const key = [width, height, arranged, members.size].join();
  if (fitted !== key) {
    fit(width, height, 2 * radius + .7);
    islands = pixels.length <= DOTS ? findIslands(2 * halo) : [];
  }
  fitted = key;
  for (const pixel of pixels) pixel.member = members.get(pixel.name) || pixel.member;
  pen.fillStyle = color("ground");
  pen.strokeStyle = color("line");
  const circles = size => {
    pen.beginPath();
    for (const {x, y} of pixels) {
      pen.moveTo(x + size, y);
      pen.arc(x, y, size, 0, 7);
    }
  };
  circles(halo);
  pen.lineWidth = 2;
  pen.stroke();
  pen.fill();
  for (const state of Object.keys(ORDER).reverse())
    for (const {member, x, y} of pixels)
      if (member.state === state) {
        pen.globalAlpha = matches(member) ? 1 : .15;
        pen.fillStyle = pen.strokeStyle = color(state);
        drawMark(pen, state, x, y, state === "failed" ? Math.max(3, radius) : radius);
      }
  pen.globalAlpha = 1;
  for (const {name, x, y} of pixels)
    if (name === self || name === chosen)
      for (const [ink, breadth] of [["ground", 5], [name === chosen ? "accent" : "text", 2]]) {
        pen.strokeStyle = color(ink);
        pen.lineWidth = breadth;
        pen.beginPath();
        pen.arc(x, y, radius + 4, 0, 7);
        pen.stroke();
      }
  label(pen, many || 3 * islands.length <= pixels.length, halo, color, width);
  if (!$("tip").hidden) point(pointed);
  const placed = pixels.length, missing = present().filter(({name}) => !spots.has(name)).length;
  canvas.setAttribute("aria-label", `${plural(placed, "member")} in ${plural(islands.length, "group")}`);
  setText($("map-note"), placed === 0 ? "Members appear here when their distance is known."
    : "Members that are close together have low latency between them. This agent is circled."
      + (missing > 0 ? ` Not shown for lack of measurements: ${plural(missing, "member")}.` : ""));
}

// Labels the members, or the islands if the members are crowded. A label goes above or below its
// target, and is omitted if it would cover a dot or another label.
function label(pen, crowded, halo, color, width) {
  const taken = [], texts = crowded
    ? islands.filter(island => island.length > 1).sort((a, b) => b.length - a.length).map(island => {
      const xs = island.map(pixel => pixel.x), ys = island.map(pixel => pixel.y);
      return [nameIsland(island), (Math.min(...xs) + Math.max(...xs)) / 2, Math.min(...ys), Math.max(...ys)];
    })
    : pixels.map(({name, x, y}) => [name, x, y, y]);
  pen.font = "12px system-ui, sans-serif";
  pen.textAlign = "center";
  pen.fillStyle = color("text");
  for (const [text, x, top, bottom] of texts) {
    const short = clean(text.length > 24 ? text.slice(0, 23) + "\u2026" : text), half = pen.measureText(short).width / 2 + 3;
    const middle = Math.max(half, Math.min(width - half, x));
    const isFree = y => !taken.some(([other, reach, at]) => Math.abs(other - middle) < half + reach && Math.abs(at - y) < 15)
      && !pixels.some(pixel => Math.abs(pixel.x - middle) < half + 4 && Math.abs(pixel.y - y + 4) < 12);
    const y = [top - halo - 5, bottom + halo + 14, top - 13, bottom + 21].find(isFree);
    if (!short || y === undefined) continue;
    taken.push([middle, half, y]);
    pen.fillText(short, middle, y);
  }
}

function nearest(event) {
  const box = $("canvas").getBoundingClientRect(), x = event.clientX - box.left, y = event.clientY - box.top;
  let best = null, least = 14;
  for (const pixel of pixels) {
    const far = span(pixel.x - x, pixel.y - y);
    if (far < least) [best, least] = [pixel, far];
  }
  return best;
}

let pointed = null;

function point(event) {
  pointed = event;
  const found = nearest(event), tip = $("tip");
  tip.hidden = !found;
  $("canvas").style.cursor = found ? "pointer" : "";
  if (!found) return;
  const {member, x, y} = found, rtt = milliseconds(roundTrip(member));
  tip.textContent = `${clean(member.name)}\n${stateText(member)}${rtt && ` \u00b7 ${rtt}`}`;
  tip.style.left = Math.max(0, Math.min(x + 12, $("plane").clientWidth - tip.offsetWidth)) + "px";
  tip.style.top = Math.max(0, Math.min(y + 12, $("plane").clientHeight - tip.offsetHeight)) + "px";
}

// --- drawing ---

let drawing = 0;

function draw() {
  clearTimeout(drawing);
  drawing = 0;
  drawVerdict();
  $("data").hidden = members.size === 0;
  if (members.size === 0) return;
  setText($("self"), clean(self));
  const tags = dividingTags();
  for (const part of [drawCounts, drawAdvice, drawServices, drawJobs, drawOverview, drawTags, drawList, drawChanges, drawFacts, drawStrip])
    part(tags);
}

const drawSoon = () => drawing ||= setTimeout(draw, 250);

// --- polling the agent ---

async function fetchJson(path) {
  const answer = await fetch(path, {signal: AbortSignal.timeout(TIMEOUT_MS)});
  if (!answer.ok) throw Object.assign(new Error(path), {status: answer.status});
  return answer.json();
}

async function readMembers() {
  const [list, past] = await Promise.all([fetchJson("v1/members"), fetchJson("v1/history")]);
  members.clear();
  for (const member of list.members) members.set(member.name, readHealth(member));
  [history, began] = [past.history, Date.parse(past.since)];
  needsLayout = true;
}

// Only this task decides whether the page is current. Revisions start over when the agent restarts,
// so they are compared together with its start time.
async function readFindings() {
  try {
    const answer = await fetchJson("v1/findings"), latest = `${answer.since} ${answer.revision}`;
    if (latest !== revision) await readMembers();
    [findings, services, jobs, revision, self] = [answer.findings, answer.services || [], answer.jobs || [], latest, answer.name];
    certificates = answer.expiring_certificates || [];
    [lastResponse, problem] = [Date.now(), ""];
  } catch (error) {
    revision = "";
    problem = error.status ? `The server returned HTTP status ${error.status}.`
      : error.name === "TimeoutError" ? "The request timed out."
      : error.name === "SyntaxError" ? "The response is not JSON." : "The connection failed.";
  }
}

// Counters and coordinates change constantly and matter less, so they are polled less often.
async function readSlowly() {
  const [counters, list] = await Promise.all([fetchJson("v1/stats"), fetchJson("v1/coordinates")]);
  stats = counters;
  places.clear();
  for (const place of list.coordinates) places.set(place.name, place);
  hasTopology = findTopology();
  needsLayout = true;
}

// Polling stops while the tab is hidden.
const loops = new Map();  // task -> its timer, or 0 while its request is in flight

async function repeat(task, delay) {
  loops.set(task, 0);
  const wait = await task().then(() => delay, () => POLL_MS);
  drawSoon();
  if (document.hidden) loops.delete(task);
  else loops.set(task, setTimeout(repeat, wait, task, delay));
}

function watch() {
  for (const [task, delay] of [[readFindings, POLL_MS], [readSlowly, SLOW_MS]]) {
    const timer = loops.get(task);
    if (document.hidden && timer) {
      clearTimeout(timer);
      loops.delete(task);
    } else if (!document.hidden && timer === undefined) repeat(task, delay);
  }
  drawVerdict();
}

// --- user input ---

function search() {
  terms = ($("filter").value.match(/"(\\.|[^"\\])*"?|\S+/g) || []).map(parseTerm);
  shown = ROWS;
  draw();
}

function clearFilter() {
  $("filter").value = status = "";
  search();
}

// Handles every element that filters the table, or opens a member or a group of findings. A second click
// ends the filter.
function onClick(event) {
  const target = event.target.closest("[data-filter], [data-status], [data-member], [data-group]");
  if (!target) return;
  const {filter, status: wanted, member, group} = target.dataset, isOn = target.getAttribute("aria-pressed") === "true";
  if (member !== undefined) return reveal(member);
  if (group) {
    if (!expanded.delete(group)) expanded.add(group);
    return draw();
  }
  if (filter) $("filter").value = isOn ? "" : filter;
  else status = isOn ? "" : wanted;
  const isOutside = !$("list").contains(target);
  search();
  if (isOn || !isOutside) return;
  $("list").focus({preventScroll: true});
  $("list").scrollIntoView({block: "nearest"});
}

// Moves the focus to the next or previous member. The filter box comes before the first one.
function moveFocus(event, step) {
  const stops = [$("filter"), ...$("rows").querySelectorAll("td.name button")], place = stops.indexOf(event.target);
  if (place < 0) return;
  event.preventDefault();
  stops[place + step]?.focus();
}

function onKey(event) {
  if (event.ctrlKey || event.metaKey) return;
  if (event.key === "/" && event.target !== $("filter")) {
    event.preventDefault();
    $("filter").focus();
  } else if (event.key === "ArrowDown" || event.key === "ArrowUp") {
    moveFocus(event, event.key === "ArrowDown" ? 1 : -1);
  } else if (event.key === "Escape" && detailsRow.isConnected) {
    event.preventDefault();
    rows.get(chosen).querySelector("button").focus();
    choose(chosen);
  } else if (event.key === "Escape") {
    clearFilter();
  }
}

document.onclick = onClick;
document.onkeydown = onKey;
$("filter").oninput = search;
$("clear").onclick = () => {
  clearFilter();
  $("list").focus({preventScroll: true});
};
$("view").onchange = () => {
  chosenView = $("view").value;
  draw();
};
$("all-services").onclick = () => {
  shownServices = Infinity;
  draw();
};
$("more").onclick = () => {
  shown += ROWS * 5;
  draw();
};
$("canvas").onpointermove = $("canvas").onpointerdown = point;
$("canvas").onpointerleave = () => $("tip").hidden = true;
$("canvas").onclick = event => reveal(nearest(event)?.name);
document.onvisibilitychange = watch;
matchMedia("(prefers-color-scheme: dark)").onchange = drawSoon;
new ResizeObserver(drawSoon).observe($("strip"));
// Notices a request that hangs, and a computer that wakes from sleep.
setInterval(() => isCurrent() || document.body.classList.contains("stale") || draw(), 1000);
detailsRow.remove();
makeColumns();
watch();
