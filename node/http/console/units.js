// The fields for sizes and durations. They accept what the command does: see proto/base/units.h.
import {field} from './parts.js'

const DECIMAL = '\\d+(?:\\.\\d{1,9})?'
const SIZE = new RegExp(`^(${DECIMAL}) ?(?:([kmgtp])(i?))?(b?)$`, 'i')
const TERM_MS = [6048e5, 864e5, 36e5, 6e4, 1e3, 1]
const terms = units => units.map(unit => `(?:(${DECIMAL}) ?(?:${unit}) ?)?`).join('')
const DURATIONS = [new RegExp(`^${terms(['w|weeks?', 'd|days?', 'h|hours?', 'm|min|minutes?', 's|sec|seconds?', 'ms'])}$`),
  new RegExp(`^P${terms(['W', 'D'])}(?:T(?=.)${terms(['H', 'M', 'S'])})?$`, 'i')]

function refuse(text, kind) {
  throw new Error(`"${text}" is not a ${kind}`)
}

// A number without a unit counts `bare` bytes.
export function parseSize(text, bare = 1) {
  const [, number, prefix, binary, byte] = SIZE.exec(text) ?? refuse(text, 'size, such as 500k, 20M or 1.5GB')
  const unit = prefix ? (byte && !binary ? 1000 : 1024) ** ('kmgtp'.indexOf(prefix.toLowerCase()) + 1) : byte ? 1 : bare
  return Math.floor(+(number * unit).toFixed(3))
}

// Returns milliseconds. A number without a unit counts `bare` of them.
export function parseDuration(text, bare) {
  if (text && !isNaN(text) && text >= 0) return Math.round(text * bare)
  const numbers = DURATIONS.map(form => form.exec(text)?.slice(1)).find(found => found?.some(Boolean))
    ?? refuse(text, 'duration, such as 90s, 1h30m or 7d')
  return Math.round(numbers.reduce((ms, n, i) => ms + (n ?? 0) * TERM_MS[i], 0))
}

export const sizeField = (label, name, value, more) => field(`${label}, or such as 20M`, name, value, more)
export const durationField = (label, name, value, more) => field(`${label}, or such as 12h`, name, value, more)
