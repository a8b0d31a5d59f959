// The fields for sizes and durations. The node reads their text, as it does for the command: see proto/base/units.h.
import {field} from './parts.js'

const SIZE = /^(\d+(?:\.\d{1,9})?) ?(?:([kmgtp])(i?))?b?$/i

export const sizeField = (label, name, value, more) => field(`${label}, or such as 20M`, name, value, more)
export const durationField = (label, name, value, more) => field(`${label}, or such as 12h`, name, value, more)

// Gives a number the unit that its field names. A negative one is no amount, and stays as it is.
export const withUnit = (text, unit) => /^[\d.]+$/.test(text) ? text + unit : text

// The API takes a quota as a number. A test compares this function with the node's parser.
export function parseSize(text) {
  const [, number, prefix, binary] = SIZE.exec(text) ?? []
  if (!number || !prefix && number.includes('.')) throw new Error(`"${text}" is not a size, such as 500k, 20M or 1.5GB`)
  const base = /b$/i.test(text) && !binary ? 1000 : 1024
  return prefix ? Math.floor(+(number * base ** ('kmgtp'.indexOf(prefix.toLowerCase()) + 1)).toFixed(3)) : +number
}
