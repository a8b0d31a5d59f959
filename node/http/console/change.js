// Every change goes through this dialog. It shows what will happen, and then does exactly that.
import {get, remove} from './api.js'
import {word} from './format.js'
import {html, show} from './html.js'
import {button, facts, field, note, same} from './parts.js'
import {changes, draw, on, redraw, refresh, toast} from './view.js'

const TYPING_MS = 300
const WAITING_MS = 2000
const UNANSWERED = /^(CLOSED|TIMEOUT|UNKNOWN_OUTCOME|5\d\d|undefined)$/ // a proxy's status, or a response that broke off
const dialog = document.querySelector('dialog')
let current = null, cluster

// preview(values) returns {facts, command, run}, and perhaps `picture`, `warning`, `obstacle`, or `confirm`: the name that
// must be typed, because data would be lost. With `waits`, the preview is repeated, because its obstacle may go away.
// With `identity`, it is repeated before run(), which is left out if the name belongs to another object by then.
// run() returns a sentence that says what was done.
export function change({title, verb, dismiss = 'Cancel', values = {}, fields = () => '', preview}) {
  current = {title, verb, dismiss, values, fields, preview}
  dialog.replaceChildren()
  draw()
  dialog.showModal()
  look(current)
  get('status').then(status => redraw(cluster = status), () => {})
}

// Deletes the item at `path`. details() adds to the preview, and `next` is the page to show afterwards.
export const erase = (kind, name, path, command, details, next) => change({
  title: `Delete ${kind} "${name}"`,
  verb: 'Delete',
  preview: async () => ({...await details(), confirm: name, command: `cairn ${command} delete ${word(name)}`, async run() {
    await remove(path)
    if (next) location.hash = next
    return `Deleted "${name}".`
  }}),
})

// The browser would complain only when the form is submitted, which a disabled button prevents.
function invalidField() {
  const input = [...dialog.querySelectorAll('.fields input:invalid')].find(other => !other.validity.valueMissing)
  return input && {obstacle: `${input.labels[0].textContent}: ${input.validationMessage}`}
}

async function look(c) {
  const {values} = c
  const plan = invalidField() ?? await c.preview(values).catch(error => ({obstacle: error.message + '.'}))
  if (values === c.values) c.plan = plan
  if (values === c.values && plan.waits && c === current) c.timer = setTimeout(look, WAITING_MS, c)
  redraw()
}

function edit(c, {typed, ...values}) {
  c.typed = typed
  for (const {name, value} of dialog.querySelectorAll('.fields input:not([type=password], [data-exact])')) values[name] = value.trim()
  if (Object.keys(values).some(name => values[name] !== String(c.values[name] ?? ''))) {
    clearTimeout(c.timer)
    Object.assign(c, {values, plan: null, typed: null, error: null, timer: setTimeout(look, TYPING_MS, c)})
  }
}

const isReady = ({plan, running, typed}) => plan?.run && !plan.obstacle && !running && (!plan.confirm || typed === plan.confirm)

async function run(c) {
  if (!isReady(c)) return
  c.running = true
  const {plan} = c
  let isSent = false
  try {
    if (plan.identity && (await c.preview(c.values)).identity !== plan.identity) throw new Error('This has changed since the preview, so nothing was done')
    isSent = true
    toast(await plan.run())
    if (c === current) dialog.close()
  } catch (error) {
    const doubt = isSent && UNANSWERED.test(error.code) ? ' The outcome is unknown. Check whether it was done before you try again.' : ''
    Object.assign(c, {running: false, plan: null, typed: null, error: `${error.message}.${doubt}`})
    if (!dialog.open) toast(c.error)
    look(c)
  }
  changes.made++
  refresh()
  redraw()
}

const outlook = plan => html`${plan.facts && facts(plan.facts)}${plan.picture}${note(plan.obstacle || plan.warning)}
  ${plan.command ? same(plan.command) : !plan.run && !plan.obstacle && html`<p class="apart soft">Fill in or change the fields to see a preview.</p>`}`

export function paintChange() {
  const c = current, plan = c?.plan
  show(dialog, c && html`<form data-input="${on(values => edit(c, values))}" data-submit="${on(() => run(c))}">
    <h2 id="change-title">${c.title}</h2><p class="soft">${cluster?.cluster_name && html`<b>${cluster.cluster_name}</b> · `}Cluster ${cluster?.cluster_id} at ${location.host}</p><div class="fields">${c.fields(c.values)}</div>
    <div aria-live="polite">${plan ? outlook(plan) : html`<p class="apart soft">Checking…</p>`}${note(c.error, 'bad')}</div>
    <div class="apart">${plan?.confirm && !plan.obstacle && field(html`<span>To confirm, type <b>${plan.confirm}</b></span>`, 'typed')}</div>
    <div class="row">${button(c.running ? 'Close' : c.dismiss, () => dialog.close(), 'sp')}
      ${c.verb && html`<button class="go ${plan?.confirm && 'risk'}" ${!isReady(c) && 'disabled'}>${c.running ? 'Working…' : c.verb}</button>`}</div></form>`)
}

// Forget what was typed, which may be a password.
dialog.onclose = () => dialog.open || redraw(current = null)
export const closeChange = () => dialog.close()
