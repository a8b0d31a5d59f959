// What several pages are made of.
import {count, time} from './format.js'
import {html} from './html.js'
import {linkWith, on, place} from './view.js'

export const PAGE = 50
export const skipped = () => Math.max(0, parseInt(place().q.skip) || 0)
export const paging = () => `skip=${skipped()}&limit=${PAGE}`

export const button = (text, action, kind) => html`<button type="button" class="${kind}" data-click="${on(action)}">${text}</button>`
export const toggle = (text, pressed, action) =>
  html`<button type="button" aria-pressed="${String(!!pressed)}" data-click="${on(action)}">${text}</button>`
export const field = (label, name, value, more) =>
  html`<label>${label}<input name="${name}" value="${value}" ${more} autocomplete="off" spellcheck="false"></label>`
export const dot = (state, text) => html`<i class="dot ${state}"></i>${text}`
export const none = text => html`<span class="soft">${text}</span>`
export const note = (text, kind) => html`<div>${text && html`<p class="note ${kind}">${text}</p>`}</div>`
export const facts = pairs => html`<dl>${pairs.filter(Boolean).map(([name, value]) => html`<dt>${name}</dt><dd>${value}</dd>`)}</dl>`
export const same = command => html`<p class="same">The same in a terminal: <code>${command}</code></p>`
export const topicLink = name => html`<a href="#/topics/${encodeURIComponent(name)}">${name}</a>`
export const commas = items => items.map((item, i) => [i > 0 && ', ', item])
export const empty = (title, text, command) =>
  html`<div class="panel center"><b>${title}</b><p class="soft">${text}</p>${command && html`<p><code>${command}</code></p>`}</div>`
export const bones = html`<div class="panel" role="img" aria-label="Loading">${Array(3).fill(html`<i class="bone"></i>`)}</div>`

export function problem({error, data, at}) {
  const hint = ['LEADER_NOT_READY', 'TIMEOUT'].includes(error?.code) && html` The <a href="#/">overview</a> says why.`
  return note(error && html`${error.message}.${hint}${data && ` What you see is from ${time(at)}.`} The page keeps trying.`, 'bad')
}

// Each page begins with a sentence that says how things are.
export function head(title, answer, sentence, buttons) {
  const text = answer.data ? sentence(answer.data) : answer.error ? 'How things are is not known.' : 'Asking the cluster…'
  return html`<div class="row"><div><h1>${title}</h1><p class="soft">${text}</p></div><div class="row sp">${buttons}</div></div>`
}

// What an answer has, once it is there; and what is wrong.
export const loaded = (answer, content) =>
  html`${problem(answer)}<div>${answer.data ? content(answer.data) : !answer.error && bones}</div>`

// A column is [title, classes, the cell of an item].
export const table = (label, columns, items, attributes) => html`<div class="panel scroll" role="group" tabindex="0" aria-label="${label}">
  <table><thead><tr>${columns.map(([title, kind]) => html`<th class="${kind.replace('mono', '')}">${title}</th>`)}</tr></thead>
  <tbody>${items.map(item => html`<tr ${attributes?.(item)}>${
    columns.map(([, kind, cell]) => html`<td class="${kind}">${cell(item)}</td>`)}</tr>`)}</tbody></table></div>`
export const actions = cell => [html`<span class="unseen">Actions</span>`, 'n', cell]

// Without isExact, the total only tells whether there are more.
export function pager(total, isExact = true) {
  const skip = skipped(), end = Math.min(total, skip + PAGE)
  return (total > PAGE || skip > 0) && html`<nav class="row apart" aria-label="Pages">
    <span class="soft">${skip < end && `${count(skip + 1)} to ${count(end)}`}${isExact && ` of ${count(total)}`}</span>
    <span class="sp">${skip > 0 && html`<a href="${linkWith({skip: Math.max(0, skip - PAGE)})}">Previous</a>`}</span>
    ${end < total && html`<a href="${linkWith({skip: end})}">Next</a>`}</nav>`
}

export function filter(label) {
  const apply = on(({find}) => history.replaceState(null, '', linkWith({find, skip: null})))
  return html`<form class="apart" role="search" data-input="${apply}" data-submit="${apply}"><input name="find" size="32"
    value="${place().q.find}" placeholder="${label}  ( / )" aria-label="${label}" autocomplete="off"></form>`
}
