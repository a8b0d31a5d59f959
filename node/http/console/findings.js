// The findings of the health check. They name their subjects only in their text, as in proto/api/problems.c.
import {commas, dot, html, many, none, query, textOf, utf8} from './common.js'

const SAME_KIND_SHOWN = 3
const QUOTED_BYTES_MAX = 115 // a longer name of a group may have lost its end

// A command ends at punctuation, or at a word that continues the sentence.
const COMMAND = /((?<![^ (])(?:cairn|kafka-)[a-z-]*(?: (?!(?:and|or|on|in|for|if|then|with) )[^\s()]*[^\s(),;.])+)/
// Every quoted text matches, so that nothing inside one becomes a link.
const SUBJECT = /((?:\b(?:[Gg]roup|[Tt]opic|[Mm]irror) )?"(?:[^"\\]|\\.)*"|\b[Nn]ode \d+|\b[Nn]odes \d+(?:(?:, ?| and )\d+)*|(?<=^Topic |^Partition | in topic )[\w.-]+)/
const marked = (text, pattern, mark) => text.split(pattern).map((part, i) => i % 2 ? mark(part) : part)
const link = (address, text) => html`<a href="#/${address}">${text}</a>`
const unquoted = text => text.replace(/\\(?:x(\w\w)|u(\w{4})|(.))/g, (_, x, u, plain) => plain ?? String.fromCharCode(parseInt(x ?? u, 16)))

function subject(text) {
  if (/^node \d/i.test(text)) return link('nodes/' + text.split(' ')[1], text)
  if (/^nodes \d/i.test(text)) return marked(text, /(\d+)/, node => link('nodes/' + node, node))
  if (!text.endsWith('"')) return link('topics/' + text, text)
  const [, kind, quoted] = /^(\w*) ?"(.*)"$/s.exec(text), page = kind.toLowerCase() + 's', name = unquoted(quoted).toWellFormed()
  if (!kind) return text
  const isExact = utf8(quoted).length <= QUOTED_BYTES_MAX && !name.includes('\ufffd')
  return link(isExact ? `${page}/${encodeURIComponent(name)}` : `${page}?${query({find: name.split('\ufffd')[0]})}`, text)
}

// The coordinators' partitions have no page, and the overview's summary does not count them.
function affected({partitions: all, internal_partitions: internal, examples}) {
  const counts = [all > internal && many(all - internal, 'partition'), internal && many(internal, 'internal partition')]
  const names = examples.split(' ').map(name => /^(__consumer_offsets\/|$)/.test(name) ? name : link(`topics/${name.split('/')[0]}/partitions`, name))
  return none([counts.filter(Boolean).join(' and '), names.length < all ? ', such as ' : ': ', commas(names), '.'])
}

const sentence = f => html`<p><span class="unseen">${f.severity}: </span>${marked(textOf(f, 'text').replace(/[^.?!]$/, '$&.'), SUBJECT, subject)}
  ${f.partitions > 0 && affected(f)}</p>`

// A finding names its subject first.
export const nodeOf = f => textOf(f, 'text').match(/node (\d+)/i)?.[1]
const generalFix = f => textOf(f, 'fix').replace(new RegExp(`(?<=node (?:[a-z-]+ )?)${nodeOf(f)}\\b`, 'g'), 'ID')

function grouped(items, keyOf) {
  const groups = new Map()
  for (const item of items) groups.set(keyOf(item), [...groups.get(keyOf(item)) ?? [], item])
  return [...groups.values()]
}

// Findings of one kind whose fixes differ at most in the node.
function withFix(list) {
  const [f] = list, isSame = list.every(other => textOf(other, 'fix') === textOf(f, 'fix'))
  return html`<div class="todo">${dot(f.severity === 'note' ? '' : f.severity)}<div>${list.map(sentence)}
    <p class="soft">Fix${!isSame && ', for each node'}: ${marked(isSame ? textOf(f, 'fix') : generalFix(f), COMMAND, text => html`<code>${text}</code>`)} ·
    <a href="docs/findings/${encodeURIComponent(f.code)}" target="_blank">Details</a></p></div></div>`
}

// Many nodes may have the same problem. With `folds`, only the first findings of a kind are open.
export const findingList = (all, folds) => grouped(all, f => f.severity + f.code).map(kind => {
  const more = folds ? kind.splice(SAME_KIND_SHOWN) : []
  return [grouped(kind, generalFix).map(withFix), more.length > 0 &&
    html`<details class="more"><summary>${more.length} more of this kind</summary>${grouped(more, generalFix).map(withFix)}</details>`]
})

// A failing group's dead letters usually have a finding of their own, with its own fix. Then only that one counts them.
export function countLettersOnce(all) {
  const groupOf = f => SUBJECT.exec(textOf(f, 'text'))?.[0]
  const counted = new Set(all.filter(f => /^group_dead_letters(_expiring)?$/.test(f.code)).map(groupOf))
  return all.map(f => counted.has(groupOf(f)) ? {...f, text: textOf(f, 'text').replace(/, and it has \d+ open dead letters?$/, '')} : f)
}
