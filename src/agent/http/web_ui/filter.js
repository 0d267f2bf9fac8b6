// The language of the filter box. A member must match every term:
//
//   web              part of its name, its address, its state or a tag
//   rack=iad-1       a whole tag, so not iad-10. Case and accents count only if a member has exactly this tag
//   zone=New York    the same; the following words belong to the value if a member's tag continues so
//   web-*, rack=i*   a pattern for the whole name or address, or for a whole tag
//   "a b", a="b c"   a JSON string, in which * is no wildcard
import {cluster, everyone, isIn} from "./cluster.js";
import {view} from "./view.js";

/** @typedef {(member: Member) => boolean} Term */

/** The letters that Unicode does not decompose into a plain letter and an accent.
 * @type {Record<string, string>} */
const PLAIN = {"\u00df": "ss", "\u00e6": "ae", "\u00f8": "o", "\u0111": "d", "\u0131": "i", "\u0142": "l", "\u0153": "oe"};

/** Removes case and accents. Marks in scripts such as Devanagari and kana stay, because they make other words.
 * @param {string} text */
const fold = text => text.normalize("NFKD").toLowerCase().replace(/[\u0300-\u036f]/g, "")
  .replace(/[\u00df-\u0153]/g, letter => PLAIN[letter] ?? letter).normalize().replace(/\s+/g, " ");

/** @type {WeakMap<Member, {names: string[], tags: string[], whole: string}>} */
const searchable = new WeakMap();

/** Returns the member's folded texts, which are computed only for the first keystroke.
 * @param {Member} member */
function textsOf(member) {
  let texts = searchable.get(member);
  if (!texts) {
    const names = [fold(member.name), member.addr], tags = Object.entries(member.tags).map(pair => fold(pair.join("=")));
    texts = {names, tags, whole: [...names, member.status, member.state, ...tags].join("\n")};
    searchable.set(member, texts);
  }
  return texts;
}

/** Matches a whole text against the parts of a pattern that its asterisks separate. A regular
 * expression could take exponential time, and the pattern may come from a link.
 * @type {(text: string, parts: string[]) => boolean} */
function fits(text, [first, ...parts]) {
  const last = parts.pop();
  if (last === undefined) return text === first;
  if (!text.startsWith(first)) return false;
  let position = first.length;
  for (const part of parts) {
    position = text.indexOf(part, position);
    if (position < 0) return false;
    position += part.length;
  }
  return text.slice(position).endsWith(last);
}

/** @type {(word: string, isQuoted: boolean) => Term} */
function parseTerm(word, isQuoted) {
  const folded = fold(word), parts = isQuoted ? [folded] : folded.split("*"), equals = word.indexOf("=");
  if (equals < 0 && parts.length === 1) return member => textsOf(member).whole.includes(folded);
  /** @type {Term} */
  const best = equals < 0 ? member => textsOf(member).names.some(name => fits(name, parts))
    : member => parts.length === 1 && member.tags[word.slice(0, equals)] === word.slice(equals + 1);
  if (everyone().some(best)) return best;
  if (equals < 0) return member => textsOf(member).tags.some(tag => fits(tag.slice(tag.indexOf("=") + 1), parts));
  return member => textsOf(member).names[0].includes(folded) || textsOf(member).tags.some(tag => fits(tag, parts));
}

/** @param {string} quoted */
function unquote(quoted) {
  try {
    return JSON.parse(quoted);
  } catch {
    return quoted.slice(1);  // the closing quote has not been typed yet
  }
}

/** @param {string} text */
function beginsTag(text) {
  const parts = fold(text + "*").split("*");
  return everyone().some(member => textsOf(member).tags.some(tag => fits(tag, parts)));
}

/** @param {string} text */
function parse(text) {
  const words = [...text.matchAll(/([^\s"]*=)?("(?:\\.|[^"\\])*"?)|\S+/g)], terms = [];
  for (let i = 0; i < words.length; i++) {
    const [, key = "", quoted] = words[i];
    let word = quoted ? key + unquote(quoted) : words[i][0];
    while (!quoted && /=[^*]*$/.test(word) && i + 1 < words.length && beginsTag(`${word} ${words[i + 1][0]}`))
      word += " " + words[++i][0];
    terms.push(parseTerm(word, Boolean(quoted)));
  }
  return terms;
}

let parsed = {text: "", members: cluster.members, terms: parse("")};

/** @type {Term} */
export function matches(member) {
  if (parsed.text !== view.filter || parsed.members !== cluster.members)
    parsed = {text: view.filter, members: cluster.members, terms: parse(view.filter)};
  return (!view.status || isIn(member, view.status)) && parsed.terms.every(term => term(member));
}

/** Returns the filter that selects exactly this tag.
 * @type {(key: string, value: string) => string} */
export const termFor = (key, value) => /[\s"*\p{C}]/u.test(key + value) ? JSON.stringify(`${key}=${value}`) : `${key}=${value}`;
