// Reads and builds the hash routes, for example #/keys?key=/app/config.
import { formatKey } from './bytes.js';

/** @returns {{name: string, params: URLSearchParams}} */
export function currentRoute() {
  const [, name, query] = /^#?\/?([^?]*)\??(.*)$/s.exec(location.hash);
  return { name, params: new URLSearchParams(query) };
}

/**
 * Builds a link to a view and omits empty parameters.
 * @type {(name: string, params?: Record<string, string | number | undefined>) => string}
 */
export function href(name, params = {}) {
  const query = new URLSearchParams(Object.entries(params).filter(([, value]) => value)).toString();
  return `#/${name}${query && '?'}${query.replaceAll('%2F', '/')}`;
}

/** @type {(key: import('./bytes.js').Bytes) => string} */
export const keyHref = key => href('keys', { key: formatKey(key) });
