// Formats numbers and times. An unknown value is shown as "unknown", never as 0.
import {html} from './html.js'

const DAY_MS = 864e5
const TOPICS_NAMED = 8

export const unknown = html`<span class="soft">unknown</span>`
const known = format => value => value == null ? unknown : format(value)
const short = n => String(n >= 100 ? Math.round(n) : +n.toFixed(1))

function scaled(n) {
  const step = Math.max(0, Math.min(5, Math.floor(Math.log10(n / 0.9995) / 3)))
  return `${short(n / 1000 ** step)}\xa0${['B', 'kB', 'MB', 'GB', 'TB', 'PB'][step]}`
}

export const plain = known(String)
export const count = known(n => String(Math.round(n)).replace(/\B(?=(\d{3})+$)/g, ','))
export const bytes = known(scaled)
export const rate = known(n => scaled(n) + '/s')
export const perSecond = known(n => n > 0 && n < 0.1 ? '<0.1' : n < 100 ? short(n) : count(n))
export const seconds = known(s => s < 120 ? `${short(s)} s` : s < 7200 ? `${short(s / 60)} min`
  : s < 172800 ? `${short(s / 3600)} h` : `${short(s / 86400)} days`)
// The value of a config, and what it means in a readable unit.
export const configValue = (key, value) => value === '' ? html`<span class="soft">none</span>` : html`${value} <span class="soft">${
  value >= 1000 && value < 2 ** 53 && (/\.ms$/.test(key) ? seconds(value / 1000) : /\.bytes$/.test(key) && bytes(+value))}</span>`
// A sum of which only a part may be known.
export const atLeast = (format, whole, part) => whole == null && part > 0 ? html`<span class="soft">at least</span> ${format(part)}` : format(whole)
export const many = (n, thing) => `${count(n)} ${thing}${n === 1 ? '' : 's'}`
// For a difference of offsets. Transaction markers take up offsets too, and so do aborted and compacted records.
export const upTo = n => (n ? 'Up to ' : '') + many(n, 'record')
export const sum = (items, of) => items.reduce((all, item) => all + of(item), 0)

// A zone's name holds for all times, and its offset only for one: daylight saving changes it.
export const zone = Intl.DateTimeFormat().resolvedOptions().timeZone
const offsetAt = ms => 'UTC' + new Date(ms).toTimeString().slice(12, 17).replace('+0000', '').replace(/\d\d$/, ':$&')
const localText = ms => new Date(ms - new Date(ms).getTimezoneOffset() * 60000).toJSON()?.slice(0, -1) ?? String(ms)
// The value of a field for a time.
export const timeValue = ms => localText(ms).slice(0, 19)

// When the clocks go back, an hour happens twice. Only the offset tells its times apart.
function isRepeated(ms) {
  const [before, after] = [-DAY_MS, DAY_MS].map(by => new Date(ms + by).getTimezoneOffset()), back = (after - before) * 60000
  return back > 0 && [ms - back, ms + back].some(other => localText(other) === localText(ms))
}

const timeOf = length => known(ms => ms === -1 ? 'no timestamp'
  : localText(ms).replace('T', ' ').slice(0, length) + (isRepeated(ms) ? ' ' + offsetAt(ms) : ''))
export const exactTime = timeOf(), time = timeOf(19)
export const timeWithOffset = ms => exactTime(ms) + (ms === -1 || isRepeated(ms) ? '' : ' ' + offsetAt(ms))
export const clock = ms => exactTime(ms).slice(11, 16)

// The topics of these partitions, and the internal ones last, so that they hide none of the user's.
export function byTopic(partitions) {
  const topics = [...Map.groupBy(partitions, p => p.topic)].sort(([a], [b]) => a.startsWith('__') - b.startsWith('__'))
  return !topics.length ? 'None' : `${many(partitions.length, 'partition')}: ` +
    topics.slice(0, TOPICS_NAMED).map(([topic, all]) => all.length > 1 ? `${topic} (${count(all.length)})` : `${topic}/${all[0].partition}`).join(', ') +
    (topics.length > TOPICS_NAMED ? ` and ${many(topics.length - TOPICS_NAMED, 'more topic')}` : '')
}

// A word of a command, safe to paste into a shell.
export const word = text => /^[\w.:=,/@+-]+$/.test(text) ? text : `'${String(text).replaceAll("'", "'\\''")}'`

// Indents JSON without parsing its numbers, which would round the large ones. Other text stays as it is.
export function pretty(text) {
  let depth = 0
  const line = () => '\n' + '  '.repeat(Math.min(depth, 16))
  try { JSON.parse(text) } catch { return text }
  return text.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, token => {
    if (token === '{' || token === '[') return depth++, token + line()
    if (token === '}' || token === ']') return depth--, line() + token
    return token === ',' ? ',' + line() : token === ':' ? ': ' : token.trim()
  })
}

// The warnings of a node, which begin in lower case and have no final full stop.
export const sentences = texts => texts.map(text => `${text[0].toUpperCase()}${text.slice(1)}.`).join(' ')
