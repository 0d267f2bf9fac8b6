// The headline, and the findings below it. The agent decides the level (verdict.h), so the headline
// agrees with the cards and with `serf status`. The page only adds whether the agent answers.
import {atMoment, lastAnswer, moment, runOf} from "./clock.js";
import {SIMILAR, UNGROUPED, cluster, groupBy, isCurrent} from "./cluster.js";
import {$, data, make, mark, setText, update} from "./dom.js";
import {reasonLines} from "./reasons.js";
import {exact, nameList, plural, readable} from "./text.js";
import {expandButton, expanded} from "./view.js";

// The build fills these in from finding_kinds.c.
const INCIDENTS = "{{FINDING_IS_INCIDENT}}".split(" "), RECURRING = "{{FINDING_IS_RECURRING}}".split(" ");
const ABOUT_RUNS = "{{FINDING_IS_ABOUT_RUN}}".split(" ");

/** The same as members_label in finding_kinds.c.
 * @type {Record<string, string>} */
const MEMBERS_LABELS = {"service-failing": "failing", "service-down": "affected", "job-failing": "affected", "job-stopping": "stopping",
                        "address-family": "affected", "tags-rejected": "rejected by"};

/** The state of the instances whose reasons explain a kind of finding.
 * @type {Record<string, string>} */
const EXPLAINED_BY = {"service-failing": "failing", "check-failing": "failing", maintenance: "maintenance"};

const NAMES = 8;

/** @param {Finding} finding */
function sentence({kind, what, since, last, reason}) {
  if (!since) return what;
  const time = Date.parse(since);
  if (ABOUT_RUNS.includes(kind) && reason && what.endsWith(reason)) return `${what.slice(0, -reason.length - 1)}: ${runOf(time)} ${reason}`;
  if (RECURRING.includes(kind)) return `${what}, last at ${moment(time)}`;
  if (last) return `${what} between ${moment(time)} and ${moment(Date.parse(last))}`;
  return INCIDENTS.includes(kind) ? `${what} ${atMoment(time)}` : `${what} (since ${moment(time)})`;
}

/** Returns the members that a finding is about, their reasons unless it quotes one, and its fix.
 * @param {Finding} finding */
function explain({kind, what, members, count, remedy, service, reason}) {
  const label = kind in MEMBERS_LABELS ? `${MEMBERS_LABELS[kind]}: ` : "", isQuoted = reason && what.includes(reason);
  return [...members.length > 1 ? [make("p", "name", label + nameList(members, Math.min(NAMES, members.length), count))] : [],
          ...kind in EXPLAINED_BY && !isQuoted ? reasonLines(service, EXPLAINED_BY[kind]) : [],
          make("p", "", ...remedy.split("`").map((part, i) => i % 2 ? make("code", "", part) : part))];
}

/** Findings with the same key say the same about different services, by the rule of `serf status`.
 * @param {Finding} finding */
const groupKey = ({service, kind, urgent, members, count, remedy}) => service ? JSON.stringify([kind, urgent, members, count, remedy]) : "";

/** @param {Finding[]} list */
export function groupFindings(list) {
  const groups = groupBy(list, groupKey);
  return list.flatMap(finding => {
    const group = groups.get(groupKey(finding)) ?? [];
    if (list.length <= UNGROUPED || !finding.service || group.length < SIMILAR) return [[finding]];
    return group[0] === finding ? [group] : [];
  });
}

/** Returns a line for the first finding with each reason, and a button that shows the others.
 * @type {(group: Finding[], line: (finding: Finding) => Node) => Content[]} */
export function groupLines(group, line) {
  const key = groupKey(group[0]), isOpen = expanded.has(key);
  const examples = [...groupBy(group, ({reason}) => reason).values()].slice(0, SIMILAR).map(([first]) => first);
  const rest = group.length - examples.length;
  return [...(isOpen ? group : examples).map(finding => make("p", "", line(finding))),
          rest ? expandButton(key, `${isOpen ? "Hide" : "Show"} ${plural(rest, "similar finding")}`) : ""];
}

// The worst finding is the headline, unless that has to say that the page is out of date.
export function drawFindings() {
  const findings = cluster.report?.findings.slice(isCurrent() ? 1 : 0) ?? [];
  update($("advice"), groupFindings(findings).map(group => {
    const [{urgent}] = group, lines = groupLines(group, finding => make("b", "", sentence(finding)));
    return data(make("li", "", mark(urgent ? "failed" : "unhealthy", urgent ? "Urgent" : "Warning"),
                     make("div", "", ...lines, ...explain(group[0]))), {level: urgent ? "bad" : "warn"});
  }));
}

// The style and the label of each level.
const LEVELS = {healthy: ["ok", "Healthy"], unknown: ["unknown", "Not known yet"], warning: ["warn", "Degraded"], urgent: ["bad", "Urgent"]};

/** @returns {{style: string, label: string, headline: string, text: Content[]}} */
function verdict() {
  const {report, problem} = cluster;
  const age = report ? ` Everything below is from ${moment(lastAnswer())} and may be out of date.` : "";
  if (problem)
    return {style: "lost", label: "Status unknown", headline: `The agent ${report ? `on ${exact(report.name)} ` : ""}does not answer`,
            text: [`${problem}${age} Check the agent, or open the web UI of another member.`]};
  if (!report || !isCurrent())
    return {style: "wait", label: document.hidden ? "Paused" : "Updating", headline: "Waiting for the agent", text: [age]};
  const [style, label] = report.alone ? ["alone", "Alone"] : LEVELS[report.level], [worst] = report.findings;
  if (!worst) return {style, label, headline: report.summary, text: []};
  const urgent = report.findings.filter(finding => finding.urgent).length, warnings = report.findings.length - urgent;
  const counts = [urgent && plural(urgent, "urgent problem"), warnings && plural(warnings, "warning")];
  return {style, label: counts.filter(Boolean).join(", "), headline: sentence(worst), text: explain(worst)};
}

export function drawHeadline() {
  const {style, label, headline, text} = verdict(), {report, problem} = cluster, current = isCurrent();
  document.body.dataset.level = style;
  document.body.classList.toggle("stale", !current);
  setText($("severity"), label);
  setText($("summary"), readable(headline));
  $("summary").classList.toggle("long", headline.length > 70);
  update($("remedy"), text);
  $("connection").dataset.state = current ? "live" : style;
  setText($("connection"), current ? "Live" : !problem ? "Connecting" : report ? `No answer since ${moment(lastAnswer())}` : "No answer");
  if (report) setText($("self"), exact(report.name));
  document.title = [style !== "ok" && label, report && exact(report.name), "Serf"].filter(Boolean).join(" \u2013 ");
}
