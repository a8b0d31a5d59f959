// The frame around the pages, and the login.
import {SHARED_LOGIN, button, closeChange, field, get, html, isLoading, keep, note, on, paintChange, place, post, redraw, sentences, session, show,
  start, toast, utf8, visible} from './common.js'
import {acls, users} from './access.js'
import {backup} from './backup.js'
import {clients} from './clients.js'
import {configs} from './configs.js'
import {erasure} from './erasure.js'
import {group, groups} from './groups.js'
import {mirror, mirrors} from './mirrors.js'
import {nodePage} from './node.js'
import {nodes} from './nodes.js'
import {overview} from './overview.js'
import {quotas} from './quotas.js'
import {needsOnCluster} from './rights.js'
import {roles} from './roles.js'
import {schemas, subjectPage} from './schemas.js'
import {resumeSignIn, signInSection} from './signin.js'
import {topic} from './topic.js'
import {topics} from './topics.js'
import {transactions} from './transactions.js'

// The overview needs a right on the cluster.
const home = at => needsOnCluster('describe', null) ? topics(at) : overview()

// The links of the header, each with its pages: [address, title, the list, one of its items]
const SECTIONS = Object.entries({
  Overview: [['', 'Overview', home]],
  Topics: [['topics', 'Topics', topics, topic]],
  Groups: [['groups', 'Groups', groups, group]],
  Schemas: [['schemas', 'Schemas', schemas, subjectPage]],
  Cluster: [['nodes', 'Nodes', nodes, nodePage], ['clients', 'Clients', clients], ['transactions', 'Transactions', transactions], ['configs', 'Configs', configs]],
  'Data protection': [['backup', 'Backup', backup], ['mirrors', 'Mirrors', mirrors, mirror], ['erasure', 'Erasure', erasure]],
  Security: [['users', 'Users', users], ['roles', 'Roles', roles], ['acls', 'ACLs', acls], ['quotas', 'Quotas', quotas]],
})
const PAGES = SECTIONS.flatMap(([, pages]) => pages)
const NAME_SHOWN_MAX = 48
const main = document.querySelector('main')
let shown, isChecking, logoutWarning
try { ({logoutWarning} = sessionStorage), delete sessionStorage.logoutWarning } catch { /* no storage */ }

async function logIn({user, password}) {
  session.user = user || 'with a token'
  session.authorization = user ? 'Basic ' + btoa(String.fromCharCode(...utf8(`${user}:${password}`))) : 'Bearer ' + password
  isChecking = true
  logoutWarning = null
  session.refused = await post('session').then(remember, error => error)
  isChecking = false
  redraw()
}

// With a warning, only one node knows the session. Behind a load balancer, a password in the page's memory still works.
function remember({user, token, warning}) {
  const login = {user, token, authorization: 'Session ' + token}
  Object.assign(session, login, warning && session.authorization && {authorization: session.authorization})
  if (warning) toast(sentences([warning]))
  try { localStorage[SHARED_LOGIN] = sessionStorage.login = JSON.stringify(login) } catch { /* a reload logs out */ }
}

async function logOut() {
  const {warning} = await post('session/close', {token: session.token}).catch(error => ({
    warning: error.code !== 'AUTHENTICATION' && `this browser has forgotten the session, but it may be valid until it expires. ${error.message}`}))
  try {
    sessionStorage.clear()
    localStorage.removeItem(SHARED_LOGIN)
    if (warning) sessionStorage.logoutWarning = sentences([warning])
  } finally { location.reload() }
}

// Another tab has logged in or out.
addEventListener('storage', ({key}) => {
  if (key !== SHARED_LOGIN) return
  delete sessionStorage.login
  location.reload()
})

const login = () => html`<form class="login" data-submit="${on(logIn)}"><h1>Log in</h1>${note(logoutWarning)}${signInSection()}
  <p class="soft">To use a token, leave the user empty.</p>
  <div class="fields">${field('User', 'user', '', html`autocomplete="username"`)}
  ${field('Password or token', 'password', '', html`type="password" required autocomplete="current-password"`)}</div>
  <div role="alert">${note(session.user && !isChecking && session.refused.message + '.', 'bad')}</div>
  <button class="go apart">Log in</button></form>`

// The status involves every node, so it is not polled for the name. refresh() asks again, as after a change.
function clusterName() {
  const {status} = session.refused ? {} : keep('cluster', () => {
    const state = {ask: () => get('status').then(status => redraw(state.status = status), () => {})}
    state.ask()
    return state
  })
  return status?.cluster_name?.slice(0, NAME_SHOWN_MAX) || location.host + (status ? ` (${status.cluster_id.slice(0, 8)})` : '')
}

const navLink = (address, title, isCurrent) => html`<a href="#/${address}" ${isCurrent && html`aria-current="page"`}>${title}</a>`
const sectionTabs = ([name, pages], current) => html`<div>${pages.length > 1 &&
  html`<nav class="tabs section" aria-label="${name}">${pages.map(([address, title]) => navLink(address, title, title === current))}</nav>`}</div>`

const frame = ([current], cluster) => html`<a class="logo" href="#/"><img src="icon.svg" width="20" height="20" alt="">Cairn</a>
  <a class="cluster" href="#/configs?find=cluster.name" title="The config cluster.name names this cluster">${cluster}</a>
  <nav aria-label="Main">${SECTIONS.map(([name, [[address]]]) => navLink(address, name, name === current))}</nav>
  <a class="sp soft" href="docs" target="_blank">Docs</a>
  ${session.user && !session.refused && button('Log out ' + session.user, logOut)}`

function paint() {
  const {path, q} = place(), [address, escaped = '', tab] = path.split('/')
  const [, title, list, one] = PAGES.find(page => page[0] === address) ?? PAGES[0]
  const id = escaped.replace(/[^\w.%~-]/g, encodeURIComponent) // a link from elsewhere must not steer our requests
  const name = new URLSearchParams('n=' + id).get('n'), now = session.refused ? 'login' : '/' + path
  const isNew = shown !== undefined && now !== shown
  if (isNew) main.replaceChildren()
  shown = now
  const section = SECTIONS.find(([, pages]) => pages.some(page => page[1] === title)), cluster = clusterName()
  document.title = visible(`${name || title} · ${cluster} · Cairn`)
  show(document.querySelector('header'), frame(section, cluster))
  show(main, session.refused ? login()
    : [sectionTabs(section, title), note(session.warning && session.warning + '.', 'bad'), one && id ? one({id, name, tab, q}) : list({q})])
  main.setAttribute('aria-busy', isLoading())
  paintChange()
  if (isNew) {
    closeChange()
    scrollTo(0, 0)
    ;(session.refused ? main.querySelector('input') : main).focus({preventScroll: true})
  }
}

addEventListener('keydown', event => {
  const input = main.querySelector('[name=find]') ?? main.querySelector('input')
  if (event.key === '/' && !event.target.matches('input, select, textarea') && input) {
    event.preventDefault()
    input.focus()
  }
})
resumeSignIn(remember)
start(paint)
