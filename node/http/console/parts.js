// What several pages are made of.
import {count, many, plain, time} from './format.js'
import {html} from './html.js'
import {seesOnlySome} from './rights.js'
import {linkWith, on, place, toast, use} from './view.js'

export const PAGE = 50
const ROWS_MAX = 200
export const skipped = () => Math.max(0, parseInt(place().q.skip) || 0)
// Sorting needs the whole list, which is then paged here.
export const paging = () => place().q.sort ? 'limit=0' : `skip=${skipped()}&limit=${PAGE}`

// The same for activity/topics and activity/groups, which return at most 1,000 items per request.
export function useActivity(list, filter, needsAll) {
  const path = `activity/${list}?${filter}&`
  if (!place().q.sort && !needsAll) return use(path + paging())
  const part = i => use(`${path}limit=1000&skip=${1000 * i}`, 5000), first = part(0)
  const all = Array.from({length: Math.ceil(first.data?.total / 1000)}, (_, i) => part(i))
  return all.find(p => !p.data) ?? {...first, data: first.data && {...first.data, [list]: all.flatMap(p => p.data[list])}}
}

// A denied action (rights.js) stays focusable, so that the keyboard and a touch can get its reason too.
export const button = (text, action, kind) => html`<button type="button" class="${kind}" ${action.denied &&
  html`aria-disabled="true" title="${action.denied}"`} data-click="${on(action.denied ? () => toast(action.denied) : action)}">${text}</button>`
// A button in a table row. Screen readers also hear which item it is for.
export const action = (verb, item, run) => button(html`${verb}<span class="unseen"> ${item}</span>…`, run)
// Of a config. opener(resets) returns the action that opens its dialog.
export const editActions = (name, isSet, opener) => [action('Edit', name, opener(false)), ' ', isSet && action('Reset', name, opener(true))]
export const toggle = (text, pressed, action) =>
  html`<button type="button" aria-pressed="${String(!!pressed)}" data-click="${on(action)}">${text}</button>`
export const TIME = html`type="datetime-local" step="1"`, NUMBER = html`type="number" min="0"`
export const field = (label, name, value, more) =>
  html`<label>${label}<input name="${name}" value="${value}" ${more} autocomplete="off" spellcheck="false"></label>`
export const select = (label, name, value, options) => html`<label>${label}<select name="${name}">${options.map(
  ([key, title = key]) => html`<option value="${key}" ${key === value && 'selected'}>${title}</option>`)}</select></label>`
export const textarea = (label, name, value, rows, more) =>
  html`<label class="whole">${label}<textarea name="${name}" rows="${rows}" ${more} spellcheck="false">\n${value}</textarea></label>`
export const dot = (state, text) => html`<i class="dot ${state}"></i>${text}`
export const none = text => html`<span class="soft">${text}</span>`
export const note = (text, kind) => html`<div>${text && html`<p class="note ${kind}">${text}</p>`}</div>`
export const silent = ({data}) => note(data?.nodes_silent > 0 && `${many(data.nodes_silent, 'node')} did not respond, or a coordinator has no leader, so this list may be incomplete.`)
export const tile = (title, value, isPartial, more) => html`<div><p class="soft">${title}</p>
  <p class="big">${value}${isPartial && html` <small class="tag warning">partial</small>`}</p>${more}</div>`
export const facts = pairs => html`<dl>${pairs.filter(Boolean).map(([name, value]) => html`<dt>${name}</dt><dd>${value}</dd>`)}</dl>`
export const same = command => html`<p class="same">CLI: <code>${command}</code></p>`
export const topicLink = name => html`<a href="#/topics/${encodeURIComponent(name)}">${name}</a>`
export const commas = items => items.map((item, i) => [i > 0 && ', ', item])
export const empty = (title, text, command) =>
  html`<div class="panel center"><b>${title}</b><p class="soft">${text}</p>${command && html`<p><code>${command}</code></p>`}</div>`
export const noneVisible = noun => seesOnlySome() && empty(`No visible ${noun}s`, `You see only the ${noun}s that you have a permission for.`)
export const bones = html`<div class="panel" role="img" aria-label="Loading">${Array(3).fill(html`<i class="bone"></i>`)}</div>`

export function problem({error, data, at}) {
  if (/FORBIDDEN|^403/.test(error?.code) && !data) return note(error.message + '.', 'info') // no fault, and no retry will help
  const hint = ['LEADER_NOT_READY', 'TIMEOUT'].includes(error?.code) && html` See the <a href="#/">overview</a>.`
  return note(error && html`${error.message}.${hint}${data && ` Last updated ${time(at)}.`} Retrying…`, 'bad')
}

