// Creates and updates elements. Strings always become text nodes, with hidden characters escaped.
import { escapeHidden } from '../core/bytes.js';

/** @typedef {Node | string | number | false | null | undefined | Child[]} Child */
/**
 * Attributes, except for "key" (the identity for {@link patch}), "css" (style properties) and on* (event handlers).
 * @typedef {Record<string, any>} Props
 */

const PATCHED_HANDLERS = ['onclick', 'ontoggle'];

/** @type {(children: Child) => Node[]} */
function toNodes(children) {
  return [children].flat(Infinity).filter(child => child || child === 0)
    .map(child => child instanceof Node ? child : new Text(escapeHidden(String(child))));
}

function build(element, classes, props, children) {
  for (const [name, value] of Object.entries(props ?? {})) {
    if (value === false || value === undefined || value === null) continue;
    if (name === 'css') Object.entries(value).forEach(property => element.style.setProperty(...property));
    else if (name.startsWith('on')) element[name] = value;
    else if (name === 'key') element.dataset.key = value;
    else element.setAttribute(name, value === true ? '' : escapeHidden(String(value)));
  }
  if (classes.length) element.classList.add(...classes);
  for (const node of toNodes(children)) element.append(node);
  return element;
}

/**
 * Creates an HTML element, for example h('p.muted', null, 'Text').
 * @type {(selector: string, props?: Props | null, ...children: Child[]) => any}
 */
export function h(selector, props, ...children) {
  const [tag, ...classes] = selector.split('.');
  return build(document.createElement(tag), classes, props, children);
}

/** @type {(selector: string, props?: Props | null, ...children: Child[]) => SVGElement} */
export function svg(selector, props, ...children) {
  const [tag, ...classes] = selector.split('.');
  return build(document.createElementNS('http://www.w3.org/2000/svg', tag), classes, props, children);
}

/**
 * Replaces the children of an element.
 * @type {(parent: Element, ...children: Child[]) => void}
 */
export const fill = (parent, ...children) => parent.replaceChildren(...toNodes(children));

/**
 * Makes the children of an element equal to the given ones with as few changes as possible. This preserves focus,
 * selection, scroll positions and open details. The given nodes may be discarded, so do not keep references to them.
 * @type {(parent: Element, ...children: Child[]) => void}
 */
export function patch(parent, ...children) {
  const focused = document.activeElement;
  patchChildren(parent, toNodes(children));
  // Moving an element takes the focus from it.
  if (focused !== document.activeElement && focused?.isConnected) focused.focus({ preventScroll: true });
}

/** Identifies nodes by their key, or else by their position among the nodes with the same tag and first class. */
function identify(nodes) {
  const counts = new Map();
  return new Map(nodes.map(node => {
    const kind = `${node.nodeName} ${node.dataset?.key ?? node.classList?.[0]}`;
    counts.set(kind, (counts.get(kind) ?? 0) + 1);
    return [`${counts.get(kind)} ${kind}`, node];
  }));
}

function patchChildren(parent, nodes) {
  const existing = identify([...parent.childNodes]);
  const wanted = identify(nodes);
  for (const [id, node] of existing) if (!wanted.has(id)) node.remove();
  let position = parent.firstChild;
  for (const [id, source] of wanted) {
    const node = existing.get(id) ?? source;
    if (node !== source) patchNode(node, source);
    if (node === position) position = node.nextSibling;
    else parent.insertBefore(node, position);
  }
}

function patchNode(node, source) {
  if (node instanceof Text) {
    if (node.data !== source.data) node.data = source.data;
    return;
  }
  for (const name of new Set([...node.getAttributeNames(), ...source.getAttributeNames()])) {
    const value = source.getAttribute(name);
    if (name === 'open' || value === node.getAttribute(name)) continue;
    // The Content-Security-Policy allows styles only through the CSSOM.
    if (name === 'style') node.style.cssText = source.style.cssText;
    else if (value === null) node.removeAttribute(name);
    else node.setAttribute(name, value);
  }
  for (const name of PATCHED_HANDLERS) node[name] = source[name];
  patchChildren(node, [...source.childNodes]);
}
