// Small components that the views share.
import { formatKey, formatName, fromBase64, prefixEnd } from '../core/bytes.js';
import { count } from '../core/format.js';
import { keyHref } from '../core/route.js';
import { h } from './dom.js';
import { icon } from './icons.js';

/** @import { Child, Props } from './dom.js' */
/** @import { Bytes } from '../core/bytes.js' */
/** @typedef {'ok' | 'info' | 'warning' | 'error' | 'neutral'} Tone */

const TOAST_MS = 5000;

/** @type {(label: string, onclick: (() => void) | null, props?: Props & {icon?: string}) => HTMLButtonElement} */
export const button = (label, onclick, { icon: name, ...props } = {}) =>
  h('button.button', { type: 'button', onclick, ...props }, name && icon(name), label);

/** @type {(label: string, name: string, onclick: () => void) => HTMLButtonElement} */
export const iconButton = (label, name, onclick) =>
  button('', onclick, { icon: name, class: 'quiet', 'aria-label': label, title: label });

/** @type {(text: string, tone?: Tone) => HTMLElement} */
export const badge = (text, tone = 'neutral') => h(`span.badge.${tone}`, null, text);

/** @type {(text: Child) => HTMLElement} */
export const muted = text => h('span.muted', null, text);

/** @type {(title: string, description: string, ...actions: Child[]) => HTMLElement} */
export const pageHeader = (title, description, ...actions) => h('div.page-header', null,
  h('div', null, h('h1', { tabindex: -1 }, title), h('p.muted', null, description)), h('div.actions', null, actions));

/** @type {(title: string, actions: Child, ...children: Child[]) => HTMLElement} */
export const card = (title, actions, ...children) => h('section.card', { key: title, 'aria-label': title },
  h('div.card-header', null, h('h2', null, title), h('div.actions', null, actions)), children);

/** @type {(label: string, value: Child, note?: Child) => HTMLElement} */
export const stat = (label, value, note) => h('div.stat', { role: 'group', 'aria-label': label },
  h('div.stat-label', null, label), h('div.stat-value', null, value), h('div.stat-note', null, note));

/**
 * A bar that repeats a number shown next to it, so it is hidden from assistive technology.
 * @type {(fraction: number, tone?: Tone) => HTMLElement}
 */
export const bar = (fraction, tone = 'info') => h(`span.bar.${tone}`, { 'aria-hidden': 'true' },
  h('span', { css: { width: `${Math.min(1, Math.max(0, fraction || 0)) * 100}%` } }));

/**
 * @param {string} label
 * @param {string[]} columns A name that starts with ">" is a right-aligned column.
 * @param {{key: string, cells: Child[]}[]} rows A cell may be a td element, for example to span columns.
 */
export function table(label, columns, rows) {
  const align = index => columns[index].startsWith('>') && 'number';
  function toRow({ key, cells }) {
    let column = 0;
    return h('tr', { key }, cells.map(cell => {
      const element = cell instanceof HTMLTableCellElement ? cell : h('td', { class: align(column) }, cell);
      column += element.colSpan;
      return element;
    }));
  }
  return h('div.table-scroll', { tabindex: 0, role: 'group', 'aria-label': `${label} table` },
    h('table', { 'aria-label': label },
      h('thead', null, h('tr', null,
        columns.map((name, i) => h('th', { scope: 'col', class: align(i) }, name.replace(/^>/, ''))))),
      h('tbody', null, rows.map(toRow))));
}

/**
 * A group of buttons of which one is pressed.
 * @type {(label: string, options: string[], selected: string, onselect: (option: string) => void) => HTMLElement}
 */
export const segmented = (label, options, selected, onselect) =>
  h('div.segmented', { role: 'group', 'aria-label': label }, options.map(option =>
    h('button', { type: 'button', 'aria-pressed': String(option === selected), onclick: () => onselect(option) },
      option)));

