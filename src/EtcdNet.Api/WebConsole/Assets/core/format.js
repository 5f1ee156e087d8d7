// Formats numbers, times and IDs. The API sends 64-bit integers as strings and omits zeros.

/** @typedef {string | number | bigint | undefined} Integer */

/** @type {(value: Integer) => string} */
export const count = (value = 0) => BigInt(value).toLocaleString('en-US');

/** @type {(value: Integer, noun: string) => string} */
export const plural = (value, noun) => `${count(value)} ${noun}${Number(value) === 1 ? '' : 's'}`;

/** @type {(value: number) => string} */
export const decimal = value =>
  value.toLocaleString('en-US', { maximumFractionDigits: value >= 100 ? 0 : value >= 10 ? 1 : 2 });

/** @type {(fraction: number) => string} */
export const percent = fraction => fraction > 0 && fraction < 0.001 ? '<0.1%' : `${+(fraction * 100).toFixed(1)}%`;

/** @type {(value: Integer) => string} */
export function size(value = 0) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB', 'EiB'];
  let amount = Number(value);
  let unit = 0;
  for (; amount >= 1024; unit++) amount /= 1024;
  return `${+amount.toFixed(1)} ${units[unit]}`;
}

/** @type {(seconds: number) => string} */
export const latency = seconds => seconds >= 1 ? `${decimal(seconds)} s` : `${decimal(seconds * 1000)} ms`;

/**
 * Formats a duration with its two largest units, for example "2h 5m".
 * @type {(seconds: number) => string}
 */
export function duration(seconds) {
  const total = Math.max(0, Math.round(seconds));
  const parts = [[total / 86400, 'd'], [total / 3600 % 24, 'h'], [total / 60 % 60, 'm'], [total % 60, 's']];
  const first = parts.findIndex(([amount]) => amount >= 1);
  if (first < 0) return '0s';
  const shown = parts.slice(first, first + 2).filter(([amount]) => amount >= 1);
  return shown.map(([amount, unit]) => Math.floor(amount) + unit).join(' ');
}

/** @type {(unixSeconds: Integer) => string} */
export const age = unixSeconds => `${duration(Date.now() / 1000 - Number(unixSeconds))} ago`;

/** @type {(unixMilliseconds: Integer) => string} */
export const timeOfDay = unixMilliseconds => new Date(Number(unixMilliseconds)).toLocaleTimeString();

/** @type {(unixSeconds: Integer) => string} */
export const dateTime = unixSeconds =>
  new Date(Number(unixSeconds) * 1000).toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'medium' });

/**
 * Formats a member or cluster ID as etcdctl does.
 * @type {(id: Integer) => string}
 */
export const hexId = (id = 0) => BigInt(id).toString(16);

/**
 * Formats a lease ID as etcdctl does.
 * @type {(id: Integer) => string}
 */
export const leaseId = (id = 0) =>
  BigInt(id) < 0n ? `-${hexId(-BigInt(id)).padStart(15, '0')}` : hexId(id).padStart(16, '0');
