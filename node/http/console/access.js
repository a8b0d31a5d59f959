// Users and ACLs.
import {action, actions, button, change, column, commas, erase, field, get, html, listPage, many, note, post, select, use, word} from './common.js'
import {needsOnCluster} from './rights.js'

const choices = words => words.split(' ').map(word => [word])
const path = name => 'users/:' + encodeURIComponent(name)

const editUser = (old, isFirst) => change({
  title: old ? `Edit user "${old.name}"` : 'Create user',
  verb: 'Save',
  values: {name: '', password: '', admin: String(old?.admin ?? isFirst)},
  fields: v => [!old && field('Name', 'name', v.name),
    field('Password', 'password', '', html`type="password" autocomplete="new-password" placeholder="${old && 'unchanged'}"`),
    select('Role', 'admin', v.admin, [['false', 'Limited by ACLs'], ['true', 'Administrator']])],
  async preview(v) {
    const name = old?.name ?? v.name, admin = v.admin === 'true'
    if (!old && !(name && v.password)) return {}
    const now = (await get('users')).users.find(u => u.name === name)
    return {
      identity: `administrator: ${now?.admin}`,
      obstacle: old ? !now && 'This user has been deleted.' : now && 'This user already exists.',
      warning: isFirst ? 'The console will require a login from now on.' : old && v.password && 'Connections that use the old password will be closed.',
      run: () => post(path(name), {admin, password: v.password || undefined}).then(() => `Saved "${name}".`),
    }
  },
})

const deleteUser = name => erase('user', name, path(name), 'user',
  async () => ({identity: JSON.stringify((await get('users')).users.find(u => u.name === name)),
    warning: 'Its connections and sessions are closed, and its allow ACLs deleted. Deny ACLs stay.'}))

export function users() {
  const answer = use('users'), {users: all, admin_roles: roles, role_admins: members} = answer.data ?? {}
  return listPage('user', answer, all, ['Name', u => u.name], button('Create…', needsOnCluster('alter', () => editUser(null, all?.length === 0))), [
    column('Name', '', 'name'), ['Administrator', '', u => u.admin ? 'yes' : u.admin_role ? 'by role' : 'no', 'admin'],
    ['Password', '', u => [256, 512].filter(n => u['scram_sha_' + n]).map(n => 'SCRAM-SHA-' + n).join(', ')],
    actions(u => [action('Edit', u.name, needsOnCluster('alter', () => editUser(u))), ' ', action('Delete', u.name, needsOnCluster('alter', () => deleteUser(u.name)))]),
  ], 'user list', [aclWarnings(), note(roles?.length > 0 && html`Everybody whose token has one of these
    <a href="#/roles">roles</a> is an administrator too: ${commas(roles)}.`, 'info'),
  note(members?.length > 0 && html`These members have no password, and are administrators by role:
    ${commas(members.map(m => `${m.name} (${m.admin_role})`))}.`, 'info')])
}

// Kafka's tools can create ACLs whose * looks like a wildcard. They are spelled as in proto/auth/acl_text.c.
const hasPlainStar = a => a.name.includes('*') && (a.prefixed || a.name !== '*')
const hasFalseWildcard = a => hasPlainStar(a) || /.\*$/.test(a.user) || a.role.endsWith('*')
const resourceOf = a => a.resource === 'cluster' ? 'cluster'
  : hasPlainStar(a) ? `${a.prefixed ? 'prefixed' : 'literal'}:${a.resource}:${a.name}` : `${a.resource}:${a.name}${a.prefixed ? '*' : ''}`
const shownResource = a => [resourceOf(a), hasFalseWildcard(a) && html` <small class="tag warning">* is no wildcard</small>`]
export const ruleOf = a => [`${a.permission} ${a.operation} `, shownResource(a), a.host !== '*' && ' from ' + a.host]

// What makes the rules weaker than they look.
export function aclWarnings(notEnforced) {
  const odd = (use('acls').data?.acls ?? []).filter(hasFalseWildcard), not_enforced = use('acls?limit=1').data?.not_enforced
  return [note(notEnforced ?? not_enforced, 'bad'), note(odd.length > 0 && html`In <a href="#/acls?find=no+wildcard">${many(odd.length, 'ACL')}</a>,
    a * is an ordinary character, so it does not match other names. To cover a prefix of resource names, create the ACL again here.`)]
}

const principalOf = a => a.role ? `role "${a.role}"` : `"${a.user}"`
const principalWords = a => a.role ? '--role ' + word(a.role) : word(a.user)
const rightWords = a => `--${a.operation} ${word(resourceOf(a))}`
const options = a => `${principalWords(a)} ${rightWords(a)}${a.host === '*' ? '' : ' --host ' + word(a.host)}`

const principalFields = v => [select('Applies to', 'kind', v.kind, [['user', 'A user'], ['role', 'A role']]),
  v.kind === 'role' ? field('Role', 'role', v.role) : field('User (* for all)', 'user', v.user)]
