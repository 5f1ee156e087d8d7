// The Keys view: the tree, the selected key and the live watch.
import { formatKey, parseKey } from '../../core/bytes.js';
import { keyEvents } from '../../core/keys.js';
import { latestOnly } from '../../core/poll.js';
import { href } from '../../core/route.js';
import { breadcrumbs } from '../../ui/breadcrumbs.js';
import { fill, h, patch } from '../../ui/dom.js';
import { empty } from '../../ui/states.js';
import { button, iconButton, pageHeader } from '../../ui/widgets.js';
import { createDetail } from './detail.js';
import { openEditor } from './editor.js';
import { KeyTree } from './tree.js';
import { createWatchPanel } from './watch-panel.js';

/** @type {import('../../shell/pages.js').View} */
export function showKeys(root, signal, initialParams) {
  const nextTreeSignal = latestOnly(signal);
  const nextDetailSignal = latestOnly(signal);
  const input = h('input.mono', { 'aria-label': 'Go to prefix', placeholder: 'Go to prefix', spellcheck: 'false' });
  const [path, treePane] = [h('div'), h('div.tree-pane')];
  const detailPane = h('section.card.key-detail', { 'aria-label': 'Selected key' });
  const watch = createWatchPanel(signal);
  let prefix, key, tab, tree, detail;

  const link = changes => href('keys', { prefix: formatKey(prefix), key: formatKey(key), tab, ...changes });
  const select = selected => location.assign(link({ key: formatKey(selected) }));
  function goToPrefix(event) {
    event.preventDefault();
    if (parseKey(input.value) === prefix) tree.reload();
    else location.assign(link({ prefix: input.value }));
  }
  function reload() {
    tree.reload();
    detail?.reload();
  }

  /** @param {URLSearchParams} params */
  function update(params) {
    const previous = { prefix, key };
    [prefix, key] = ['prefix', 'key'].map(name => parseKey(params.get(name) ?? ''));
    tab = params.get('tab') === 'history' ? 'history' : undefined;
    if (prefix !== previous.prefix) {
      input.value = formatKey(prefix);
      watch.suggest(prefix);
      tree = new KeyTree(prefix, nextTreeSignal(), select);
      fill(treePane, tree.element);
    }
    patch(path, prefix && breadcrumbs(prefix, ancestor => link({ prefix: formatKey(ancestor) })));
    if (key !== previous.key) {
      const detailSignal = nextDetailSignal();
      detail = key ? createDetail(key, detailSignal, name => link({ tab: name })) : null;
      fill(detailPane, detail?.element
        ?? empty('key', 'No key selected', 'Select a key to see its value and history.'));
    }
    tree.select(key);
    detail?.showTab(tab);
  }

  fill(root,
    pageHeader('Keys', 'Browse, edit and watch the keys that you may read.',
      button('New key', () => openEditor(null, prefix), { icon: 'plus', class: 'primary' })),
    h('div.keys', null,
      h('section.card.key-browser', { 'aria-label': 'Key browser' },
        h('form.toolbar', { role: 'search', onsubmit: goToPrefix },
          input, button('Go', null, { type: 'submit' }), iconButton('Refresh', 'refresh', reload)),
        path, treePane),
      detailPane),
    watch.element);
  keyEvents.addEventListener('change', reload, { signal });
  update(initialParams);
  return update;
}
