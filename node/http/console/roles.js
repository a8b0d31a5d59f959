// Roles, and who has a right on a topic.
import {action, actions, button, change, column, commas, empty, field, go, html, idOf, listPage, loaded, many, none, note, on, paged, paging, post,
  same, select, table, use, word} from './common.js'
import {aclWarnings, grant, ruleOf} from './access.js'
import {needsOnCluster} from './rights.js'

const path = role => 'roles/:' + encodeURIComponent(role)
const command = (verb, role, {users, admin}) => [`cairn role ${verb}`, ...[role, ...users].map(word), ...admin ? ['--admin'] : []].join(' ')

const addToRole = (role = '') => change({
  title: 'Add to a role',
  verb: 'Add',
  values: {role},
  fields: v => [field('Role', 'role', v.role), field('Users, separated by spaces', 'users', v.users),
    select('Rights', 'admin', v.admin, [['', 'Unchanged'], ['true', 'Make it an administrator role']])],
  async preview(v) {
    const body = {users: v.users?.match(/\S+/g) ?? [], admin: !!v.admin}
    if (!v.role || !(body.users.length || body.admin)) return {}
    return {
      warning: body.admin && 'Everybody who has this role, also through a token, may then do everything.',
      command: command('add', v.role, body),
      run: () => post(path(v.role), body).then(() => `Changed role "${v.role}".`),
    }
  },
})

const revoke = r => change({
  title: `Revoke role "${r.name}"`,
  verb: 'Revoke',
  fields: v => select('From', 'user', v.user, [['', 'Choose…'], ...r.members.map(m => [m.user]), ...r.admin ? [['*', 'Its administrator rights']] : []]),
  async preview({user}) {
    const admin = user === '*', body = {users: admin ? [] : [user], admin}
    return !user ? {} : {
      warning: !admin && "The role's deny ACLs no longer apply to the user either. A token can still give it the role.",
      command: command('revoke', r.name, body),
      run: () => post(path(r.name) + '/revoke', body).then(() => `Changed role "${r.name}".`),
    }
  },
})

// A role exists as soon as something names it.
function collect({members, admin_roles}, acls) {
  const all = new Map(), role = name => all.get(name) ?? all.set(name, {name, members: [], acls: 0}).get(name)
  admin_roles.forEach(name => { role(name).admin = true })
  members.forEach(m => role(m.role).members.push(m))
  acls.forEach(a => a.role && role(a.role).acls++)
  return [...all.values()]
}

const OPERATIONS = ['read', 'write', 'describe', 'delete', 'alter', 'describe-configs', 'alter-configs']
const whom = ({user, role}) => user === '*' ? 'Everybody' : user || `Everybody with role "${role}"`
const reason = issuer => g => [g.admin ? 'Administrator' : html`<span class="mono">${ruleOf(g.acl)}</span>`, g.user && g.role && `, by role "${g.role}"`,
  issuer && g.admin && g.user && ", as is the identity provider's account of this name"]

// The tab "Access" of a topic.
export function topicAccess({id, name, q}) {
  const operation = OPERATIONS.find(o => o === q.operation) ?? 'read'
  const denied = needsOnCluster('describe', null)
  if (denied) return empty('Access is hidden', denied.denied)
  const answer = use(`topics/${id}/access?operation=${operation}&${paging()}`)
  return html`<form class="row bottom" data-input="${on(values => go({...values, skip: null}))}">
    ${select('Who can', 'operation', operation, OPERATIONS.map(o => [o]))}
    ${button('Grant…', needsOnCluster('alter', () => grant({name})), 'sp')}</form>${aclWarnings(answer.data?.not_enforced)}
    ${loaded(answer, ({grants, denials, issuer, claim_warning}) => [note(claim_warning, 'bad'),
    note(issuer && `An account at ${issuer} with the name of a user is that user, even if the user is a local administrator.`, 'info'),
    grants.length ? paged('Allowed', [['Who', '', whom, whom], ['Because of', '', reason(issuer)]], grants, answer.total) : empty('No ACL allows it, and there is no administrator'),
    denials.length > 0 && html`<h2>Except</h2>${table('Denied', [['Who', '', whom], ['Because of', 'mono', ruleOf]], denials)}`])}
    <p class="soft apart">The identity provider knows whose tokens have a role. Anybody who can open a node's admin.sock may do everything.</p>
    ${same(`cairn acl check USER ${operation} ${word(name)}`)}`
}

export function roles() {
  const answer = use('roles'), acls = use('acls').data?.acls, alter = run => needsOnCluster('alter', run)
  const all = answer.data && collect(answer.data, acls ?? [])
  const ask = on(({topic}) => { location.hash = `#/topics/${encodeURIComponent(topic.trim())}/access` })
  return listPage('role', answer, all, ['Role or user', r => [r.name, ...r.members.map(m => m.user)].join(' ')],
    [button('Grant…', alter(() => grant({kind: 'role'}))), button('Add to role…', alter(() => addToRole()))], [
      column('Role', '', 'name'), ['Administrator', '', r => r.admin ? html`<b>yes</b>` : 'no', r => +!!r.admin],
      ['Members, besides tokens', '', r => r.members.length ? commas(r.members.map(m => m.user + (m.deny_only ? ' (deleted: only deny ACLs)' : ''))) : none('none')],
      ['Rights', '', r => r.acls ? html`<a href="#/acls?find=${idOf(r)}">${many(r.acls, 'ACL')}</a>` : none(r.admin ? 'all' : 'none'), 'acls'],
      actions(r => [action('Grant', r.name, alter(() => grant({kind: 'role', role: r.name}))), ' ', action('Add', r.name, alter(() => addToRole(r.name))), ' ',
        (r.admin || r.members.length > 0) && action('Revoke', r.name, alter(() => revoke(r)))]),
    ], 'role list', html`${aclWarnings()}<form class="row bottom apart" data-submit="${ask}">
      ${field('Who can read this topic?', 'topic', '', 'required')}<button>Show</button></form>`)
}