// A page's title, summary and buttons.
export function head(title, answer, sentence, buttons) {
  const isMissing = [404, 'GROUP_NOT_FOUND'].includes(answer.error?.code)
  const text = isMissing ? `"${title}" does not exist.` : answer.data ? sentence(answer.data) : answer.error ? 'Status unknown.' : 'Loading…'
  return html`<div class="row"><div><h1>${title}</h1><p class="soft">${text}</p></div><div class="row sp">${buttons}</div></div>`
}

// The content of a response once it has arrived, and any error.
export const loaded = (answer, content) =>
  html`${problem(answer)}<div>${answer.data ? content(answer.data) : !answer.error && bones}</div>`

const {compare} = new Intl.Collator('en', {numeric: true})

// A column is [title, classes, the cell of an item, sort key]. The key is a property name or a function of the item.
function sorted(columns, items) {
  const {sort, desc} = place().q, by = columns.find(([title]) => title === sort)?.[3], key = by?.call ? by : item => item[by]
  const order = (a, b) => a == null || b == null ? (a == null) - (b == null)
    : (desc ? -1 : 1) * (typeof a === 'string' ? compare(a, b) : a - b)
  return by ? [...items].sort((a, b) => order(key(a), key(b))) : items
}

// A column that shows one property, and sorts by it.
export const column = (title, kind, key, format = plain) => [title, kind, item => format(item[key]), key]

function heading([title, kind, , key]) {
  const {sort, desc} = place().q, isSorted = key && title === sort, descends = isSorted ? !desc : /^n\b/.test(kind)
  return html`<th class="${kind.replace('mono', '')}" ${isSorted && html`aria-sort="${desc ? 'de' : 'a'}scending"`}>${
    key ? html`<a href="${linkWith({sort: title, desc: descends || null, skip: null})}">${title}</a>` : title}</th>`
}

// On a phone, each row is a card, and its cells show their own titles.
export const table = (label, columns, items, attributes) => html`<div class="panel scroll" role="group" tabindex="0" aria-label="${label}">
  <table><thead><tr>${columns.map(heading)}</tr></thead><tbody>${sorted(columns, items).map(item => html`<tr ${attributes?.(item)}>${
    columns.map(([title, kind, cell]) => html`<td class="${kind}" ${typeof title === 'string' && html`data-title="${title}"`}>${cell(item)}</td>`)}</tr>`)}</tbody></table></div>`

// `items` is one page of a list of `total` items, or the whole list.
export const onPage = (columns, items) => items.length > PAGE ? sorted(columns, items).slice(skipped(), skipped() + PAGE) : items
export const paged = (label, columns, items, total = items.length) => [table(label, columns, onPage(columns, items)), pager(total)]
// For a long list beside a paged one.
export const capped = (label, columns, items) => [table(label, columns, sorted(columns, items).slice(0, ROWS_MAX)),
  items.length > ROWS_MAX && html`<p class="soft apart">${count(items.length - ROWS_MAX)} more are not shown. The CLI lists all.</p>`]
export const actions = cell => [html`<span class="unseen">Actions</span>`, 'n actions', cell]

export function pager(total) {
  const skip = skipped(), end = Math.min(total, skip + PAGE)
  return (total > PAGE || skip > 0) && html`<nav class="row apart" aria-label="Pages">
    <span class="soft">${skip < end && `${count(skip + 1)} to ${count(end)} of ${count(total)}`}</span>
    <span class="sp">${skip > 0 && html`<a href="${linkWith({skip: Math.max(0, skip - PAGE)})}">Previous</a>`}</span>
    ${end < total && html`<a href="${linkWith({skip: end})}">Next</a>`}</nav>`
}

// What was typed into filter(). Neither its case nor blanks around it matter.
export const sought = () => place().q.find?.trim().toLowerCase() ?? ''

export function filter(label) {
  const apply = on(({find}) => history.replaceState(null, '', linkWith({find, skip: null})))
  return html`<form class="apart" role="search" data-input="${apply}" data-submit="${apply}"><input name="find" size="32"
    value="${place().q.find}" placeholder="${label}  ( / )" aria-label="${label}" autocomplete="off"></form>`
}

// A page for a list that the API returns whole. The filter looks at text(item).
export function listPage(noun, answer, all, [label, text], buttons, columns, command, intro) {
  const find = sought()
  const title = noun[0].toUpperCase() + noun.slice(1) + 's', items = all?.filter(item => text(item).toLowerCase().includes(find))
  return html`${head(title, answer, () => many(items.length, noun) + '.', buttons)}${intro}${filter(label + ' contains')}${silent(answer)}
    ${loaded(answer, () => items.length ? paged(title, columns, items)
      : find ? empty(`No matching ${noun}s`) : noneVisible(noun) || empty(`No ${noun}s`))}${same('cairn ' + command)}`
}
