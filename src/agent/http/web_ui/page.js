// Draws the whole page from the agent's data and the operator's view.
import {drawAgent, drawCards} from "./cards.js";
import {drawChanges} from "./changes.js";
import {cluster} from "./cluster.js";
import {$, all} from "./dom.js";
import {drawFindings, drawHeadline} from "./findings.js";
import {drawTable, filterTable, openButton} from "./member_table.js";
import {drawNotices} from "./notices.js";
import {drawOverview, filterOverview} from "./overview.js";
import {drawTimeline} from "./timeline.js";
import {showPressed} from "./view.js";

let timer = 0;

export function draw() {
  const {report} = cluster, isFirst = $("data").hidden;
  clearTimeout(timer);
  timer = 0;
  drawHeadline();
  if (!report) return;
  $("data").hidden = false;
  drawFindings();
  drawCards(report);
  drawOverview();
  drawTable();
  drawChanges();
  drawAgent(report);
  drawTimeline();
  drawNotices();
  if (isFirst) openButton()?.scrollIntoView({block: "center"});  // the address names a member
}

// Responses that arrive together are drawn once.
export function drawSoon() {
  timer ||= setTimeout(draw, 20);
}

// Draws only what depends on the filter, which is fast enough for every keystroke.
export function drawFiltered() {
  if (timer) return draw();
  all(document, "[data-filter]").forEach(showPressed);
  filterOverview();
  filterTable();
  drawNotices();
}
