// Handles the mouse, the keyboard and the browser's Back button.
import {cluster} from "./cluster.js";
import {$, all} from "./dom.js";
import {matches} from "./filter.js";
import {dotAt, showTip} from "./map.js";
import {openButton, showMoreRows} from "./member_table.js";
import {draw, drawFiltered} from "./page.js";
import {expanded, readAddress, view, writeAddress} from "./view.js";

const UNFILTERED = {filter: "", status: ""};
const filterBox = /** @type {HTMLInputElement} */ ($("filter")), groupBox = /** @type {HTMLSelectElement} */ ($("view"));

/** @param {Partial<typeof view>} changes */
function show(changes) {
  Object.assign(view, changes);
  filterBox.value = view.filter;
  draw();
  writeAddress(false);
}

function followAddress() {
  readAddress();
  filterBox.value = view.filter;
  draw();
}

/** @param {string} member */
function toggleDetails(member) {
  show({member: member === view.member ? "" : member});
  document.getElementById("details")?.scrollIntoView({block: "nearest"});
}

/** Opens the details of a member that was clicked outside the table.
 * @param {Member} [member] */
function reveal(member) {
  if (!member) return;
  show({member: member.name, ...matches(member) ? {} : UNFILTERED});
  openButton()?.scrollIntoView({block: "center"});
  openButton()?.focus({preventScroll: true});
}

/** A second click ends the filter.
 * @param {HTMLElement} button */
function toggleFilter(button) {
  const {filter, status} = button.dataset, isOn = button.getAttribute("aria-pressed") === "true", isOutside = !$("list").contains(button);
  show(filter ? {filter: isOn ? "" : filter} : {status: isOn ? "" : status});
  if (isOn || !isOutside) return;
  $("list").focus({preventScroll: true});
  $("list").scrollIntoView({block: "nearest"});
}

/** A column's `data-sort` is its first order, and a second click reverses that.
 * @param {string} order */
function sortBy(order) {
  show({sort: order !== view.sort ? order : order.startsWith("-") ? order.slice(1) : "-" + order});
}

/** @param {string} key */
function toggleExpanded(key) {
  if (!expanded.delete(key)) expanded.add(key);
  draw();
}

/** @param {MouseEvent} event */
function onClick({target: clicked}) {
  const target = clicked instanceof Element && clicked.closest("[data-filter], [data-status], [data-sort], [data-member], [data-expand], [data-reset]");
  if (!(target instanceof HTMLElement)) return;
  const {sort, member, expand, reset} = target.dataset;
  if (sort) sortBy(sort);
  else if (reset) show(reset === "member" ? {member: ""} : UNFILTERED);
  else if (expand) toggleExpanded(expand);
  else if (member === undefined) toggleFilter(target);
  else if (!$("rows").contains(target)) reveal(cluster.members.get(member));
  else if (clicked instanceof HTMLButtonElement || getSelection()?.isCollapsed) toggleDetails(member);
}

/** Moves the focus to the next or previous member. The filter box comes before the first one.
 * @type {(event: KeyboardEvent, step: number) => void} */
function moveFocus(event, step) {
  const stops = [filterBox, ...all($("rows"), "td.name button")], place = stops.findIndex(stop => stop === event.target);
  if (place < 0) return;
  event.preventDefault();
  stops[place + step]?.focus();
}

/** @param {KeyboardEvent} event */
function onKey(event) {
  if (event.ctrlKey || event.metaKey) return;
  if (event.key === "/" && event.target !== filterBox) {
    event.preventDefault();
    filterBox.focus();
  } else if (event.key === "ArrowDown" || event.key === "ArrowUp") {
    moveFocus(event, event.key === "ArrowDown" ? 1 : -1);
  } else if (event.key === "Escape" && openButton()) {
    event.preventDefault();
    openButton()?.focus();
    show({member: ""});
  } else if (event.key === "Escape") {
    show(UNFILTERED);
  }
}

export function startInput() {
  document.onclick = onClick;
  document.onkeydown = onKey;
  window.onpopstate = followAddress;
  filterBox.oninput = () => {
    view.filter = filterBox.value;
    drawFiltered();
    writeAddress(true);
  };
  groupBox.onchange = () => show({group: groupBox.value});
  $("clear").onclick = () => {
    show(UNFILTERED);
    $("list").focus({preventScroll: true});
  };
  $("more").onclick = showMoreRows;
  $("canvas").onpointermove = $("canvas").onpointerdown = showTip;
  $("canvas").onpointerleave = () => $("tip").hidden = true;
  $("canvas").onclick = event => reveal(dotAt(event)?.member);
  followAddress();
}
