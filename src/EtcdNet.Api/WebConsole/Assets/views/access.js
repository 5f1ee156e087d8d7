// The Users and roles view.
import { call, loadEach } from '../core/api.js';
import { formatName } from '../core/bytes.js';
import { count } from '../core/format.js';
import { fill, h } from '../ui/dom.js';
import { empty, live, notice } from '../ui/states.js';
import {
  badge, button, card, clampPage, iconButton, keyRange, memberCommand, muted, nameText, pageHeader, pager, table,
} from '../ui/widgets.js';
import * as editor from './access-editor.js';

const PAGE_SIZE = 25;

const action = (label, onclick) => button(label, onclick, { class: 'quiet' });

function userCells({ name, roles = [] }, allRoles) {
  // The root role can be granted even if it was never added.
  const others = [...new Set([...allRoles, 'root'])].filter(role => !roles.includes(role));
  const granted = role => [
    badge(formatName(role), role === 'root' ? 'info' : 'neutral'),
    iconButton(`Revoke ${formatName(role)}`, 'close', () => editor.revokeRole(name, role)), ' ',
  ];
  return [roles.length ? h('div.wrap', null, roles.map(granted)) : muted('No roles'), [
    others.length > 0 && action('Grant role', () => editor.grantRole(name, others)),
    action('Change password', () => editor.changePassword(name)), action('Delete', () => editor.deleteUser(name)),
  ]];
}

function roleCells({ name, perm }) {
  const remove = action('Delete', () => editor.deleteRole(name));
  if (name === 'root') return [[badge('Full access', 'info'), ' ', muted('All keys and administration')], remove];
  const granted = permission => h('li', null,
    badge(editor.ACCESS[permission.permType ?? 'READ']), ' ', keyRange(permission),
    iconButton(`Revoke ${keyRange(permission).textContent}`, 'close', () => editor.revokePermission(name, permission)));
  return [
    perm ? h('ul.plain-list', null, perm.map(granted)) : muted('No permissions'),
    [action('Grant permission', () => editor.grantPermission(name)), remove],
  ];
}

const SECTIONS = [
  { title: 'Users', kind: 'user', field: 'name', columns: ['User', 'Roles', '>Actions'], cells: userCells },
  { title: 'Roles', kind: 'role', field: 'role', columns: ['Role', 'Permissions', '>Actions'], cells: roleCells },
];

/** Lists the users or the roles, and reads the details of one page of them. */
function section({ title, kind, field, columns, cells }, signal) {
  let page = 0;
  const list = async what => (await call(`auth/${what}/list`, {}, { signal }))[`${what}s`] ?? [];
  async function load() {
    const roles = await list('role');
    const names = kind === 'role' ? roles : await list(kind);
    const shownPage = page = clampPage(page, PAGE_SIZE, names.length);
    const items = await loadEach(names.slice(page * PAGE_SIZE, (page + 1) * PAGE_SIZE),
      async name => ({ ...await call(`auth/${kind}/get`, { [field]: name }, { signal }), name }));
    return { items, roles, shownPage, total: names.length };
  }
  function goTo(target) {
    page = target;
    view.refresh();
  }
  const toRow = (item, roles) => ({ key: item.name, cells: [nameText(item.name), ...cells(item, roles)] });
  const view = live(signal, Infinity, load, ({ items, roles, shownPage, total }) => card(title, muted(count(total)),
    total
      ? h('div.access', null, table(title, columns, items.map(item => toRow(item, roles))))
      : empty('user', `No ${kind}s`, `Select New ${kind} to add the first one.`),
    pager(shownPage, PAGE_SIZE, total, goTo)));
  return view;
}

/** @type {import('../shell/pages.js').View} */
export function showAccess(root, signal, params, session) {
  const sections = SECTIONS.map(definition => section(definition, signal));
  const refresh = () => sections.forEach(view => view.refresh());
  editor.accessEvents.addEventListener('change', refresh, { signal });
  fill(root,
    pageHeader('Users and roles', 'Who may read and write which keys.',
      button('Refresh', refresh, { icon: 'refresh' }), button('New role', editor.addRole, { icon: 'plus' }),
      button('New user', editor.addUser, { icon: 'plus', class: 'primary' })),
    !session.auth_enabled && [
      notice('warning', 'Authentication is off.',
        'Every client has full access. Add a root user with the root role, then run this command.'),
      memberCommand('auth enable'),
    ],
    sections.map(view => view.element));
}