const principalIn = ({kind, user, role}) => kind === 'role' ? {role} : {user}
const pattern = name => /.\*$/.test(name) ? {prefixed: true, name: name.slice(0, -1)} : {prefixed: false, name}
const enforcementWarning = async () => (await get('acls?limit=1')).not_enforced

// [title, its ACLs as "operation resource name"]. NAME, GROUP and ID stand for the fields; an ACL whose field is empty is left out.
const RIGHTS = {
  consume: ['Consume a topic', 'read topic NAME, read group GROUP, read subject NAME-key, read subject NAME-value'],
  produce: ['Produce to a topic', 'write topic NAME, write transactional-id ID, read subject NAME-key, read subject NAME-value'],
  own: ['Own a name or prefix', 'all topic NAME, all group NAME, all transactional-id NAME, all subject NAME-key, all subject NAME-value, read topic dlq.NAME'],
  view: ['View everything but records', `describe topic *, describe group *, describe transactional-id *, describe cluster *, read subject *,
    describe-configs topic *, describe-configs group *, describe-configs cluster *`],
}

function aclsOf(v) {
  const texts = {NAME: v.name, GROUP: v.group, ID: v.id}
  const acls = RIGHTS[v.rights][1].split(/,\s+/).map(line => line.split(' ')).flatMap(([operation, resource, form]) => {
    const [key] = form.match(/[A-Z]+/) ?? [], text = texts[key]?.trim()
    if (key && !text) return []
    const name = key ? form.replace(key, () => text).replace(/\*-(key|value)$/, '*') : form // a prefix covers both subjects
    return {...principalIn(v), permission: 'allow', operation, resource, host: '*', ...pattern(name)}
  })
  return [...new Map(acls.map(a => [options(a), a])).values()]
}

export const grant = values => change({
  title: 'Grant rights',
  verb: 'Grant',
  values: {kind: 'user', rights: 'consume', ...values},
  fields: v => [principalFields(v), select('Rights', 'rights', v.rights, Object.entries(RIGHTS).map(([key, [title]]) => [key, title])),
    v.rights !== 'view' && field(v.rights === 'own' ? 'Name, prefix* or *' : 'Topic, prefix* or *', 'name', v.name),
    v.rights === 'consume' ? field('Group, prefix* or *', 'group', v.group) : v.rights === 'produce' && field('Transactional ID, if any', 'id', v.id)],
  async preview(v) {
    const acls = aclsOf(v)
    if (!(acls[0]?.user || acls[0]?.role) || (v.rights !== 'view' && !v.name?.trim())) return {}
    return {
      facts: acls.map(a => [a.operation, resourceOf(a)]),
      warning: await enforcementWarning(),
      command: ['cairn acl allow', principalWords(acls[0]), ...acls.map(rightWords)].join(' '),
      run: () => post('acls/batch', {acls}).then(() => `Granted ${many(acls.length, 'ACL')} to ${principalOf(acls[0])}.`),
    }
  },
})

const addAcl = () => change({
  title: 'Create ACL',
  verb: 'Create',
  values: {host: '*'},
  fields: v => [principalFields(v), select('Permission', 'permission', v.permission, choices('allow deny')),
    select('Operation', 'operation', v.operation, choices('read write describe create delete alter describe-configs alter-configs idempotent-write all')),
    select('Resource type', 'resource', v.resource, choices('topic group transactional-id subject cluster')),
    v.resource !== 'cluster' && field('Name, prefix* or *', 'name', v.name), field('Host or network', 'host', v.host, 'required')],
  async preview({name = '', kind, user, role, ...v}) {
    const acl = {...v, ...principalIn({kind, user, role}), ...pattern(name)}
    if (!(acl.user || acl.role) || (!name && v.resource !== 'cluster')) return {}
    return {warning: await enforcementWarning(), command: `cairn acl ${v.permission} ${options(acl)}`,
      run: () => post('acls', acl).then(() => 'Created the ACL.')}
  },
})

const deleteAcl = acl => change({
  title: `Delete ACL: ${acl.permission} ${principalOf(acl)} to ${acl.operation} ${resourceOf(acl)}`,
  verb: 'Delete',
  preview: async () => ({
    command: `cairn acl revoke ${options(acl)}${acl.permission === 'deny' ? ' --deny' : ''}`,
    run: () => post('acls/delete', acl).then(() => 'Deleted the ACL.'),
  }),
})

export function acls() {
  const answer = use('acls')
  return listPage('ACL', answer, answer.data?.acls, ['User, role or resource', a => `${a.user}${a.role} ${resourceOf(a)}${hasFalseWildcard(a) ? ' no wildcard' : ''}`], [
    button('Grant…', needsOnCluster('alter', () => grant())), button('Create…', needsOnCluster('alter', addAcl))], [
    column('User', '', 'user'), ...answer.data?.acls.some(a => a.role) ? [column('Role', '', 'role')] : [],
    column('Permission', '', 'permission'), column('Operation', '', 'operation'),
    ['Resource', 'mono', shownResource, resourceOf], column('Host', 'mono', 'host'), actions(a => action('Delete', options(a), needsOnCluster('alter', () => deleteAcl(a)))),
  ], 'acl list', aclWarnings())
}
