// Fields of JSON values as columns. Their paths are those of field filters.
import {html, none} from './common.js'

const COLUMNS_MAX = 8
const DEPTH_MAX = 8
const CELL_CHARS = 256
const NUMBER = '\0' // marks a number that is kept as text, because JSON.parse() rounds large ones

// A path, and the comparison that may follow it.
const CONDITION = /((?:\[[^\]]*\]|[^\s=!<>()&|[])+)(?:\s*(?:[=<>][=>~]?|![=~]|\smatches\s)\s*(?:"(?:[^"\\]|\\.)*"|'[^']*'|.*?(?=\s(?:and|or)\s|&&|\|\||$)))?/gi
const STEP = /\[(?:'([^']*)'|"([^"]*)")\]|[^.[\]]+/g

function parse(text) {
  try {
    return JSON.parse(text.replace(/"(?:[^"\\]|\\.)*"?|-?\d[\d.eE+-]*/g, token => token[0] === '"' ? token : JSON.stringify(NUMBER + token)))
  } catch { return false }
}
const jsonOf = row => row.json ??= parse(row.value)
const members = value => value && typeof value === 'object' ? Object.entries(value) : []
const follow = (json, steps) => steps.reduce((found, step) =>
  found.flatMap(members).filter(([name]) => step === '*' || step === name).map(([, value]) => value), [json])

function valuesAt(row, path) {
  const steps = [...path.matchAll(STEP)].map(([plain, single, double]) => single ?? double ?? plain)
  const readings = [steps, [path], ...['$', 'value'].includes(steps[0]) && steps.length > 1 ? [steps.slice(1)] : []]
  return readings.map(reading => follow(jsonOf(row), reading)).find(found => found.length) ?? []
}

function asText(value) {
  if (typeof value === 'string') return value.replace(/^\0(?=-?\d)/, '')
  try { return JSON.stringify(value).replace(/"\\u0000(-?\d[\d.eE+-]*)"/g, '$1') } catch { return '…' } // nested too deeply
}

const pathsWith = (value, text, path = []) => typeof value === 'string' && value.includes(text) ? [path.join('.')]
  : members(path.length < DEPTH_MAX && value).flatMap(([name, member]) => pathsWith(member, text, [...path, name]))

const fieldColumn = path => [path, 'mono key field', row => {
  const text = valuesAt(row, path).map(asText).join(', ').slice(0, CELL_CHARS)
  return !jsonOf(row) && row.cut ? none('open the record') : html`<span title="${text}">${text}</span>`
}]

export const wantsFields = q => !!(q.field || q.value_contains || q.columns)

// The searched fields that the rows have, and then the chosen ones.
export function fieldColumns(q, rows) {
  const searched = [...[...(q.field ?? '').matchAll(CONDITION)].map(([, path]) => path),
    ...q.value_contains && rows.length ? pathsWith(jsonOf(rows[0]), q.value_contains).slice(0, 2) : []]
  const chosen = (q.columns ?? '').split(',').map(path => path.trim())
  return [...new Set([...searched.filter(path => rows.some(row => valuesAt(row, path).length)), ...chosen])]
    .filter(Boolean).slice(0, COLUMNS_MAX).map(fieldColumn)
}
