"use strict";
// The script of the web UI. It polls /v1/findings, and fetches the members and the history again
// whenever the revision in that response changes. URLs are relative, so the UI works under any path
// of a reverse proxy. Data from the cluster is untrusted, and is only ever inserted as text, never
// as markup.

const ROWS = 100, CHANGES = 60, POLL_MS = 2000, SLOW_MS = 20000, TIMEOUT_MS = 10000, STRIP_MS = 3600000;
const ORDER = {failed: 0, leaving: 1, alive: 2, left: 3, none: 4};
const VERBS = {"member-join": "joined", "member-return": "returned", "member-leave": "left", "member-failed": "failed",
               "member-update": "changed tags", "member-reap": "was removed"};

const members = new Map();  // name -> entry of v1/members
const places = new Map();   // name -> entry of v1/coordinates
let history = [], began;    // entries of v1/history, oldest first, and its start time
let self = "", stats = null, findings = [], revision = -1, lastResponse = 0;
let status = "", words = [], shown = ROWS, sort = "status", backwards = false, chosen = "";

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

const number = value => value.toLocaleString("en");
const plural = (count, word) => `${number(count)} ${word}${count === 1 ? "" : "s"}`;

// --- members ---

const countOf = wanted => {
  let count = 0;
  for (const member of members.values()) count += member.status === wanted;
  return count;
};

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

const roundTrip = member => member.name === self ? NaN
  : distance(places.get(self), places.get(member.name));

function milliseconds(seconds) {
  const ms = seconds * 1000;
  return isNaN(ms) ? "" : (ms < 10 ? ms.toFixed(2) : ms < 100 ? ms.toFixed(1) : ms.toFixed(0)) + " ms";
}

function ago(time) {
  const seconds = Math.max(0, (Date.now() - Date.parse(time)) / 1000);
  if (isNaN(seconds)) return "";
  for (const [size, unit] of [[86400, "d"], [3600, "h"], [60, "min"]])
    if (seconds >= size) return `${Math.floor(seconds / size)} ${unit}`;
  return seconds < 10 ? "just now" : `${Math.floor(seconds / 10) * 10} s`;
}

const textOf = member => [member.name, member.addr, member.status,
  ...Object.entries(member.tags).map(pair => pair.join("="))].join("\n").toLowerCase();

const matches = member => (!status || member.status === status)
  && (!words.length || words.every(word => textOf(member).includes(word)));

const names = new Intl.Collator("en", {numeric: true});

// The sort key of each column. Members without a value sort last.
const SORTS = {
  status: member => ORDER[member.status],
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
                 ["since", "Since"], ["failures", "Failures"], ["", "Tags"]];
const rows = new Map();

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

function makeRow() {
  const row = make("tr", "", ...["state short", "name", "short", "number", "short", "number failures", "tags"]
    .map(kind => make("td", kind)));
  row.onclick = () => choose(row.name);
  row.cells[0].append(make("span", "status"));
  return row;
}

function fillRow(row, member) {
  const [state, name, address, rtt, since, failures, tags] = row.cells;
  const flaps = member.failures > 0;
  row.name = member.name;
  row.className = member.status === "failed" ? "hot" : "";
  state.firstChild.dataset.status = member.status;
  setText(state.firstChild, member.status);
  setText(name, clean(member.name));
  setText(address, clean(member.addr));
  setText(rtt, milliseconds(roundTrip(member)));
  setText(since, ago(member.since));
  since.title = member.since || "";
  setText(failures, flaps ? number(member.failures) : "");
  failures.title = flaps ? `${plural(member.failures, "failure")} seen by this agent` : "";
  const key = JSON.stringify(member.tags);
  if (row.tags !== key)
    tags.replaceChildren(...Object.entries(member.tags).map(([tag, value]) =>
      make("span", /^(\d+:)?failing(:|$)/.test(value) ? "tag bad" : "tag",
           make("i", "", tag + " "), value)));
  row.tags = key;
}

