// Builds and updates elements. Data from the cluster is untrusted, and is only ever inserted as
// text, never as markup.
import {abbreviate, readable} from "./text.js";

/** @param {string} id */
export const $ = id => /** @type {HTMLElement} */ (document.getElementById(id));

/** @type {(box: ParentNode, selector: string) => HTMLElement[]} */
export const all = (box, selector) => /** @type {HTMLElement[]} */ ([...box.querySelectorAll(selector)]);

/** @type {(tag: string, className: string, ...content: Content[]) => HTMLElement} */
export function make(tag, className, ...content) {
  const element = document.createElement(tag);
  if (className) element.className = className;
  element.append(...content.map(part => typeof part === "string" ? readable(part) : part));
  return element;
}

/** @type {(element: Element, text: string) => void} */
export function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/** Sets data attributes. input.js handles the clicks on `filter`, `status`, `sort`, `member`, `expand` and `reset`.
 * @type {(element: HTMLElement, values: Record<string, string>) => HTMLElement} */
export function data(element, values) {
  Object.assign(element.dataset, values);
  return element;
}

/** Each state has its own shape, so that nothing depends on color.
 * @type {(state: string, ...content: Content[]) => HTMLElement} */
export const mark = (state, ...content) => data(make("span", "mark", ...content), {state});

/** Abbreviates hashes, and has the whole text as a tooltip.
 * @type {(className: string, text: string) => HTMLElement} */
export const brief = (className, text) => Object.assign(make("span", className, abbreviate(text)), {title: readable(text)});

/** Returns the entries of a description list.
 * @param {Content[][]} list */
export const pairs = list => list.map(([name, ...value]) => make("div", "", make("dt", "", name), make("dd", "", ...value)));

/** Identifies a button by what it does, which stays the same when its text or its state changes.
 * @param {HTMLElement} button */
const actionOf = ({dataset}) => JSON.stringify([dataset.filter, dataset.status, dataset.expand, dataset.member, dataset.reset]);

/** Replaces the children only if they differ, which preserves selected text, and keeps the focus.
 * @type {(box: Element, children: Content[]) => void} */
export function update(box, children) {
  const next = make("div", "", ...children).childNodes, old = [...box.childNodes], focused = document.activeElement;
  if (old.length === next.length && old.every((node, i) => node.isEqualNode(next[i]))) return;
  const action = focused instanceof HTMLButtonElement && box.contains(focused) && actionOf(focused);
  box.replaceChildren(...next);
  if (action) all(box, "button").find(button => actionOf(button) === action)?.focus({preventScroll: true});
}

/** Clears a canvas, and returns what is needed to draw on it in CSS pixels and the page's colors.
 * @param {string} id */
export function paint(id) {
  const canvas = /** @type {HTMLCanvasElement} */ ($(id)), style = getComputedStyle(document.documentElement);
  const pen = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d"));
  const {width, height} = canvas.getBoundingClientRect();
  canvas.width = width * devicePixelRatio;
  canvas.height = height * devicePixelRatio;
  pen.scale(devicePixelRatio, devicePixelRatio);
  pen.font = "12px system-ui, sans-serif";
  return {pen, width, height, color: (/** @type {string} */ name) => style.getPropertyValue("--" + name)};
}
