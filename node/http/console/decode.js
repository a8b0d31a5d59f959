// The formats in which a key or value can be shown. The numbers and the UUID are those of Kafka's serializers.
import {hex, pretty} from './common.js'

const utf8Text = all => new TextDecoder().decode(all)
const number = (size, read) => all => all.length === size ? String(read(new DataView(all.buffer, all.byteOffset))) : null
// The shortest decimal that means this float, so that 0.1 does not appear as 0.10000000149011612.
const float = n => [1, 2, 3, 4, 5, 6, 7, 8, 9].map(digits => +n.toPrecision(digits)).find(short => Math.fround(short) === n) ?? n

function json(all, isCut) {
  try { isCut || JSON.parse(utf8Text(all)) } catch { return null }
  return pretty(utf8Text(all))
}

// UUIDSerializer writes text. Other producers write the 16 bytes.
const uuid = all => all.length === 16 ? Array.from(all, hex).join('').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
  : /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.exec(utf8Text(all))?.[0]

// Each returns text, or nothing if the bytes are not in that format.
export const FORMATS = new Map(Object.entries({
  text: utf8Text,
  JSON: json,
  hex: all => Array.from(all, hex).join(' '),
  short: number(2, view => view.getInt16(0)),
  integer: number(4, view => view.getInt32(0)),
  long: number(8, view => view.getBigInt64(0)),
  float: number(4, view => float(view.getFloat32(0))),
  double: number(8, view => view.getFloat64(0)),
  UUID: uuid,
}))