function drawList() {
  const list = sorted(), visible = list.slice(0, shown), body = $("rows");
  const kept = new Set(visible.map(member => member.name));
  for (const [name, row] of rows)
    if (!kept.has(name)) {
      row.remove();
      rows.delete(name);
    }
  visible.forEach((member, place) => {
    let row = rows.get(member.name);
    if (!row) rows.set(member.name, row = makeRow());
    fillRow(row, member);
    if (body.children[place] !== row) body.insertBefore(row, body.children[place] || null);
  });
  for (const cell of $("columns").children)
    if (cell.dataset.key === sort && sort !== "status")
      cell.setAttribute("aria-sort", backwards ? "descending" : "ascending");
    else
      cell.removeAttribute("aria-sort");
  $("none").hidden = list.length > 0 || members.size === 0;
  $("more").hidden = list.length <= shown;
  setText($("matching"), list.length === members.size ? "" : `${number(list.length)} of ${number(members.size)}`);
  setText($("more"), `Show ${number(Math.min(ROWS * 5, list.length - shown))} more of ${number(list.length)}`);
}

// --- the summary ---

// Returns the headline, which tells an on-call engineer whether to act.
function summary() {
  const there = countOf("alive") + countOf("leaving"), urgent = findings.find(finding => finding.urgent);
  if (urgent) return urgent.what + when(urgent);
  return there === 1 ? "This agent is alone" : `All ${number(there)} members are alive`;
}

const clock = (time, seconds) => new Date(time).toLocaleTimeString("en",
  {hourCycle: "h23", hour: "2-digit", minute: "2-digit", second: seconds ? "2-digit" : undefined});
const day = time => new Date(time).toLocaleDateString("en", {day: "numeric", month: "short"});
const isOld = time => Date.now() - Date.parse(time) > 72000000;

const moment = time => isOld(time) ? day(time) : clock(time, true);
const when = ({kind, since}) => !since ? ""
  : (/-differs|-taken/.test(kind) ? " since " : kind === "flapping" ? ", last at " : isOld(since) ? " on " : " at ") + moment(since);

function drawCounts() {
  const counts = Object.keys(ORDER).map(key => [key, countOf(key)])
    .filter(([key, count]) => count > 0 || key === status);
  const box = $("counts");
  while (box.children.length > counts.length) box.lastChild.remove();
  while (box.children.length < counts.length) {
    const button = make("button", "status", make("b", ""), make("span", ""));
    button.onclick = () => filterStatus(button.dataset.status);
    box.append(button);
  }
  counts.forEach(([key, count], place) => {
    const button = box.children[place];
    button.dataset.status = key;
    button.setAttribute("aria-pressed", key === status);
    setText(button.firstChild, number(count));
    setText(button.lastChild, key);
  });
}

function filterStatus(wanted) {
  status = status === wanted ? "" : wanted;
  shown = ROWS;
  draw();
}

// --- findings ---

const coded = text => text.split("`").map((part, i) => i % 2 ? make("code", "", part) : part);

function drawAdvice() {
  const key = JSON.stringify(findings), list = $("advice");
  if (list.key === key) return;
  list.key = key;
  const first = findings.find(finding => finding.urgent);  // already shown in the headline
  list.replaceChildren(...findings.map(finding => {
    const {urgent, what, members: all, count, remedy} = finding, names = all.slice(0, 8);
    const more = count > names.length && names.length ? ` and ${number(count - names.length)} more` : "";
    const item = make("li", "", ...finding === first ? [] : [make("b", "", what + when(finding))],
      ...names.length > 1 ? [make("span", "name", names.join(", ") + more), make("br", "")] : [], ...coded(remedy));
    item.dataset.level = urgent ? "bad" : "warn";
    return item;
  }));
}

