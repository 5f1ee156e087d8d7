// The Keys view: the key browser, the selected key and the live watch.
import { parseKey } from '../../core/bytes.js';
import { keyEvents } from '../../core/keys.js';
import { latestOnly } from '../../core/poll.js';
import { href } from '../../core/route.js';
import { fill, h } from '../../ui/dom.js';
import { empty } from '../../ui/states.js';
import { button, pageHeader } from '../../ui/widgets.js';
import { createBrowser } from './browser.js';
import { createDetail } from './detail.js';
import { openEditor } from './editor.js';
import { openDeletePrefix, openExport } from './prefix-dialog.js';
import { createWatchPanel } from './watch-panel.js';

/** @type {import('../../shell/pages.js').View} */
export function showKeys(root, signal, initialParams, session, memory) {
  const nextDetailSignal = latestOnly(signal);
  const detailPane = h('section.card.key-detail', { 'aria-label': 'Selected key' });
  const link = changes => href('keys', { ...route, ...changes });
  const browser = createBrowser(signal, link, reload);
  const watch = createWatchPanel(signal, memory, browser.outdate);
  let route, prefix, key, detail;

  function reload() {
    browser.reload();
    detail?.reload();
  }

  /** @param {URLSearchParams} params */
  function update(params) {
    const previous = { prefix, key };
    [prefix, key] = ['prefix', 'key'].map(name => parseKey(params.get(name) ?? ''));
    route = Object.fromEntries(params);
    if (prefix !== previous.prefix) watch.suggest(prefix);
    if (key !== previous.key) {
      const detailSignal = nextDetailSignal();
      detail = key ? createDetail(key, detailSignal, name => link({ tab: name })) : null;
      fill(detailPane, detail?.element
        ?? empty('key', 'No key selected', 'Select a key to see its value and history.'));
    }
    browser.update(params);
    detail?.showTab(route.tab === 'history' ? 'history' : undefined);
  }

  fill(root,
    pageHeader('Keys', 'Browse, search, edit and watch the keys that you may read.',
      button('Export', () => openExport(prefix), { icon: 'download' }),
      button('Delete prefix', () => openDeletePrefix(prefix), { icon: 'trash' }),
      button('New key', () => openEditor(null, prefix), { icon: 'plus', class: 'primary' })),
    h('div.keys', null, browser.element, detailPane),
    watch.element);
  keyEvents.addEventListener('change', reload, { signal });
  update(initialParams);
  return update;
}
