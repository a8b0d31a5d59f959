// The frame around the pages, and the login.
import {SHARED_LOGIN, button, closeChange, field, html, isLoading, note, on, paintChange, place, post, redraw, sentences, session, show,
  start, toast, utf8} from './common.js'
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

// [address, title, the list, one of its items]
const PAGES = [['', 'Overview', home], ['topics', 'Topics', topics, topic], ['groups', 'Groups', groups, group],
  ['transactions', 'Transactions', transactions], ['schemas', 'Schemas', schemas, subjectPage], ['nodes', 'Nodes', nodes, nodePage],
  ['clients', 'Clients', clients], ['mirrors', 'Mirrors', mirrors, mirror], ['backup', 'Backup', backup], ['erasure', 'Erasure', erasure],
  ['users', 'Users', users], ['roles', 'Roles', roles], ['acls', 'ACLs', acls], ['quotas', 'Quotas', quotas], ['configs', 'Configs', configs]]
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

const frame = current => html`<a class="logo" href="#/"><img src="icon.svg" width="20" height="20" alt="">Cairn</a>
  <nav aria-label="Main">${PAGES.map(([address, title]) =>
    html`<a href="#/${address}" ${title === current && html`aria-current="page"`}>${title}</a>`)}</nav>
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
  document.title = `${name || title} · Cairn`
  show(document.querySelector('header'), frame(title))
  show(main, session.refused ? login()
    : [note(session.warning && session.warning + '.', 'bad'), one && id ? one({id, name, tab, q}) : list({q})])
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
