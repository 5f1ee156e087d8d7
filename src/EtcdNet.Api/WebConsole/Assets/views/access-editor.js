// The dialogs that change users and roles. Each makes one write, so a change is never applied in part.
import { ApiError, call } from '../core/api.js';
import { formatName, parseKey, prefixEnd, toBase64 } from '../core/bytes.js';
import { confirmAction, openForm } from '../ui/dialog.js';
import { h } from '../ui/dom.js';
import { notice } from '../ui/states.js';
import { keyRange, nameText, toast } from '../ui/widgets.js';

export const ACCESS = { READ: 'Read', WRITE: 'Write', READWRITE: 'Read and write' };

/** What the error "invalid auth management" means for each call. */
const CAUSES = {
  'user/delete': 'the root user cannot be deleted while authentication is enabled',
  'user/revoke': 'the root user cannot lose the root role while authentication is enabled',
  'role/delete': 'the root role cannot be deleted while authentication is enabled',
  'role/grant': 'the range is empty, because its end does not come after its first key',
};

/** Dispatches "change" after each attempt to change a user or a role. */
export const accessEvents = new EventTarget();

const field = (label, control) => h('label.field', null, label, control);
const input = props => h('input', { required: true, spellcheck: 'false', autocomplete: 'off', ...props });
const choice = (options, onchange) => h('select', { onchange }, options.map(option => h('option', null, option)));

/** Shows or hides a field. A hidden one is disabled, so that the form does not require it. */
function setShown(control, isShown) {
  control.disabled = control.parentElement.hidden = !isShown;
}

async function change(path, request, message) {
  try {
    await call(`auth/${path}`, request);
    toast(message);
  } catch (error) {
    const cause = error.message === 'invalid auth management' && CAUSES[path];
    throw cause ? new ApiError(error.code, cause) : error;
  } finally {
    accessEvents.dispatchEvent(new Event('change'));
  }
}

function passwordFields() {
  const inputs = [0, 1].map(() => input({ type: 'password', autocomplete: 'new-password' }));
  return {
    fields: [field('Password', inputs[0]), field('Repeat the password', inputs[1])],
    show: isShown => inputs.forEach(control => setShown(control, isShown)),
    submit: async write => inputs[0].value === inputs[1].value
      ? write(inputs[0].value)
      : notice('error', 'The passwords differ.', 'Enter the same password twice.'),
  };
}

export function addUser() {
  const [name, { fields, show, submit }] = [input(), passwordFields()];
  const method = choice(['Password', 'Client certificate only'], () => show(method.selectedIndex === 0));
  const add = request => change('user/add', { name: name.value, ...request }, 'The user was added.');
  openForm('New user', 'Add', [field('Name', name), field('Authentication', method), fields],
    () => method.selectedIndex === 0 ? submit(password => add({ password })) : add({ options: { no_password: true } }));
}

/** @param {string} name */
export function changePassword(name) {
  const { fields, submit } = passwordFields();
  const text = ' will have to sign in again. A user that was added without a password cannot get one.';
  openForm('Change password', 'Change', [h('p', null, nameText(name), text), fields],
    () => submit(password => change('user/changepw', { name, password }, 'The password was changed.')));
}

export function addRole() {
  const name = input();
  openForm('New role', 'Add', field('Name', name),
    () => change('role/add', { name: name.value }, 'The role was added.'));
}

/** @param {string} name */
export const deleteUser = name => confirmAction('Delete user?', [nameText(name), ' will lose all access.'], 'Delete',
  () => change('user/delete', { name }, 'The user was deleted.'));

/** @param {string} role */
export const deleteRole = role => confirmAction('Delete role?', ['All users will lose the role ', nameText(role), '.'],
  'Delete', () => change('role/delete', { role }, 'The role was deleted.'));

/** @type {(user: string, roles: string[]) => void} */
export function grantRole(user, roles) {
  // Nothing is selected at first, because the first role may be root.
  const role = Object.assign(choice(['', ...roles.map(formatName)]), { required: true });
  openForm('Grant role', 'Grant', [h('p', null, 'To the user ', nameText(user)), field('Role', role)],
    () => change('user/grant', { user, role: roles[role.selectedIndex - 1] }, 'The role was granted.'));
}

/** @type {(name: string, role: string) => void} */
export const revokeRole = (name, role) =>
  confirmAction('Revoke role?', [nameText(name), ' will lose the role ', nameText(role), '.'], 'Revoke',
    () => change('user/revoke', { name, role }, 'The role was revoked.'));

/** @param {string} name */
export function grantPermission(name) {
  const [access, key, end] = [choice(Object.values(ACCESS)), input({ class: 'mono' }), input({ class: 'mono' })];
  const ranges = {
    'Prefix': start => [start, prefixEnd(start)],
    'One key': start => [start, ''],
    'Range': start => [start, parseKey(end.value)],
    'All keys': () => ['\0', '\0'],
  };
  const scope = choice(Object.keys(ranges), showFields);
  function showFields() {
    setShown(key, scope.value !== 'All keys');
    setShown(end, scope.value === 'Range');
  }
  openForm('Grant permission', 'Grant', [
    h('p', null, 'To the role ', nameText(name), '. This replaces a permission for exactly the same keys.'),
    field('Access', access), field('Applies to', scope), field('Key', key), field('Up to, not including', end),
  ], () => {
    const [start, range_end] = ranges[scope.value](parseKey(key.value)).map(toBase64);
    const perm = { permType: Object.keys(ACCESS)[access.selectedIndex], key: start, range_end };
    return change('role/grant', { name, perm }, 'The permission was granted.');
  });
  showFields();
}

/** @type {(role: string, permission: {key?: string, range_end?: string}) => void} */
export const revokePermission = (role, { key, range_end }) => confirmAction('Revoke permission?',
  [nameText(role), ' will lose this permission: ', keyRange({ key, range_end })], 'Revoke',
  () => change('role/revoke', { role, key, range_end }, 'The permission was revoked.'));
