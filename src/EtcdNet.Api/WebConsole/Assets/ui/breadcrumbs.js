// Links to the ancestors of a prefix.
import { h } from './dom.js';
import { shortKey } from './widgets.js';

/** @import { Bytes } from '../core/bytes.js' */

const SEGMENTS_MAX = 20;

/** @type {(prefix: Bytes, link: (prefix: Bytes) => string) => HTMLElement} */
export function breadcrumbs(prefix, link) {
  const item = (label, path) => h('li', null,
    h('a', { href: link(path), class: path && 'key', 'aria-current': path === prefix && 'location' }, label));
  const segments = [...prefix.matchAll(/[^/]*\/|[^/]+/g)].slice(-SEGMENTS_MAX);
  return h('nav.breadcrumbs', { 'aria-label': 'Prefix' }, h('ol', null, item('All keys', ''),
    segments.map(({ 0: name, index }) => item(shortKey(name, 60), prefix.slice(0, index + name.length)))));
}
