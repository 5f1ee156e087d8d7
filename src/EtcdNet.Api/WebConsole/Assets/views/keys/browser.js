// The left pane of the Keys view: the prefix, the search, and either the tree or the matches.
import { formatKey, parseKey } from '../../core/bytes.js';
import { latestOnly } from '../../core/poll.js';
import { breadcrumbs } from '../../ui/breadcrumbs.js';
import { fill, h, patch } from '../../ui/dom.js';
import { button, iconButton, segmented } from '../../ui/widgets.js';
import { createSearch } from './search.js';
import { KeyTree } from './tree.js';

/**
 * @param {AbortSignal} signal
 * @param {(changes: object) => string} link Builds a link to this view with some parameters changed.
 * @param {() => void} onrefresh
 * @returns {{element: HTMLElement, reload(): void, outdate(): void, update(params: URLSearchParams): void}}
 *   outdate reloads the tree soon. It does not repeat a search, which scans all keys.
 */
export function createBrowser(signal, link, onrefresh) {
  const nextSignal = latestOnly(signal);
  const field = (label, props) =>
    h('input.mono', { 'aria-label': label, placeholder: label, spellcheck: 'false', ...props });
  const prefixInput = field('Go to prefix');
  const searchInput = field('Search names', { type: 'search', oninput: () => searchInput.value || go() });
  const [scope, path, pane] = [h('div'), h('div'), h('div.tree-pane')];
  let query = {};
  let list;

  const go = changes => location.assign(link({ prefix: prefixInput.value, search: searchInput.value, ...changes }));
  function onsubmit() {
    if (parseKey(prefixInput.value) === query.prefix && parseKey(searchInput.value) === query.text) list.reload();
    else go();
  }

  function update(params) {
    const [prefix, text, key] = ['prefix', 'search', 'key'].map(name => parseKey(params.get(name) ?? ''));
    const deleted = params.has('deleted');
    const keyLink = name => link({ key: formatKey(name), ...deleted && { tab: 'history' } });
    if (prefix !== query.prefix || text !== query.text || deleted !== query.deleted) {
      query = { prefix, text, deleted };
      [prefixInput.value, searchInput.value] = [formatKey(prefix), formatKey(text)];
      list = text || deleted
        ? createSearch(query, nextSignal(), keyLink)
        : new KeyTree(prefix, nextSignal(), name => location.assign(keyLink(name)));
      fill(pane, list.element);
    }
    patch(scope, segmented('Keys to list', ['Current', 'Deleted'], deleted ? 'Deleted' : 'Current',
      option => go({ deleted: option === 'Deleted' })));
    patch(path, prefix && breadcrumbs(prefix, ancestor => link({ prefix: formatKey(ancestor) })));
    list.select(key);
  }

  const element = h('section.card.key-browser', { 'aria-label': 'Key browser' },
    h('form', { role: 'search', onsubmit },
      h('div.toolbar', null,
        prefixInput, button('Go', null, { type: 'submit' }), iconButton('Refresh', 'refresh', onrefresh)),
      h('div.toolbar', null, searchInput, scope)),
    path, pane);
  return { element, reload: () => list.reload(), outdate: () => list.outdate?.(), update };
}
