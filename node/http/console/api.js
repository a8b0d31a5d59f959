// Requests to /api/v1. The browser stores only a session token. It is not a cookie, so no other site can use it.
export const session = {user: null, authorization: null, refused: null, warning: null}
// A new tab finds the login under this key of localStorage. One proxy may serve several clusters at different paths.
export const SHARED_LOGIN = 'login ' + location.pathname
try { Object.assign(session, JSON.parse(sessionStorage.login ?? localStorage[SHARED_LOGIN])) } catch { /* no login yet, or no storage */ }

export const utf8 = text => new TextEncoder().encode(text)
export const fromBase64 = text => Uint8Array.from(atob(text), c => c.charCodeAt())
export const hex = byte => byte.toString(16).padStart(2, '0')

// The bytes of a member that may come as NAME or as NAME_base64. null: it has none.
export const bytesOf = (item, name) =>
  item[name + '_base64'] != null ? fromBase64(item[name + '_base64']) : item[name] != null ? utf8(item[name]) : null
export const textOf = (item, name) => item[name] ?? new TextDecoder().decode(bytesOf(item, name) ?? undefined)
// A name in the form that addresses have.
export const idOf = (item, name = 'name') => item[name] != null ? encodeURIComponent(item[name])
  : Array.from(bytesOf(item, name), byte => '%' + hex(byte)).join('')

export const query = values => new URLSearchParams(Object.entries(values).filter(([, v]) => v != null && v !== '')).toString()

const failure = (text, code) => Object.assign(new Error(text[0].toUpperCase() + text.slice(1)), {code})

export async function send(method, path, body, signal) {
  const {authorization} = session
  const headers = {...body && {'Content-Type': 'application/json'}, ...authorization && {authorization}}
  const response = await fetch('api/v1/' + path, {method, headers, body: typeof body === 'object' ? JSON.stringify(body) : body, signal})
    .catch(() => { throw failure('the node is not responding', 'CLOSED') })
  session.warning = response.headers.get('X-Cairn-Warning')
  if (response.ok) return response
  const answer = await response.json().catch(() => ({}))
  const error = failure(answer.text ?? answer.message ?? 'the node is unavailable', answer.error ?? response.status)
  error.answer = answer
  if (response.status === 401 && authorization === session.authorization) session.refused = error
  throw error
}

// Returns {data, total}.
export async function page(path, body, signal) {
  const response = await send(body ? 'POST' : 'GET', path, body, signal)
  return {data: await response.json(), total: +response.headers.get('X-Total-Count')}
}
export const get = async path => (await page(path)).data
export const post = async (path, body = {}) => (await page(path, body)).data
// The value in effect. undefined: the user may not see it.
export const clusterConfig = name => get('configs').then(all => all.find(c => c.name === name)?.effective, () => undefined)
export const remove = path => send('DELETE', path)

// Calls step(lines, progress) for each step of a search. The lines are the records up to the progress's cursor.
export async function search(topic, request, signal, step) {
  const response = await send('POST', `topics/${topic}/search`, {...request, progress: true}, signal)
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader()
  let lines = [], rest = ''
  for (let piece; !(piece = await reader.read()).done;) {
    const parts = piece.value.split('\n')
    parts[0] = rest + parts[0]
    rest = parts.pop()
    for (const line of parts) {
      signal?.throwIfAborted()
      if (line.startsWith('{"error"')) throw failure(JSON.parse(line).text)
      if (line.startsWith('{"progress"')) step(lines.splice(0), JSON.parse(line).progress)
      else lines.push(line)
    }
  }
}