/** @type {(page: number, pageSize: number, total: number) => number} */
export const clampPage = (page, pageSize, total) => Math.max(0, Math.min(page, Math.ceil(total / pageSize) - 1));

/** @type {(page: number, pageSize: number, total: number, onpage: (page: number) => void) => Child} */
export function pager(page, pageSize, total, onpage) {
  const end = Math.min(total, (page + 1) * pageSize);
  const step = (label, target, isEnabled) =>
    button(label, () => isEnabled && onpage(target), { 'aria-disabled': String(!isEnabled) });
  return total > pageSize && h('div.pager', null,
    muted(`${count(page * pageSize + 1)}–${count(end)} of ${count(total)}`),
    step('Previous', page - 1, page > 0), step('Next', page + 1, end < total));
}

/**
 * Formats a key and shortens it if it is very long.
 * @type {(key: Bytes, bytesMax?: number) => string}
 */
export const shortKey = (key, bytesMax = 300) =>
  formatKey(key.slice(0, bytesMax)) + (key.length > bytesMax ? '…' : '');

/**
 * Formats the start of a key whose end the member has left out.
 * @type {(start: Bytes) => string}
 */
export const truncatedKey = start => `${formatKey(start.slice(0, 128))}…`;

/** @type {(key: Bytes) => HTMLElement} */
export const keyText = key => h('span.key', null, shortKey(key));

/** @type {(name: string) => HTMLElement} */
export const nameText = name => h('strong.wrap', null, formatName(name));

/** @type {(key: Bytes) => HTMLElement} */
export const keyLink = key => h('a.key', { href: keyHref(key) }, shortKey(key));

/**
 * Describes the keys of a watch or a permission.
 * @param {{key?: string, range_end?: string, is_truncated?: boolean}} range
 */
export function keyRange(range) {
  const key = fromBase64(range.key);
  const end = fromBase64(range.range_end);
  const describe = (kind, ...parts) => h('span.range', null, muted(kind), parts.map(part => [' ', part]));
  if (range.is_truncated) return describe(end ? 'Range from' : 'Key', h('span.key', null, truncatedKey(key)));
  if (!end) return describe('Key', keyText(key));
  if (end === '\0') return key === '' || key === '\0' ? describe('All keys') : describe('From', keyText(key));
  if (end === prefixEnd(key)) return describe('Prefix', keyText(key));
  return describe('Range', keyText(key), muted('up to, not including'), keyText(end));
}

/**
 * Saves a file that is named after a key or a prefix.
 * @type {(blob: Blob, name: Bytes) => void}
 */
export function download(blob, name) {
  const url = URL.createObjectURL(blob);
  h('a', { href: url, download: formatKey(name) }).click();
  setTimeout(() => URL.revokeObjectURL(url), 10_000);
}

/** @param {string} message */
export function toast(message) {
  const element = h('div.toast', null, message);
  document.getElementById('toasts').replaceChildren(element);
  setTimeout(() => element.remove(), TOAST_MS);
}

/**
 * A shell command with a button that copies it.
 * @param {string} text
 */
export function command(text) {
  async function copy(event) {
    const code = event.currentTarget.previousSibling;
    try {
      await navigator.clipboard.writeText(code.textContent);
      toast('Copied to the clipboard.');
    } catch {
      // The Clipboard API is not available over plain HTTP.
      getSelection().selectAllChildren(code);
      toast(document.execCommand('copy') ? 'Copied to the clipboard.' : 'Press Ctrl+C to copy the selected command.');
    }
  }
  return h('div.command', null, h('code', null, text), iconButton('Copy command', 'copy', copy));
}

/**
 * An etcdnet command for this member. It sets the variable, because the flag conflicts with one that is already set.
 * @param {string} words
 */
export const memberCommand = words =>
  command(`ETCDCTL_ENDPOINTS='${location.origin.replaceAll("'", '%27')}' etcdnet ${words}`);
