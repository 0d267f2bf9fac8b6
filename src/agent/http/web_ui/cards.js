// The cards of the services, the jobs and the cron jobs, and the facts about the agent itself.
import {runOf} from "./clock.js";
import {cluster} from "./cluster.js";
import {$, brief, data, make, mark, pairs, setText, update} from "./dom.js";
import {reasonLines} from "./reasons.js";
import {exact, number} from "./text.js";
import {expandButton, expanded, filterButton} from "./view.js";

const CARDS = 48;
const MARKS = {healthy: "alive", unknown: "unknown", warning: "unhealthy", urgent: "failed"};

/** @type {(tag: string, name: string, state: string, ...lines: Content[]) => HTMLElement} */
const card = (tag, name, state, ...lines) =>
  data(filterButton(`${tag}=*`, "card", mark(state, make("b", "name", exact(name))), ...lines), {card: state});

/** @param {Service} service */
const versionLines = ({version_detail: detail, mixed_versions: mixed, outdated_detail: outdated,
  fallback_detail: fallback, catch_up_warning: warning, deploys = []}) => [
  ...detail ? [brief(mixed ? "version mixed" : "version quiet", (mixed ? "Mixed versions: " : "") + detail)] : [],
  ...outdated ? [make("span", "version mixed outdated", `Outdated: ${outdated}`)] : [],
  ...fallback ? [make("span", "version mixed", `Serving an old release: ${fallback}`)] : [],
  ...warning ? [make("span", "version mixed", `Warning: ${warning}`)] : [],
  ...deploys.map(({version, member}) => brief("version deploying", `Deploying ${version}, started on ${exact(member)}`))];

/** @param {Service} service */
function serviceCard(service) {
  const {name, level, state, instances, healthy, detail} = service;
  return card(`svc:${name}`, name, state === "maintenance" ? state : MARKS[level],
              make("span", "", instances ? `${number(healthy)} of ${number(instances)} healthy` : detail),
              make("span", "quiet", instances ? detail : ""), ...detail ? reasonLines(name) : [], ...versionLines(service));
}

/** The line that decides the job's state comes first. A click opens the member that the first run names, which has the output.
 * @param {CronJob} job */
function cronCard({name, selection, state, level, summary, last_run: last, current_run: current}) {
  const runs = (state === "failed" || state === "interrupted" ? [last, current] : [current, last]).filter(run => run !== null);
  const lines = [...state === "overdue" || state === "expected" ? [summary] : [],
    ...runs.map(run => `${runOf(Date.parse(run.started))} ${run.summary}`)];
  const member = runs[0]?.member, isLink = cluster.members.has(member);
  return data(make(isLink ? "button" : "div", "card", mark(MARKS[level], make("b", "name", exact(name))),
                   ...selection ? [make("span", "quiet", exact(selection))] : [],
                   ...lines.map((line, place) => make("span", place === 0 ? "" : "quiet", line[0].toUpperCase() + line.slice(1)))),
              {card: MARKS[level], ...isLink ? {member} : {}});
}

/** @type {<Item>(kind: string, items: Item[], makeCard: (item: Item) => HTMLElement) => void} */
function drawSection(kind, items, makeCard) {
  const isLong = items.length > CARDS, isCut = isLong && !expanded.has(kind);
  $(`${kind}s`).hidden = items.length === 0;
  setText($(`${kind}s-note`), isCut ? `${CARDS} of ${number(items.length)}, the least healthy first` : "");
  update($(`all-${kind}s`), isLong ? [expandButton(kind, isCut ? "Show all" : "Show fewer")] : []);
  update($(`${kind}-list`), (isCut ? items.slice(0, CARDS) : items).map(makeCard));
}

/** @param {StatusReport} report */
export function drawCards({services, jobs, cron_jobs: cronJobs = []}) {
  drawSection("service", services, serviceCard);
  drawSection("job", jobs, ({name, hash, level, summary, detail}) =>
    card(`job:${hash ?? name}`, name, MARKS[level], make("span", "", summary), make("span", "quiet", detail)));
  drawSection("cron", cronJobs, cronCard);
}

/** @param {StatusReport} report */
export function drawAgent({findings, expiring_certificates: certificates}) {
  $("agent").hidden = !cluster.stats;
  if (!cluster.stats) return;
  const {serf, runtime} = cluster.stats, score = Number(serf.health_score);
  update($("facts"), pairs([
    ["Local health", score === 0 ? "probes are answered" : `probes go unanswered (score ${score})`],
    ["Gossip", serf.encrypted === "true" ? "encrypted" : "not encrypted"],
    ["Queued messages", number(Number(serf.intent_queue) + Number(serf.event_queue) + Number(serf.query_queue))],
    ["Files", findings.some(finding => finding.kind === "file-unsaved") ? "could not be saved" : "saved"],
    ["Version", runtime.version],
    ...certificates ? [["Certificates", certificates.map(({file, expires}) => `${file} expires at ${expires}`).join("; ")]] : []]));
}
