// The prefix tree. It loads a folder when the user opens it, and follows the ARIA tree pattern for the keyboard.
import { count } from '../../core/format.js';
import { poll } from '../../core/poll.js';
import { h, patch } from '../../ui/dom.js';
import { icon } from '../../ui/icons.js';
import { empty, errorNotice, errorState, loading } from '../../ui/states.js';
import { shortKey } from '../../ui/widgets.js';
import { Folder } from './folder.js';

/** @import { Bytes } from '../../core/bytes.js' */

const RETRY_MS = 3000;
const AUTO_OPEN_DEPTH = 16;

export class KeyTree {
  element = h('div', { onkeydown: event => this.#onKeyDown(event) });
  /** @type {Map<Bytes, Folder>} The open folders, including the root. */
  #open = new Map();
  #selected = '';
  #isOutdated = false;
  #root;
  #signal;
  #onselect;

  /**
   * @param {Bytes} prefix
   * @param {AbortSignal} signal
   * @param {(key: Bytes) => void} onselect
   */
  constructor(prefix, signal, onselect) {
    this.#signal = signal;
    this.#onselect = onselect;
    this.#root = new Folder(prefix);
    this.#open.set(prefix, this.#root);
    this.element.addEventListener('focusin', () => this.#updateTabStop());
    this.#load(this.#root, this.#root.loadMore(signal)).then(() => this.#reveal(true));
    poll(signal, RETRY_MS, () => {
      const isDue = this.#isOutdated || !this.#root.entries.length;
      this.#isOutdated &&= [...this.#open.values()].some(folder => folder.isLoading);
      return this.#reload(folder => !folder.isLoading && (folder.error ? !folder.error.isDenied : isDue));
    });
  }

  /** @param {Bytes} key */
  select(key) {
    if (key === this.#selected) return;
    this.#selected = key;
    this.#render();
    this.#reveal(false);
  }

  reload() {
    this.#reload(() => true).then(() => this.#reveal(false));
  }

  /** Reloads the open folders soon. */
  outdate() {
    this.#isOutdated = true;
  }

  async #reload(isWanted) {
    for (const folder of [...this.#open.values()].filter(isWanted)) {
      await this.#load(folder, folder.reload(this.#signal));
    }
  }

  async #load(folder, request) {
    this.#render();
    await request;
    if (this.#open.get(folder.prefix) === folder && !this.#signal.aborted) this.#render();
  }

  /** Opens the folders that contain the selected key and, at first, a folder that is the only entry. */
  async #reveal(isFirstLoad) {
    let folder = this.#root;
    let scrolls = isFirstLoad;
    for (let depth = 0; folder && depth < AUTO_OPEN_DEPTH; depth++) {
      const isOnly = isFirstLoad && depth === 0 && folder.entries.length === 1;
      const key = this.#selected;
      if (key && key.startsWith(folder.prefix) && !folder.isLoading && !folder.error && !folder.covers(key)) {
        await this.#load(folder, folder.seek(key, this.#signal));
        scrolls = true;
      }
      const next = folder.entries.find(entry => entry.is_folder && (isOnly || this.#selected.startsWith(entry.name)));
      if (next && !this.#open.has(next.name)) await this.#toggle(next.name);
      folder = next && this.#open.get(next.name);
    }
    if (scrolls) this.element.querySelector('[aria-selected=true]')?.scrollIntoView({ block: 'nearest' });
  }

  async #toggle(prefix) {
    if (this.#open.has(prefix)) {
      for (const name of this.#open.keys()) if (name.startsWith(prefix)) this.#open.delete(name);
      return this.#render();
    }
    const folder = new Folder(prefix);
    this.#open.set(prefix, folder);
    await this.#load(folder, folder.loadMore(this.#signal));
  }

  async #loadMore(folder, row) {
    if (folder.isLoading) return;
    const previous = row.previousElementSibling;
    await this.#load(folder, folder.loadMore(this.#signal));
    if ([row, document.body].includes(document.activeElement)) previous?.nextElementSibling?.focus();
  }

  #render() {
    const { entries, error, hasMore, prefix, start } = this.#root;
    if (entries.length || start) {
      const failure = [...this.#open.values()].find(folder => folder.error)?.error;
      patch(this.element, failure && errorNotice(failure),
        h('div.tree', { role: 'tree', 'aria-label': 'Keys' }, this.#rows(this.#root, 1)));
      this.#updateTabStop();
    } else if (error || hasMore) {
      patch(this.element, error ? errorState(error) : loading());
    } else {
      patch(this.element, empty('folder', 'No keys', prefix
        ? 'No key that you may read starts with this prefix.'
        : 'The store is empty, or your roles do not allow you to read its keys.'));
    }
  }

  #rows(folder, level) {
    const row = (props, ...children) => h('div.tree-row',
      { role: 'treeitem', tabindex: -1, 'aria-level': level, css: { '--level': level - 1 }, ...props }, children);
    const start = folder.prefix.lastIndexOf('/') + 1;
    const rows = folder.entries.map(({ name, is_folder, keys, keys_is_lower_bound }) => {
      const label = shortKey(name.slice(start) || name);
      const text = h('span.key', { title: label }, label);
      if (!is_folder) {
        const selected = String(name === this.#selected);
        const props = { key: `key ${name}`, 'aria-selected': selected, onclick: () => this.#onselect(name) };
        return row(props, h('span.indent'), icon('file'), text);
      }
      const child = this.#open.get(name);
      const total = count(keys) + (keys_is_lower_bound ? '+' : '');
      const props = {
        key: `folder ${name}`, 'aria-label': label, 'aria-description': `Keys: ${total}`,
        'aria-expanded': String(Boolean(child)), onclick: () => this.#toggle(name),
      };
      return [
        row(props, icon('chevron'), icon('folder'), text, h('span.tree-count', { 'data-count': total })),
        child && this.#rows(child, level + 1),
      ];
    });
    const action = (label, onclick) => row({ key: `${label} ${folder.prefix}`, class: 'tree-more', onclick },
      h('span.indent'), folder.isLoading ? 'Loading…' : label);
    return [
      folder.start && action('Show from the start', () => this.#load(folder, folder.seek(null, this.#signal))),
      rows,
      folder.hasMore && action('Load more', event => this.#loadMore(folder, event.currentTarget)),
    ];
  }

  /** Makes exactly one row reachable with the Tab key. */
  #updateTabStop() {
    const find = selector => this.element.querySelector(`.tree-row${selector}`);
    const [old, row] = [find('[tabindex="0"]'), find(':focus') ?? find('[aria-selected=true]') ?? find('')];
    if (old) old.tabIndex = -1;
    if (row) row.tabIndex = 0;
  }

  /** @param {KeyboardEvent} event */
  #onKeyDown(event) {
    const row = event.target.closest('.tree-row');
    if (!row || event.altKey || event.ctrlKey || event.metaKey) return;
    const focusParent = () => {
      let parent = row;
      while (parent && Number(parent.ariaLevel) >= Number(row.ariaLevel)) parent = parent.previousElementSibling;
      parent?.focus();
    };
    const action = {
      ArrowDown: () => row.nextElementSibling?.focus(),
      ArrowUp: () => row.previousElementSibling?.focus(),
      ArrowRight: () => row.ariaExpanded === 'true' ? row.nextElementSibling?.focus() : row.ariaExpanded && row.click(),
      ArrowLeft: () => row.ariaExpanded === 'true' ? row.click() : focusParent(),
      Home: () => row.parentElement.firstElementChild.focus(),
      End: () => row.parentElement.lastElementChild.focus(),
      Enter: () => row.click(),
      ' ': () => row.click(),
    }[event.key];
    if (!action) return;
    event.preventDefault();
    action();
  }
}