function drawFacts() {
  if (!stats) return;
  const {serf, runtime} = stats, score = Number(serf.health_score);
  const facts = {
    Health: score === 0 ? "good" : `answers are missing (score ${score})`,
    Gossip: serf.encrypted === "true" ? "encrypted" : "not encrypted",
    "Messages waiting": number(Number(serf.intent_queue) + Number(serf.event_queue) + Number(serf.query_queue)),
    Files: findings.some(finding => finding.kind === "file-unsaved") ? "unsaved changes" : "saved",
    Version: runtime.version,
  };
  $("facts").replaceChildren(...Object.entries(facts).map(([name, value]) =>
    make("div", "", make("dt", "", name), make("dd", "", value))));
}

// --- history ---

// Merges changes of the same kind within five seconds into one line. Member events and other events
// have separate limits, so that neither crowds the other out.
function recentChanges() {
  const left = {true: CHANGES, false: CHANGES}, failed = new Set(), list = [];
  const told = history.map(({time, event, name}) => {
    const returns = event === "member-join" && failed.delete(name);
    if (event === "member-failed") failed.add(name);
    return {time, event: returns ? "member-return" : event, name};
  });
  for (const {time, event, name} of told.reverse()) {
    const last = list[list.length - 1], isMember = event.startsWith("member-");
    if (last && isMember && last.event === event && Date.parse(last.time) - Date.parse(time) < 5000) {
      if (!last.names.includes(name)) last.names.push(name);
    } else if (left[isMember]-- > 0)
      list.push({time, event, names: [name]});
  }
  return list;
}

function describe({event, names}) {
  if (event === "user" || event === "query")
    return [make("span", "", event === "user" ? "event " : "query "), make("b", "name", names[0])];
  const more = names.length > 3 ? names.length - 2 : 0;
  const list = names.slice(0, more ? 2 : 3).flatMap((name, i) => [i ? ", " : "", make("b", "name", name)]);
  const verb = event === "member-reap" && names.length > 1 ? "were removed" : VERBS[event] || event;
  return [...list, make("span", "", `${more ? ` and ${number(more)} more` : ""} ${verb}`)];
}

function drawChanges() {
  const changes = recentChanges();
  if (changes.length === 0) $("changes").replaceChildren(make("li", "quiet", "None in the last day"));
  else $("changes").replaceChildren(...changes.map(change => {
    const time = make("time", "", moment(change.time));
    time.dateTime = change.time;
    return make("li", "", time, make("div", "", ...describe(change)));
  }));
}

