// The Users and roles view, which is read-only.
import { call, loadEach } from '../core/api.js';
import { count } from '../core/format.js';
import { fill, h } from '../ui/dom.js';
import { empty, live, notice } from '../ui/states.js';
import { badge, button, card, clampPage, command, keyRange, muted, pageHeader, pager, table } from '../ui/widgets.js';

const PAGE_SIZE = 25;
const ACCESS = { READ: 'Read', WRITE: 'Write', READWRITE: 'Read and write' };

function roles(user) {
  const badges = user.roles?.map(role => [badge(role, role === 'root' ? 'info' : 'neutral'), ' ']);
  return badges ? h('div.wrap', null, badges) : muted('No roles');
}

function permissions(role) {
  if (role.name === 'root') return [badge('Full access', 'info'), ' ', muted('All keys and administration')];
  if (!role.perm) return muted('No permissions');
  return h('ul.plain-list', null, role.perm.map(permission =>
    h('li', null, badge(ACCESS[permission.permType ?? 'READ']), ' ', keyRange(permission))));
}

const SECTIONS = [
  { title: 'Users', kind: 'user', field: 'name', columns: ['User', 'Roles'], describe: roles },
  { title: 'Roles', kind: 'role', field: 'role', columns: ['Role', 'Permissions'], describe: permissions },
];

/** Lists the users or the roles, and reads the details of one page of them. */
function section({ title, kind, field, columns, describe }, signal) {
  let page = 0;
  async function load() {
    const names = (await call(`auth/${kind}/list`, {}, { signal }))[`${kind}s`] ?? [];
    const shownPage = page = clampPage(page, PAGE_SIZE, names.length);
    const items = await loadEach(names.slice(page * PAGE_SIZE, (page + 1) * PAGE_SIZE),
      async name => ({ ...await call(`auth/${kind}/get`, { [field]: name }, { signal }), name }));
    return { items, shownPage, total: names.length };
  }
  function goTo(target) {
    page = target;
    view.refresh();
  }
  const toRow = item => ({ key: item.name, cells: [h('strong.wrap', null, item.name), describe(item)] });
  const view = live(signal, Infinity, load, ({ items, shownPage, total }) => card(title, muted(count(total)),
    total
      ? h('div.access', null, table(title, columns, items.map(toRow)))
      : empty('user', `No ${kind}s`, `Add the first ${kind} on the command line.`, command(`etcdnet ${kind} add root`)),
    pager(shownPage, PAGE_SIZE, total, goTo)));
  return view;
}

/** @type {import('../shell/pages.js').View} */
export function showAccess(root, signal, params, session) {
  const sections = SECTIONS.map(definition => section(definition, signal));
  fill(root,
    pageHeader('Users and roles', 'Who may read and write which keys. Use etcdnet to make changes.',
      button('Refresh', () => sections.forEach(view => view.refresh()), { icon: 'refresh' })),
    !session.auth_enabled && notice('warning', 'Authentication is off.', [
      'Every client has full access. Add a root user with the root role, then run ',
      h('code', null, 'etcdnet auth enable'), '.',
    ]),
    sections.map(view => view.element));
}
