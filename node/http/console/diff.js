// The difference between two texts, line by line.
const CELLS_MAX = 4e6 // with more, the changed part is shown as removed and added whole

// Returns [mark, line] for each line, where the mark is '-', '+' or ' '. The unmarked lines are a longest common subsequence.
export function diff(oldText, newText) {
  const a = oldText.split('\n'), b = newText.split('\n'), head = [], tail = []
  while (a.length && a.at(-1) === b.at(-1)) tail.push([' ', a.pop()]), b.pop()
  while (a.length && a[0] === b[0]) head.push([' ', a.shift()]), b.shift()
  const common = a.length * b.length > CELLS_MAX ? [] : Array.from({length: a.length + 1}, () => new Uint16Array(b.length + 1))
  for (let i = common.length - 2; i >= 0; i--) {
    for (let k = b.length - 1; k >= 0; k--) common[i][k] = a[i] === b[k] ? common[i + 1][k + 1] + 1 : Math.max(common[i + 1][k], common[i][k + 1])
  }
  for (let i = 0, k = 0; i < a.length || k < b.length;) {
    if (a[i] === b[k]) head.push([' ', a[i++]]), k++
    else if (i < a.length && !(common[i]?.[k + 1] > common[i + 1]?.[k])) head.push(['-', a[i++]])
    else head.push(['+', b[k++]])
  }
  return [...head, ...tail.reverse()]
}
