// A page is a function that returns markup. It runs again whenever something that it uses has changed.
import {page, query} from './api.js'

export const EVERY_MS = 2000
const ANSWER_MS = 15000
const REST_FACTOR = 4 // an answer that takes long, as in a large cluster, is asked for less often

const used = new Map()
let actions = [], painter, due = false

export function redraw() {
  if (!due) requestAnimationFrame(draw)
  due = true
}

export function draw() {
  due = false
  actions = []
  used.forEach(entry => { entry.shown = false })
  painter()
  for (const [key, entry] of used) {
    if (!entry.shown) {
      entry.value.stop?.()
      used.delete(key)
    }
  }
}

// State that lives as long as the page shows it. Then its stop() is called.
export function keep(key, make) {
  if (!used.has(key)) used.set(key, {value: make()})
  used.get(key).shown = true
  return used.get(key).value
}

// An answer of the API that is asked for again and again. After an error it keeps its last data.
class Answer {
  constructor(path, every, body) {
    Object.assign(this, {path, every, body})
    this.ask()
  }

  async ask() {
    this.stop()
    if (document.hidden) return
    const asking = this.asking = new AbortController(), begin = performance.now()
    this.timer = setTimeout(() => asking.abort(), ANSWER_MS)
    const result = await page(this.path, this.body, asking.signal).then(r => ({...r, error: null, at: Date.now()}), error => ({error}))
    if (asking !== this.asking) return
    clearTimeout(this.timer)
    const rest = result.error ? EVERY_MS : Math.max(this.every, Math.min(ANSWER_MS, REST_FACTOR * (performance.now() - begin)))
    Object.assign(this, result, {asking: null, timer: setTimeout(() => this.ask(), rest)})
    redraw()
  }

  stop() {
    clearTimeout(this.timer)
    this.asking?.abort()
    this.asking = null
  }
}

// With another `version`, the earlier answer is dropped.
export const use = (path, every = EVERY_MS, body, version) => keep(path + JSON.stringify([body, version]), () => new Answer(path, every, body))
export const changes = {made: 0} // from this page. It is a part of the key of whatever does not ask again by itself.
export const refresh = () => used.forEach(entry => entry.value.ask?.())
export const isLoading = () => [...used.values()].some(({value, shown}) =>
  shown && (value instanceof Answer ? !value.data && !value.error : value.loading))

// For the attributes data-click, data-input and data-submit. The action gets the values of its form.
export const on = action => actions.push(action) - 1

// The address is #/PAGE/NAME/TAB?PARAMETERS.
export function place() {
  const [path, parameters] = location.hash.slice(2).split('?')
  return {path, q: Object.fromEntries(new URLSearchParams(parameters))}
}
export const linkWith = changes => `#/${place().path}?${query({...place().q, ...changes})}`
export const go = changes => { location.hash = linkWith(changes) }

// It stays until the next click, so that nobody misses it.
export const toast = text => { document.querySelector('.toast').textContent = text }

// What was typed into a filter is applied before a click on the page acts, and Back returns to it. That redraws the page.
function applyTyped(event) {
  const control = event.target.closest('main :is(a[href^="#"], [data-click])')
  const form = [...document.querySelectorAll('main [role=search] input')].find(input => input.value !== input.defaultValue)?.form
  if (!control || !form?.checkValidity() || form.dataset.input) return false
  const {href, hash, textContent} = control, keepsPage = hash?.startsWith(`#/${place().path}?`) // such a link includes the filter
  if (!href && !form.contains(control)) return false
  event.preventDefault()
  form.requestSubmit()
  const twin = (within, selector) => [...within.querySelectorAll(selector)].find(other => other.textContent === textContent)
  if (href) location = keepsPage ? twin(document, 'main a')?.href ?? href : href
  else actions[twin(form, '[data-click]')?.dataset.click]?.()
  draw()
  return true
}

// A focused field keeps its text when the page is redrawn, but it must follow Back and Forward.
function navigate() {
  const input = document.activeElement, before = input.defaultValue
  draw()
  if (input.defaultValue !== before) input.value = input.defaultValue
}

export function start(paint) {
  painter = paint
  for (const type of ['click', 'input', 'submit']) {
    document.addEventListener(type, event => {
      const element = event.target.closest(`[data-${type}]`), form = element?.closest('form')
      if (type === 'click') toast('')
      if (type === 'click' && applyTyped(event) || !element) return
      if (type === 'submit') event.preventDefault()
      actions[element.dataset[type]](form ? Object.fromEntries(new FormData(form)) : {})
      draw()
    })
  }
  document.addEventListener('visibilitychange', refresh)
  addEventListener('hashchange', navigate)
  draw()
}
