// Single sign-on with OpenID Connect. The tab keeps the state and the verifier while the user is at the provider.
import {button, get, html, note, post, redraw, session, use} from './common.js'

const POLL_MS = 5000
const CONTINUE = 'sign-in' // in the query: the user has asked to sign in at another address of the console
let failure, isBusy

async function attempt(step) {
  [failure, isBusy] = [null, true]
  await step().catch(error => { failure = error.message })
  isBusy = false
  redraw()
}

async function leaveForProvider() {
  const {url, state, verifier} = await post('session/begin')
  sessionStorage.signIn = JSON.stringify({state, verifier, hash: location.hash})
  location.assign(url)
}

// sessionStorage belongs to one origin, so the sign-in must begin where the provider will end it.
async function begin() {
  const home = new URL((await get('session/provider')).redirect_url)
  if (home.origin === location.origin) return leaveForProvider()
  location.assign(Object.assign(home, {search: CONTINUE, hash: location.hash}))
}

// Without the state, another site could sign the user in to an account of its choice.
async function redeem(response, remember) {
  const {state, verifier, hash} = JSON.parse(sessionStorage.signIn ?? '{}')
  delete sessionStorage.signIn
  if (!state || response.get('state') !== state) throw new Error('This sign-in has the wrong state, or did not begin in this tab. Try again')
  history.replaceState(null, '', location.pathname + hash)
  if (response.has('error')) throw new Error('The provider has refused the sign-in: ' + (response.get('error_description') ?? response.get('error')))
  remember(await post('session/code', {code: response.get('code') ?? '', verifier, iss: response.get('iss') ?? ''}))
  session.refused = null
}

// Continues a sign-in that has led to this page. remember() gets the new session.
export function resumeSignIn(remember) {
  const query = new URLSearchParams(location.search)
  if (![CONTINUE, 'code', 'error'].some(name => query.has(name))) return
  history.replaceState(null, '', location.pathname + location.hash)
  Object.assign(session, {user: null, authorization: null, refused: new Error('Signing in')})
  attempt(() => query.has(CONTINUE) ? leaveForProvider() : redeem(query, remember))
}

export function signInSection() {
  const {issuer, problem} = use('session/provider', POLL_MS).data ?? {}
  const trouble = failure ?? (problem && 'Single sign-on is unavailable: ' + problem)
  return html`<div>${isBusy ? html`<p role="status">Signing in…</p>`
    : !!issuer && html`<p>${button('Sign in with ' + new URL(issuer).host, () => attempt(begin), 'go')}</p>`}
    <div aria-live="polite">${note(trouble && trouble.replace(/\.?$/, '.'), 'bad')}</div></div>`
}