// Draws the timeline of the last hour: a bar for the failures in each minute, and a mark for each
// event.
function drawStrip() {
  const canvas = $("strip"), {pen, width, height, color} = paint(canvas), now = Date.now();
  const x = time => width * (1 - (now - time) / STRIP_MS), base = height - 18, start = Math.max(0, x(began));
  const failures = new Array(60).fill(0), events = [];
  for (const {time, event, name} of history) {
    const age = now - Date.parse(time);
    if (age < 0 || age >= STRIP_MS) continue;
    if (event === "member-failed") failures[Math.floor(age / 60000)]++;
    if (event === "user") events.push([x(now - age), name]);
  }
  pen.fillStyle = color("line");
  pen.fillRect(start, base, width - start, 1);
  pen.fillStyle = color("failed");
  failures.forEach((count, minute) => {
    const size = Math.min(base - 14, 6 + 7 * Math.log2(count || 1));
    if (count) pen.fillRect(x(now - (minute + 1) * 60000) + 1, base - size, width / 60 - 2, size);
  });
  pen.font = "12px system-ui, sans-serif";
  pen.fillStyle = color("quiet");
  if (start > 160) pen.fillText("This agent started", start - 8 - pen.measureText("This agent started").width, base - 4);
  for (let time = now - now % 600000; time > now - STRIP_MS; time -= 600000) {
    const text = clock(time), at = x(time), half = pen.measureText(text).width / 2;
    pen.fillRect(at, base, 1, 4);
    if (at > half && at < width - half) pen.fillText(text, at - half, height - 2);
  }
  let free = 0;
  for (const [at, name] of events) {
    pen.fillStyle = color("accent");
    pen.fillRect(at - 1, 12, 2, base - 12);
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

function drawDetails() {
  const member = members.get(chosen), box = $("details");
  box.hidden = !member;
  if (!member) return;
  const past = history.filter(({event, name}) => name === chosen && event === "member-failed").slice(-3).reverse();
  const facts = {
    Status: member.status + (member.since ? ` since ${moment(member.since)}` : ""), Address: member.addr, "Round trip": milliseconds(roundTrip(member)),
    Failures: past.length ? past.map(({time}) => moment(time)).join(", ") : "",
    ...member.tags,
  };
  // People paste this command, so offer it only if the name needs no shell quoting.
  const command = member.status === "failed" && /^[\w][\w.-]*$/.test(chosen)
    ? [make("p", "quiet", "To remove it for good:"), make("code", "", `serf force-leave -prune ${chosen}`)] : [];
  $("details-title").textContent = clean(chosen);
  $("details-facts").replaceChildren(...Object.entries(facts).filter(([, value]) => value).map(([name, value]) =>
    make("div", "", make("dt", "", name), make("dd", "", value))), ...command);
}

function choose(name) {
  chosen = name === chosen ? "" : name;
  draw();
}

// --- tags ---

// For each tag with few distinct values, shows how many members have each value. This makes the
// progress of a rollout visible.
function drawTags() {
  const tags = new Map();
  for (const member of members.values())
    if (member.status === "alive")
      for (const [tag, value] of Object.entries(member.tags)) {
        const counts = tags.get(tag) || tags.set(tag, new Map()).get(tag);
        counts.set(value, (counts.get(value) || 0) + 1);
      }
  const few = [...tags].filter(([, counts]) => counts.size > 1 && counts.size <= 6)
    .sort(([a], [b]) => names.compare(a, b)).slice(0, 8);
  const key = JSON.stringify(few.map(([tag, counts]) => [tag, ...counts]));
  if ($("tags").key === key) return;
  $("tags").key = key;
  $("tags").replaceChildren(...few.map(([tag, counts]) => make("div", "", make("dt", "", tag),
    make("dd", "", ...[...counts].sort((a, b) => b[1] - a[1]).map(([value, count]) => {
      const button = make("button", "", make("b", "", value || "(empty)"), ` ${number(count)}`);
      button.onclick = () => {
        $("filter").value = `${tag}=${value}`;
        search();
      };
      return button;
    })))));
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

let arranged = 0;  // counts the layouts

function arrange() {
  arranged++;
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
  const count = (map, list) => list.forEach(({member}) => Object.values(member.tags)
    .forEach(value => /^\d*$/.test(value) || map.set(value, (map.get(value) || 0) + 1)));  // skips ports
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

function drawMap() {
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
  for (const state of ["left", "alive", "leaving", "failed"])
    for (const {member, x, y} of pixels)
      if (member.status === state) {
        pen.globalAlpha = matches(member) ? 1 : .15;
        pen.fillStyle = color(state);
        pen.beginPath();
        pen.arc(x, y, state === "failed" ? radius + 1 : radius, 0, 7);
        pen.fill();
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
  label(pen, many, halo, color, width);
  if (!$("tip").hidden) point(pointed);
  const placed = pixels.length, missing = countOf("alive") - pixels.filter(({member}) => member.status === "alive").length;
  canvas.setAttribute("aria-label", `${plural(placed, "member")} in ${plural(islands.length, "group")}`);
  setText($("map-note"), placed === 0 ? "Members appear here when their distance is known."
    : "The closer two members are, the faster they reach each other. The ring is this agent."
      + (missing > 0 ? ` Not measured yet: ${number(missing)}.` : ""));
}

// Labels the members, or the islands if there are many members. A label goes above or below its
// target, and is omitted if it would cover a dot or another label.
function label(pen, many, halo, color, width) {
  const taken = [], texts = many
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
  tip.textContent = `${clean(member.name)}\n${member.status}${rtt && ` \u00b7 ${rtt}`}`;
  tip.style.left = Math.max(0, Math.min(x + 12, $("plane").clientWidth - tip.offsetWidth)) + "px";
  tip.style.top = Math.max(0, Math.min(y + 12, $("plane").clientHeight - tip.offsetHeight)) + "px";
}

// --- drawing ---

let drawing = 0;

function draw() {
  clearTimeout(drawing);
  drawing = 0;
  if (members.size === 0) return;
  const bad = findings.filter(finding => finding.urgent).length;
  setText($("summary"), clean(summary()));
  setText($("self"), clean(self));
  document.title = `${bad ? `(${bad}) ` : ""}${clean(self)} \u2013 Serf`;
  for (const part of [drawCounts, drawAdvice, drawStrip, drawTags, drawList, drawChanges, drawDetails, drawFacts, drawMap])
    part();
}

const drawSoon = () => drawing ||= setTimeout(draw, 250);

function connection(state, text) {
  $("connection").dataset.state = state;
  setText($("connection"), text);
}

// --- polling the agent ---

async function fetchJson(path) {
  const answer = await fetch(path, {signal: AbortSignal.timeout(TIMEOUT_MS)});
  if (!answer.ok) throw new Error(path);
  return answer.json();
}

async function readMembers() {
  const [list, past] = await Promise.all([fetchJson("v1/members"), fetchJson("v1/history")]);
  members.clear();
  for (const member of list.members) members.set(member.name, member);
  [history, began] = [past.history, Date.parse(past.since)];
  arrange();
}

async function readFindings() {
  const answer = await fetchJson("v1/findings");
  if (answer.revision !== revision) await readMembers();
  [findings, revision, self] = [answer.findings, answer.revision, answer.name];
}

// Counters and coordinates change constantly and matter less, so they are polled less often.
async function readSlowly() {
  const [counters, list] = await Promise.all([fetchJson("v1/stats"), fetchJson("v1/coordinates")]);
  stats = counters;
  places.clear();
  for (const place of list.coordinates) places.set(place.name, place);
  arrange();
}

// Polling stops while the tab is hidden.
const loops = new Map();  // task -> its timer, or 0 while its request is in flight

async function repeat(task, delay) {
  loops.set(task, 0);
  try {
    await task();
    lastResponse = Date.now();
    connection("live", "Live");
    drawSoon();
  } catch {
    connection("lost", lastResponse ? `No answer since ${clock(lastResponse, true)}` : "No answer");
  }
  if (document.hidden) loops.delete(task);
  else loops.set(task, setTimeout(repeat, delay, task, delay));
}

function watch() {
  for (const [task, delay] of [[readFindings, POLL_MS], [readSlowly, SLOW_MS]]) {
    const timer = loops.get(task);
    if (document.hidden && timer) {
      clearTimeout(timer);
      loops.delete(task);
    } else if (!document.hidden && timer === undefined) repeat(task, delay);
  }
}

// --- user input ---

function search() {
  words = $("filter").value.toLowerCase().split(/\s+/).filter(Boolean);
  shown = ROWS;
  draw();
}

$("filter").oninput = search;
$("more").onclick = () => {
  shown += ROWS * 5;
  draw();
};
$("canvas").onpointermove = $("canvas").onpointerdown = point;
$("canvas").onpointerleave = () => $("tip").hidden = true;
$("canvas").onclick = event => {
  const found = nearest(event);
  choose(found ? found.name : "");
};
document.onkeydown = event => {
  if (event.key === "/" && event.target !== $("filter") && !event.ctrlKey && !event.metaKey) {
    event.preventDefault();
    $("filter").focus();
  } else if (event.key === "Escape" && (words.length || status || chosen)) {
    $("filter").value = status = chosen = "";
    search();
  }
};
document.onvisibilitychange = watch;
matchMedia("(prefers-color-scheme: dark)").onchange = drawSoon;
new ResizeObserver(drawSoon).observe($("plane"));
setInterval(drawSoon, 60000);
makeColumns();
watch();
