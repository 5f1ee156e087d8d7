// Loads one level of the key tree, a page at a time.
import { call } from '../../core/api.js';
import { fromBase64, toBase64 } from '../../core/bytes.js';

/** @import { Bytes } from '../../core/bytes.js' */
/** @typedef {{name: Bytes, is_folder?: boolean, keys?: string, keys_is_lower_bound?: boolean}} Entry */

/** Returns a lower name, so close that hardly any key lies in between. */
function justBefore(name) {
  const last = name.charCodeAt(name.length - 1);
  return name.slice(0, -1) + (last ? `${String.fromCharCode(last - 1)}\xff\xff\xff\xff` : '');
}

export class Folder {
  /** @type {Entry[]} */
  entries = [];
  /** @type {Bytes} The entries begin after this name. It is empty unless earlier entries were skipped. */
  start = '';
  hasMore = true;
  isLoading = false;
  /** @type {Error | null} */
  error = null;
  #generation = 0;

  /** @param {Bytes} prefix */
  constructor(prefix) {
    this.prefix = prefix;
  }

  /** @param {AbortSignal} signal */
  loadMore(signal) {
    return this.#load(this.entries, this.entries.length + 1, signal);
  }

  /**
   * Loads as many entries again as are loaded now.
   * @param {AbortSignal} signal
   */
  reload(signal) {
    return this.#load([], this.entries.length, signal);
  }

  /**
   * Whether the entry that leads to a key would be among the loaded ones.
   * @param {Bytes} key
   */
  covers(key) {
    const name = this.#entryOf(key);
    return name > this.start && (!this.hasMore || name <= this.entries.at(-1)?.name);
  }

  /**
   * Loads the page that begins with the entry that leads to a key, or the first page.
   * @type {(key: Bytes | null, signal: AbortSignal) => Promise<void>}
   */
  seek(key, signal) {
    this.start = key ? justBefore(this.#entryOf(key)) : '';
    return this.#load([], 1, signal);
  }

  #entryOf(key) {
    return key.slice(0, key.indexOf('/', this.prefix.length) + 1 || key.length);
  }

  async #load(entries, wanted, signal) {
    const generation = ++this.#generation;
    this.isLoading = true;
    let result;
    try {
      let page;
      do {
        const last = entries.at(-1);
        const position = { after: toBase64(last?.name ?? this.start), after_is_folder: last?.is_folder };
        page = await call('inspection/browse', { prefix: toBase64(this.prefix), ...position }, { signal });
        entries = entries.concat(page.entries?.map(entry => ({ ...entry, name: fromBase64(entry.name) })) ?? []);
      } while (page.more && page.entries && entries.length < wanted);
      result = { entries, hasMore: Boolean(page.more), error: null };
    } catch (error) {
      result = error.isDenied ? { error, entries: [] } : { error };
    }
    if (generation === this.#generation) Object.assign(this, result, { isLoading: false });
  }
}
