// The views of the console, in navigation order.
import { showAccess } from '../views/access.js';
import { showBackups } from '../views/backups.js';
import { showClients } from '../views/clients.js';
import { showKeys } from '../views/keys/keys.js';
import { showLeases } from '../views/leases.js';
import { showOverview } from '../views/overview/overview.js';
import { showUsage } from '../views/usage/usage.js';

/**
 * Fills the root element. The signal is aborted when the user leaves the view. A view may return a function that
 * applies new parameters; otherwise it is shown again when they change.
 * @callback View
 * @param {HTMLElement} root
 * @param {AbortSignal} signal
 * @param {URLSearchParams} params
 * @param {any} session A SessionResponse.
 * @param {Record<string, any>} memory Outlives the view, until the user signs out.
 * @returns {((params: URLSearchParams) => void) | void}
 */

/** @type {{name: string, title: string, icon: string, show: View, needsRoot: boolean}[]} */
export const PAGES = [
  { name: 'overview', title: 'Overview', icon: 'overview', show: showOverview, needsRoot: true },
  { name: 'keys', title: 'Keys', icon: 'key', show: showKeys, needsRoot: false },
  { name: 'usage', title: 'Usage', icon: 'usage', show: showUsage, needsRoot: false },
  { name: 'leases', title: 'Leases', icon: 'clock', show: showLeases, needsRoot: true },
  { name: 'clients', title: 'Clients', icon: 'clients', show: showClients, needsRoot: true },
  { name: 'access', title: 'Users and roles', icon: 'user', show: showAccess, needsRoot: true },
  { name: 'backups', title: 'Backups', icon: 'backups', show: showBackups, needsRoot: true },
];
